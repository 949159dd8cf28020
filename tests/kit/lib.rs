//! Shared code for tests and benchmarks: a rig that runs the real binary, mock servers, Cassandra nodes,
//! PostgreSQL, and in-memory stores. This crate is not linked into the binary.
#![allow(clippy::unwrap_used, reason = "tests")]

pub mod archived;
pub mod bench;
pub mod certificate_authority;
pub mod cluster;
pub mod conformance;
pub mod database_outage;
pub mod datacenter;
pub mod generated;
pub mod memory;
pub mod mocks;
pub mod office;
pub mod postgres;
pub mod production;
pub mod provider_failures;
pub mod purge_fixture;
pub mod rig;

use std::path::{Path, PathBuf};

/// Returns the path of the binary under test, which Cargo passes to tests and benchmarks in `CARGO_BIN_EXE_pd`.
/// When running a benchmark by hand, set that variable to measure another release.
pub fn program() -> String {
    std::env::var("CARGO_BIN_EXE_pd")
        .expect("Cargo sets CARGO_BIN_EXE_pd; without Cargo, set it to the program")
}

/// Resolves a path relative to the repository root.
pub fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("the kit is in tests/kit").join(path)
}
