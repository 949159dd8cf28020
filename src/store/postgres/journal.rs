//! Journals on PostgreSQL, with one row for each journal's head and one for each entry.
//!
//! An append advances the stored head only if it still equals the proven head. The two heads are compared by the ID
//! of their last entry. If the append changes no row, a read determines why.
//!
//! Every read compares the stored head with the proven head, and commits a fence if they differ. A stored head that
//! is not a continuation of the proven head counts as data loss, but only once the fence has committed.
//!
//! Most reads find either nothing new or entries that this process just appended, so a read starts by fetching only
//! the head.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use tokio_postgres::Row;
use uuid::Uuid;

use super::heads::{Head, Peek, ProvenHeads};
use super::snapshots::Snapshots;
use super::statement::{Statement, column, fence_if, unsigned};
use super::store::{Purpose, Store};
use crate::compression::{pack, unpack};
use crate::journal::validation::{check_size, check_start, not_closed, not_next};
use crate::journal::{
    AppendResult, ENTRY_BYTES_MAX, Entry, Error, Extent, FailureKind, JournalName, JournalStore, ReadResult,
    SEGMENT_SLOTS, Seq, Snapshot,
};
use crate::shared::{Namespace, SharedJournals};

/// Maximum number of entries in one read.
const RUN_MAX: usize = 1024;
/// Maximum number of entries deleted per transaction.
const SWEEP_ROWS: i64 = 256;

const CREATE: &str = "INSERT INTO journal (name) VALUES ($1) ON CONFLICT DO NOTHING";

const APPEND: &str = "\
    WITH head AS ( \
        UPDATE journal SET next = next + 1, last = $4, bytes = bytes + $8 \
        WHERE name = $1 AND next = $2 AND last = $3 AND NOT closed \
            AND (SELECT generation = $10 AND (loss IS NULL OR $11) FROM installation) \
        RETURNING id, bytes) \
    INSERT INTO entry (journal, seq, bytes_before, id, writer, at, format, size, body) \
    SELECT id, $2, bytes - $8, $4, $5, $6, $7, $8, $9 FROM head RETURNING seq";

/// Reads the head and the entries in a single statement, so that they are mutually consistent. Every row includes
/// the head.
const READ: &str = "\
    SELECT j.first, j.next, j.last, j.closed, \
        (SELECT id FROM entry WHERE journal = j.id AND seq = $2 - 1) AS in_last_slot, \
        coalesce(j.bytes - (SELECT bytes_before FROM entry WHERE journal = j.id AND seq = j.first), 0) AS bytes, \
        e.id, e.writer, e.at, e.format, e.body \
    FROM journal j LEFT JOIN LATERAL ( \
        SELECT *, min(bytes_before) OVER (ORDER BY seq) AS start FROM entry \
        WHERE journal = j.id AND seq >= $3 AND $3 >= j.first ORDER BY seq LIMIT $4 \
    ) e ON e.seq = $3 OR e.bytes_before + e.size - e.start <= $5 \
    WHERE j.name = $1 ORDER BY e.seq";

/// Writes a fence unless the stored head equals the proven head. Heads only move forward, so if the preceding read
/// saw a head that differs from the proven head, this statement also sees a difference.
const FENCE_UNLESS_PROVEN: &str = fence_if!(
    "NOT coalesce((SELECT (first, next, last, closed) = ($2, $3, $4, $5) FROM journal WHERE name = $1), $3 = 0 AND NOT $5)"
);

#[derive(Debug)]
pub(crate) struct PostgresJournalStore {
    store: Arc<Store>,
    namespace: Namespace,
    proven: ProvenHeads,
}

impl PostgresJournalStore {
    pub(crate) fn new(store: Arc<Store>, namespace: Namespace) -> Self {
        Self { store, namespace, proven: ProvenHeads::default() }
    }

    /// Creates a statement with the journal's key bound to `$1`.
    fn statement(&self, log: &JournalName, sql: &'static str) -> Statement {
        Statement::new(sql).with(self.namespace.key(log))
    }

    fn snapshots_of<'a>(&'a self, log: &'a JournalName) -> Snapshots<'a> {
        Snapshots { store: &self.store, log, key: self.namespace.key(log) }
    }

