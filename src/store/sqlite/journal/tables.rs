//! The SQL statements. Every row is read and written through these functions.

use bytes::Bytes;
use pd_base::time::Timestamp;
use rusqlite::types::Type;
use rusqlite::{Connection, OptionalExtension, Row, params};
use uuid::Uuid;

use crate::compression::unpack;
use crate::journal::{ENTRY_BYTES_MAX, Entry, Extent, JournalName, Seq, Snapshot};

/// Number of low bits in a row's key that hold the slot.
const SLOT_BITS: u32 = 40;

/// Exclusive upper bound on slot numbers. At 1,000 entries per second, reaching it takes 34 years.
pub(super) const SLOTS_MAX: u64 = 1 << SLOT_BITS;

/// SQL expression for the uncompressed size of an entry's body.
///
/// For a compressed body, the size is stored in the `format` column, above the 16 bits of the format itself. A
/// separate column would have to come after the body, and SQLite would then have to read the body to reach it.
/// Storing the size in `format` has a second benefit: older releases, which cannot decompress the body, see an
/// invalid format.
macro_rules! size {
    () => {
        "coalesce(nullif(format >> 16, 0), length(body))"
    };
}

/// The part of a journal's state that is known without reading its entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct JournalState {
    /// The journal's row ID in the `log` table.
    pub(super) id: i64,
    pub(super) extent: Extent,
    pub(super) dropped: bool,
}

pub(super) type JournalStates = imbl::OrdMap<JournalName, JournalState>;

/// Returns the sorted names of all journals that have been written and not dropped.
pub(super) fn names(journals: &JournalStates) -> Vec<JournalName> {
    let written = |log: &JournalState| !log.dropped && (log.extent.closed || log.extent.next > Seq::FIRST);
    journals.iter().filter(|(_, log)| written(log)).map(|(name, _)| name.clone()).collect()
}

/// Returns the key of an entry's row. A journal's keys range from its slot 0 up to slot 0 of the next journal ID.
fn row_key(log: i64, at: Seq) -> i64 {
    (log << SLOT_BITS) | i64::try_from(at.0).unwrap_or(i64::MAX).min((1 << SLOT_BITS) - 1)
}

fn seq(value: i64) -> Seq {
    Seq(u64::try_from(value).unwrap_or(0))
}

fn number(at: Seq) -> i64 {
    i64::try_from(at.0).unwrap_or(i64::MAX)
}

/// Loads the state of all journals. The inner error describes an inconsistency, such as a journal with a gap.
pub(super) fn load_journals(conn: &Connection) -> Result<Result<JournalStates, String>, rusqlite::Error> {
    let mut logs = JournalStates::new();
    let mut all = conn.prepare("SELECT id, name, first, tail, dropped FROM log")?;
    let mut rows = all.query([])?;
    while let Some(row) = rows.next()? {
        let id = row.get(0)?;
        let first = seq(row.get(2)?);
        let tail = row.get::<_, Option<i64>>(3)?.map(seq);
        let name: String = row.get(1)?;
        let Ok(name) = name.parse::<JournalName>() else {
            return Ok(Err(format!("invalid journal name {name}")));
        };
        let (held_count, last, bytes) = entry_stats(conn, id, first)?;
        let next = last.map_or(first, Seq::next);
        if next.0 - first.0 != held_count || tail.is_some_and(|tail| tail != next) {
            return Ok(Err(format!("journal {name} has {held_count} entries between {first} and {next}")));
        }
        let extent = Extent { first, next, bytes, closed: tail.is_some() };
        logs.insert(name, JournalState { id, extent, dropped: row.get(4)? });
    }
    Ok(Ok(logs))
}

/// Returns the number of entries starting at `first`, the slot of the last one, and the total size of their bodies.
/// No bodies are read, because each body's length is in its row header.
fn entry_stats(conn: &Connection, log: i64, first: Seq) -> Result<(u64, Option<Seq>, u64), rusqlite::Error> {
    conn.prepare_cached(concat!(
        "SELECT count(*), max(slot), coalesce(sum(",
        size!(),
        "), 0) FROM entry WHERE slot >= ?1 AND slot < ?2"
    ))?
    .query_row([row_key(log, first), row_key(log + 1, Seq(0))], |row| {
        let last: Option<i64> = row.get(1)?;
        let last = last.map(|slot| seq(slot & ((1 << SLOT_BITS) - 1)));
        Ok((row.get::<_, i64>(0)?.unsigned_abs(), last, row.get::<_, i64>(2)?.unsigned_abs()))
    })
}

/// Creates a journal's row and returns its ID.
pub(super) fn create_journal(conn: &Connection, name: &JournalName) -> Result<i64, rusqlite::Error> {
    conn.prepare_cached("INSERT INTO log (name) VALUES (?1)")?.insert([name.as_str()])
}

