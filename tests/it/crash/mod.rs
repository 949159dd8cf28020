//! What remains after crashes: kills, power cuts, a full disk and a read-only disk, each under load.
#![allow(clippy::unwrap_used, reason = "tests")]

mod cuts;
pub(crate) mod disk;
mod fixture;
mod kills;
mod promises;
mod refusal;
