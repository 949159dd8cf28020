//! The embedded store: all journals and snapshots in one SQLite file.
//!
//! A single writer thread collects the queued operations for all journals and commits them in one transaction with
//! one sync (group commit). It keeps the journals' extents in memory and publishes them after each commit, so a
//! follower that polls for entries that do not exist yet causes no disk access. Readers have their own connections
//! and read in small batches. A separate thread checkpoints the write-ahead log in the background.

mod backup;
mod batch;
mod checkpoint;
mod error;
mod examine;
mod op;
mod open;
mod read_only_store;
mod reader;
mod schema;
mod space;
mod tables;
mod writer;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::disk;
use pd_base::lockfile::Lockfile;
use pd_base::mutex::Mutex;
use pd_base::recent::Recent;
use rusqlite::Connection;
use tokio::sync::{mpsc, oneshot, watch};

use self::batch::{Batch, OpError};
use self::error::{read_error, stopped};
use self::op::{Op, Write};
use self::tables::{JournalState, JournalStates};
use self::writer::Writer;
use crate::compression::pack_quickly;
use crate::journal::{
    AppendResult, Entry, Error, Extent, FailureKind, JournalName, JournalStore, ReadResult, Seq, Snapshot,
};
use crate::sqlite::{OnFatal, Query, run_queries};

pub use self::backup::{BackupError, copy_file};
pub use self::error::OpenError;
pub use self::examine::{Examined, examine};
pub use self::read_only_store::ReadOnlyStore;
pub use self::space::Space;

/// Page size of the file.
const PAGE_BYTES: u32 = 16 << 10;

/// Capacity of the writer's queue and of the readers' queue. Callers wait while a queue is full.
const QUEUE_CAPACITY: usize = 256;

const READERS: usize = 2;

/// Size of the cache of recently appended entries, in bytes. The cache exists because stages read each entry right
/// after it is committed.
const TAIL_BYTES: usize = 2 << 20;

#[derive(Clone)]
pub struct Options {
    /// Maximum size of the file. Writes beyond it fail with [`Error::NoSpace`].
    pub bytes_max: Option<u64>,
    /// Called with the reason when a failed commit leaves the disk in an unknown state. The callback should
    /// terminate the process, as the default one does, because reading data back after a failed sync does not prove
    /// that the data is durable. If the callback returns, all writes fail with [`Error::Unavailable`] until the
    /// store is reopened.
    pub on_fatal: OnFatal,
}

impl Default for Options {
    fn default() -> Self {
        Self { bytes_max: None, on_fatal: Arc::new(|_| std::process::abort()) }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options").field("bytes_max", &self.bytes_max).finish_non_exhaustive()
    }
}

#[derive(Debug, Default)]
struct Counters {
    commits: AtomicU64,
    /// The reason why the disk rejected the last commit, or `None` if the commit was not rejected.
    rejected: Mutex<Option<String>>,
}

/// An open store. Dropping it waits for pending operations and releases the lock.
///
/// An operation may still be applied after its future is dropped.
#[derive(Debug)]
pub struct SqliteStore {
    path: PathBuf,
    /// The queues of the worker threads. This is `None` only while the store is being dropped.
    queues: Option<WorkerQueues>,
    journals: watch::Receiver<JournalStates>,
    counters: Arc<Counters>,
    packs: AtomicBool,
    tail: Mutex<Recent<(Seq, JournalName), Entry>>,
    threads: Vec<JoinHandle<()>>,
    /// The store's lock, which is released only after the threads have exited.
    _lock: Lockfile,
}

#[derive(Debug)]
struct WorkerQueues {
    writer: mpsc::Sender<Op>,
    readers: mpsc::Sender<Query>,
}

