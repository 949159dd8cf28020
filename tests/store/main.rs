//! Tests of the journal and archive traits on SQLite and in memory. PostgreSQL and Cassandra have their own test
//! tiers.
#![allow(clippy::unwrap_used, reason = "tests")]

mod archive;
mod journal;
