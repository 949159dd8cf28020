//! Truncates a journal one segment at a time.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_store::journal::{Entry, Extent, JournalName, JournalStore, Seq};

use super::Settings;
use crate::pacer::{Error, Pace};
use crate::stage::Cursor;

/// How long to keep entries that every reader has consumed.
#[derive(Clone, Copy)]
pub(super) struct Retention {
    age: Duration,
    bytes_max: u64,
    now: Timestamp,
}

impl Retention {
    pub(super) fn new(settings: &Settings, now: Timestamp) -> Self {
        Self { age: settings.journal, bytes_max: settings.journal_bytes_max, now }
    }

    /// Whether the segment that ends with this entry is past its retention period.
    pub(super) fn has_expired(&self, last: &Entry) -> bool {
        last.at.plus(self.age) <= self.now
    }

    /// Whether the journal exceeds its maximum size, in which case consumed entries are removed immediately.
    pub(super) fn is_too_large(&self, extent: &Extent) -> bool {
        extent.bytes > self.bytes_max
    }
}

/// Returns the slot below which entries may be removed. The entry before the cursor is kept, because it is needed
/// to detect that the store was restored from a backup.
pub(super) fn removable_below(cursor: Option<&Cursor>) -> Seq {
    Seq(cursor.map_or(0, |cursor| cursor.next.0.saturating_sub(1)))
}

/// Returns the end of the segment that starts at `first`, if the whole segment is below `floor` and past its
/// retention period.
pub(super) async fn due_segment_end(
    journal: &dyn JournalStore,
    log: &JournalName,
    first: Seq,
    floor: Seq,
    retention: Retention,
) -> Result<Option<Seq>, Error> {
    let end = Seq((first.0 / journal.segment_slots() + 1) * journal.segment_slots());
    if end > floor {
        return Ok(None);
    }
    let is_due = retention.is_too_large(&journal.extent(log).await?)
        || journal.entry(log, Seq(end.0 - 1)).await?.is_some_and(|last| retention.has_expired(&last));
    Ok(is_due.then_some(end))
}

/// Removes the segments below `floor` that are past their retention period.
pub(super) async fn truncate(
    journal: &dyn JournalStore,
    log: &JournalName,
    floor: Seq,
    retention: Retention,
    pace: &mut Pace,
) -> Result<(), Error> {
    if floor.0 < journal.segment_slots() {
        return Ok(());
    }
    loop {
        let truncated = pace.step(async {
            let first = journal.extent(log).await?.first;
            let Some(end) = due_segment_end(journal, log, first, floor, retention).await? else {
                return Ok(false);
            };
            journal.truncate(log, end).await?;
            Ok(true)
        });
        if !truncated.await? {
            return Ok(());
        }
    }
}
