//! Consistent reads of journal entries. Each read fetches only a small batch, so that it does not hold up WAL
//! checkpoints for long.

use rusqlite::Connection;

use super::tables;
use crate::journal::{Entry, Error, JournalName, Seq};

/// Maximum total size of the bodies in one read. A caller that requests more gets a shorter run and must read
/// again.
const PAGE_BYTES_MAX: usize = 4 << 20;

/// Returns the first slot that is not truncated, and the run of entries starting at `from`.
///
/// Both are read in one transaction. Otherwise, a truncation between the two reads would produce an empty run with
/// an outdated first slot, which the caller would mistake for "nothing new".
pub(super) fn run_of(
    conn: &Connection,
    log: i64,
    from: Seq,
    bytes_max: usize,
) -> Result<(Seq, Vec<Entry>), rusqlite::Error> {
    let transaction = conn.unchecked_transaction()?;
    let first = tables::first_of(&transaction, log)?;
    let run = if from < first {
        Vec::new()
    } else {
        tables::run_from(&transaction, log, from, bytes_max.min(PAGE_BYTES_MAX))?
    };
    Ok((first, run))
}

/// Returns the error for a slot that was written but whose entry is missing.
pub(super) fn missing(log: &JournalName, at: Seq) -> Error {
    Error::Damaged(format!("slot {at} of journal {log} was written but is missing"))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use bytes::Bytes;

    use super::*;
    use crate::sqlite::journal::schema;
    use pd_base::time::Timestamp;

    /// If the requested slots are truncated while a query is queued, the result must not look like "nothing new".
    #[test]
    fn read_result_includes_current_truncation_point() {
        let mut conn = Connection::open_in_memory().unwrap();
        schema::migrate(&mut conn).unwrap();
        let log = tables::create_journal(&conn, &"a".parse().unwrap()).unwrap();
        for at in 0..3 {
            let id = uuid::Uuid::from_u128(at);
            let writer = uuid::Uuid::nil();
            let entry = Entry { id, writer, at: Timestamp::EPOCH, format: 1, body: Bytes::from_static(b"x") };
            tables::insert_entry(&conn, log, Seq(at.try_into().unwrap()), &entry, None).unwrap();
        }
        let read = |from| {
            let (first, run) = run_of(&conn, log, Seq(from), 100).unwrap();
            (first.0, run.len())
        };
        assert_eq!(read(0), (0, 3));
        conn.execute("UPDATE log SET first = 2", []).unwrap();
        assert_eq!(read(0), (2, 0), "truncated entries should not be returned even before they are deleted");
        tables::sweep_entries(&conn, log, Seq(2), 9).unwrap();
        assert_eq!(read(1), (2, 0), "deleted");
        assert_eq!(read(2), (2, 1));
    }
}
