//! An in-memory journal store that simulated processes share. It can be made to fail the way real stores do.
//!
//! Faults take effect when an operation starts. A delayed write is applied lazily, just before the first operation
//! that starts after the write is due. To callers, this looks the same as applying the write on time. Because no
//! background task is involved, a run depends only on the fault plan and the order of operations.

mod faults;
mod state;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, SystemClock};
use pd_base::mutex::Mutex;
use pd_store::journal::{
    AppendResult, Entry, Error, Extent, FailureKind, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS,
    Seq, Snapshot,
};

use self::state::State;

pub use self::faults::{Fault, FaultPlan, NoFaults, Op, OpKind, ProcessId, SeededFaults};

/// An in-memory journal store. Clones share the same data.
#[derive(Clone)]
pub struct MemoryStore {
    segment: u64,
    /// The shared state. It is locked only during an operation, never while waiting.
    shared: Arc<Mutex<Shared>>,
    clock: SharedClock,
}

struct Shared {
    state: State,
    plan: Box<dyn FaultPlan>,
    /// Delayed writes with their arrival times. Writes with the same arrival time are in the order in which they
    /// were sent.
    delayed: Vec<(Duration, DelayedWrite)>,
    cut_off: BTreeSet<ProcessId>,
}

type DelayedWrite = Box<dyn FnOnce(&mut State) + Send>;

/// A point-in-time copy of a store's contents.
#[derive(Clone, Debug)]
pub struct MemoryCopy(State);

/// One process's handle to the store.
#[derive(Clone, Debug)]
pub struct MemoryStoreHandle {
    store: MemoryStore,
    process: ProcessId,
}

impl MemoryStore {
    pub fn new() -> Self {
        Self::with_faults(NoFaults, Arc::new(SystemClock::new()))
    }

    /// Creates a store that injects the faults from `plan`. Delays are measured with `clock`.
    pub fn with_faults(plan: impl FaultPlan, clock: SharedClock) -> Self {
        let shared = Shared {
            state: State::default(),
            plan: Box::new(plan),
            delayed: Vec::new(),
            cut_off: BTreeSet::new(),
        };
        Self { segment: SEGMENT_SLOTS, shared: Arc::new(Mutex::new(shared)), clock }
    }

    /// Sets the number of slots per segment. Smaller segments can be truncated sooner.
    pub fn with_segments_of(self, slots: u64) -> Self {
        Self { segment: slots.max(1), ..self }
    }

    pub fn handle(&self, process: ProcessId) -> MemoryStoreHandle {
        MemoryStoreHandle { store: self.clone(), process }
    }

    pub fn set_faults(&self, plan: impl FaultPlan) {
        self.shared.lock().plan = Box::new(plan);
    }

    /// Disconnects or reconnects `process`. Writes that the process has already sent still reach the store.
    pub fn cut_off(&self, process: ProcessId, cut: bool) {
        let mut shared = self.shared.lock();
        if cut {
            shared.cut_off.insert(process);
        } else {
            shared.cut_off.remove(&process);
        }
    }

    pub fn copy(&self) -> MemoryCopy {
        MemoryCopy(self.apply_due_writes().state.clone())
    }

    /// Replaces the store's contents with a backup. Delayed writes are lost.
    pub fn restore(&self, copy: &MemoryCopy) {
        let mut shared = self.shared.lock();
        shared.delayed.clear();
        shared.state = copy.0.clone();
    }

    /// Corrupts a snapshot by overwriting an existing part with these bytes, even if the snapshot is sealed.
    pub fn corrupt_snapshot(&self, log: &JournalName, at: Seq, part: u32, bytes: Bytes) {
        self.apply_due_writes().state.corrupt(log, at, part, bytes);
    }

    /// Applies all delayed writes that are due, and returns the locked store.
    fn apply_due_writes(&self) -> MutexGuard<'_, Shared> {
        let now = self.clock.monotonic();
        let mut shared = self.shared.lock();
        let Shared { state, delayed: late, .. } = &mut *shared;
        // The sort is stable: writes that arrive at the same time are applied in the order in which they were sent.
        late.sort_by_key(|(due, _)| *due);
        let due = late.partition_point(|(due, _)| *due <= now);
        for (_, apply) in late.drain(..due) {
            apply(state);
        }
        shared
    }

    fn delay_write(&self, after: Duration, apply: DelayedWrite) {
        let due = self.clock.monotonic() + after;
        self.shared.lock().delayed.push((due, apply));
    }
}

impl Default for MemoryStore {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryStore").finish_non_exhaustive()
    }
}

