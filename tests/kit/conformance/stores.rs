//! The stores for the conformance suite, and small helpers to fill them.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use crate::memory::journal::{Fault, FaultPlan, MemoryStore, Op, SeededFaults};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::clock::{Clock, SharedClock, SystemClock};
use pd_base::time::Timestamp;
use pd_store::journal::{
    AppendResult, Entry, Error, Extent, JournalName, JournalStore, ReadResult, Seq, Snapshot,
};
use pd_store::shared::SharedJournals;
use pd_store::sqlite::journal::{Options, SqliteStore};
use tempfile::TempDir;
use uuid::Uuid;

/// A store, together with any temporary directory that must outlive it.
pub struct Store {
    pub journal: Arc<dyn JournalStore>,
    _folder: Option<TempDir>,
}

impl Deref for Store {
    type Target = Arc<dyn JournalStore>;

    fn deref(&self) -> &Self::Target {
        &self.journal
    }
}

pub fn sqlite() -> Store {
    let folder = tempfile::tempdir().unwrap();
    let store = open(&folder.path().join("pd.db"), Options::default());
    store.start_packing();
    Store { journal: Arc::new(store), _folder: Some(folder) }
}

pub fn open(path: &std::path::Path, options: Options) -> SqliteStore {
    SqliteStore::open(path, options, Arc::new(SystemClock::new())).unwrap()
}

/// Wraps a store so that each operation is retried until its outcome is known. Retries are needed because
/// operations on a busy machine may exceed the database server's timeouts.
pub fn retrying(journal: Arc<dyn SharedJournals>) -> Arc<dyn JournalStore> {
    Arc::new(Retrying(journal))
}

pub fn memory() -> Store {
    Store { journal: Arc::new(MemoryStore::new().handle(0)), _folder: None }
}

/// Returns a store that fails half of the time, wrapped so that each operation is retried until its outcome is
/// known.
pub fn memory_with_faults(seed: u64) -> Store {
    let mut plan = SeededFaults::new(seed, 500, Duration::from_secs(3));
    let without_gaps = move |op: &Op| match plan.next(op) {
        // Do not inject gaps. A read with a gap still succeeds, so the wrapper would not retry it.
        Fault::Gap(_) => Fault::None,
        fault => fault,
    };
    let store = MemoryStore::with_faults(without_gaps, paused_clock());
    Store { journal: Arc::new(Retrying(Arc::new(store.handle(0)))), _folder: None }
}

/// A store wrapper that retries failed operations until they succeed. Retrying is all that a caller needs to do to
/// handle an unknown outcome.
struct Retrying(Arc<dyn JournalStore>);

impl Retrying {
    async fn retry<T, F: Future<Output = Result<T, Error>>>(operation: impl Fn() -> F) -> Result<T, Error> {
        for _ in 0..100 {
            match operation().await {
                Err(Error::Unavailable { .. } | Error::NoSpace { .. }) => {}
                settled => return settled,
            }
        }
        panic!("a hundred faults in a row");
    }
}

impl JournalStore for Retrying {
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(async move { Self::retry(|| self.0.append(log, at, entry.clone())).await })
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move { Self::retry(|| self.0.read(log, from, bytes_max)).await })
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(async move { Self::retry(|| self.0.extent(log)).await })
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(async move { Self::retry(|| self.0.journals()).await })
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { Self::retry(|| self.0.truncate(log, below)).await })
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { Self::retry(|| self.0.close(log)).await })
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { Self::retry(|| self.0.drop_closed(log)).await })
    }

    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { Self::retry(|| self.0.put_snapshot_part(log, at, part, bytes.clone())).await })
    }

    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { Self::retry(|| self.0.seal_snapshot(log, snapshot.clone())).await })
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(async move { Self::retry(|| self.0.snapshots(log)).await })
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(async move { Self::retry(|| self.0.snapshot_part(log, at, part)).await })
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { Self::retry(|| self.0.drop_snapshots(log, below)).await })
    }
}

/// Returns a clock that follows the paused time of the Tokio runtime.
pub fn paused_clock() -> SharedClock {
    #[expect(clippy::disallowed_methods, reason = "the runtime's time is virtual here")]
    let started = tokio::time::Instant::now();
    Arc::new(PausedClock(started))
}

#[derive(Debug)]
struct PausedClock(tokio::time::Instant);

impl Clock for PausedClock {
    fn now(&self) -> Timestamp {
        Timestamp::EPOCH.plus(self.monotonic())
    }

    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::time::sleep(duration).await;
        })
    }
}

pub fn journal_name(name: &str) -> JournalName {
    name.parse().unwrap()
}

/// Returns test entry number `n`, with a body of the given size.
pub fn entry(n: u64, bytes: usize) -> Entry {
    Entry {
        id: Uuid::from_u64_pair(7, n),
        writer: Uuid::from_u64_pair(1, n % 3),
        at: Timestamp::from_millis(1_700_000_000_000 + i64::try_from(n).unwrap()),
        format: u16::try_from(n % 9).unwrap(),
        body: noise(n, bytes),
    }
}

/// Returns incompressible pseudorandom bytes.
pub fn noise(seed: u64, bytes: usize) -> Bytes {
    let mut state = seed.wrapping_mul(2) + 1;
    let mut noise = vec![0; bytes.next_multiple_of(8)];
    for word in noise.as_chunks_mut().0 {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        *word = state.to_le_bytes();
    }
    noise.truncate(bytes);
    noise.into()
}

/// Appends the entries `from..to`. Entry `n` has a 20-byte body and is written to slot `n`.
pub async fn fill(journal: &Arc<dyn JournalStore>, log: &JournalName, from: u64, to: u64) {
    for n in from..to {
        assert_eq!(journal.append(log, Seq(n), entry(n, 20)).await, Ok(AppendResult::Appended), "{log} {n}");
    }
}

/// Returns all entries starting at slot `from`, and whether the journal is closed.
pub async fn read_all(journal: &Arc<dyn JournalStore>, log: &JournalName, from: u64) -> (Vec<Entry>, bool) {
    let mut all = Vec::new();
    loop {
        let at = Seq(from + u64::try_from(all.len()).unwrap());
        match journal.read(log, at, 1 << 20).await.unwrap() {
            ReadResult::Run { entries, closed } if closed || entries.is_empty() => {
                all.extend(entries);
                return (all, closed);
            }
            ReadResult::Run { entries, .. } => all.extend(entries),
            ReadResult::Truncated { first } => panic!("{log} is truncated at {first}"),
        }
    }
}
