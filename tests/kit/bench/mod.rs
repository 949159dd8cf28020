//! What several benchmarks need: load, and figures of the real server.

pub mod load;
pub mod server;
