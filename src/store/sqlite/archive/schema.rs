//! Defines the archive's schema and opens connections to its file.

use std::path::Path;

use rusqlite::{Connection, OpenFlags};
use rusqlite_migration::{M, MigrationDefinitionError, Migrations};

use super::OpenError;
use crate::sqlite::{READER_CACHE_KIB, WRITER_CACHE_KIB, shrink};

/// Schema migrations. Never change a migration that has been released; add a new one instead.
///
/// The `incident` table is narrow so that it loads quickly at startup. The documents are in a separate table.
const MIGRATIONS: &[M<'_>] = &[M::up(
    "CREATE TABLE incident (
         number      INTEGER PRIMARY KEY,
         revision    INTEGER NOT NULL,
         service     TEXT NOT NULL,
         urgency     TEXT NOT NULL,
         created_at  INTEGER NOT NULL, -- milliseconds since 1970
         resolved_at INTEGER NOT NULL,
         users       TEXT NOT NULL     -- ids in order, separated by blanks
     ) STRICT;
     CREATE INDEX incident_resolved ON incident (resolved_at);

     CREATE TABLE document (
         number INTEGER PRIMARY KEY,
         body   BLOB NOT NULL          -- JSON
     ) STRICT;

     CREATE TABLE incident_key (
         key    TEXT NOT NULL,
         number INTEGER NOT NULL,
         PRIMARY KEY (key, number)
     ) STRICT, WITHOUT ROWID;
     CREATE INDEX incident_key_number ON incident_key (number);

     CREATE TABLE event (
         door        BLOB NOT NULL,
         seq         INTEGER NOT NULL,
         item        INTEGER NOT NULL, -- the index in its entry
         accepted_at INTEGER NOT NULL,
         body        TEXT NOT NULL,
         UNIQUE (door, seq, item)
     ) STRICT;
     CREATE INDEX event_accepted ON event (accepted_at, door, seq, item);",
)];

/// Opens the write connection and migrates the schema.
pub(super) fn open_writer(path: &Path) -> Result<Connection, OpenError> {
    let mut connection = Connection::open(path)?;
    shrink::enable(&connection)?;
    connection.pragma_update_and_check(None, "journal_mode", "WAL", |_| Ok(()))?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    // On macOS, a plain fsync does not flush the drive's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update(None, "checkpoint_fullfsync", true)?;
    // After a burst has grown the WAL, the next checkpoint truncates it to this size.
    connection.pragma_update(None, "journal_size_limit", 64 << 20)?;
    connection.pragma_update(None, "cache_size", -WRITER_CACHE_KIB)?;
    connection.set_prepared_statement_cache_capacity(32);
    Migrations::from_slice(MIGRATIONS).to_latest(&mut connection).map_err(|error| match error {
        rusqlite_migration::Error::MigrationDefinition(MigrationDefinitionError::DatabaseTooFarAhead) => {
            OpenError::Newer
        }
        rusqlite_migration::Error::RusqliteError { err, .. } => OpenError::Store(err),
        other => OpenError::Migration(other),
    })?;
    shrink::rewrite_if_old(&connection);
    Ok(connection)
}

/// Opens a read-only connection. The file must exist.
pub(super) fn open_reader(path: &Path) -> Result<Connection, rusqlite::Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    // The file is opened read-write because readers must be able to update the WAL index that they share with the
    // writer. This pragma prevents all other writes.
    connection.pragma_update(None, "query_only", true)?;
    connection.pragma_update(None, "cache_size", -READER_CACHE_KIB)?;
    connection.set_prepared_statement_cache_capacity(16);
    Ok(connection)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn migrations_are_valid() {
        Migrations::from_slice(MIGRATIONS).validate().unwrap();
    }
}