impl SqliteStore {
    /// Opens or creates the store in the file `path`. The parent directory must exist.
    ///
    /// Blocks the calling thread while reading the journals' extents and recovering from any earlier crash.
    pub fn open(path: impl AsRef<Path>, options: Options, clock: SharedClock) -> Result<Self, OpenError> {
        let path = path.as_ref().to_owned();
        let opened = open::open(&path, options.bytes_max)?;
        let counters = Arc::new(Counters::default());
        let (published, logs) = watch::channel(opened.journals);
        let (writer, ops) = mpsc::channel(QUEUE_CAPACITY);
        let (readers, queries) = mpsc::channel(QUEUE_CAPACITY);
        let (wake, woken) = std::sync::mpsc::sync_channel(1);

        let mut threads = Vec::new();
        let queries = Arc::new(Mutex::new(queries));
        for number in 0..READERS {
            let conn = open::reader(&path)?;
            let queries = Arc::clone(&queries);
            threads.push(spawn(&path, &format!("pd-read-{number}"), move || run_queries(&conn, &queries))?);
        }
        let conn = open::checkpointer(&path)?;
        let to_writer = writer.downgrade();
        threads.push(spawn(&path, "pd-checkpoint", move || checkpoint::run(&conn, &woken, &to_writer))?);
        let job = Writer {
            conn: opened.writer,
            ops,
            published,
            checkpoint: wake,
            counters: Arc::clone(&counters),
            clock,
            dir: disk::parent_dir(&path).to_owned(),
            on_fatal: options.on_fatal,
        };
        threads.push(spawn(&path, "pd-write", move || job.run())?);
        Ok(Self {
            path,
            queues: Some(WorkerQueues { writer, readers }),
            journals: logs,
            counters,
            packs: AtomicBool::new(false),
            tail: Mutex::new(Recent::new(TAIL_BYTES)),
            threads,
            _lock: opened.lock,
        })
    }

    /// Makes an empty journal start at `first`, as if all earlier slots had been written and truncated. Idempotent.
    ///
    /// # Errors
    /// Returns [`Error::Invalid`] if the journal starts elsewhere and has entries, if it is closed, or if `first`
    /// is not the first slot of a segment.
    pub async fn begin_at(&self, log: &JournalName, first: Seq) -> Result<(), Error> {
        self.write(log, 0, move |batch, log| batch.begin_at(log, first)).await
    }

    /// Enables compression for entries that are appended from now on. Releases that predate format 6 cannot read
    /// compressed entries.
    pub fn start_packing(&self) {
        self.packs.store(true, Ordering::Relaxed);
    }

    /// Returns the number of transactions committed since the store was opened.
    pub fn commits(&self) -> u64 {
        self.counters.commits.load(Ordering::Relaxed)
    }

    /// Returns the reason, if any, why the disk rejects writes. This does no I/O as long as commits succeed. After
    /// a rejected commit, each call tests whether the disk is writable again.
    pub async fn rejection(&self) -> Result<Option<String>, Error> {
        let Some(reason) = self.counters.rejected.lock().clone() else { return Ok(None) };
        let folder = disk::parent_dir(&self.path).to_owned();
        let is_unwritable =
            tokio::task::spawn_blocking(move || disk::unwritable_reason(&folder).is_some()).await;
        if is_unwritable.map_err(|_| stopped(FailureKind::NotDone))? {
            return Ok(Some(reason));
        }
        *self.counters.rejected.lock() = None;
        Ok(None)
    }

    /// Sends an operation to the writer and waits until its result is durable. `bytes` is the operation's
    /// approximate size.
    async fn write<T: Send + 'static>(
        &self,
        log: &JournalName,
        bytes: usize,
        decide: impl FnOnce(&mut Batch<'_>, &JournalName) -> Result<T, OpError> + Send + 'static,
    ) -> Result<T, Error> {
        let (reply, receiver) = oneshot::channel();
        let log = log.clone();
        let op = Op::Write(Write::new(bytes, reply, move |batch| decide(batch, &log)));
        let queues = self.queues.as_ref().ok_or_else(|| stopped(FailureKind::NotDone))?;
        queues.writer.send(op).await.map_err(|_| stopped(FailureKind::NotDone))?;
        receiver.await.map_err(|_| stopped(FailureKind::Unknown))?
    }

    async fn query<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Connection) -> Result<T, rusqlite::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let (reply, receiver) = oneshot::channel();
        // The caller may have stopped waiting, so a failed send is ignored.
        let query: Query =
            Box::new(move |conn| drop(reply.send(read(conn).map_err(|error| read_error(&error)))));
        let queues = self.queues.as_ref().ok_or_else(|| stopped(FailureKind::NotDone))?;
        queues.readers.send(query).await.map_err(|_| stopped(FailureKind::NotDone))?;
        receiver.await.map_err(|_| stopped(FailureKind::NotDone))?
    }

    /// The journal's state as of the last commit.
    fn journal(&self, name: &JournalName) -> Option<JournalState> {
        self.journals.borrow().get(name).copied()
    }

    /// Returns the consecutive entries starting at `from` that are in the cache of recent appends.
    fn run_in_tail(&self, log: &JournalName, from: Seq, bytes_max: usize) -> Vec<Entry> {
        let tail = self.tail.lock();
        let mut run = Vec::new();
        let mut bytes = 0;
        for entry in (from.0..).map_while(|at| tail.get(&(Seq(at), log.clone()))) {
            bytes += entry.body.len();
            if bytes > bytes_max && !run.is_empty() {
                break;
            }
            run.push(entry.clone());
        }
        run
    }

    /// Deletes truncated entries in small steps, so that appends can run in between.
    async fn sweep(&self, log: &JournalName) -> Result<(), Error> {
        while self.write(log, 0, |batch, log| batch.sweep(log)).await? {}
        self.release_space(log).await
    }

    /// Shrinks the file in small steps if much of it is unused.
    async fn release_space(&self, log: &JournalName) -> Result<(), Error> {
        if self.query(super::shrink::is_due).await? {
            while self.write(log, 0, |batch, _| batch.release_space()).await? {}
        }
        Ok(())
    }
}

