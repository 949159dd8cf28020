//! Classifies SQLite errors for callers.

use std::io;
use std::path::{Path, PathBuf};

use rusqlite::ErrorCode;
use rusqlite::ffi;

use crate::journal::{Error, FailureKind};
use crate::sqlite::rejection_reason;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("{path} is in use by {}: stop it first, or use another data directory", holder(*.pid))]
    Locked {
        path: PathBuf,
        /// The process that has the store open, if known.
        pid: Option<u32>,
    },
    /// The file belongs to another program.
    #[error("{path} is not a pd database: use another path")]
    Foreign { path: PathBuf },
    /// The file was written by a newer release.
    #[error("{path} was written by a newer release of pd: upgrade, or restore a backup")]
    Newer { path: PathBuf },
    /// The file's contents are inconsistent.
    #[error("{path} is damaged: {reason}; restore a backup")]
    Damaged { path: PathBuf, reason: String },
    #[error("cannot use {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("cannot open {path}: {source}")]
    Sqlite { path: PathBuf, source: rusqlite::Error },
}

fn holder(pid: Option<u32>) -> String {
    pid.map_or_else(|| "another process".to_owned(), |pid| format!("process {pid}"))
}

impl OpenError {
    /// Classifies a SQLite error that occurred while opening `path`.
    pub(super) fn of(path: &Path, source: rusqlite::Error) -> Self {
        let path = path.to_owned();
        match source.sqlite_error_code() {
            Some(ErrorCode::NotADatabase) => Self::Foreign { path },
            Some(ErrorCode::DatabaseCorrupt) => Self::Damaged { path, reason: source.to_string() },
            _ => Self::Sqlite { path, source },
        }
    }

    /// Classifies a migration error that occurred while opening `path`.
    pub(super) fn of_migration(path: &Path, source: rusqlite_migration::Error) -> Self {
        use rusqlite_migration::{Error as Migration, MigrationDefinitionError::DatabaseTooFarAhead};
        let path = path.to_owned();
        match source {
            Migration::MigrationDefinition(DatabaseTooFarAhead) => Self::Newer { path },
            Migration::RusqliteError { err, .. } => Self::of(&path, err),
            other => Self::Damaged { path, reason: other.to_string() },
        }
    }
}

#[derive(Debug, PartialEq)]
pub(super) enum CommitFailure {
    /// The transaction was rolled back, and the store can be used again immediately.
    Transient(Error),
    /// The state of the disk is unknown. The process must exit. The commit's outcome becomes known only when the
    /// store is reopened.
    Fatal(String),
}

impl CommitFailure {
    /// Classifies an error from a write transaction on a store in `folder`.
    pub(super) fn of(error: &rusqlite::Error, folder: &Path) -> Self {
        if let Some(reason) = rejection_reason(error, folder) {
            return Self::Transient(Error::NoSpace { reason: reason.to_owned() });
        }
        let reason = error.to_string();
        match error.sqlite_error().map(|sqlite_error| (sqlite_error.code, sqlite_error.extended_code)) {
            Some((ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked, _)) => {
                Self::Transient(Error::unavailable(reason, FailureKind::NotDone))
            }
            // The WAL index could not grow. The commit may already be on disk, but that will not be known until the
            // next startup.
            Some((_, ffi::SQLITE_IOERR_SHMSIZE)) => {
                Self::Transient(Error::unavailable(reason, FailureKind::Unknown))
            }
            _ => Self::Fatal(reason),
        }
    }
}

/// Classifies a read error.
pub(super) fn read_error(error: &rusqlite::Error) -> Error {
    let reason = error.to_string();
    match error {
        rusqlite::Error::SqliteFailure(sqlite_error, _) => match sqlite_error.code {
            ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase => Error::Damaged(reason),
            _ => Error::Unavailable { reason, kind: FailureKind::NotDone },
        },
        // A stored value has a type or length that `pd` never writes.
        _ => Error::Damaged(reason),
    }
}

/// Returns the error for any operation on a store whose threads have exited.
pub(super) fn stopped(outcome: FailureKind) -> Error {
    Error::unavailable("the store has stopped", outcome)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use pd_base::disk;

    fn failure(code: i32) -> CommitFailure {
        let error = rusqlite::Error::SqliteFailure(ffi::Error::new(code), Some("said".to_owned()));
        CommitFailure::of(&error, tempfile::tempdir().unwrap().path())
    }

    #[test]
    fn commit_errors_are_fatal_unless_known_to_be_transient() {
        let unavailable = |outcome| {
            CommitFailure::Transient(Error::Unavailable { reason: "said".to_owned(), kind: outcome })
        };
        let no_space = |reason: &str| CommitFailure::Transient(Error::NoSpace { reason: reason.to_owned() });
        let fatal = || CommitFailure::Fatal("said".to_owned());
        for (code, expected) in [
            (ffi::SQLITE_BUSY, unavailable(FailureKind::NotDone)),
            (ffi::SQLITE_BUSY_SNAPSHOT, unavailable(FailureKind::NotDone)),
            (ffi::SQLITE_LOCKED, unavailable(FailureKind::NotDone)),
            (ffi::SQLITE_FULL, no_space(disk::FULL)),
            (ffi::SQLITE_READONLY, no_space(disk::READ_ONLY)),
            (ffi::SQLITE_IOERR_SHMSIZE, unavailable(FailureKind::Unknown)),
            (ffi::SQLITE_IOERR_FSYNC, fatal()),
            (ffi::SQLITE_IOERR_WRITE, fatal()),
            (ffi::SQLITE_CORRUPT, fatal()),
            (ffi::SQLITE_CONSTRAINT_PRIMARYKEY, fatal()),
        ] {
            assert_eq!(failure(code), expected, "{code}");
        }
    }
}
