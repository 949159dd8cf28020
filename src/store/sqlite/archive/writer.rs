//! The single writer thread, which commits all queued jobs in one transaction.

use std::path::PathBuf;
use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::StoredEvent;
use rusqlite::{Connection, Transaction, params};
use tokio::sync::{mpsc, oneshot, watch};

use super::error::{from_sqlite, nothing_written};
use super::stored;
use crate::archive::facets::Facets;
use crate::archive::index::Index;
use crate::journal::{Error, FailureKind};
use crate::sqlite::{OnFatal, rejection_reason, shrink};

/// Maximum number of jobs in one commit.
const COMMIT_JOBS_MAX: usize = 64;

#[derive(Debug)]
pub(super) enum Work {
    /// Incidents, each with its document.
    Put(Vec<(Facets, Vec<u8>)>),
    Events(Vec<StoredEvent>),
    /// Removes up to `max` incidents and up to `max` events that are older than `before`.
    Expire {
        before: Timestamp,
        max: usize,
    },
    /// One step of shrinking the file. Its result is 1 if another step is needed.
    ReleaseSpace,
}

/// A write request, with a channel that receives the number of rows written or removed.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) work: Work,
    pub(super) reply: oneshot::Sender<Result<u64, Error>>,
}

/// A change to apply to the index after a commit.
enum Change {
    Keep(Facets),
    Drop(IncidentNumber),
}

/// Owns the write connection and keeps the index in sync with it.
pub(super) struct Writer {
    connection: Connection,
    published: watch::Sender<Arc<Index>>,
    /// Set when a commit has failed and the state of the disk is unknown. All writes then fail until the file is
    /// reopened, because a later sync could succeed without persisting the data from the failed sync.
    broken: Option<Error>,
    /// Called when `broken` is set.
    on_fatal: OnFatal,
    dir: PathBuf,
}

impl Writer {
    pub(super) fn new(
        connection: Connection,
        published: watch::Sender<Arc<Index>>,
        on_fatal: OnFatal,
        dir: PathBuf,
    ) -> Self {
        Self { connection, published, broken: None, on_fatal, dir }
    }

    /// Runs until all senders are dropped. Does not touch the file while idle.
    pub(super) fn run(mut self, mut jobs: mpsc::Receiver<Job>) {
        while let Some(first) = jobs.blocking_recv() {
            let mut batch = vec![first];
            while batch.len() < COMMIT_JOBS_MAX
                && let Ok(job) = jobs.try_recv()
            {
                batch.push(job);
            }
            let (work, replies): (Vec<_>, Vec<_>) =
                batch.into_iter().map(|job| (job.work, job.reply)).unzip();
            let expires = work.iter().any(|work| matches!(work, Work::Expire { .. }));
            let committed = self.commit(work);
            if expires && committed.is_ok() {
                self.release_space();
            }
            match committed {
                // The caller may have stopped waiting.
                Ok(counts) => replies.into_iter().zip(counts).for_each(|(reply, count)| {
                    let _gone = reply.send(Ok(count));
                }),
                Err(error) => replies.into_iter().for_each(|reply| {
                    let _gone = reply.send(Err(error.clone()));
                }),
            }
        }
    }

    /// Shrinks the file if much of it is unused. If this fails, it is retried after the next expiry.
    fn release_space(&mut self) {
        if !shrink::is_due(&self.connection).unwrap_or(false) {
            return;
        }
        while self.commit(vec![Work::ReleaseSpace]).is_ok_and(|more| more == [1]) {}
        if self.broken.is_none() {
            shrink::finish(&self.connection);
        }
    }

    /// Writes the batch atomically, and publishes the index once the batch is durable.
    fn commit(&mut self, batch: Vec<Work>) -> Result<Vec<u64>, Error> {
        if let Some(broken) = &self.broken {
            return Err(broken.clone());
        }
        let mut changes = Vec::new();
        let written = write(&mut self.connection, batch, &mut changes);
        match written {
            Ok(counts) => {
                self.publish(changes);
                Ok(counts)
            }
            Err(TransactionError { at_commit, error }) => {
                tracing::warn!(%error, at_commit, "cannot write to the archive");
                if let Some(reason) = rejection_reason(&error, &self.dir) {
                    return Err(Error::NoSpace { reason: reason.to_owned() });
                }
                if at_commit && !nothing_written(&error) {
                    let reason = format!("a commit failed and the archive must be reopened: {error}");
                    (self.on_fatal)(&reason);
                    let broken = |kind| Error::unavailable(&reason, kind);
                    self.broken = Some(broken(FailureKind::NotDone));
                    return Err(broken(FailureKind::Unknown));
                }
                Err(from_sqlite(&error, FailureKind::NotDone))
            }
        }
    }

