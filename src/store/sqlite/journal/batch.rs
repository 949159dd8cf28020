//! Applies journal operations within one transaction. Rejecting one operation does not affect the others.

use rusqlite::Connection;

use super::tables::{self, JournalState, JournalStates};
use crate::journal::validation::{
    check_parts, check_sealed, check_size, check_start, not_closed, not_next, other_part,
};
use crate::journal::{AppendResult, Entry, Error, Extent, JournalName, SEGMENT_SLOTS, Seq, Snapshot};
use crate::sqlite::shrink;

/// Number of rows deleted per step. Rows are up to 1 MiB each, so one step costs about as much as one large append.
const SWEEP_ROWS: u32 = 8;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum OpError {
    /// Only this operation is rejected.
    #[error(transparent)]
    Rejected(#[from] Error),
    /// A statement failed, which fails the whole transaction.
    #[error(transparent)]
    Failed(#[from] rusqlite::Error),
}

type OpResult<T> = Result<T, OpError>;

pub(super) struct Batch<'a> {
    pub(super) conn: &'a Connection,
    /// The state of the journals, including this transaction's changes.
    pub(super) journals: JournalStates,
    pub(super) dirty: bool,
    /// Whether this transaction released the last unused pages. If so, the file can be truncated after the commit.
    pub(super) has_shrunk: bool,
}

impl Batch<'_> {
    pub(super) fn append(
        &mut self,
        name: &JournalName,
        at: Seq,
        entry: &Entry,
        packed: Option<&[u8]>,
    ) -> OpResult<AppendResult> {
        check_size("entry", entry.body.len())?;
        let Extent { first, next, closed, .. } = self.extent(name);
        if at < first || (at >= next && closed) {
            return Ok(AppendResult::Sealed);
        }
        if at < next {
            return Ok(self.occupied(name, at, entry)?);
        }
        if at > next || at.0 >= tables::SLOTS_MAX {
            return Err(not_next(name, at, next).into());
        }
        let mut log = self.open(name)?;
        tables::insert_entry(self.conn, log.id, at, entry, packed)?;
        log.extent.next = at.next();
        log.extent.bytes += u64::try_from(entry.body.len()).unwrap_or(0);
        self.set_state(name, log);
        Ok(AppendResult::Appended)
    }

    fn occupied(&self, name: &JournalName, at: Seq, entry: &Entry) -> Result<AppendResult, rusqlite::Error> {
        let log = self.journal(name).map_or(0, |log| log.id);
        if tables::id_at(self.conn, log, at)? == entry.id {
            return Ok(AppendResult::Appended);
        }
        tables::entry_at(self.conn, log, at).map(AppendResult::Taken)
    }

    pub(super) fn truncate(&mut self, name: &JournalName, below: Seq) -> OpResult<Seq> {
        let Some(mut log) = self.journal(name) else { return Ok(Seq::FIRST) };
        let bound = Seq(below.min(log.extent.next).0 / SEGMENT_SLOTS * SEGMENT_SLOTS);
        if bound > log.extent.first {
            let removed_bytes = tables::bytes_between(self.conn, log.id, log.extent.first, bound)?;
            log.extent.first = bound;
            log.extent.bytes = log.extent.bytes.saturating_sub(removed_bytes);
            tables::update_journal(self.conn, &log)?;
            self.set_state(name, log);
        }
        Ok(log.extent.first)
    }

    pub(super) fn begin_at(&mut self, name: &JournalName, first: Seq) -> OpResult<()> {
        let extent = self.extent(name);
        if extent.first == first {
            return Ok(());
        }
        check_start(name, extent, first)?;
        if first.0 >= tables::SLOTS_MAX {
            return Err(Error::Invalid(format!("{name} cannot start at {first}")).into());
        }
        let mut log = self.open(name)?;
        log.extent.first = first;
        log.extent.next = first;
        tables::update_journal(self.conn, &log)?;
        self.set_state(name, log);
        Ok(())
    }

    pub(super) fn close(&mut self, name: &JournalName) -> OpResult<Seq> {
        let mut log = self.open(name)?;
        if !log.extent.closed {
            log.extent.closed = true;
            tables::update_journal(self.conn, &log)?;
            self.set_state(name, log);
        }
        Ok(log.extent.next)
    }

    pub(super) fn drop_closed(&mut self, name: &JournalName) -> OpResult<()> {
        let log = self.journal(name).filter(|log| log.extent.closed);
        let mut log = log.ok_or_else(|| not_closed(name))?;
        if !log.dropped {
            log.dropped = true;
            log.extent.first = log.extent.next;
            log.extent.bytes = 0;
            tables::update_journal(self.conn, &log)?;
            self.set_state(name, log);
        }
        Ok(())
    }

    pub(super) fn sweep(&mut self, name: &JournalName) -> OpResult<bool> {
        let Some(log) = self.journal(name) else { return Ok(false) };
        let swept = tables::sweep_entries(self.conn, log.id, log.extent.first, SWEEP_ROWS)?;
        self.dirty |= swept > 0;
        Ok(swept > 0)
    }

    /// Releases some unused pages. Returns whether more remain.
    pub(super) fn release_space(&mut self) -> OpResult<bool> {
        let has_more = shrink::step(self.conn)?;
        self.dirty = true;
        self.has_shrunk = !has_more;
        Ok(has_more)
    }

    pub(super) fn put_part(&mut self, name: &JournalName, at: Seq, part: u32, bytes: &[u8]) -> OpResult<()> {
        check_size("snapshot part", bytes.len())?;
        let log = self.open(name)?;
        if tables::snapshot_at(self.conn, log.id, at)?.is_none() {
            tables::put_part(self.conn, log.id, at, part, bytes)?;
            self.dirty = true;
        } else if tables::part(self.conn, log.id, at, part)?.is_none_or(|existing| existing != bytes) {
            return Err(other_part(name, at, part).into());
        }
        Ok(())
    }

    pub(super) fn seal_snapshot(&mut self, name: &JournalName, snapshot: &Snapshot) -> OpResult<()> {
        let at = snapshot.at;
        let log = self.journal(name).map_or(0, |log| log.id);
        if let Some(existing) = tables::snapshot_at(self.conn, log, at)? {
            return Ok(check_sealed(name, &existing, snapshot)?);
        }
        let stored_parts = tables::count_parts(self.conn, log, at, snapshot.parts)?;
        check_parts(name, snapshot, stored_parts)?;
        tables::insert_snapshot(self.conn, log, snapshot)?;
        self.dirty = true;
        Ok(())
    }

    pub(super) fn drop_snapshots(&mut self, name: &JournalName, below: Seq) -> OpResult<bool> {
        let Some(log) = self.journal(name) else { return Ok(false) };
        let swept = tables::sweep_snapshots(self.conn, log.id, below, SWEEP_ROWS)?;
        self.dirty = true;
        Ok(swept > 0)
    }

    fn journal(&self, name: &JournalName) -> Option<JournalState> {
        self.journals.get(name).copied()
    }

    fn extent(&self, name: &JournalName) -> Extent {
        self.journal(name).map_or_else(Extent::default, |log| log.extent)
    }

    /// Returns the journal's state, creating its row if necessary.
    fn open(&mut self, name: &JournalName) -> Result<JournalState, rusqlite::Error> {
        if let Some(log) = self.journal(name) {
            return Ok(log);
        }
        let id = tables::create_journal(self.conn, name)?;
        let log = JournalState { id, extent: Extent::default(), dropped: false };
        self.set_state(name, log);
        Ok(log)
    }

    fn set_state(&mut self, name: &JournalName, log: JournalState) {
        self.journals.insert(name.clone(), log);
        self.dirty = true;
    }
}
