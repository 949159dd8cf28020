//! Reads entries starting at a slot. This takes a single statement if there are few or no new entries.

use std::ops::ControlFlow;

use scylla::response::PagingState;
use uuid::Uuid;

use super::segment::{END, SegmentEnd, entry, segment, slot};
use super::{CassandraJournalStore, Entry, Error, JournalName, ReadResult, Seq};
use crate::cassandra::Failure;
use crate::journal::SEGMENT_SLOTS;

/// Maximum number of rows per page. That many rows add up to 32 MiB if every body has the maximum size.
const PAGE_MAX: u64 = 32;
/// Lower bound on the estimated body size, in bytes.
const BODY_MIN: u64 = 64;
/// Body size, in bytes, that is assumed until a journal's average is known.
const BODY_UNKNOWN: u64 = 64 << 10;

type Row =
    (i32, Option<Uuid>, Option<Uuid>, Option<i64>, Option<i32>, Option<i32>, Option<i64>, Option<Vec<u8>>);

struct Run {
    at: u64,
    entries: Vec<Entry>,
    bytes: usize,
    bytes_max: usize,
    total: u64,
}

/// Why reading a segment stopped.
enum Stop {
    /// The next slot is not written yet, or there is a gap.
    Open,
    /// The byte limit is reached.
    Enough,
    Ended(SegmentEnd),
}

impl CassandraJournalStore {
    pub(super) async fn read_run(
        &self,
        log: &JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> Result<ReadResult, Error> {
        let mut run = Run { at: from.0, entries: Vec::new(), bytes: 0, bytes_max, total: 0 };
        let closed = loop {
            let segment = run.at / SEGMENT_SLOTS;
            match self.read_segment(log, &mut run).await? {
                Stop::Enough => break false,
                Stop::Ended(SegmentEnd::Truncated) if run.entries.is_empty() => {
                    return Ok(ReadResult::Truncated { first: self.first_remaining(log, run.at).await? });
                }
                Stop::Ended(SegmentEnd::Dropped { tail }) if run.entries.is_empty() && run.at < tail => {
                    return Ok(ReadResult::Truncated { first: Seq(tail) });
                }
                Stop::Ended(SegmentEnd::Truncated) => break false,
                // The segment was full, so continue with the next segment. If the journal ends exactly here, the
                // end marker is in the next segment.
                Stop::Ended(_) | Stop::Open if run.at / SEGMENT_SLOTS > segment => {}
                Stop::Ended(_) => break true,
                Stop::Open => break false,
            }
        };
        if run.entries.is_empty() && !closed && self.extents.bounds(log).next < from.0 {
            return self.read_beyond(log, from).await;
        }
        if !run.entries.is_empty() {
            self.extents.written(log, run.at, run.total);
            self.extents.sized(log, run.entries.len(), run.bytes);
        }
        Ok(ReadResult::Run { entries: run.entries, closed })
    }

    /// Handles a read that found nothing at a position beyond this handle's cached extent.
    async fn read_beyond(&self, log: &JournalName, from: Seq) -> Result<ReadResult, Error> {
        let extent = self.find_extent(log).await?;
        if from < extent.first {
            return Ok(ReadResult::Truncated { first: extent.first });
        }
        Ok(extent.run(from, Vec::new()))
    }

    async fn first_remaining(&self, log: &JournalName, at: u64) -> Result<Seq, Error> {
        self.extents.truncated(log, (at / SEGMENT_SLOTS + 1) * SEGMENT_SLOTS);
        let row = self.registry_row(log).await?;
        let row = row.ok_or_else(|| Failure::unreadable(format!("{log} is truncated but not registered")))?;
        Ok(Seq(self.first(log, &row).await?))
    }

    /// Reads to the end of the segment that `run` is in.
    async fn read_segment(&self, log: &JournalName, run: &mut Run) -> Result<Stop, Error> {
        let key = self.namespace.key(log);
        let values = (key.as_str(), segment(run.at), slot(run.at));
        let last = run.at / SEGMENT_SLOTS;
        let mut page = PagingState::start();
        loop {
            let rows = self.page_rows(log, run);
            let (response, state) = self.store.page(&self.statements.read, values, rows, page).await?;
            for row in response.rows::<Row>()? {
                if let ControlFlow::Break(stop) = run.take(row, last)? {
                    return Ok(stop);
                }
            }
            match state.into_paging_control_flow() {
                ControlFlow::Break(()) => return Ok(Stop::Open),
                ControlFlow::Continue(next) => page = next,
            }
        }
    }

    fn page_rows(&self, log: &JournalName, run: &Run) -> i32 {
        let body = match self.extents.bounds(log).body {
            0 => BODY_UNKNOWN,
            known => known.max(BODY_MIN),
        };
        let left = run.bytes_max.saturating_sub(run.bytes) as u64;
        // Fetch one extra row, because only the next row shows whether an entry is the last one. If bodies are
        // small, read a whole segment at a time.
        let rows_max = if body * SEGMENT_SLOTS <= 1 << 20 { SEGMENT_SLOTS } else { PAGE_MAX };
        i32::try_from((left / body + 2).min(rows_max + 1)).expect("a page is short")
    }
}

impl Run {
    /// Adds the next row of `segment` to the run, or returns the reason to stop.
    fn take(&mut self, row: Row, segment: u64) -> Result<ControlFlow<Stop>, Failure> {
        let (slot, id, writer, at, format, size, total, body) = row;
        if slot == END {
            return Ok(ControlFlow::Break(Stop::Ended(SegmentEnd::of(format, at)?)));
        }
        let here = segment * SEGMENT_SLOTS + u64::try_from(slot).unwrap_or_default();
        let columns = id.zip(writer).zip(at).zip(format).zip(size).zip(total).zip(body);
        let Some(((((((id, writer), at), format), size), total), body)) = columns else {
            return Err(Failure::unreadable(format!("entry {here} is missing columns")));
        };
        if here != self.at {
            return Ok(ControlFlow::Break(Stop::Open));
        }
        let size = usize::try_from(size).unwrap_or_default();
        if !self.entries.is_empty() && self.bytes.saturating_add(size) > self.bytes_max {
            return Ok(ControlFlow::Break(Stop::Enough));
        }
        self.entries.push(entry(id, writer, at, format, &body)?);
        self.bytes += size;
        self.total = total.cast_unsigned();
        self.at += 1;
        Ok(ControlFlow::Continue(()))
    }
}
