//! Opens a store: takes the lock, opens the file, and configures the connections.

use std::path::Path;
use std::time::Duration;

use pd_base::disk;
use pd_base::lockfile::{LockError, Lockfile};
use rusqlite::{Connection, OpenFlags};

use super::error::OpenError;
use super::schema;
use super::tables::{self, JournalStates};
use crate::sqlite::{READER_CACHE_KIB, WRITER_CACHE_KIB, shrink};

/// How long a statement waits for another program that is reading the file.
const BUSY_TIMEOUT: Duration = Duration::from_secs(2);

/// A store that is locked and fully migrated.
pub(super) struct Opened {
    pub(super) lock: Lockfile,
    pub(super) writer: Connection,
    pub(super) journals: JournalStates,
}

/// Takes the lock, opens or creates the file, migrates it, and reads the journals' extents.
pub(super) fn open(path: &Path, bytes_max: Option<u64>) -> Result<Opened, OpenError> {
    let io = |source| OpenError::Io { path: path.to_owned(), source };
    let lock_path = disk::with_suffix(path, ".lock");
    let lock = Lockfile::acquire(&lock_path).map_err(|error| match error {
        LockError::Held(pid) => OpenError::Locked { path: path.to_owned(), pid },
        LockError::Io(source) => OpenError::Io { path: lock_path, source },
    })?;
    let failed = |error| OpenError::of(path, error);
    disk::sync_wal(path).map_err(io)?;
    let mut writer =
        connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE).map_err(failed)?;
    if !is_ours(&writer).map_err(failed)? {
        return Err(OpenError::Foreign { path: path.to_owned() });
    }
    writer.pragma_update(None, "cache_size", -WRITER_CACHE_KIB).map_err(failed)?;
    configure_writer(&writer, bytes_max).map_err(failed)?;
    schema::migrate(&mut writer).map_err(|error| OpenError::of_migration(path, error))?;
    // Sync the directory, so that a newly created file survives a power failure.
    disk::sync_dir(disk::parent_dir(path)).map_err(io)?;
    let logs = tables::load_journals(&writer).map_err(failed)?;
    let logs = logs.map_err(|reason| OpenError::Damaged { path: path.to_owned(), reason })?;
    sweep(&writer, &logs).map_err(failed)?;
    shrink::rewrite_if_old(&writer);
    // Keep a transaction's pages in memory until it commits. This is set after the rewrite, because the rewrite's
    // pages may not fit in memory.
    writer.pragma_update(None, "cache_spill", false).map_err(failed)?;
    Ok(Opened { lock, writer, journals: logs })
}

/// Opens a read-only connection.
pub(super) fn reader(path: &Path) -> Result<Connection, OpenError> {
    let conn =
        connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(|error| OpenError::of(path, error))?;
    conn.pragma_update(None, "query_only", true).map_err(|error| OpenError::of(path, error))?;
    Ok(conn)
}

pub(super) fn checkpointer(path: &Path) -> Result<Connection, OpenError> {
    connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(|error| OpenError::of(path, error))
}

/// Opens a read-only connection to a file that another process may have open. Does not take the store's lock.
pub(super) fn read_only(path: &Path) -> Result<Connection, rusqlite::Error> {
    Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX)
}

/// Runs SQLite's quick check on the whole file, and returns the problem that it found, if any.
pub(super) fn quick_check(conn: &Connection) -> Result<Option<String>, rusqlite::Error> {
    let found: String = conn.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    Ok(Some(found).filter(|found| found != "ok"))
}

fn connect(path: &Path, flags: OpenFlags) -> Result<Connection, rusqlite::Error> {
    // Each connection is used by only one thread, so SQLite's per-connection mutex is unnecessary.
    let conn = Connection::open_with_flags(path, flags | OpenFlags::SQLITE_OPEN_NO_MUTEX)?;
    conn.busy_timeout(BUSY_TIMEOUT)?;
    conn.pragma_update(None, "wal_autocheckpoint", 0)?;
    // A commit must be durable before it is acknowledged. On macOS, that takes more than a plain fsync.
    conn.pragma_update(None, "synchronous", "FULL")?;
    conn.pragma_update(None, "fullfsync", true)?;
    conn.pragma_update(None, "checkpoint_fullfsync", true)?;
    conn.pragma_update(None, "cache_size", -READER_CACHE_KIB)?;
    conn.set_prepared_statement_cache_capacity(32);
    Ok(conn)
}

/// Whether the file is a `pd` store or a new database. A file whose creation was interrupted has pages but no
/// tables, and counts as new.
fn is_ours(conn: &Connection) -> Result<bool, rusqlite::Error> {
    let id: i32 = conn.pragma_query_value(None, "application_id", |row| row.get(0))?;
    let version: i32 = conn.pragma_query_value(None, "user_version", |row| row.get(0))?;
    let tables: i64 = conn.query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0))?;
    Ok(id == schema::APPLICATION_ID || (id == 0 && version == 0 && tables == 0))
}

fn configure_writer(conn: &Connection, bytes_max: Option<u64>) -> Result<(), rusqlite::Error> {
    // The page size only takes effect for a new file. Large pages mean fewer writes for a large body.
    conn.pragma_update(None, "page_size", super::PAGE_BYTES)?;
    shrink::enable(conn)?;
    conn.pragma_update_and_check(None, "journal_mode", "WAL", |row| row.get::<_, String>(0))?;
    let id: i32 = conn.pragma_query_value(None, "application_id", |row| row.get(0))?;
    if id != schema::APPLICATION_ID {
        conn.pragma_update(None, "application_id", schema::APPLICATION_ID)?;
    }
    // When the WAL is reset, it is truncated to this size.
    conn.pragma_update_and_check(None, "journal_size_limit", 32 << 20, |row| row.get::<_, i64>(0))?;
    if let Some(bytes) = bytes_max {
        let pages = i64::try_from(bytes / u64::from(super::PAGE_BYTES)).unwrap_or(i64::MAX).max(1);
        conn.pragma_update_and_check(None, "max_page_count", pages, |row| row.get::<_, i64>(0))?;
    }
    Ok(())
}

/// Deletes entries left behind by an interrupted truncation.
fn sweep(conn: &Connection, logs: &JournalStates) -> Result<(), rusqlite::Error> {
    for log in logs.values() {
        while tables::sweep_entries(conn, log.id, log.extent.first, 64)? > 0 {}
    }
    Ok(())
}
