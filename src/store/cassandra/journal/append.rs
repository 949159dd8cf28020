//! Appends an entry with a single conditional write.

use super::segment::{existing_entry, segment, slot};
use super::{AppendResult, CassandraJournalStore, Entry, Error, JournalName, Seq};
use crate::cassandra::Failure;
use crate::compression::pack;
use crate::journal::validation::{check_size, not_next};

impl CassandraJournalStore {
    pub(super) async fn append_entry(
        &self,
        log: &JournalName,
        at: Seq,
        entry: Entry,
    ) -> Result<AppendResult, Error> {
        let size = entry.body.len();
        check_size("entry", size)?;
        if let Some(result) = self.reject_early(log, at).await? {
            return Ok(result);
        }
        // This total is wrong if `at` is before the end of the journal. That is harmless, because the slot is
        // already taken in that case and the write is rejected.
        let total = self.extents.bounds(log).total + size as u64;
        let values = (
            (entry.id, entry.writer, entry.at.as_millis(), i32::from(entry.format)),
            (i32::try_from(size).expect("an entry is short"), total.cast_signed(), pack(&entry.body)),
            (self.namespace.key(log), segment(at.0), slot(at.0)),
        );
        let ((id, writer, when, format), (size, sum, body), (name, segment, slot)) = values;
        let values = (id, writer, when, format, size, sum, body, name, segment, slot);
        let response = self.store.write(&self.statements.append, values).await?;
        let Some(row) = response.rejected()? else {
            self.extents.written(log, at.next().0, total);
            return Ok(AppendResult::Appended);
        };
        match existing_entry(&row)? {
            Some((existing, total)) => {
                self.extents.written(log, at.next().0, total);
                Ok(if existing.id == entry.id {
                    AppendResult::Appended
                } else {
                    AppendResult::Taken(existing)
                })
            }
            None if row.get("sealed").is_some() => Ok(AppendResult::Sealed),
            None => {
                Err(Failure::unreadable(format!("{log}: slot {at} is empty but rejected a write")).into())
            }
        }
    }

    /// Returns the append's result if it can be determined without attempting the write. Returns `None` if the
    /// previous slot is written and the append can proceed.
    async fn reject_early(&self, log: &JournalName, at: Seq) -> Result<Option<AppendResult>, Error> {
        let known = self.extents.bounds(log);
        if known.tail.is_some_and(|tail| tail <= at.0) {
            return Ok(Some(AppendResult::Sealed));
        }
        if at == Seq::FIRST && !known.registered {
            return Ok(self.register(log).await?.map(|_dropped| AppendResult::Sealed));
        }
        if at.0 <= known.next {
            return Ok(None);
        }
        if let Some(before) = self.written(log, Seq(at.0 - 1)).await? {
            self.extents.written(log, at.0, before.total);
            return Ok(None);
        }
        let extent = self.find_extent(log).await?;
        match at {
            at if at < extent.next => Ok(None),
            _ if extent.closed => Ok(Some(AppendResult::Sealed)),
            at if at == extent.next => Ok(None),
            _ => Err(not_next(log, at, extent.next)),
        }
    }
}
