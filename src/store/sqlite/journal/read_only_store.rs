//! Read-only access to a consistent snapshot of a store that another process may have open.

use std::path::Path;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::mutex::Mutex;
use rusqlite::Connection;

use super::backup::{self, BackupError};
use super::error::{OpenError, read_error};
use super::open;
use super::tables::{self, JournalState, JournalStates};
use crate::journal::{
    AppendResult, Entry, Error, Extent, JournalName, JournalStore, ReadResult, Seq, Snapshot,
};

/// A view of a store as it was when the view was opened. The view takes no lock, and every write to it fails with
/// [`Error::Invalid`]. The store's WAL keeps growing until the view is dropped.
#[derive(Debug)]
pub struct ReadOnlyStore {
    journals: JournalStates,
    /// A connection in a transaction that began when the store was opened. The mutex is held only during a read.
    conn: Mutex<Connection>,
}

impl ReadOnlyStore {
    /// Opens the store in the file `path`, which must exist. This blocks the calling thread.
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        let failed = |error| OpenError::of(path, error);
        let conn = open::read_only(path).map_err(failed)?;
        // The transaction takes its snapshot at the first statement that reads.
        conn.execute_batch("BEGIN").map_err(failed)?;
        let logs = tables::load_journals(&conn).map_err(failed)?;
        let logs = logs.map_err(|reason| OpenError::Damaged { path: path.to_owned(), reason })?;
        Ok(Self { journals: logs, conn: Mutex::new(conn) })
    }

    /// Copies this view of the store to the new file `to`, then syncs and checks the copy. This blocks the calling
    /// thread.
    pub fn copy_to(&self, to: &Path) -> Result<(), BackupError> {
        backup::copy_connection(&self.conn.lock(), to)
    }

    fn read<T>(&self, read: impl FnOnce(&Connection) -> Result<T, rusqlite::Error>) -> Result<T, Error> {
        read(&self.conn.lock()).map_err(|error| read_error(&error))
    }
}

fn read_only<T>() -> Result<T, Error> {
    Err(Error::Invalid("the store is open read-only".to_owned()))
}

impl JournalStore for ReadOnlyStore {
    fn append<'a>(
        &'a self,
        _: &'a JournalName,
        _: Seq,
        _: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(async move { read_only() })
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            let Some(JournalState { id, extent, .. }) = self.journals.get(log).copied() else {
                return Ok(Extent::default().run(from, Vec::new()));
            };
            if from < extent.first {
                return Ok(ReadResult::Truncated { first: extent.first });
            }
            let entries = self.read(|conn| tables::run_from(conn, id, from, bytes_max))?;
            Ok(extent.run(from, entries))
        })
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(async move { Ok(self.journals.get(log).map_or_else(Extent::default, |log| log.extent)) })
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(async move { Ok(tables::names(&self.journals)) })
    }

    fn truncate<'a>(&'a self, _: &'a JournalName, _: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { read_only() })
    }

    fn close<'a>(&'a self, _: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { read_only() })
    }

    fn drop_closed<'a>(&'a self, _: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { read_only() })
    }

    fn put_snapshot_part<'a>(
        &'a self,
        _: &'a JournalName,
        _: Seq,
        _: u32,
        _: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { read_only() })
    }

    fn seal_snapshot<'a>(&'a self, _: &'a JournalName, _: Snapshot) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { read_only() })
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(async move {
            let Some(JournalState { id, .. }) = self.journals.get(log).copied() else {
                return Ok(Vec::new());
            };
            self.read(|conn| tables::snapshots(conn, id))
        })
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(async move {
            let Some(JournalState { id, .. }) = self.journals.get(log).copied() else { return Ok(None) };
            self.read(|conn| tables::sealed_part(conn, id, at, part))
        })
    }

    fn drop_snapshots<'a>(&'a self, _: &'a JournalName, _: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { read_only() })
    }
}
