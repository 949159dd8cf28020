//! The storage layer. Defines the [`journal::JournalStore`] and [`archive::Archive`] traits and their guarantees.
//! Each supported database has a module that implements both traits.
//!
//! Journal entries are opaque to this crate.

pub mod archive;
pub mod cassandra;
mod compression;
pub mod journal;
pub mod postgres;
pub mod shared;
pub mod sqlite;
