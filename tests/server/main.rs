//! Tests of the server's configuration and its offline operations: backup, restore, recovery and migration between
//! stores.
#![allow(clippy::unwrap_used, reason = "tests")]

mod config;
mod kit;
mod move_helpers;
mod moves;
mod offline;
