//! Measures the append latency of journal stores, so that background jobs can yield to appends.
//!
//! Until a store is open, its operations fail as unavailable. A drill can make every operation fail, or can inject
//! latency. Injected latency is measured like real latency.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_pipeline::overload::Latency;
use pd_store::journal::{
    AppendResult, Entry, Error, Extent, FailureKind, JournalName, JournalStore, ReadResult, Seq, Snapshot,
};
use tokio::sync::watch;

use super::lazy_store::OpenState;

/// Append latency for each store, keyed by what the store is used for.
#[derive(Clone, Debug)]
pub(crate) struct AppendTimings {
    clock: SharedClock,
    // A lock is enough here, and no separate task is needed. The lock is held only to record one number, and never
    // across an await.
    stores: Arc<Mutex<BTreeMap<&'static str, Latency>>>,
    injected: StoreFaults,
}

/// The faults that a drill injects into this process's store operations.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoreFaults {
    /// Latency added to every append and read.
    latency_ms: Arc<AtomicU64>,
    is_down: Arc<AtomicBool>,
}

impl StoreFaults {
    pub(crate) fn set_latency(&self, latency: Duration) {
        self.latency_ms.store(u64::try_from(latency.as_millis()).unwrap_or(u64::MAX), Relaxed);
    }

    pub(crate) fn latency(&self) -> Duration {
        Duration::from_millis(self.latency_ms.load(Relaxed))
    }

    pub(crate) fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Relaxed);
    }

    async fn delay(&self, clock: &SharedClock) {
        let latency = self.latency();
        if !latency.is_zero() {
            clock.sleep(latency).await;
        }
    }
}

impl AppendTimings {
    pub(crate) fn new(clock: SharedClock, injected: StoreFaults) -> Self {
        Self { clock, stores: Arc::default(), injected }
    }

    /// Wraps a store that may not be open yet. Its appends are timed under `name`.
    pub(crate) fn timed(
        &self,
        name: &'static str,
        store: watch::Receiver<OpenState<Arc<dyn JournalStore>>>,
    ) -> Arc<dyn JournalStore> {
        self.stores().insert(name, Latency::default());
        Arc::new(TimedJournal { name, store, appends: self.clone() })
    }

    /// Returns the recent and usual append latency of the store that has slowed down the most relative to its usual
    /// latency.
    pub(crate) fn slowest(&self) -> (Option<Duration>, Option<Duration>) {
        let now = self.clock.monotonic();
        let slowness = |(recent, usual): &(Option<Duration>, Option<Duration>)| match (recent, usual) {
            (Some(recent), Some(usual)) => recent.as_secs_f64() / usual.as_secs_f64().max(0.001),
            _ => 0.0,
        };
        let stores = self.stores();
        let latencies = stores.values().map(|latency| (latency.recent(now), latency.usual()));
        latencies.max_by(|a, b| slowness(a).total_cmp(&slowness(b))).unwrap_or_default()
    }

    /// Returns the monotonic time when appends to the intakes started failing, if the latest one failed.
    pub(crate) fn intake_failing_since(&self) -> Option<Duration> {
        self.stores().get("doors")?.failing_since()
    }

    fn record(&self, name: &'static str, started: Duration, ok: bool) {
        let now = self.clock.monotonic();
        let mut stores = self.stores();
        let latency = stores.entry(name).or_default();
        if ok {
            latency.appended(now, now.saturating_sub(started));
        } else {
            latency.failed(now);
        }
    }

    fn stores(&self) -> MutexGuard<'_, BTreeMap<&'static str, Latency>> {
        self.stores.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct TimedJournal {
    name: &'static str,
    appends: AppendTimings,
    store: watch::Receiver<OpenState<Arc<dyn JournalStore>>>,
}

impl TimedJournal {
    fn store(&self) -> Result<Arc<dyn JournalStore>, Error> {
        if self.appends.injected.is_down.load(Relaxed) {
            return Err(Error::unavailable("outage simulated by a drill", FailureKind::NotDone));
        }
        self.store.borrow().store()
    }
}

impl JournalStore for TimedJournal {
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(async move {
            let started = self.appends.clock.monotonic();
            self.appends.injected.delay(&self.appends.clock).await;
            let appended = match self.store() {
                Ok(store) => store.append(log, at, entry).await,
                Err(error) => Err(error),
            };
            self.appends.record(self.name, started, appended.is_ok());
            appended
        })
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            self.appends.injected.delay(&self.appends.clock).await;
            self.store()?.read(log, from, bytes_max).await
        })
    }

    fn read_urgently<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            self.appends.injected.delay(&self.appends.clock).await;
            self.store()?.read_urgently(log, from, bytes_max).await
        })
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(async move { self.store()?.extent(log).await })
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(async move { self.store()?.journals().await })
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { self.store()?.truncate(log, below).await })
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move { self.store()?.close(log).await })
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.store()?.drop_closed(log).await })
    }

    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.store()?.put_snapshot_part(log, at, part, bytes).await })
    }

    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.store()?.seal_snapshot(log, snapshot).await })
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(async move { self.store()?.snapshots(log).await })
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(async move { self.store()?.snapshot_part(log, at, part).await })
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.store()?.drop_snapshots(log, below).await })
    }
}
