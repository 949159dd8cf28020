//! Converts SQLite errors to archive errors.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use rusqlite::ErrorCode;
use rusqlite::types::Type;

use crate::journal::{Error, FailureKind};

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("another process holds the lock `{0}`: stop that process first")]
    InUse(PathBuf),
    /// The lock file next to the database cannot be created.
    #[error("cannot lock `{path}`")]
    Lock { path: PathBuf, source: io::Error },
    /// A newer release has migrated the tables.
    #[error("the archive was written by a newer release of pd: upgrade, or restore a backup")]
    Newer,
    #[error("cannot open the file")]
    Store(#[from] rusqlite::Error),
    /// The write-ahead log left by the previous process cannot be synced.
    #[error("cannot sync the write-ahead log")]
    Log(#[source] io::Error),
    #[error("cannot migrate the tables")]
    Migration(#[source] rusqlite_migration::Error),
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
}

/// Creates the error for a stored text value that cannot be parsed.
pub(super) fn damaged(error: impl std::error::Error + Send + Sync + 'static) -> rusqlite::Error {
    rusqlite::Error::FromSqlConversionFailure(0, Type::Text, Box::new(error))
}

/// Whether this commit error proves that nothing was written.
pub(super) fn nothing_written(error: &rusqlite::Error) -> bool {
    matches!(
        error.sqlite_error_code(),
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked | ErrorCode::DiskFull | ErrorCode::ReadOnly)
    )
}

pub(super) fn from_sqlite(error: &rusqlite::Error, outcome: FailureKind) -> Error {
    use rusqlite::Error as E;
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull | ErrorCode::ReadOnly) => Error::NoSpace { reason: error.to_string() },
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => Error::Damaged(error.to_string()),
        Some(_) => Error::unavailable(error, outcome),
        None => match error {
            E::ToSqlConversionFailure(_) => Error::Invalid(error.to_string()),
            E::FromSqlConversionFailure(..) | E::InvalidColumnType(..) | E::IntegralValueOutOfRange(..) => {
                Error::Damaged(error.to_string())
            }
            _ => Error::unavailable(error, outcome),
        },
    }
}

pub(super) fn thread_exited() -> Error {
    Error::unavailable("the archive thread has exited", FailureKind::Unknown)
}

pub(super) fn timed_out(limit: Duration) -> Error {
    Error::unavailable(format!("no response within {} s", limit.as_secs()), FailureKind::Unknown)
}

#[cfg(test)]
mod tests {
    use rusqlite::ffi;

    use super::*;

    #[test]
    fn sqlite_error_code_maps_to_no_space_damaged_or_unavailable() {
        let classify = |code| {
            from_sqlite(&rusqlite::Error::SqliteFailure(ffi::Error::new(code), None), FailureKind::NotDone)
        };
        for code in [ffi::SQLITE_FULL, ffi::SQLITE_READONLY, ffi::SQLITE_READONLY_DBMOVED] {
            assert!(matches!(classify(code), Error::NoSpace { .. }), "{code}");
        }
        for code in [ffi::SQLITE_CORRUPT, ffi::SQLITE_NOTADB] {
            assert!(matches!(classify(code), Error::Damaged(_)), "{code}");
        }
        for code in [ffi::SQLITE_BUSY, ffi::SQLITE_IOERR_FSYNC, ffi::SQLITE_CANTOPEN] {
            assert!(
                matches!(classify(code), Error::Unavailable { kind: FailureKind::NotDone, .. }),
                "{code}"
            );
        }
    }
}