    fn publish(&self, changes: Vec<Change>) {
        if changes.is_empty() {
            return;
        }
        let mut index = Index::clone(&self.published.borrow());
        for change in changes {
            match change {
                Change::Keep(facets) => index.insert(facets),
                Change::Drop(number) => index.remove(number),
            }
        }
        self.published.send_replace(Arc::new(index));
    }
}

/// A failed transaction, and whether it failed during the commit or earlier.
struct TransactionError {
    at_commit: bool,
    error: rusqlite::Error,
}

impl From<rusqlite::Error> for TransactionError {
    fn from(error: rusqlite::Error) -> Self {
        Self { at_commit: false, error }
    }
}

fn write(
    connection: &mut Connection,
    batch: Vec<Work>,
    changes: &mut Vec<Change>,
) -> Result<Vec<u64>, TransactionError> {
    let transaction = connection.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate)?;
    let mut counts = Vec::with_capacity(batch.len());
    for work in batch {
        counts.push(match work {
            Work::Put(incidents) => put(&transaction, incidents, changes)?,
            Work::Events(events) => put_events(&transaction, events)?,
            Work::Expire { before, max } => expire(&transaction, before, max, changes)?,
            Work::ReleaseSpace => u64::from(shrink::step(&transaction)?),
        });
    }
    transaction.commit().map_err(|error| TransactionError { at_commit: true, error })?;
    Ok(counts)
}

fn put(
    transaction: &Transaction<'_>,
    incidents: Vec<(Facets, Vec<u8>)>,
    changes: &mut Vec<Change>,
) -> Result<u64, rusqlite::Error> {
    let mut row = transaction.prepare_cached(
        "INSERT INTO incident (number, revision, service, urgency, created_at, resolved_at, users)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
         ON CONFLICT (number) DO UPDATE SET revision = excluded.revision, service = excluded.service,
             urgency = excluded.urgency, created_at = excluded.created_at, resolved_at = excluded.resolved_at,
             users = excluded.users
         WHERE revision < excluded.revision",
    )?;
    let mut document =
        transaction.prepare_cached("INSERT OR REPLACE INTO document (number, body) VALUES (?1, ?2)")?;
    let mut delete_keys = transaction.prepare_cached("DELETE FROM incident_key WHERE number = ?1")?;
    let mut insert_key =
        transaction.prepare_cached("INSERT INTO incident_key (key, number) VALUES (?1, ?2)")?;
    let mut count = 0;
    for (facets, body) in incidents {
        let number = stored(facets.number.get())?;
        let changed = row.execute(params![
            number,
            facets.revision,
            facets.service.as_str(),
            facets.urgency.as_str(),
            facets.created_at.as_millis(),
            facets.resolved_at.as_millis(),
            facets.users.iter().map(|user| user.as_str()).collect::<Vec<_>>().join(" "),
        ])?;
        if changed == 0 {
            continue;
        }
        document.execute(params![number, body])?;
        delete_keys.execute([number])?;
        for text in &facets.keys {
            insert_key.execute(params![text.as_str(), number])?;
        }
        changes.push(Change::Keep(facets));
        count += 1;
    }
    Ok(count)
}

fn put_events(transaction: &Transaction<'_>, events: Vec<StoredEvent>) -> Result<u64, rusqlite::Error> {
    let mut row = transaction.prepare_cached(
        "INSERT INTO event (door, seq, item, accepted_at, body) VALUES (?1, ?2, ?3, ?4, ?5)
         ON CONFLICT (door, seq, item) DO NOTHING",
    )?;
    let mut count = 0;
    for StoredEvent { address, accepted_at, body } in events {
        let seq = stored(address.seq)?;
        let written = row.execute(params![
            address.intake.as_bytes(),
            seq,
            address.index,
            accepted_at.as_millis(),
            body
        ])?;
        count += written as u64;
    }
    Ok(count)
}

