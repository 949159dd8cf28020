//! Copies a store while it is in use.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pd_base::disk;
use rusqlite::Connection;
use rusqlite::backup::{Backup, StepResult};

use super::open;

/// Number of pages that are copied in one step (4 MiB).
const STEP_PAGES: i32 = (4 << 20) / super::PAGE_BYTES as i32;

/// Pause after each step, so that a copy does not monopolize the disk.
const PAUSE: Duration = Duration::from_millis(5);

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("{0} already exists: choose another name")]
    Exists(PathBuf),
    #[error("cannot write {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("cannot copy to {path}: {source}")]
    Sqlite { path: PathBuf, source: rusqlite::Error },
    /// The copy failed its integrity check and was removed.
    #[error("the copy in {path} is damaged: {reason}")]
    Damaged { path: PathBuf, reason: String },
}

/// Copies a consistent snapshot of the store at `from` to the new file `to`. The copy is synced and checked before
/// it gets its final name.
///
/// This blocks the calling thread. A server may keep writing to the store in the meantime, but the store's WAL
/// cannot be reset until the copy is done.
pub fn copy_file(from: &Path, to: &Path) -> Result<(), BackupError> {
    let failed = |source| BackupError::Sqlite { path: to.to_owned(), source };
    let source = open::read_only(from).map_err(failed)?;
    // Run all steps in one transaction. Otherwise, every commit by the writer would restart the copy.
    let transaction = source.unchecked_transaction().map_err(failed)?;
    // Run a query now, because a transaction does not take its snapshot until its first read.
    transaction.query_row("SELECT count(*) FROM log", [], |_| Ok(())).map_err(failed)?;
    copy_connection(&transaction, to)
}

/// Copies the snapshot that `transaction` sees. The connection must be in an open transaction.
pub(super) fn copy_connection(transaction: &Connection, to: &Path) -> Result<(), BackupError> {
    if to.exists() {
        return Err(BackupError::Exists(to.to_owned()));
    }
    let part = disk::with_suffix(to, ".part");
    let copied = copy_pages(transaction, &part).and_then(|()| publish(&part, to));
    if copied.is_err() {
        // Remove the partial file. Ignore a failure to do so, because the original error is more useful.
        drop(std::fs::remove_file(&part));
    }
    copied
}

fn copy_pages(transaction: &Connection, part: &Path) -> Result<(), BackupError> {
    let failed = |source| BackupError::Sqlite { path: part.to_owned(), source };
    match std::fs::remove_file(part) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            return Err(BackupError::Io { path: part.to_owned(), source });
        }
        _ => {}
    }
    let mut copy = Connection::open(part).map_err(failed)?;
    step_through(transaction, &mut copy).map_err(failed)?;
    match open::quick_check(&copy).map_err(failed)? {
        Some(reason) => Err(BackupError::Damaged { path: part.to_owned(), reason }),
        None => Ok(()),
    }
}

fn step_through(source: &Connection, copy: &mut Connection) -> Result<(), rusqlite::Error> {
    let backup = Backup::new(source, copy)?;
    while backup.step(STEP_PAGES)? != StepResult::Done {
        std::thread::sleep(PAUSE);
    }
    Ok(())
}

/// Syncs the copy and durably renames it to its final name.
fn publish(part: &Path, to: &Path) -> Result<(), BackupError> {
    let io = |source| BackupError::Io { path: to.to_owned(), source };
    File::open(part).and_then(|file| file.sync_all()).map_err(io)?;
    disk::rename_durably(part, to).map_err(io)
}
