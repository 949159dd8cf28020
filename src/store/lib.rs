//! Storage. Defines the [`journal::JournalStore`] and [`archive::Archive`] traits and their guarantees, with one
//! module per database that implements both.
//!
//! Journal entries are opaque to this crate.

pub mod archive;
pub mod cassandra;
mod compression;
pub mod journal;
pub mod postgres;
pub mod shared;
pub mod sqlite;
