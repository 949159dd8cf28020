//! What remains after crashes: kills, power cuts, a full disk and a read-only disk, each under load.
#![allow(clippy::unwrap_used, reason = "tests")]

pub(crate) mod disk;
mod disk_faults;
mod fixture;
mod guarantees;
mod kills;
mod power_cuts;
