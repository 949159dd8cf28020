//! Truncating, closing and dropping journals.

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use super::segment::{CLOSED, SegmentEnd, TRUNCATED};
use super::{CassandraJournalStore, Error, JournalName, Seq};
use crate::journal::SEGMENT_SLOTS;
use crate::journal::validation::{check_start, not_closed};

/// Number of truncated segments after which the registry's lower bound is updated. At most this many segments have
/// to be rechecked after a crash.
const ADVANCE_EVERY: u64 = 64;
/// Maximum number of segments that are marked as truncated concurrently.
const CONCURRENCY: usize = 16;

impl CassandraJournalStore {
    pub(super) async fn truncate_segments(&self, log: &JournalName, below: Seq) -> Result<Seq, Error> {
        let Some(row) = self.registry_row(log).await? else { return Ok(Seq::FIRST) };
        let mut first = self.first(log, &row).await?;
        if row.dropped {
            return Ok(Seq(first));
        }
        let start = first;
        while first.is_multiple_of(SEGMENT_SLOTS)
            && first + SEGMENT_SLOTS <= below.0
            && self.is_full(log, first).await?
        {
            self.truncate_segment(log, first / SEGMENT_SLOTS).await?;
            first += SEGMENT_SLOTS;
            self.extents.truncated(log, first);
            if (first - start).is_multiple_of(ADVANCE_EVERY * SEGMENT_SLOTS) {
                self.advance(log, first).await?;
            }
        }
        if first > row.first {
            self.advance(log, first).await?;
        }
        Ok(Seq(first))
    }

    async fn is_full(&self, log: &JournalName, first: u64) -> Result<bool, Error> {
        let end = first + SEGMENT_SLOTS;
        Ok(self.extents.bounds(log).next >= end || self.written(log, Seq(end - 1)).await?.is_some())
    }

    /// Seals and deletes a segment that is full.
    async fn truncate_segment(&self, log: &JournalName, segment: u64) -> Result<(), Error> {
        let sealed = self.seal(log, segment, None, SegmentEnd::Truncated).await?;
        if sealed.is_some_and(|sealed| sealed == CLOSED) {
            self.seal(log, segment, Some(CLOSED), SegmentEnd::Truncated).await?;
        }
        Ok(())
    }

    /// Marks all segments below `first` as truncated. The segments are marked concurrently and in no particular
    /// order, so the journal must not be in use yet.
    pub(super) async fn start_at(&self, log: &JournalName, first: Seq) -> Result<(), Error> {
        let extent = self.find_extent(log).await?;
        if extent.first == first {
            return Ok(());
        }
        check_start(log, extent, first)?;
        if self.register(log).await?.is_some() {
            return Err(Error::Invalid(format!("{log} was dropped and cannot be reused")));
        }
        let marking = stream::iter(extent.first.segment()..first.segment()).map(|segment| async move {
            let sealed = self.seal(log, segment, None, SegmentEnd::Truncated).await?;
            if sealed.is_none_or(|sealed| sealed == TRUNCATED) {
                Ok(())
            } else {
                Err(Error::Invalid(format!("{log} is closed and cannot start at {first}")))
            }
        });
        marking.buffer_unordered(CONCURRENCY).try_collect::<Vec<()>>().await?;
        self.advance(log, first.0).await?;
        self.extents.written(log, first.0, 0);
        Ok(())
    }

    pub(super) async fn seal_tail(&self, log: &JournalName) -> Result<Seq, Error> {
        if let Some(tail) = self.register(log).await? {
            return Ok(Seq(tail));
        }
        if let Some(tail) = self.registry_row(log).await?.and_then(|row| row.tail) {
            return Ok(Seq(tail));
        }
        let mut segment = self.find_extent(log).await?.next.segment();
        let tail = loop {
            let sealed = self.seal(log, segment, None, SegmentEnd::Closed).await?;
            if sealed.is_none_or(|sealed| sealed != TRUNCATED) {
                // The segment is sealed, so its last entry can no longer change.
                let last = self.last(log, segment).await?;
                if !last.is_full() {
                    break segment * SEGMENT_SLOTS + last.written.map_or(0, |last| last.slot + 1);
                }
            }
            segment += 1;
        };
        self.set_tail(log, tail).await?;
        Ok(Seq(tail))
    }

    pub(super) async fn drop_journal(&self, log: &JournalName) -> Result<(), Error> {
        let row = self.registry_row(log).await?.ok_or_else(|| not_closed(log))?;
        if !row.dropped {
            let tail = match row.tail {
                Some(tail) => tail,
                None if self.find_extent(log).await?.closed => self.seal_tail(log).await?.0,
                None => return Err(not_closed(log)),
            };
            self.truncate_segments(log, Seq(u64::MAX)).await?;
            self.seal(log, tail / SEGMENT_SLOTS, Some(CLOSED), SegmentEnd::Dropped { tail }).await?;
            self.set_dropped(log, tail).await?;
            self.extents.forget(log);
        }
        self.drop_parts(log, Seq(u64::MAX)).await
    }
}
