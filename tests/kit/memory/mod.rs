//! Stores in memory, with injected faults.

pub mod archive;
pub mod journal;
