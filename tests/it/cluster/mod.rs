//! The Cassandra nodes of the tests start, fail and end as the other tests expect.
#![allow(clippy::unwrap_used, reason = "tests")]

mod cleanup;
mod secure;
mod tests;