pub(super) fn update_journal(conn: &Connection, log: &JournalState) -> Result<(), rusqlite::Error> {
    let tail = log.extent.closed.then(|| number(log.extent.next));
    conn.prepare_cached("UPDATE log SET first = ?2, tail = ?3, dropped = ?4 WHERE id = ?1")?
        .execute(params![log.id, number(log.extent.first), tail, log.dropped])
        .map(drop)
}

/// Returns the first slot that is not truncated.
pub(super) fn first_of(conn: &Connection, log: i64) -> Result<Seq, rusqlite::Error> {
    conn.prepare_cached("SELECT first FROM log WHERE id = ?1")?.query_row([log], |row| row.get(0).map(seq))
}

/// Inserts an entry into a slot, which must be free. If `packed` is given, it is stored instead of the body.
pub(super) fn insert_entry(
    conn: &Connection,
    log: i64,
    at: Seq,
    entry: &Entry,
    packed: Option<&[u8]>,
) -> Result<(), rusqlite::Error> {
    let size = packed.map_or(0, |_| i64::try_from(entry.body.len()).expect("an entry is short"));
    conn.prepare_cached(
        "INSERT INTO entry (slot, id, writer, at, format, body) VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
    )?
    .execute(params![
        row_key(log, at),
        entry.id.as_bytes().as_slice(),
        entry.writer.as_bytes().as_slice(),
        entry.at.as_millis(),
        size << 16 | i64::from(entry.format),
        packed.unwrap_or(&entry.body),
    ])
    .map(drop)
}

/// Returns the entry in a slot, which must be written.
pub(super) fn entry_at(conn: &Connection, log: i64, at: Seq) -> Result<Entry, rusqlite::Error> {
    conn.prepare_cached("SELECT id, writer, at, format, body FROM entry WHERE slot = ?1")?
        .query_row([row_key(log, at)], entry_of)
}

/// Returns the ID of the entry in a slot, which must be written.
pub(super) fn id_at(conn: &Connection, log: i64, at: Seq) -> Result<Uuid, rusqlite::Error> {
    conn.prepare_cached("SELECT id FROM entry WHERE slot = ?1")?
        .query_row([row_key(log, at)], |row| bytes_16(row, 0).map(Uuid::from_bytes))
}

/// Returns consecutive entries starting at `from`. The first entry is returned regardless of its size, followed by
/// as many as fit in `bytes_max`.
pub(super) fn run_from(
    conn: &Connection,
    log: i64,
    from: Seq,
    bytes_max: usize,
) -> Result<Vec<Entry>, rusqlite::Error> {
    let first = row_key(log, from);
    let after = row_key(log + 1, Seq(0));
    // Query the lengths first, because SQLite reads a body as soon as it steps to the row, even if that body would
    // exceed `bytes_max`.
    let mut lengths = conn.prepare_cached(concat!(
        "SELECT slot, ",
        size!(),
        " FROM entry WHERE slot >= ?1 AND slot < ?2 ORDER BY slot"
    ))?;
    let mut rows = lengths.query([first, after])?;
    let mut end = first;
    let mut bytes = 0;
    while let Some(row) = rows.next()? {
        let slot: i64 = row.get(0)?;
        bytes += usize::try_from(row.get::<_, i64>(1)?).unwrap_or(usize::MAX);
        if slot != end || (end > first && bytes > bytes_max) {
            break;
        }
        end += 1;
    }
    conn.prepare_cached(
        "SELECT id, writer, at, format, body FROM entry WHERE slot >= ?1 AND slot < ?2 ORDER BY slot",
    )?
    .query_map([first, end], entry_of)?
    .collect()
}

/// Returns the total size of the bodies in `from..to`.
pub(super) fn bytes_between(conn: &Connection, log: i64, from: Seq, to: Seq) -> Result<u64, rusqlite::Error> {
    conn.prepare_cached(concat!(
        "SELECT coalesce(sum(",
        size!(),
        "), 0) FROM entry WHERE slot >= ?1 AND slot < ?2"
    ))?
    .query_row([row_key(log, from), row_key(log, to)], |row| Ok(row.get::<_, i64>(0)?.unsigned_abs()))
}

/// Deletes at most `rows` entries before slot `below`. Returns the number deleted.
pub(super) fn sweep_entries(
    conn: &Connection,
    log: i64,
    below: Seq,
    rows: u32,
) -> Result<usize, rusqlite::Error> {
    conn.prepare_cached(
        "DELETE FROM entry WHERE slot IN (SELECT slot FROM entry WHERE slot >= ?1 AND slot < ?2 LIMIT ?3)",
    )?
    .execute(params![row_key(log, Seq(0)), row_key(log, below), rows])
}

/// Stores a snapshot part, replacing any existing one.
pub(super) fn put_part(
    conn: &Connection,
    log: i64,
    at: Seq,
    part: u32,
    bytes: &[u8],
) -> Result<(), rusqlite::Error> {
    conn.prepare_cached(
        "INSERT OR REPLACE INTO snapshot_part (log, at, part, bytes) VALUES (?1, ?2, ?3, ?4)",
    )?
    .execute(params![log, number(at), part, bytes])
    .map(drop)
}