fn spawn(path: &Path, name: &str, work: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, OpenError> {
    let io = |source| OpenError::Io { path: path.to_owned(), source };
    std::thread::Builder::new().name(name.to_owned()).spawn(work).map_err(io)
}

impl Drop for SqliteStore {
    fn drop(&mut self) {
        // Closing the queues makes the threads exit. Joining them keeps the lock held until the last write is done.
        self.queues = None;
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a store thread panicked");
            }
        }
    }
}

impl JournalStore for SqliteStore {
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(async move {
            // Compress here rather than on the writer thread, which is shared by all journals.
            let packed = self.packs.load(Ordering::Relaxed).then(|| pack_quickly(&entry.body));
            let packed = packed.filter(|packed| packed.len() < entry.body.len());
            // Do not cache an old entry whose append is being retried. The entries after it may already have been
            // evicted, so a read from the cache would stop short at this entry.
            let is_new = self.journal(log).is_none_or(|known| at >= known.extent.next);
            let kept = entry.clone();
            let bytes = entry.body.len();
            let result = self
                .write(log, bytes, move |batch, log| batch.append(log, at, &entry, packed.as_deref()))
                .await?;
            if is_new && matches!(result, AppendResult::Appended) {
                self.tail.lock().insert((at, log.clone()), kept, bytes);
            }
            Ok(result)
        })
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            let Some(JournalState { id, extent, .. }) = self.journal(log) else {
                return Ok(Extent::default().run(from, Vec::new()));
            };
            if from < extent.first {
                return Ok(ReadResult::Truncated { first: extent.first });
            }
            if from >= extent.next {
                return Ok(extent.run(from, Vec::new()));
            }
            let recent = self.run_in_tail(log, from, bytes_max);
            if !recent.is_empty() {
                return Ok(extent.run(from, recent));
            }
            let (first, entries) = self.query(move |conn| reader::run_of(conn, id, from, bytes_max)).await?;
            if from < first {
                return Ok(ReadResult::Truncated { first });
            }
            if entries.is_empty() {
                return Err(reader::missing(log, from));
            }
            Ok(extent.run(from, entries))
        })
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(async move { Ok(self.journal(log).map_or_else(Extent::default, |log| log.extent)) })
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(async move { Ok(tables::names(&self.journals.borrow())) })
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move {
            let first = self.write(log, 0, move |batch, log| batch.truncate(log, below)).await?;
            self.sweep(log).await?;
            Ok(first)
        })
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { self.write(log, 0, |batch, log| batch.close(log)).await })
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.write(log, 0, |batch, log| batch.drop_closed(log)).await?;
            self.drop_snapshots(log, Seq(u64::MAX)).await?;
            self.sweep(log).await
        })
    }

    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.write(log, bytes.len(), move |batch, log| batch.put_part(log, at, part, &bytes)).await
        })
    }

    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(
            async move { self.write(log, 0, move |batch, log| batch.seal_snapshot(log, &snapshot)).await },
        )
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(async move {
            let Some(JournalState { id, .. }) = self.journal(log) else { return Ok(Vec::new()) };
            self.query(move |conn| tables::snapshots(conn, id)).await
        })
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(async move {
            let Some(JournalState { id, .. }) = self.journal(log) else { return Ok(None) };
            self.query(move |conn| {
                let transaction = conn.unchecked_transaction()?;
                tables::sealed_part(&transaction, id, at, part)
            })
            .await
        })
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            while self.write(log, 0, move |batch, log| batch.drop_snapshots(log, below)).await? {}
            self.release_space(log).await
        })
    }
}
