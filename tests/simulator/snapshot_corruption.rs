//! Corrupts stored snapshots by changing a digit or duplicating a line.
//!
//! One of the two newest snapshots always stays intact. `pd` keeps two snapshots so that it can tolerate losing
//! one, and it may delete older snapshots at any time.

use bytes::Bytes;
use pd_kit::memory::journal::MemoryStoreHandle;
use pd_store::journal::{JournalName, JournalStore as _, Snapshot};
use sha2::{Digest as _, Sha256};

use super::check::ready_result;
use super::rng::Rng;
use super::simulation_run::SimulationRun;
use super::store_faults::CHECKER;

/// Corrupts a snapshot, provided that another recent one remains intact.
pub(super) fn corrupt_snapshot(simulation: &SimulationRun, rng: &Rng) {
    let store = simulation.stages.handle(CHECKER);
    let log = if rng.permille(500) { JournalName::incidents() } else { JournalName::notify() };
    let sealed = ready_result(store.snapshots(&log)).unwrap_or_default();
    // Prefer the newest snapshot, because most processes would load it.
    let at = if rng.permille(700) { 0 } else { rng.index(sealed.len()) };
    let kept = sealed.iter().take(2).enumerate();
    let has_intact_fallback = kept.into_iter().any(|(n, other)| n != at && is_intact(&store, &log, other));
    let Some(snapshot) = sealed.get(at).filter(|_| has_intact_fallback) else { return };
    let part = u32::try_from(rng.index(snapshot.parts as usize)).unwrap_or(0);
    let Some(mut bytes) = read_part(&store, &log, snapshot, part).map(|bytes| bytes.to_vec()) else { return };
    let what =
        if rng.permille(700) { change_digit(&mut bytes, rng) } else { duplicate_line(&mut bytes, rng) };
    let at = snapshot.at;
    simulation
        .trace
        .log("disk", (at.0, part), || format!("damages the snapshot of {log} at {at}, part {part}: {what}"));
    simulation.stages.corrupt_snapshot(&log, at, part, Bytes::from(bytes));
}

fn change_digit(bytes: &mut [u8], rng: &Rng) -> &'static str {
    let digits: Vec<_> = (0..bytes.len()).filter(|at| (b'1'..b'9').contains(&bytes[*at])).collect();
    if !digits.is_empty() {
        bytes[*rng.pick(&digits)] += 1;
    }
    "a digit was changed"
}

fn duplicate_line(bytes: &mut Vec<u8>, rng: &Rng) -> &'static str {
    let lines: Vec<_> = bytes.split_inclusive(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect();
    if !lines.is_empty() {
        let line: &Vec<u8> = rng.pick(&lines);
        bytes.extend_from_slice(line);
    }
    "a line was duplicated"
}

fn read_part(store: &MemoryStoreHandle, log: &JournalName, snapshot: &Snapshot, part: u32) -> Option<Bytes> {
    ready_result(store.snapshot_part(log, snapshot.at, part)).ok().flatten()
}

fn is_intact(store: &MemoryStoreHandle, log: &JournalName, snapshot: &Snapshot) -> bool {
    let mut digest = Sha256::new();
    for part in 0..snapshot.parts {
        let Some(bytes) = read_part(store, log, snapshot, part) else { return false };
        digest.update(&bytes);
    }
    <[u8; 32]>::from(digest.finalize()) == snapshot.digest
}
