//! In-memory stores with fault injection.

pub mod archive;
pub mod journal;