/// Returns a part of a snapshot, whether or not the snapshot is sealed.
pub(super) fn part(
    conn: &Connection,
    log: i64,
    at: Seq,
    part: u32,
) -> Result<Option<Bytes>, rusqlite::Error> {
    conn.prepare_cached("SELECT bytes FROM snapshot_part WHERE log = ?1 AND at = ?2 AND part = ?3")?
        .query_row(params![log, number(at), part], |row| {
            Ok(Bytes::copy_from_slice(row.get_ref(0)?.as_blob()?))
        })
        .optional()
}

/// Returns a part of a snapshot, or `None` if the snapshot is not sealed.
pub(super) fn sealed_part(
    conn: &Connection,
    log: i64,
    at: Seq,
    number: u32,
) -> Result<Option<Bytes>, rusqlite::Error> {
    match snapshot_at(conn, log, at)? {
        Some(_) => part(conn, log, at, number),
        None => Ok(None),
    }
}

/// Counts the stored parts whose number is below `parts`.
pub(super) fn count_parts(conn: &Connection, log: i64, at: Seq, parts: u32) -> Result<u32, rusqlite::Error> {
    conn.prepare_cached("SELECT count(*) FROM snapshot_part WHERE log = ?1 AND at = ?2 AND part < ?3")?
        .query_row(params![log, number(at), parts], |row| row.get(0))
}

/// Makes the snapshot visible.
pub(super) fn insert_snapshot(
    conn: &Connection,
    log: i64,
    snapshot: &Snapshot,
) -> Result<(), rusqlite::Error> {
    conn.prepare_cached(
        "INSERT INTO snapshot (log, at, previous, parts, digest, taken_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
    )?
    .execute(params![
        log,
        number(snapshot.at),
        snapshot.previous.as_bytes().as_slice(),
        snapshot.parts,
        snapshot.digest.as_slice(),
        snapshot.taken_at.as_millis(),
    ])
    .map(drop)
}

pub(super) fn snapshot_at(conn: &Connection, log: i64, at: Seq) -> Result<Option<Snapshot>, rusqlite::Error> {
    conn.prepare_cached(
        "SELECT at, previous, parts, digest, taken_at FROM snapshot WHERE log = ?1 AND at = ?2",
    )?
    .query_row([log, number(at)], snapshot_of)
    .optional()
}

/// Returns the sealed snapshots, newest first.
pub(super) fn snapshots(conn: &Connection, log: i64) -> Result<Vec<Snapshot>, rusqlite::Error> {
    conn.prepare_cached(
        "SELECT at, previous, parts, digest, taken_at FROM snapshot WHERE log = ?1 ORDER BY at DESC",
    )?
    .query_map([log], snapshot_of)?
    .collect()
}

/// Hides the snapshots whose position is before `below`, and deletes at most `rows` of their parts. Returns the
/// number of parts deleted.
pub(super) fn sweep_snapshots(
    conn: &Connection,
    log: i64,
    below: Seq,
    rows: u32,
) -> Result<usize, rusqlite::Error> {
    conn.prepare_cached("DELETE FROM snapshot WHERE log = ?1 AND at < ?2")?.execute([log, number(below)])?;
    conn.prepare_cached(
        "DELETE FROM snapshot_part
         WHERE rowid IN (SELECT rowid FROM snapshot_part WHERE log = ?1 AND at < ?2 LIMIT ?3)",
    )?
    .execute(params![log, number(below), rows])
}

fn entry_of(row: &Row<'_>) -> Result<Entry, rusqlite::Error> {
    let format = row.get::<_, i64>(3)?;
    let stored = row.get_ref(4)?.as_blob()?;
    let body = match format >> 16 {
        0 => Bytes::copy_from_slice(stored),
        _ => unpack(stored, ENTRY_BYTES_MAX)
            .map_err(|reason| rusqlite::Error::FromSqlConversionFailure(4, Type::Blob, reason.into()))?,
    };
    Ok(Entry {
        id: Uuid::from_bytes(bytes_16(row, 0)?),
        writer: Uuid::from_bytes(bytes_16(row, 1)?),
        at: Timestamp::from_millis(row.get(2)?),
        format: (format & 0xffff) as u16,
        body,
    })
}

fn snapshot_of(row: &Row<'_>) -> Result<Snapshot, rusqlite::Error> {
    Ok(Snapshot {
        at: seq(row.get(0)?),
        previous: Uuid::from_bytes(bytes_16(row, 1)?),
        parts: row.get(2)?,
        digest: row.get(3)?,
        taken_at: Timestamp::from_millis(row.get(4)?),
    })
}

fn bytes_16(row: &Row<'_>, column: usize) -> Result<[u8; 16], rusqlite::Error> {
    row.get(column)
}

pub(super) fn free_pages(conn: &Connection) -> Result<u64, rusqlite::Error> {
    conn.prepare_cached("PRAGMA freelist_count")?
        .query_row([], |row| Ok(row.get::<_, i64>(0)?.unsigned_abs()))
}