fn expire(
    transaction: &Transaction<'_>,
    before: Timestamp,
    max: usize,
    changes: &mut Vec<Change>,
) -> Result<u64, rusqlite::Error> {
    let limit = i64::try_from(max).unwrap_or(i64::MAX);
    let numbers = transaction
        .prepare_cached(
            "SELECT number FROM incident WHERE resolved_at < ?1 ORDER BY resolved_at, number LIMIT ?2",
        )?
        .query_map(params![before.as_millis(), limit], |row| row.get(0))?
        .collect::<Result<Vec<i64>, _>>()?;
    for number in &numbers {
        for table in ["incident", "document", "incident_key"] {
            transaction
                .prepare_cached(&format!("DELETE FROM {table} WHERE number = ?1"))?
                .execute([number])?;
        }
        changes.push(Change::Drop(IncidentNumber::new(number.cast_unsigned())));
    }
    let events = transaction
        .prepare_cached(
            "DELETE FROM event WHERE rowid IN (SELECT rowid FROM event INDEXED BY event_accepted
                 WHERE accepted_at < ?1 ORDER BY accepted_at, door, seq, item LIMIT ?2)",
        )?
        .execute(params![before.as_millis(), limit])?;
    Ok((numbers.len() + events) as u64)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use pd_domain::event::EventAddress;
    use uuid::Uuid;

    use super::*;
    use crate::sqlite::archive::schema;

    fn writer(folder: &std::path::Path) -> (Writer, watch::Receiver<Arc<Index>>) {
        let (published, index) = watch::channel(Arc::default());
        let connection = schema::open_writer(&folder.join("archive.db")).unwrap();
        (Writer::new(connection, published, Arc::new(|_| ()), folder.to_owned()), index)
    }

    fn incident(number: u64, document: usize) -> Work {
        let facets = Facets {
            number: IncidentNumber::new(number),
            revision: 1,
            service: "PSV0001".parse().unwrap(),
            urgency: pd_domain::user::Urgency::High,
            created_at: Timestamp::EPOCH,
            resolved_at: Timestamp::EPOCH,
            users: Vec::new(),
            keys: Vec::new(),
        };
        Work::Put(vec![(facets, vec![b' '; document])])
    }

    #[test]
    fn full_disk_rejects_batch_until_space_is_available() {
        let folder = tempfile::tempdir().unwrap();
        let (mut writer, index) = writer(folder.path());
        let pages = |writer: &Writer, max: u32| {
            writer.connection.pragma_update_and_check(None, "max_page_count", max, |_| Ok(())).unwrap();
        };
        pages(&writer, 1);
        let batch = vec![incident(1, 10), incident(2, 1 << 20)];
        assert!(matches!(writer.commit(batch), Err(Error::NoSpace { .. })));
        assert_eq!(index.borrow().len(), 0);
        pages(&writer, 1_000_000);
        assert_eq!(writer.commit(vec![incident(1, 10), incident(2, 1 << 20)]), Ok(vec![1, 1]));
        assert_eq!(index.borrow().len(), 2);
    }

    #[test]
    fn no_op_batch_does_not_grow_the_wal() {
        let folder = tempfile::tempdir().unwrap();
        let (mut writer, _index) = writer(folder.path());
        let event = StoredEvent {
            address: EventAddress { intake: Uuid::nil(), seq: 0, index: 0 },
            accepted_at: Timestamp::EPOCH,
            body: "{}".into(),
        };
        let expire = || Work::Expire { before: Timestamp::EPOCH, max: 10 };
        let batch = || vec![incident(1, 10), Work::Events(vec![event.clone()]), expire()];
        assert_eq!(writer.commit(batch()), Ok(vec![1, 1, 0]));
        let size = || folder.path().join("archive.db-wal").metadata().unwrap().len();
        let before = size();
        assert_eq!(writer.commit(batch()), Ok(vec![0, 0, 0]));
        assert_eq!(size(), before);
    }

    #[test]
    fn all_writes_fail_after_a_failed_commit() {
        let folder = tempfile::tempdir().unwrap();
        let (mut writer, index) = writer(folder.path());
        writer.connection.commit_hook(Some(|| true)).unwrap();
        let fatal_calls = Arc::new(AtomicU64::new(0));
        let count = Arc::clone(&fatal_calls);
        writer.on_fatal = Arc::new(move |_| {
            count.fetch_add(1, Ordering::Relaxed);
        });
        let outcome = |result: Result<Vec<u64>, Error>| result.unwrap_err().failure_kind();
        assert_eq!(outcome(writer.commit(vec![incident(1, 10)])), FailureKind::Unknown);
        writer.connection.commit_hook(None::<fn() -> bool>).unwrap();
        assert_eq!(outcome(writer.commit(vec![incident(1, 10)])), FailureKind::NotDone);
        assert_eq!(index.borrow().len(), 0);
        assert_eq!(fatal_calls.load(Ordering::Relaxed), 1);
    }
}
