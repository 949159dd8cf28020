//! Finds where a journal starts and ends.

use super::registry::Row;
use super::segment::{SegmentEnd, SegmentTail};
use super::{CassandraJournalStore, Error, Extent, JournalName, Seq};
use crate::journal::SEGMENT_SLOTS;

impl CassandraJournalStore {
    /// Returns the first slot that is not truncated, searching forward from the known lower bound.
    pub(super) async fn first(&self, log: &JournalName, row: &Row) -> Result<u64, Error> {
        if let (true, Some(tail)) = (row.dropped, row.tail) {
            return Ok(tail);
        }
        let mut first = self.extents.bounds(log).first.max(row.first);
        loop {
            match self.end(log, first / SEGMENT_SLOTS).await? {
                Some(SegmentEnd::Truncated) => first += SEGMENT_SLOTS,
                // Stop here. The tail is in the segment that was just checked, so continuing the search would loop
                // forever.
                Some(SegmentEnd::Dropped { tail }) => {
                    first = tail;
                    break;
                }
                Some(SegmentEnd::Closed) | None => break,
            }
            if !first.is_multiple_of(SEGMENT_SLOTS) {
                break;
            }
        }
        self.extents.truncated(log, first);
        Ok(first)
    }

    pub(super) async fn find_extent(&self, log: &JournalName) -> Result<Extent, Error> {
        let Some(row) = self.registry_row(log).await? else { return Ok(Extent::default()) };
        if let (true, Some(tail)) = (row.dropped, row.tail) {
            return Ok(Extent { first: Seq(tail), next: Seq(tail), bytes: 0, closed: true });
        }
        let first = self.first(log, &row).await?;
        let (segment, last) = self.last_segment(log, first / SEGMENT_SLOTS).await?;
        let mut next = first.max(segment * SEGMENT_SLOTS);
        let mut bytes = 0;
        if let Some(newest) = last.written {
            next = segment * SEGMENT_SLOTS + newest.slot + 1;
            self.extents.written(log, next, newest.total);
            // This is `None` if the slot was truncated in the meantime. The size is then reported as 0, but only by
            // this call.
            let oldest = self.written(log, Seq(first)).await?;
            bytes = oldest.map_or(0, |oldest| newest.total.saturating_sub(oldest.total) + oldest.size);
        }
        let mut end = last.end;
        if last.is_full() {
            end = self.end(log, segment + 1).await?;
        }
        let closed =
            row.tail.is_some() || matches!(end, Some(SegmentEnd::Closed | SegmentEnd::Dropped { .. }));
        if closed {
            self.extents.closed(log, next);
        }
        // Truncated slots count as written, even though their running total is no longer stored.
        let total = self.extents.bounds(log).total;
        self.extents.written(log, next, total);
        Ok(Extent { first: Seq(first), next: Seq(next), bytes, closed })
    }

    /// Finds the last segment that has entries or, if there are none, the segment that will hold the first entry.
    /// Uses exponential search to skip full segments, then binary search.
    async fn last_segment(&self, log: &JournalName, first: u64) -> Result<(u64, SegmentTail), Error> {
        let mut low = first.max(self.extents.bounds(log).next.saturating_sub(1) / SEGMENT_SLOTS);
        let mut found = self.last(log, low).await?;
        if !found.is_full() {
            return Ok((low, found));
        }
        let mut step = 1;
        let mut high = loop {
            let last = self.last(log, low + step).await?;
            if last.written.is_none() {
                break low + step;
            }
            low += step;
            found = last;
            step *= 2;
        };
        while low + 1 < high {
            let middle = low.midpoint(high);
            let last = self.last(log, middle).await?;
            match last.written {
                Some(_) => (low, found) = (middle, last),
                None => high = middle,
            }
        }
        Ok((low, found))
    }
}
