//! What several benchmarks need: load, figures of the real server, and states for the rules alone.

pub mod load;
pub mod rules;
pub mod server;
