//! The snapshots of one journal.

use bytes::Bytes;
use pd_base::time::Timestamp;
use tokio_postgres::Row;

use super::statement::{Statement, column, unsigned};
use super::store::Store;
use crate::compression::{pack, unpack};
use crate::journal::validation::{check_parts, check_sealed, check_size, other_part};
use crate::journal::{ENTRY_BYTES_MAX, Error, JournalName, Seq, Snapshot};

/// Maximum number of parts deleted per transaction.
const SWEEP_ROWS: i64 = 64;

/// Serializes changes to a journal's snapshots without blocking its appends.
const LOCK: &str = "SELECT pg_advisory_xact_lock(hashtext(current_schema()), hashtext($1))";

const SEALED_PART: &str = "\
    SELECT p.body FROM snapshot s LEFT JOIN snapshot_part p ON (p.journal, p.at, p.part) = (s.journal, s.at, $3) \
    WHERE s.journal = $1 AND s.at = $2";

pub(super) struct Snapshots<'a> {
    pub(super) store: &'a Store,
    pub(super) log: &'a JournalName,
    pub(super) key: String,
}

impl Snapshots<'_> {
    /// Creates a statement with the journal's key bound to `$1`.
    fn statement(&self, sql: &'static str) -> Statement {
        Statement::new(sql).with(self.key.clone())
    }

    /// Creates a statement with the journal's key bound to `$1` and a snapshot's position bound to `$2`.
    fn at(&self, sql: &'static str, at: Seq) -> Statement {
        self.statement(sql).with_slot(at)
    }

    pub(super) async fn put_part(&self, at: Seq, part: u32, bytes: &[u8]) -> Result<(), Error> {
        check_size("snapshot part", bytes.len())?;
        let put = "INSERT INTO snapshot_part SELECT $1, $2, $3, $4 \
                   WHERE NOT EXISTS (SELECT FROM snapshot WHERE journal = $1 AND at = $2) \
                   ON CONFLICT (journal, at, part) DO UPDATE SET body = excluded.body";
        let put = self.at(put, at).with(i64::from(part)).with(pack(bytes));
        let sealed = self.at(SEALED_PART, at).with(i64::from(part));
        match self.store.fenced(vec![self.statement(LOCK), put, sealed]).await?[2].first() {
            Some(sealed) if body_of(sealed)?.is_none_or(|existing| existing != bytes) => {
                Err(other_part(self.log, at, part))
            }
            _ => Ok(()),
        }
    }

    pub(super) async fn seal(&self, snapshot: &Snapshot) -> Result<(), Error> {
        let at = snapshot.at;
        let parts = i64::from(snapshot.parts);
        let seal = "INSERT INTO snapshot SELECT $1, $2, $4, $3, $5, $6 WHERE $3 > 0 \
                    AND $3 = (SELECT count(*) FROM snapshot_part WHERE journal = $1 AND at = $2 AND part < $3) \
                    ON CONFLICT DO NOTHING";
        let seal = self.at(seal, at).with(parts).with(snapshot.previous).with(snapshot.digest.to_vec());
        let seal = seal.with(snapshot.taken_at.as_millis());
        let sealed = self.at("SELECT * FROM snapshot WHERE journal = $1 AND at = $2", at);
        let put = self
            .at("SELECT part FROM snapshot_part WHERE journal = $1 AND at = $2 AND part < $3", at)
            .with(parts);
        let results = self.store.fenced(vec![self.statement(LOCK), seal, sealed, put]).await?;
        match results[2].first() {
            Some(sealed) => check_sealed(self.log, &snapshot_of(sealed)?, snapshot),
            None => check_parts(self.log, snapshot, u32::try_from(results[3].len()).unwrap_or(0)),
        }
    }

    /// Returns the sealed snapshots. The read is fenced, because truncation relies on the result.
    pub(super) async fn sealed(&self) -> Result<Vec<Snapshot>, Error> {
        let sealed = self.statement("SELECT * FROM snapshot WHERE journal = $1 ORDER BY at DESC");
        self.store.fenced(vec![sealed]).await?[0].iter().map(snapshot_of).collect()
    }

    pub(super) async fn part(&self, at: Seq, part: u32) -> Result<Option<Bytes>, Error> {
        let rows = self.store.query(self.at(SEALED_PART, at).with(i64::from(part))).await?;
        rows.first().map_or(Ok(None), body_of)
    }

    pub(super) async fn drop_below(&self, below: Seq) -> Result<(), Error> {
        let sweep = "DELETE FROM snapshot_part WHERE ctid = ANY (ARRAY( \
                     SELECT ctid FROM snapshot_part WHERE journal = $1 AND at < $2 LIMIT $3)) RETURNING part";
        loop {
            let hide = self.at("DELETE FROM snapshot WHERE journal = $1 AND at < $2", below);
            let statements = vec![self.statement(LOCK), hide, self.at(sweep, below).with(SWEEP_ROWS)];
            if self.store.fenced(statements).await?[2].is_empty() {
                return Ok(());
            }
        }
    }
}

fn body_of(row: &Row) -> Result<Option<Bytes>, Error> {
    let packed: Option<&[u8]> = column(row, "body")?;
    packed.map(|packed| unpack(packed, ENTRY_BYTES_MAX).map_err(Error::Damaged)).transpose()
}

fn snapshot_of(row: &Row) -> Result<Snapshot, Error> {
    let damaged = |what: &str| Error::Damaged(format!("invalid `{what}` in a snapshot"));
    Ok(Snapshot {
        at: Seq(unsigned(row, "at")?),
        previous: column(row, "previous")?,
        parts: u32::try_from(unsigned(row, "parts")?).map_err(|_| damaged("parts"))?,
        digest: column::<&[u8]>(row, "digest")?.try_into().map_err(|_| damaged("digest"))?,
        taken_at: Timestamp::from_millis(column(row, "taken_at")?),
    })
}
