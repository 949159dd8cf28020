//! What SQLite's errors mean for callers.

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
        /// The process that has it open, if known.
        pid: Option<u32>,
    },
    /// The file belongs to another program.
    #[error("{path} is not a pd database: use another path")]
    Foreign { path: PathBuf },
    /// A later release wrote it.
    #[error("{path} was written by a newer release of pd: upgrade, or restore a backup")]
    Newer { path: PathBuf },
    /// The file's contents contradict each other.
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
    /// Classifies an error of SQLite while `path` was opened.
    pub(super) fn of(path: &Path, source: rusqlite::Error) -> Self {
        let path = path.to_owned();
        match source.sqlite_error_code() {
            Some(ErrorCode::NotADatabase) => Self::Foreign { path },
            Some(ErrorCode::DatabaseCorrupt) => Self::Damaged { path, reason: source.to_string() },
            _ => Self::Sqlite { path, source },
        }
    }

    /// Classifies an error of a migration while `path` was opened.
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
    /// It is rolled back; the store can be used again at once.
    Transient(Error),
    /// The state of the disk is unknown: the process must end, and find out when it opens the store again.
    Fatal(String),
}

impl CommitFailure {
    /// Classifies an error of a writing transaction in a store that lies in `folder`.
    pub(super) fn of(error: &rusqlite::Error, folder: &Path) -> Self {
        if let Some(why) = rejection_reason(error, folder) {
            return Self::Transient(Error::NoSpace { reason: why.to_owned() });
        }
        let reason = error.to_string();
        match error.sqlite_error().map(|said| (said.code, said.extended_code)) {
            Some((ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked, _)) => {
                Self::Transient(Error::unavailable(reason, FailureKind::NotDone))
            }
            // The index of the log could not grow. The commit may be on disk by then; the next start finds out.
            Some((_, ffi::SQLITE_IOERR_SHMSIZE)) => {
                Self::Transient(Error::unavailable(reason, FailureKind::Unknown))
            }
            _ => Self::Fatal(reason),
        }
    }
}

/// Classifies an error of a read.
pub(super) fn read_error(error: &rusqlite::Error) -> Error {
    let reason = error.to_string();
    match error {
        rusqlite::Error::SqliteFailure(said, _) => match said.code {
            ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase => Error::Damaged(reason),
            _ => Error::Unavailable { reason, kind: FailureKind::NotDone },
        },
        // A value whose type or length is never written.
        _ => Error::Damaged(reason),
    }
}

/// The error of all operations on a store whose threads have ended.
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
    fn only_what_surely_passes_is_survived() {
        let unavailable = |outcome| {
            CommitFailure::Transient(Error::Unavailable { reason: "said".to_owned(), kind: outcome })
        };
        let no_space = |why: &str| CommitFailure::Transient(Error::NoSpace { reason: why.to_owned() });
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
