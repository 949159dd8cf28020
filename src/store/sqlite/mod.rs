//! What the stores in SQLite files have in common: those of journals, and the archive.

pub mod archive;
pub mod journal;
mod shrink;

use std::path::Path;
use std::sync::Arc;

use pd_base::disk;
use pd_base::mutex::Mutex;
use rusqlite::{Connection, ErrorCode, ffi};
use tokio::sync::mpsc;

/// Called with the reason when a commit failed and the state of the disk is unknown.
pub type OnFatal = Arc<dyn Fn(&str) + Send + Sync>;

/// A query, which sends its result itself.
pub(crate) type Query = Box<dyn FnOnce(&Connection) + Send>;

/// The queue that all readers of a file share. The one that waits for the next query holds the lock; the others wait
/// for it.
pub(crate) type Queries = Arc<Mutex<mpsc::Receiver<Query>>>;

/// A reader's thread, with a connection of its own: runs until every sender is gone.
pub(crate) fn run_queries(connection: &Connection, queries: &Queries) {
    loop {
        let next = queries.lock().blocking_recv();
        let Some(query) = next else { return };
        query(connection);
    }
}

/// Why the disk that holds `folder` refused a write, if this error means that; nothing was written then.
pub(crate) fn rejection_reason(error: &rusqlite::Error, folder: &Path) -> Option<&'static str> {
    let said = error.sqlite_error()?;
    match (said.code, said.extended_code) {
        (ErrorCode::DiskFull, _) => Some(disk::FULL),
        (ErrorCode::ReadOnly, _) => Some(disk::READ_ONLY),
        // SQLite has no code of its own for an exceeded quota or a file system that turned read-only.
        (_, ffi::SQLITE_IOERR_WRITE) => disk::unwritable_reason(folder),
        _ => None,
    }
}
