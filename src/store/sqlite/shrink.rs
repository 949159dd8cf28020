//! Returns a file's unused pages to the file system, using SQLite's incremental vacuum.

use std::time::Duration;

use rusqlite::Connection;

/// The value of `PRAGMA auto_vacuum` that allows a file to shrink.
const INCREMENTAL: u64 = 2;

/// Unused space up to this size is kept for future writes.
const SLACK_BYTES: u64 = 1 << 20;

/// A file also keeps unused space of up to `1 / SLACK_DIVISOR` of its used space.
const SLACK_DIVISOR: u64 = 4;

/// Space released per transaction. Releasing this much costs about the same as one large append.
const STEP_BYTES: u64 = 1 << 20;

/// Maximum amount of data in a file that is rewritten at startup. The limit exists because no notifications can be
/// sent during the rewrite.
const REWRITE_BYTES: u64 = 256 << 20;

fn pragma(connection: &Connection, name: &str) -> Result<u64, rusqlite::Error> {
    connection.pragma_query_value(None, name, |row| row.get(0)).map(i64::unsigned_abs)
}

fn can_shrink(connection: &Connection) -> Result<bool, rusqlite::Error> {
    Ok(pragma(connection, "auto_vacuum")? == INCREMENTAL)
}

fn unused_bytes(connection: &Connection) -> Result<u64, rusqlite::Error> {
    Ok(pragma(connection, "freelist_count")? * pragma(connection, "page_size")?)
}

fn used_bytes(connection: &Connection) -> Result<u64, rusqlite::Error> {
    let total = pragma(connection, "page_count")? * pragma(connection, "page_size")?;
    Ok(total.saturating_sub(unused_bytes(connection)?))
}

/// Enables shrinking for a new file. Call this before the first write. An existing file also needs
/// [`rewrite_if_old`].
pub(super) fn enable(connection: &Connection) -> Result<(), rusqlite::Error> {
    // Skip the pragma if it is already set. Setting it again would write to the file, and a store must be able to
    // open on a full disk.
    if can_shrink(connection)? {
        return Ok(());
    }
    connection.pragma_update(None, "auto_vacuum", "INCREMENTAL")
}

/// Performs a one-time rewrite of a file that was created before 0.5.0, so that the file can shrink. On failure,
/// the file is left unchanged.
pub(super) fn rewrite_if_old(connection: &Connection) {
    if let Err(error) = try_rewrite(connection) {
        tracing::warn!(%error, path = connection.path(), "cannot compact the database; retrying at the next start");
    }
}

fn try_rewrite(connection: &Connection) -> Result<(), rusqlite::Error> {
    if can_shrink(connection)? {
        return Ok(());
    }
    if used_bytes(connection)? > REWRITE_BYTES {
        tracing::info!(
            path = connection.path(),
            "this database is too large to convert at startup, so it will not shrink; to convert it, stop the \
             server and run `sqlite3 PATH 'PRAGMA auto_vacuum = INCREMENTAL; VACUUM'`"
        );
        return Ok(());
    }
    connection.execute_batch("PRAGMA auto_vacuum = INCREMENTAL; VACUUM")?;
    finish(connection);
    Ok(())
}

/// Whether enough of the file is unused to be worth releasing.
pub(super) fn is_due(connection: &Connection) -> Result<bool, rusqlite::Error> {
    let slack = SLACK_BYTES.max(used_bytes(connection)? / SLACK_DIVISOR);
    Ok(can_shrink(connection)? && unused_bytes(connection)? > slack)
}

/// Releases some unused pages within the caller's transaction. Returns whether more remain.
pub(super) fn step(connection: &Connection) -> Result<bool, rusqlite::Error> {
    let before = unused_bytes(connection)?;
    let pages = STEP_BYTES / pragma(connection, "page_size")?;
    let mut statement = connection.prepare(&format!("PRAGMA incremental_vacuum({pages})"))?;
    // The pragma releases one page per result row, so all rows must be consumed.
    let mut rows = statement.query([])?;
    while rows.next()?.is_some() {}
    Ok((1..before).contains(&unused_bytes(connection)?))
}

/// Truncates the file and its write-ahead log after the last call to `step`. If a reader, such as a backup, blocks
/// the truncation, a later checkpoint truncates the file instead.
pub(super) fn finish(connection: &Connection) {
    if let Err(error) = checkpoint_without_waiting(connection) {
        tracing::warn!(%error, "WAL checkpoint failed");
    }
}

fn checkpoint_without_waiting(connection: &Connection) -> Result<(), rusqlite::Error> {
    let timeout = Duration::from_millis(pragma(connection, "busy_timeout")?);
    connection.busy_timeout(Duration::ZERO)?;
    let checkpointed = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(()));
    connection.busy_timeout(timeout)?;
    checkpointed
}
