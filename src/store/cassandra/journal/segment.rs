//! Reads and writes a segment's rows, including its end marker.

use bytes::Bytes;
use pd_base::time::Timestamp;
use scylla::value::CqlValue;
use uuid::Uuid;

use super::{CassandraJournalStore, Entry, Error, JournalName, Seq};
use crate::cassandra::{Columns, Failure, Store, column};
use crate::compression::unpack;
use crate::journal::{ENTRY_BYTES_MAX, SEGMENT_SLOTS};

/// Row number of the end marker, which follows the last slot.
pub(super) const END: i32 = 256;
const _: () = assert!(END as u64 == SEGMENT_SLOTS);

/// A segment's end marker, which records why the segment accepts no more writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SegmentEnd {
    /// The journal is closed. This segment is not full, or it is the journal's last segment.
    Closed,
    /// All of the segment's slots were written and then deleted.
    Truncated,
    /// The journal was dropped. `tail` is the slot at which it ended.
    Dropped { tail: u64 },
}

impl SegmentEnd {
    fn format(self) -> i32 {
        match self {
            Self::Closed => 1,
            Self::Truncated => 2,
            Self::Dropped { .. } => 3,
        }
    }

    fn at(self) -> i64 {
        match self {
            Self::Closed | Self::Truncated => 0,
            Self::Dropped { tail } => tail.cast_signed(),
        }
    }

    pub(super) fn of(format: Option<i32>, at: Option<i64>) -> Result<Self, Failure> {
        match format {
            Some(1) => Ok(Self::Closed),
            Some(2) => Ok(Self::Truncated),
            Some(3) => Ok(Self::Dropped { tail: at.unwrap_or_default().cast_unsigned() }),
            other => Err(Failure::unreadable(format!("unknown segment end marker {other:?}"))),
        }
    }

    /// Returns the value for the segment's `sealed` column.
    fn seal(self) -> &'static str {
        match self {
            Self::Closed | Self::Dropped { .. } => CLOSED,
            Self::Truncated => TRUNCATED,
        }
    }
}

pub(super) const CLOSED: &str = "closed";
pub(super) const TRUNCATED: &str = "truncated";

/// A row without its body.
type SlotRow = (i32, Option<i64>, Option<i32>, Option<i32>, Option<i64>);

/// A written slot, with the size of its body and the running total of body sizes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct WrittenSlot {
    pub(super) slot: u64,
    pub(super) size: u64,
    pub(super) total: u64,
}

/// The last rows of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct SegmentTail {
    pub(super) written: Option<WrittenSlot>,
    pub(super) end: Option<SegmentEnd>,
}

impl SegmentTail {
    pub(super) fn is_full(&self) -> bool {
        self.written.is_some_and(|last| last.slot == SEGMENT_SLOTS - 1)
    }
}

fn number(value: i32) -> u64 {
    u64::try_from(value).unwrap_or_default()
}

fn written((slot, _, _, size, total): SlotRow) -> WrittenSlot {
    let total = total.unwrap_or_default().cast_unsigned();
    WrittenSlot { slot: number(slot), size: number(size.unwrap_or_default()), total }
}

pub(super) fn segment(at: u64) -> i64 {
    // A `u64` divided by 256 always fits in an `i64`.
    (at / SEGMENT_SLOTS).cast_signed()
}

pub(super) fn slot(at: u64) -> i32 {
    i32::try_from(at % SEGMENT_SLOTS).expect("a segment is short")
}

/// Extracts the existing entry from the row that a rejected append returned, along with the running total of body
/// sizes up to and including that entry. Returns `None` if the slot is empty.
pub(super) fn existing_entry(row: &Columns) -> Result<Option<(Entry, u64)>, Failure> {
    if row.get("entry").is_none() {
        return Ok(None);
    }
    let id = column(row, "entry", CqlValue::as_uuid)?;
    let writer = column(row, "writer", CqlValue::as_uuid)?;
    let at = column(row, "at", CqlValue::as_bigint)?;
    let format = column(row, "format", CqlValue::as_int)?;
    let total = column(row, "total", CqlValue::as_bigint)?.cast_unsigned();
    let body = column(row, "body", CqlValue::as_blob)?;
    Ok(Some((entry(id, writer, at, format, body)?, total)))
}

