//! Truncation of one journal, a segment at a time.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_store::journal::{Entry, Extent, JournalName, JournalStore, Seq};

use super::Settings;
use crate::pacer::{Error, Pace};
use crate::stage::Cursor;

/// How long entries are kept that every reader has passed.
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

    /// Whether the retention time of a segment that ends with this entry is over.
    pub(super) fn has_expired(&self, last: &Entry) -> bool {
        last.at.plus(self.age) <= self.now
    }

    /// Whether the journal exceeds its maximum size, so that unneeded entries go at once.
    pub(super) fn is_too_large(&self, extent: &Extent) -> bool {
        extent.bytes > self.bytes_max
    }
}

/// The slot below which entries may be removed. The one before the cursor stays: it reveals a restored store.
pub(super) fn removable_below(cursor: Option<&Cursor>) -> Seq {
    Seq(cursor.map_or(0, |cursor| cursor.next.0.saturating_sub(1)))
}

/// The end of the segment that begins at `first`, if all of it is below `floor` and its retention time is over.
pub(super) async fn due_segment_end(
    journal: &dyn JournalStore,
    log: &JournalName,
    first: Seq,
    floor: Seq,
    keep: Retention,
) -> Result<Option<Seq>, Error> {
    let end = Seq((first.0 / journal.segment_slots() + 1) * journal.segment_slots());
    if end > floor {
        return Ok(None);
    }
    let over = keep.is_too_large(&journal.extent(log).await?)
        || journal.entry(log, Seq(end.0 - 1)).await?.is_some_and(|last| keep.has_expired(&last));
    Ok(over.then_some(end))
}

/// Removes segments below `floor` whose retention time is over.
pub(super) async fn truncate(
    journal: &dyn JournalStore,
    log: &JournalName,
    floor: Seq,
    keep: Retention,
    pace: &mut Pace,
) -> Result<(), Error> {
    if floor.0 < journal.segment_slots() {
        return Ok(());
    }
    loop {
        let cut = pace.step(async {
            let first = journal.extent(log).await?.first;
            let Some(end) = due_segment_end(journal, log, first, floor, keep).await? else {
                return Ok(false);
            };
            journal.truncate(log, end).await?;
            Ok(true)
        });
        if !cut.await? {
            return Ok(());
        }
    }
}
