//! Durability under load when the server is killed, the power is cut, or the disk becomes full or read-only.

pub(crate) mod disk;
mod disk_faults;
mod fixture;
mod guarantees;
mod kills;
mod power_cut_shim;
mod power_cuts;
