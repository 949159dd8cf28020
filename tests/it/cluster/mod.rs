//! The Cassandra nodes of the tests start, fail and end as the other tests expect.
#![allow(clippy::unwrap_used, reason = "tests")]

mod cleanup;
pub(crate) mod secure;
mod tests;
