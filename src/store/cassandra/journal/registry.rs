//! The journal registry, which has one row per journal, all in one partition. Each row holds the journal's name and
//! a lower bound on how far the journal is truncated.
//!
//! A row is written when a journal is created, truncated or ended. Regular appends never write to it.

use super::{CassandraJournalStore, Error, JournalName};
use crate::cassandra::{Failure, column};
use scylla::value::CqlValue;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Row {
    /// All slots below this one are truncated. Later ones may be as well.
    pub(super) first: u64,
    /// The first slot that will never be written, once it is known.
    pub(super) tail: Option<u64>,
    pub(super) dropped: bool,
}

impl CassandraJournalStore {
    /// Reads the journal's registry row. Returns `None` if the journal was never written.
    pub(super) async fn registry_row(&self, log: &JournalName) -> Result<Option<Row>, Error> {
        let response =
            self.store.read(&self.statements.registry_row, (self.namespace.0, log.as_str())).await?;
        let row: Option<(Option<i64>, Option<i64>, Option<bool>)> = response.first()?;
        let Some((first, tail, dropped)) = row else { return Ok(None) };
        let row = Row {
            first: first.unwrap_or_default().cast_unsigned(),
            tail: tail.map(i64::cast_unsigned),
            dropped: dropped == Some(true),
        };
        self.extents.registered(log);
        self.extents.truncated(log, row.first);
        if let Some(tail) = row.tail {
            self.extents.closed(log, tail);
        }
        Ok(Some(row))
    }

    /// Creates the journal's row if there is none. Returns the tail if the journal was dropped.
    pub(super) async fn register(&self, log: &JournalName) -> Result<Option<u64>, Error> {
        let values = (self.namespace.0, log.as_str());
        let response = self.store.write(&self.statements.register, values).await?;
        self.extents.registered(log);
        let Some(row) = response.rejected()? else { return Ok(None) };
        if !column(&row, "dropped", CqlValue::as_boolean)? {
            return Ok(None);
        }
        Ok(Some(column(&row, "tail", CqlValue::as_bigint)?.cast_unsigned()))
    }

    pub(super) async fn registered(&self) -> Result<Vec<JournalName>, Error> {
        let response = self.store.read(&self.statements.names, (self.namespace.0,)).await?;
        let rows: Vec<(String, Option<bool>)> = response.rows()?;
        let live = rows.into_iter().filter(|(_, dropped)| *dropped != Some(true));
        let names = live.map(|(name, _)| name.parse().map_err(Failure::unreadable));
        Ok(names.collect::<Result<_, _>>()?)
    }

    /// Records that all slots below `first` are truncated.
    pub(super) async fn advance(&self, log: &JournalName, first: u64) -> Result<(), Error> {
        let first_stored = first.cast_signed();
        let values = (first_stored, self.namespace.0, log.as_str(), first_stored);
        self.store.write(&self.statements.advance, values).await?;
        self.extents.truncated(log, first);
        Ok(())
    }

    /// Records the tail of a closed journal.
    pub(super) async fn set_tail(&self, log: &JournalName, tail: u64) -> Result<(), Error> {
        let values = (tail.cast_signed(), self.namespace.0, log.as_str());
        self.store.write(&self.statements.set_tail, values).await?;
        self.extents.closed(log, tail);
        Ok(())
    }

    /// Records that a closed journal was removed.
    pub(super) async fn set_dropped(&self, log: &JournalName, tail: u64) -> Result<(), Error> {
        let values = (tail.cast_signed(), self.namespace.0, log.as_str());
        self.store.write(&self.statements.set_dropped, values).await?;
        Ok(())
    }
}