    /// Tries to append `entry` after the proven `head`. Returns whether it was written.
    async fn append_after(&self, log: &JournalName, head: Head, entry: &Entry) -> Result<bool, Error> {
        let append = (self.statement(log, APPEND).with_slot(head.next).with(head.last))
            .with(entry.id)
            .with(entry.writer)
            .with(entry.at.as_millis())
            .with(i32::from(entry.format))
            .with(i32::try_from(entry.body.len()).expect("an entry is short"))
            .with(pack(&entry.body))
            .with(self.store.generation())
            .with(self.store.purpose == Purpose::Repairing);
        let create = (head.next == Seq::FIRST).then(|| self.statement(log, CREATE));
        let began = self.store.clock.monotonic();
        let results = self.store.transact(create.into_iter().chain([append]).collect(), None).await?;
        let is_written = results.last().is_some_and(|rows| !rows.is_empty());
        if is_written {
            self.store.appends.lock().record(self.store.clock.monotonic().saturating_sub(began));
            self.proven.appended(log, head.next, entry.clone());
        }
        Ok(is_written)
    }

    /// Serves a read from the cache without fetching entries, if the head in the database matches this process's
    /// proven head.
    async fn recall(
        &self,
        log: &JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> Result<Option<ReadResult>, Error> {
        let peek = format!(
            "SELECT first, next, last, closed FROM \"{}\".journal WHERE name = $1",
            self.store.schema()
        );
        let proven_before = self.proven.of(log);
        let Some(rows) = self.store.peek(Statement::new(peek).with(self.namespace.key(log))).await? else {
            return Ok(None);
        };
        let observed = rows.first().map(head_of).transpose()?.unwrap_or_default();
        Ok(self.proven.recall(log, Peek { proven_before, observed }, from, bytes_max))
    }

    /// Reads the extent and the entries starting at `from`, both proven to be replicated. Reads no entries if
    /// `bytes_max` is 0.
    async fn read_proven(
        &self,
        log: &JournalName,
        from: Seq,
        bytes_max: usize,
        without_fence: Mutant,
    ) -> Result<(Extent, Vec<Entry>), Error> {
        let proven = self.proven.of(log);
        let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        let read = self.statement(log, READ).with_slot(proven.next).with_slot(from);
        let read = read.with(number(bytes_max.min(RUN_MAX))).with(number(bytes_max));
        let fence = self.statement(log, FENCE_UNLESS_PROVEN).with_slot(proven.first).with_slot(proven.next);
        let fence = (!mutants::is(without_fence)).then(|| fence.with(proven.last).with(proven.closed));
        let rows = self.store.transact(vec![read], fence).await?.swap_remove(0);
        let (head, in_last_slot, bytes) = match rows.first() {
            Some(row) => (head_of(row)?, column(row, "in_last_slot")?, unsigned(row, "bytes")?),
            None => (Head::default(), None, 0),
        };
        if let Some(loss) = proven.loss(&head, in_last_slot) {
            return Err(self.store.report_loss(format!("journal {log} {loss}")).await);
        }
        self.proven.advance(log, head);
        let entries = rows.iter().filter_map(|row| entry_of(row).transpose()).collect::<Result<_, _>>()?;
        Ok((Extent { first: head.first, next: head.next, bytes, closed: head.closed }, entries))
    }

    /// Deletes the entries below the journal's first slot. Readers can no longer see those entries, so it is safe
    /// to interrupt this and let a later call finish the job.
    async fn sweep(&self, log: &JournalName) -> Result<(), Error> {
        const SWEEP: &str = "\
            DELETE FROM entry WHERE ctid = ANY (ARRAY( \
                SELECT ctid FROM entry WHERE journal = (SELECT id FROM journal WHERE name = $1) \
                    AND seq < (SELECT first FROM journal WHERE name = $1) ORDER BY seq LIMIT $2)) \
            RETURNING seq";
        while !self.store.query(self.statement(log, SWEEP).with(SWEEP_ROWS)).await?.is_empty() {}
        Ok(())
    }
}

fn head_of(row: &Row) -> Result<Head, Error> {
    let first = Seq(unsigned(row, "first")?);
    let next = Seq(unsigned(row, "next")?);
    Ok(Head { first, next, last: column(row, "last")?, closed: column(row, "closed")? })
}

fn entry_of(row: &Row) -> Result<Option<Entry>, Error> {
    let Some(id) = column::<Option<Uuid>>(row, "id")? else { return Ok(None) };
    Ok(Some(Entry {
        id,
        writer: column(row, "writer")?,
        at: Timestamp::from_millis(column(row, "at")?),
        format: u16::try_from(column::<i32>(row, "format")?)
            .map_err(|error| Error::Damaged(error.to_string()))?,
        body: unpack(column(row, "body")?, ENTRY_BYTES_MAX).map_err(Error::Damaged)?,
    }))
}

impl JournalStore for PostgresJournalStore {
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(async move {
            check_size("entry", entry.body.len())?;
            // Try twice, because the first iteration may only discover the current head.
            for _ in 0..2 {
                let head = self.proven.of(log);
                if head.next == at && !head.closed && self.append_after(log, head, &entry).await? {
                    return Ok(AppendResult::Appended);
                }
                let (extent, mut entries) = self.read_proven(log, at, 1, Mutant::SettledWithoutFence).await?;
                match entries.pop() {
                    Some(existing) if existing.id == entry.id => return Ok(AppendResult::Appended),
                    Some(existing) => return Ok(AppendResult::Taken(existing)),
                    None if at < extent.first || extent.closed => return Ok(AppendResult::Sealed),
                    None if at > extent.next => return Err(not_next(log, at, extent.next)),
                    None => {}
                }
            }
            // The slot is next in sequence and is empty, so the write must have been rejected by the check on the
            // `installation` row.
            self.store.probe().await?;
            self.store.check_running()?;
            Err(Error::unavailable(
                format!("slot {at} of {log} is empty but rejected a write"),
                FailureKind::NotDone,
            ))
        })
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            if let Some(known) = self.recall(log, from, bytes_max).await? {
                return Ok(known);
            }
            self.read_urgently(log, from, bytes_max).await
        })
    }

    fn read_urgently<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            let (extent, entries) =
                self.read_proven(log, from, bytes_max.max(1), Mutant::ReadWithoutFence).await?;
            Ok(if from < extent.first {
                ReadResult::Truncated { first: extent.first }
            } else {
                extent.run(from, entries)
            })
        })
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(async move { Ok(self.read_proven(log, Seq::FIRST, 0, Mutant::ReadWithoutFence).await?.0) })
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(async move {
            let prefix = format!("{}:", self.namespace.0);
            let names = Statement::new(
                "SELECT substr(name, length($1) + 1) AS log FROM journal \
                 WHERE starts_with(name, $1) AND NOT dropped AND (closed OR next > 0) ORDER BY name",
            );
            let rows = self.store.query(names.with(prefix)).await?;
            let name = |row| {
                JournalName::try_from(column::<String>(row, "log")?)
                    .map_err(|error| Error::Damaged(error.to_string()))
            };
            rows.iter().map(name).collect()
        })
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move {
            let raise = "UPDATE journal SET first = greatest(first, least($2, next) / $3 * $3) WHERE name = $1 RETURNING first";
            // This updates the head row even if the value is unchanged, so it acts as its own fence.
            let rows = self
                .store
                .query(self.statement(log, raise).with_slot(below).with_slot(Seq(SEGMENT_SLOTS)))
                .await?;
            self.sweep(log).await?;
            Ok(Seq(rows.first().map_or(Ok(0), |row| unsigned(row, "first"))?))
        })
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move {
            let close = "INSERT INTO journal (name, closed) VALUES ($1, true) ON CONFLICT (name) DO UPDATE SET closed = true";
            self.store.query(self.statement(log, close)).await?;
            Ok(self.extent(log).await?.next)
        })
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let empty = "UPDATE journal SET first = next WHERE name = $1 AND closed RETURNING id";
            if self.store.query(self.statement(log, empty)).await?.is_empty() {
                return Err(not_closed(log));
            }
            self.sweep(log).await?;
            self.snapshots_of(log).drop_below(Seq(u64::MAX)).await?;
            // Set this flag last. Until then the journal is still listed, so the drop is retried after a crash.
            self.store
                .query(self.statement(log, "UPDATE journal SET dropped = true WHERE name = $1"))
                .await?;
            self.extent(log).await.map(drop)
        })
    }

    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.snapshots_of(log).put_part(at, part, &bytes).await })
    }

    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.snapshots_of(log).seal(&snapshot).await })
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(async move { self.snapshots_of(log).sealed().await })
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(async move { self.snapshots_of(log).part(at, part).await })
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.snapshots_of(log).drop_below(below).await })
    }
}

impl SharedJournals for PostgresJournalStore {
    fn begin_at<'a>(&'a self, log: &'a JournalName, first: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let extent = self.extent(log).await?;
            if extent.first == first {
                return Ok(());
            }
            check_start(log, extent, first)?;
            let begin = "UPDATE journal SET first = $2, next = $2 WHERE name = $1 AND first = next AND next < $2 AND NOT closed";
            self.store
                .fenced(vec![self.statement(log, CREATE), self.statement(log, begin).with_slot(first)])
                .await?;
            let extent = self.extent(log).await?;
            if extent.first == first { Ok(()) } else { check_start(log, extent, first) }
        })
    }
}
