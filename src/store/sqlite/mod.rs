//! Code shared by the SQLite journal store and the SQLite archive.

pub mod archive;
pub mod journal;
mod shrink;

use std::path::Path;
use std::sync::Arc;

use pd_base::disk;
use pd_base::mutex::Mutex;
use rusqlite::{Connection, ErrorCode, ffi};
use tokio::sync::mpsc;

/// Size of a writer's page cache. It is small, because the operating system caches the files as well.
const WRITER_CACHE_KIB: i32 = 1024;

/// Size of every other connection's page cache, which SQLite empties after each commit anyway. The caches share one pool, so
/// over weeks the writers would grow into whatever the readers were allowed.
const READER_CACHE_KIB: i32 = 128;

/// A callback that is invoked when a failed commit leaves the disk in an unknown state. It receives the reason for
/// the failure.
pub type OnFatal = Arc<dyn Fn(&str) + Send + Sync>;

/// A query to run on a reader thread. The closure sends its own result to the caller.
pub(crate) type Query = Box<dyn FnOnce(&Connection) + Send>;

/// The queue shared by all readers of a file. One reader holds the lock while it waits for the next query, and the
/// others wait for the lock.
pub(crate) type Queries = Arc<Mutex<mpsc::Receiver<Query>>>;

/// The main loop of a reader thread, which has its own connection. Runs until all senders are dropped.
pub(crate) fn run_queries(connection: &Connection, queries: &Queries) {
    loop {
        let next = queries.lock().blocking_recv();
        let Some(query) = next else { return };
        query(connection);
    }
}

/// If `error` means that the disk holding `folder` rejected a write, returns the reason. Nothing was written in
/// that case.
pub(crate) fn rejection_reason(error: &rusqlite::Error, folder: &Path) -> Option<&'static str> {
    let sqlite_error = error.sqlite_error()?;
    match (sqlite_error.code, sqlite_error.extended_code) {
        (ErrorCode::DiskFull, _) => Some(disk::FULL),
        (ErrorCode::ReadOnly, _) => Some(disk::READ_ONLY),
        // SQLite has no specific error code for an exceeded quota or a file system that became read-only.
        (_, ffi::SQLITE_IOERR_WRITE) => disk::unwritable_reason(folder),
        _ => None,
    }
}