impl MemoryStoreHandle {
    /// Performs a write, injecting its planned fault.
    async fn write<T>(
        &self,
        kind: OpKind,
        log: &JournalName,
        at: Seq,
        apply: impl Fn(&mut State) -> Result<T, Error> + Clone + Send + 'static,
    ) -> Result<T, Error> {
        let op = Op { process: self.process, kind, journal: Some(log.clone()), at };
        let apply_later = apply.clone();
        let later: DelayedWrite = Box::new(move |state| drop(apply_later(state)));
        match self.begin(&op)? {
            Fault::None | Fault::Gap(_) => {}
            Fault::Late { reported, applied } => {
                self.store.delay_write(applied, later);
                self.store.clock.sleep(reported).await;
                return Err(Error::unavailable("timed out", FailureKind::Unknown));
            }
            Fault::LostReply => {
                // The caller does not get the result.
                drop(self.apply_now(&apply));
                return Err(Error::unavailable("the reply was lost", FailureKind::Unknown));
            }
            Fault::Duplicated(after) => self.store.delay_write(after, later),
            Fault::Taken(entry) => {
                if kind == OpKind::Append {
                    // Ignore errors. A failed append only means that the competing writer did not get the slot
                    // first.
                    drop(self.store.apply_due_writes().state.append(log, at, &entry));
                }
            }
            Fault::Unavailable => return Err(Error::unavailable("refused", FailureKind::NotDone)),
            Fault::NoSpace => return Err(Error::NoSpace { reason: "the disk is full".to_owned() }),
            Fault::Stall(pause) => self.stall(pause).await?,
        }
        self.apply_now(&apply)
    }

    /// Performs a read, injecting its planned fault. `read` is passed the maximum number of entries that it may
    /// return.
    async fn read_with<T>(
        &self,
        kind: OpKind,
        log: Option<&JournalName>,
        at: Seq,
        read: impl Fn(&State, usize) -> T + Send,
    ) -> Result<T, Error> {
        let op = Op { process: self.process, kind, journal: log.cloned(), at };
        let mut shown = usize::MAX;
        match self.begin(&op)? {
            Fault::None | Fault::Duplicated(_) | Fault::Taken(_) | Fault::NoSpace => {}
            Fault::Late { reported, .. } => {
                self.store.clock.sleep(reported).await;
                return Err(Error::unavailable("timed out", FailureKind::NotDone));
            }
            Fault::LostReply | Fault::Unavailable => {
                return Err(Error::unavailable("refused", FailureKind::NotDone));
            }
            Fault::Stall(pause) => self.stall(pause).await?,
            Fault::Gap(keep) => shown = keep,
        }
        Ok(read(&self.store.apply_due_writes().state, shown))
    }

    fn begin(&self, op: &Op) -> Result<Fault, Error> {
        let mut shared = self.store.shared.lock();
        if shared.cut_off.contains(&self.process) {
            return Err(Error::unavailable("cut off", FailureKind::NotDone));
        }
        Ok(shared.plan.next(op))
    }

    async fn stall(&self, pause: Duration) -> Result<(), Error> {
        self.store.clock.sleep(pause).await;
        let cut = self.store.shared.lock().cut_off.contains(&self.process);
        if cut { Err(Error::unavailable("cut off", FailureKind::Unknown)) } else { Ok(()) }
    }

    fn apply_now<T>(&self, apply: &impl Fn(&mut State) -> Result<T, Error>) -> Result<T, Error> {
        apply(&mut self.store.apply_due_writes().state)
    }
}

/// Truncates a read result to its first `shown` entries.
fn shorten(read: ReadResult, shown: usize) -> ReadResult {
    match read {
        ReadResult::Run { mut entries, .. } if entries.len() > shown => {
            entries.truncate(shown);
            ReadResult::Run { entries, closed: false }
        }
        whole => whole,
    }
}

impl JournalStore for MemoryStoreHandle {
    fn segment_slots(&self) -> u64 {
        self.store.segment
    }

    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(async move {
            let name = log.clone();
            self.write(OpKind::Append, log, at, move |state| state.append(&name, at, &entry)).await
        })
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(async move {
            self.read_with(OpKind::Read, Some(log), from, |state, shown| {
                shorten(state.read(log, from, bytes_max), shown)
            })
            .await
        })
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(async move {
            self.read_with(OpKind::Extent, Some(log), Seq::FIRST, |state, _| state.extent(log)).await
        })
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(
            async move { self.read_with(OpKind::Extent, None, Seq::FIRST, |state, _| state.names()).await },
        )
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move {
            let name = log.clone();
            let segment = self.store.segment;
            self.write(OpKind::Truncate, log, below, move |state| Ok(state.truncate(&name, below, segment)))
                .await
        })
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(async move {
            let name = log.clone();
            self.write(OpKind::Close, log, Seq::FIRST, move |state| Ok(state.close(&name))).await
        })
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let name = log.clone();
            self.write(OpKind::DropClosed, log, Seq::FIRST, move |state| state.drop_closed(&name)).await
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
            let name = log.clone();
            let put = move |state: &mut State| state.put_part(&name, at, part, bytes.clone());
            self.write(OpKind::WriteSnapshot, log, at, put).await
        })
    }

    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let name = log.clone();
            let at = snapshot.at;
            self.write(OpKind::WriteSnapshot, log, at, move |state| state.seal_snapshot(&name, &snapshot))
                .await
        })
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(async move {
            self.read_with(OpKind::ReadSnapshot, Some(log), Seq::FIRST, |state, _| state.snapshots(log)).await
        })
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(async move {
            self.read_with(OpKind::ReadSnapshot, Some(log), at, |state, _| state.part(log, at, part)).await
        })
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let name = log.clone();
            let dropping = move |state: &mut State| {
                state.drop_snapshots(&name, below);
                Ok(())
            };
            self.write(OpKind::WriteSnapshot, log, below, dropping).await
        })
    }
}
