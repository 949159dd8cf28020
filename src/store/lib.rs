//! Storage: the traits [`journal::JournalStore`] and [`archive::Archive`] with their guarantees, and a module for each
//! database that implements both.
//!
//! It does not know what the entries of a journal mean.

pub mod archive;
pub mod cassandra;
mod compression;
pub mod journal;
pub mod postgres;
pub mod shared;
pub mod sqlite;
