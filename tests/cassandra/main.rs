//! Tests the Cassandra store and multi-server installations on a real five-node cluster. See
//! `docs/design/testing.md` for the prerequisites.
#![allow(clippy::unwrap_used, reason = "tests")]

mod cleanup;
mod cluster;
mod conformance;
mod failures;
mod first_use;
mod guide;
mod high_availability;
mod journal;
#[path = "../server/move_helpers.rs"]
mod move_helpers;
mod moves;
mod open;
mod polling;
mod restore;
mod retention;
mod secure;
mod store;
mod store_migration;
