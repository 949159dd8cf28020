//! Three real servers on five Cassandra nodes, while datacenters fail.
#![allow(clippy::unwrap_used, reason = "tests")]

mod equal;
mod polling;
mod replay;
mod tests;
