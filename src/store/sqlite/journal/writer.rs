//! The one writer: takes everything that waits, for all journals, and commits it in one transaction.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use pd_base::clock::SharedClock;
use rusqlite::Connection;
use tokio::sync::{mpsc, watch};

use super::batch::Batch;
use super::error::{CommitFailure, read_error, stopped};
use super::op::{Op, Reply, Responder, Write};
use super::tables::JournalStates;
use super::{Counters, checkpoint};
use crate::journal::{Error, FailureKind};
use crate::sqlite::{OnFatal, shrink};

/// Maximum size of the bodies in one transaction, so that nobody waits long for others and the log stays short.
const BATCH_BYTES: usize = 4 << 20;

/// Maximum number of operations in one transaction.
const BATCH_OPS: usize = 256;

/// A commit that takes longer is logged.
const SLOW_COMMIT: Duration = Duration::from_secs(1);

pub(super) struct Writer {
    pub(super) conn: Connection,
    pub(super) ops: mpsc::Receiver<Op>,
    /// What is durable, for readers.
    pub(super) published: watch::Sender<JournalStates>,
    /// Wakes the checkpointer.
    pub(super) checkpoint: SyncSender<()>,
    pub(super) counters: Arc<Counters>,
    pub(super) clock: SharedClock,
    pub(super) dir: PathBuf,
    pub(super) on_fatal: OnFatal,
}

thread_local! {
    /// Pages in the log after this thread's last commit. SQLite reports them only to a plain function.
    static WAL_PAGES: Cell<u32> = const { Cell::new(0) };
}

impl Writer {
    /// Runs until the store is dropped, or a commit failed and the state of the disk is unknown.
    pub(super) fn run(mut self) {
        self.conn.wal_hook(Some(|_, pages| {
            WAL_PAGES.set(pages.unsigned_abs());
            Ok(())
        }));
        let mut pace = checkpoint::CheckpointSchedule::default();
        while let Some(first) = self.ops.blocking_recv() {
            let (writes, checkpoints) = self.collect_batch(first);
            if let Err(reason) = self.commit_batch(writes) {
                return self.report_fatal(&reason);
            }
            self.finish_checkpoint(checkpoints);
            if pace.is_due(WAL_PAGES.get()) {
                self.wake_checkpointer();
            }
        }
    }

    fn wake_checkpointer(&self) {
        if self.checkpoint.try_send(()).is_err() {
            tracing::debug!("the checkpointer is behind and already has a pending wakeup");
        }
    }

    /// `first` and what waits behind it, as much as fits into one transaction; and who waits for a checkpoint.
    fn collect_batch(&mut self, first: Op) -> (Vec<Write>, Vec<Reply<()>>) {
        let (mut writes, mut checkpoints, mut bytes) = (Vec::new(), Vec::new(), 0);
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

    /// Runs one transaction. The error says why its result is unknown.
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
                // On a full disk the log cannot grow, but it can be reused from its start once it is written back.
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
        // Every caller gets a result, also those after an operation whose statement failed.
        let mut filled = self.run_cached("BEGIN IMMEDIATE");
        for write in writes {
            responders.push((write.apply)(&mut batch, &mut filled));
        }
        filled?;
        self.run_cached("COMMIT")?;
        if batch.dirty {
            self.counters.commits.fetch_add(1, Ordering::Relaxed);
            *self.counters.rejected.lock() = None;
            // Published before the callers get their results: whoever knows that it is written can read it.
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
        // After some errors, SQLite has rolled back by itself.
        if !self.conn.is_autocommit()
            && let Err(again) = self.conn.execute_batch("ROLLBACK")
        {
            return Err(CommitFailure::Fatal(format!("{error}; rollback also failed: {again}")));
        }
        if let CommitFailure::Transient(error) = &failure {
            tracing::warn!(%error, "a commit failed and was rolled back");
        }
        Err(failure)
    }

    /// Writes the rest of the log back while nothing is added to it, so that the next commit restarts it.
    fn finish_checkpoint(&self, replies: Vec<Reply<()>>) {
        if replies.is_empty() {
            return;
        }
        let done = checkpoint::passive(&self.conn).map(drop).map_err(|error| read_error(&error));
        for reply in replies {
            // Nobody may wait for it any more.
            drop(reply.send(done.clone()));
        }
    }

    fn report_fatal(self, reason: &str) {
        tracing::error!(reason, "a commit failed and left the disk in an unknown state; exiting");
        (self.on_fatal)(reason);
    }
}
