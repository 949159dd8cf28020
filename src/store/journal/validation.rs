//! Validation that all journal stores share. Sharing it ensures that they return the same errors.

use super::{ENTRY_BYTES_MAX, Error, Extent, JournalName, SEGMENT_SLOTS, Seq, Snapshot};

/// Checks the size of an entry or a snapshot part. `what` is the noun to use in the error message.
pub fn check_size(what: &str, bytes: usize) -> Result<(), Error> {
    if bytes <= ENTRY_BYTES_MAX {
        return Ok(());
    }
    Err(Error::Invalid(format!("the {what} is {bytes} bytes (maximum {ENTRY_BYTES_MAX})")))
}

/// Checks that an empty journal with this extent can start at `first`.
pub(crate) fn check_start(log: &JournalName, extent: Extent, first: Seq) -> Result<(), Error> {
    let Extent { first: current_first, next, closed, .. } = extent;
    if !first.0.is_multiple_of(SEGMENT_SLOTS) {
        return Err(Error::Invalid(format!(
            "{log} cannot start at {first}, which is not the first slot of a segment"
        )));
    }
    if closed || current_first < next || next > first {
        let state = if closed { "is closed" } else { "is not empty" };
        return Err(Error::Invalid(format!("{log} {state} and cannot start at {first}")));
    }
    Ok(())
}

/// Checks that a repeated attempt to seal a snapshot matches the snapshot that is already sealed.
pub fn check_sealed(log: &JournalName, sealed: &Snapshot, again: &Snapshot) -> Result<(), Error> {
    if (sealed.parts, sealed.digest) == (again.parts, again.digest) {
        return Ok(());
    }
    Err(Error::Invalid(format!("a different snapshot of {log} at {} is already sealed", again.at)))
}

/// Checks that the snapshot can be sealed, given that `stored` of its parts have been written.
pub fn check_parts(log: &JournalName, snapshot: &Snapshot, stored: u32) -> Result<(), Error> {
    let Snapshot { at, parts, .. } = snapshot;
    if *parts > 0 && stored >= *parts {
        return Ok(());
    }
    Err(Error::Invalid(format!("the snapshot of {log} at {at} has only {stored} of {parts} parts")))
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
