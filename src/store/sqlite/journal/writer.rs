//! The single writer thread, which commits the queued operations for all journals in one transaction.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use pd_base::clock::SharedClock;
use rusqlite::Connection;
use rusqlite::hooks::Wal;
use tokio::sync::{mpsc, watch};

use super::batch::Batch;
use super::error::{CommitFailure, read_error, stopped};
use super::op::{Op, Reply, Responder, Write};
use super::tables::JournalStates;
use super::{Counters, checkpoint};
use crate::journal::{Error, FailureKind};
use crate::sqlite::{OnFatal, shrink};

/// Maximum total size of the bodies in one transaction. It bounds how long operations wait for each other, and
/// keeps the WAL small.
const BATCH_BYTES: usize = 4 << 20;

/// Maximum number of operations in one transaction.
const BATCH_OPS: usize = 256;

/// Commits that take longer than this are logged.
const SLOW_COMMIT: Duration = Duration::from_secs(1);

pub(super) struct Writer {
    pub(super) conn: Connection,
    pub(super) ops: mpsc::Receiver<Op>,
    /// Publishes the durable state of the journals to readers.
    pub(super) published: watch::Sender<JournalStates>,
    /// Wakes the checkpointer.
    pub(super) checkpoint: SyncSender<()>,
    pub(super) counters: Arc<Counters>,
    pub(super) clock: SharedClock,
    pub(super) dir: PathBuf,
    pub(super) on_fatal: OnFatal,
}

impl Writer {
    /// Runs until the store is dropped, or until a failed commit leaves the state of the disk unknown.
    pub(super) fn run(mut self) {
        let wal_pages = Arc::new(AtomicU32::new(0));
        let after_commit = Arc::clone(&wal_pages);
        let hooked = self.conn.wal_hook(Some(move |_: &mut Wal, pages: i32| {
            after_commit.store(pages.unsigned_abs(), Ordering::Relaxed);
            Ok(())
        }));
        if let Err(error) = hooked {
            return self.report_fatal(&error.to_string());
        }
        let mut schedule = checkpoint::CheckpointSchedule::default();
        while let Some(first) = self.ops.blocking_recv() {
            let (writes, checkpoints) = self.collect_batch(first);
            if let Err(reason) = self.commit_batch(writes) {
                return self.report_fatal(&reason);
            }
            self.finish_checkpoint(checkpoints);
            if schedule.is_due(wal_pages.load(Ordering::Relaxed)) {
                self.wake_checkpointer();
            }
        }
    }

    fn wake_checkpointer(&self) {
        if self.checkpoint.try_send(()).is_err() {
            tracing::debug!("the checkpointer is behind and already has a pending wakeup");
        }
    }

    /// Collects `first` and as many queued operations as fit in one transaction. Returns the writes, and the reply
    /// channels of any checkpoint requests.
    fn collect_batch(&mut self, first: Op) -> (Vec<Write>, Vec<Reply<()>>) {
        let mut writes = Vec::new();
        let mut checkpoints = Vec::new();
        let mut bytes = 0;
        let mut next = Some(first);
        while let Some(op) = next {
            match op {
                Op::Write(write) => {
                    bytes += write.bytes;
                    writes.push(write);
                }
                Op::FinishCheckpoint(reply) => checkpoints.push(reply),
            }
            let full = bytes >= BATCH_BYTES || writes.len() + checkpoints.len() >= BATCH_OPS;
            next = if full { None } else { self.ops.try_recv().ok() };
        }
        (writes, checkpoints)
    }

    /// Runs one transaction. Returns an error only if the transaction's outcome is unknown. The error contains the
    /// reason.
    fn commit_batch(&mut self, writes: Vec<Write>) -> Result<(), String> {
        if writes.is_empty() {
            return Ok(());
        }
        let started = self.clock.monotonic();
        let mut responders = Vec::with_capacity(writes.len());
        let outcome = self.transact(writes, &mut responders).or_else(|error| self.roll_back(&error));
        let took = self.clock.monotonic().saturating_sub(started);
        if took > SLOW_COMMIT {
            tracing::warn!(took_ms = took.as_millis(), "slow commit; the disk may be overloaded");
        }
        let (committed, fatal) = match outcome {
            Ok(()) => (Ok(()), Ok(())),
            Err(CommitFailure::Transient(error)) => {
                // The WAL cannot grow on a full disk, but it can be reused from the start once it has been
                // checkpointed.
                self.wake_checkpointer();
                if let Error::NoSpace { reason } = &error {
                    *self.counters.rejected.lock() = Some(reason.clone());
                }
                (Err(error), Ok(()))
            }
            Err(CommitFailure::Fatal(reason)) => (Err(stopped(FailureKind::Unknown)), Err(reason)),
        };
        for respond in responders {
            respond(&committed);
        }
        fatal
    }

    fn transact(&self, writes: Vec<Write>, responders: &mut Vec<Responder>) -> Result<(), rusqlite::Error> {
        let logs = self.published.borrow().clone();
        let mut batch = Batch { conn: &self.conn, journals: logs, dirty: false, has_shrunk: false };
        // Keep going after a statement fails, so that every caller gets a result.
        let mut status = self.run_cached("BEGIN IMMEDIATE");
        for write in writes {
            responders.push((write.apply)(&mut batch, &mut status));
        }
        status?;
        self.run_cached("COMMIT")?;
        if batch.dirty {
            self.counters.commits.fetch_add(1, Ordering::Relaxed);
            *self.counters.rejected.lock() = None;
            // Publish before replying, so that a caller whose write succeeded can read it immediately.
            self.published.send_replace(batch.journals);
        }
        if batch.has_shrunk {
            shrink::finish(&self.conn);
        }
        Ok(())
    }

    fn run_cached(&self, sql: &str) -> Result<(), rusqlite::Error> {
        self.conn.prepare_cached(sql)?.execute([]).map(drop)
    }

    fn roll_back(&self, error: &rusqlite::Error) -> Result<(), CommitFailure> {
        let failure = CommitFailure::of(error, &self.dir);
        // After some errors, SQLite has already rolled back automatically.
        if !self.conn.is_autocommit()
            && let Err(rollback_error) = self.conn.execute_batch("ROLLBACK")
        {
            return Err(CommitFailure::Fatal(format!("{error}; rollback also failed: {rollback_error}")));
        }
        if let CommitFailure::Transient(error) = &failure {
            tracing::warn!(%error, "a commit failed and was rolled back");
        }
        Err(failure)
    }

    /// Checkpoints the rest of the WAL while nothing is being added to it, so that the next commit resets it.
    fn finish_checkpoint(&self, replies: Vec<Reply<()>>) {
        if replies.is_empty() {
            return;
        }
        let done = checkpoint::passive(&self.conn).map(drop).map_err(|error| read_error(&error));
        for reply in replies {
            // The caller may have stopped waiting.
            drop(reply.send(done.clone()));
        }
    }

    fn report_fatal(self, reason: &str) {
        tracing::error!(reason, "a commit failed and left the disk in an unknown state; exiting");
        (self.on_fatal)(reason);
    }
}
