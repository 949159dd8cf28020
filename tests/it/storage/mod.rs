//! Durability: crashes, backups, retention, and compatibility with data from earlier releases.

mod backups;
mod crash;
mod released;
mod retention;
mod store_commands;
mod wrong_key;
