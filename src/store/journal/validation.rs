//! What the rules of journals forbid, with the same errors in every store.

use super::{ENTRY_BYTES_MAX, Error, Extent, JournalName, SEGMENT_SLOTS, Seq, Snapshot};

/// Checks the size of `what`, an entry or a part of a snapshot.
pub fn check_size(what: &str, bytes: usize) -> Result<(), Error> {
    if bytes <= ENTRY_BYTES_MAX {
        return Ok(());
    }
    Err(Error::Invalid(format!("the {what} is {bytes} bytes (maximum {ENTRY_BYTES_MAX})")))
}

/// Checks that an empty journal with this extent can start at `first`.
pub(crate) fn check_start(log: &JournalName, extent: Extent, first: Seq) -> Result<(), Error> {
    let Extent { first: begun, next, closed, .. } = extent;
    if !first.0.is_multiple_of(SEGMENT_SLOTS) {
        return Err(Error::Invalid(format!(
            "{log} cannot start at {first}, which is not the first slot of a segment"
        )));
    }
    if closed || begun < next || next > first {
        let state = if closed { "is closed" } else { "is not empty" };
        return Err(Error::Invalid(format!("{log} {state} and cannot start at {first}")));
    }
    Ok(())
}

/// Checks that a snapshot which is to be sealed again is the one that is sealed.
pub fn check_sealed(log: &JournalName, sealed: &Snapshot, again: &Snapshot) -> Result<(), Error> {
    if (sealed.parts, sealed.digest) == (again.parts, again.digest) {
        return Ok(());
    }
    Err(Error::Invalid(format!("a different snapshot of {log} at {} is already sealed", again.at)))
}

/// Checks that `put` of its parts are enough to seal a snapshot.
pub fn check_parts(log: &JournalName, snapshot: &Snapshot, put: u32) -> Result<(), Error> {
    let Snapshot { at, parts, .. } = snapshot;
    if *parts > 0 && put >= *parts {
        return Ok(());
    }
    Err(Error::Invalid(format!("the snapshot of {log} at {at} has only {put} of {parts} parts")))
}

pub fn other_part(log: &JournalName, at: Seq, part: u32) -> Error {
    Error::Invalid(format!("the snapshot of {log} at {at} is already sealed with a different part {part}"))
}

pub fn not_next(log: &JournalName, at: Seq, next: Seq) -> Error {
    Error::Invalid(format!("cannot append to {log} at slot {at}: the next slot is {next}"))
}

pub fn not_closed(log: &JournalName) -> Error {
    Error::Invalid(format!("journal {log} is not closed, so it cannot be dropped"))
}