pub(super) fn entry(id: Uuid, writer: Uuid, at: i64, format: i32, body: &[u8]) -> Result<Entry, Failure> {
    let body: Bytes =
        unpack(body, ENTRY_BYTES_MAX).map_err(|reason| Failure::unreadable(format!("{id}: {reason}")))?;
    let format = u16::try_from(format).map_err(|_| Failure::unreadable(format!("{id}: format {format}")))?;
    Ok(Entry { id, writer, at: Timestamp::from_millis(at), format, body })
}

impl CassandraJournalStore {
    /// Reads a segment's last entry and end marker in one query, whatever the segment contains.
    pub(super) async fn last(&self, log: &JournalName, segment: u64) -> Result<SegmentTail, Error> {
        let values = (self.namespace.key(log), segment.cast_signed());
        let rows: Vec<SlotRow> = self.store.read(&self.statements.last, values).await?.rows()?;
        let mut last = SegmentTail::default();
        for row in rows {
            if row.0 == END {
                last.end = Some(SegmentEnd::of(row.2, row.1)?);
            } else if last.written.is_none() {
                last.written = Some(written(row));
            }
        }
        Ok(last)
    }

    /// Reads a slot's metadata without the entry's body.
    pub(super) async fn written(&self, log: &JournalName, at: Seq) -> Result<Option<WrittenSlot>, Error> {
        Ok(self.slot_row(log, at.segment(), slot(at.0)).await?.map(written))
    }

    /// Returns a segment's end marker, or `None` if it has none.
    pub(super) async fn end(&self, log: &JournalName, segment: u64) -> Result<Option<SegmentEnd>, Error> {
        let row = self.slot_row(log, segment, END).await?;
        Ok(row.map(|row| SegmentEnd::of(row.2, row.1)).transpose()?)
    }

    async fn slot_row(&self, log: &JournalName, segment: u64, slot: i32) -> Result<Option<SlotRow>, Error> {
        let values = (self.namespace.key(log), segment.cast_signed(), slot);
        Ok(self.store.read(&self.statements.slot, values).await?.first()?)
    }

    /// Seals a segment with a compare-and-set that expects the current seal to be `from`. Also deletes the
    /// segment's entries, unless the journal is only being closed. Returns the current seal if it did not match.
    pub(super) async fn seal(
        &self,
        log: &JournalName,
        segment: u64,
        from: Option<&str>,
        end: SegmentEnd,
    ) -> Result<Option<String>, Error> {
        let key = self.namespace.key(log);
        let segment = segment.cast_signed();
        let log = key.as_str();
        let statements = &self.statements;
        let row = (end.at(), end.format(), log, segment);
        let sealed = (end.seal(), log, segment);
        let partition = (log, segment);
        let response = match (from, end) {
            (None, SegmentEnd::Closed) => {
                self.store
                    .write_batch(&Store::batch(&[&statements.seal, &statements.end]), (sealed, row))
                    .await
            }
            (None, _) => {
                let batch = Store::batch(&[&statements.seal, &statements.end, &statements.clear]);
                self.store.write_batch(&batch, (sealed, row, partition)).await
            }
            (Some(from), _) => {
                let batch = Store::batch(&[&statements.reseal, &statements.end, &statements.clear]);
                let sealed = (end.seal(), log, segment, from);
                self.store.write_batch(&batch, (sealed, row, partition)).await
            }
        }?;
        let Some(rejected) = response.rejected()? else { return Ok(None) };
        let sealed = rejected.get("sealed").and_then(CqlValue::as_text);
        Ok(Some(
            sealed.cloned().ok_or_else(|| Failure::unreadable("failed to seal an open journal segment"))?,
        ))
    }
}
