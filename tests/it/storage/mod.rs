//! Durability: crashes, backups, retention, and the data of earlier releases.

mod backups;
mod crash;
mod released;
mod retention;
mod store_commands;
