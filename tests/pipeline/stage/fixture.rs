//! The fixture for stage tests: an in-memory store, a virtual clock, and helpers to write inputs and run stages.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use pd_base::clock::{SharedClock, VirtualClock};
use pd_base::ids::{Ids, SharedIds};
use pd_base::time::Timestamp;
use pd_kit::memory::journal::{FaultPlan, MemoryStore, Op, OpKind};
use pd_pipeline::stage::{
    self, Body, CrashMarker, Handle, Loop, NoCrashMarker, Replica, Settings, Stage, WakeReason, Wakeup,
};
use pd_store::journal::{AppendResult, Entry, JournalName, JournalStore as _, ReadResult, Seq};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::counting_stage::{CountingStage, Fact};

/// The process that writes to the intakes. It is exempt from injected faults, so tests know exactly which inputs
/// were written.
pub(super) const PRODUCER: u32 = 100;
/// Maximum time to wait for a stage, in virtual time.
const WAIT_TIMEOUT: Duration = Duration::from_secs(600);

/// Returns the default settings, but with no pause between appends. Inputs that arrive separately are therefore
/// decided separately.
pub(super) fn eager_settings() -> Settings {
    Settings { append_interval: Duration::ZERO, ..Settings::default() }
}

/// A deterministic source of random values.
#[derive(Debug)]
pub(super) struct SeededIds(AtomicU64);

impl SeededIds {
    pub(super) fn new(seed: u64) -> Self {
        Self(AtomicU64::new(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15)))
    }
}

impl Ids for SeededIds {
    fn fill(&self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(8) {
            let state = self.0.fetch_add(0x9E37_79B9_7F4A_7C15, Ordering::Relaxed);
            let mixed = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
            let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
            chunk.copy_from_slice(&(mixed ^ (mixed >> 31)).to_le_bytes()[..chunk.len()]);
        }
    }
}

/// An in-memory store, with the state shared by the input producer and the stages under test.
pub(super) struct Fixture {
    pub(super) store: MemoryStore,
    pub(super) clock: SharedClock,
    pub(super) ids: SharedIds,
    /// One wakeup for each running stage.
    wakeups: Mutex<Vec<Wakeup>>,
    /// The intake journal that inputs are written to.
    pub(super) intake: JournalName,
    next: Arc<Mutex<BTreeMap<JournalName, Seq>>>,
}

impl Fixture {
    /// Creates an empty store that injects the faults of `plan` into every process except the input producer.
    pub(super) fn new(seed: u64, plan: impl FaultPlan) -> Self {
        let clock: SharedClock = Arc::new(VirtualClock::new(Timestamp::from_millis(1_767_225_600_000)));
        Self {
            store: MemoryStore::with_faults(except_producer(plan), Arc::clone(&clock)),
            clock,
            ids: Arc::new(SeededIds::new(seed)),
            wakeups: Mutex::default(),
            intake: JournalName::intake_events(Uuid::from_u128(7)),
            next: Arc::default(),
        }
    }

    pub(super) fn set_faults(&self, plan: impl FaultPlan) {
        self.store.set_faults(except_producer(plan));
    }

    /// Returns a counting stage that reads the fixture's intake.
    pub(super) fn counting_stage(&self) -> CountingStage {
        CountingStage { log: JournalName::incidents(), sources: vec![self.intake.clone()] }
    }

    /// Returns the environment for `process` and the token that shuts it down.
    pub(super) fn process_env(&self, process: u32) -> (stage::ProcessEnv, CancellationToken) {
        let journal = || Arc::new(self.store.handle(process)) as Arc<dyn pd_store::journal::JournalStore>;
        let shutdown = CancellationToken::new();
        let env = stage::ProcessEnv {
            clock: Arc::clone(&self.clock),
            ids: Arc::clone(&self.ids),
            process: Uuid::from_u128(process.into()),
            intakes: journal(),
            incidents: journal(),
            notify: journal(),
            shutdown: shutdown.clone(),
        };
        (env, shutdown)
    }

    pub(super) async fn run(&self, process: u32) -> Running<CountingStage> {
        self.run_with(process, eager_settings(), || Box::new(NoCrashMarker)).await.unwrap()
    }

    /// Starts the counting stage with these settings and this crash marker.
    pub(super) async fn run_with(
        &self,
        process: u32,
        settings: Settings,
        crash_marker: impl Fn() -> Box<dyn CrashMarker>,
    ) -> Result<Running<CountingStage>, stage::Error> {
        let (env, _) = self.process_env(process);
        self.run_stage(env, || self.counting_stage(), settings, crash_marker).await
    }

    /// Starts a stage, and retries while the store is unavailable.
    pub(super) async fn run_stage<S: Stage + Sync>(
        &self,
        env: stage::ProcessEnv,
        stage: impl Fn() -> S,
        settings: Settings,
        crash_marker: impl Fn() -> Box<dyn CrashMarker>,
    ) -> Result<Running<S>, stage::Error> {
        let wakeup = Wakeup::default();
        self.wakeups.lock().unwrap().push(wakeup.clone());
        loop {
            match Loop::load(stage(), env.clone(), settings.clone(), wakeup.clone(), crash_marker()).await {
                Ok((stage, handle)) => {
                    let shutdown = env.shutdown.clone();
                    return Ok(Running { handle, shutdown, task: tokio::spawn(stage.run()) });
                }
                Err(stage::Error::Store(_)) => self.clock.sleep(Duration::from_millis(10)).await,
                Err(error) => return Err(error),
            }
        }
    }

    /// Appends `lines` to the intake as one entry and wakes the stages.
    pub(super) async fn feed(&self, lines: &[impl AsRef<str>]) {
        let intake = self.intake.clone();
        self.feed_into(&intake, lines).await;
    }

    pub(super) async fn feed_into(&self, log: &JournalName, lines: &[impl AsRef<str>]) {
        let lines: Vec<&str> = lines.iter().map(AsRef::as_ref).collect();
        self.append_entry(log, 1, lines.join("\n").into_bytes().into()).await;
        self.wake(WakeReason::Intakes);
    }

    /// Wakes all stages.
    pub(super) fn wake(&self, signal: WakeReason) {
        for wakeup in &*self.wakeups.lock().unwrap() {
            wakeup.wake(signal);
        }
    }

    pub(super) async fn append_entry(&self, log: &JournalName, format: u16, body: Bytes) {
        let at = *self.next.lock().unwrap().entry(log.clone()).or_default();
        let now = self.clock.now();
        let entry = Entry { id: self.ids.uuid(now), writer: Uuid::nil(), at: now, format, body };
        let done = self.store.handle(PRODUCER).append(log, at, entry).await.unwrap();
        assert_eq!(done, AppendResult::Appended);
        self.next.lock().unwrap().insert(log.clone(), at.next());
    }

    pub(super) async fn entries(&self, log: &JournalName) -> Vec<Entry> {
        let journal = self.store.handle(PRODUCER);
        let mut entries = Vec::new();
        let mut from = journal.extent(log).await.unwrap().first;
        loop {
            let ReadResult::Run { entries: more, .. } = journal.read(log, from, 1 << 20).await.unwrap()
            else {
                panic!("truncated meanwhile")
            };
            if more.is_empty() {
                return entries;
            }
            from = Seq(from.0 + more.len() as u64);
            entries.extend(more);
        }
    }

    pub(super) async fn facts(&self) -> Vec<Vec<Fact>> {
        let log = JournalName::incidents();
        let entries = self.entries(&log).await;
        entries.iter().map(|entry| Body::<Fact>::decode(&log, Seq(0), entry).unwrap().facts).collect()
    }

    /// Replays the counting stage's journal, and asserts that each of `names` was counted exactly once and that
    /// nothing else was counted.
    pub(super) async fn assert_each_once(&self, names: impl IntoIterator<Item = String>) {
        let expected: BTreeMap<String, u32> = names.into_iter().map(|name| (name, 1)).collect();
        let journal = self.store.handle(PRODUCER);
        let replica = Replica::<CountingStage>::load(&journal, &JournalName::incidents()).await.unwrap();
        let counted: BTreeMap<String, u32> =
            replica.state.counts.iter().map(|(name, n)| (name.to_string(), *n)).collect();
        assert_eq!(counted, expected);
    }

    pub(super) async fn wait_until(&self, what: &str, mut done: impl FnMut() -> bool) {
        let until = self.clock.monotonic() + WAIT_TIMEOUT;
        while !done() {
            assert!(self.clock.monotonic() < until, "never: {what}");
            self.clock.sleep(Duration::from_millis(5)).await;
        }
    }
}

fn except_producer(mut plan: impl FaultPlan) -> impl FaultPlan {
    use pd_kit::memory::journal::Fault;
    move |op: &Op| if op.process == PRODUCER { Fault::None } else { plan.next(op) }
}

/// Whether `op` is an append to the counting stage's journal.
pub(super) fn is_own_append(op: &Op) -> bool {
    op.kind == OpKind::Append && op.journal == Some(JournalName::incidents())
}

pub(super) struct Running<S: Stage> {
    pub(super) handle: Handle<S>,
    shutdown: CancellationToken,
    task: JoinHandle<Result<(), stage::Error>>,
}

impl<S: Stage> Running<S> {
    pub(super) fn state(&self) -> Arc<S::State> {
        self.handle.state.borrow().clone()
    }

    pub(super) fn appends(&self) -> u64 {
        self.handle.status.borrow().appends
    }

    /// Kills the process at its current await point.
    pub(super) async fn kill(self) {
        self.task.abort();
        assert!(
            self.task.await.is_err_and(|error| error.is_cancelled()),
            "the task had already exited before it was killed"
        );
    }

    /// Stops gracefully.
    pub(super) async fn stop(self) {
        self.shutdown.cancel();
        assert_eq!(self.task.await.unwrap(), Ok(()));
    }

    /// Waits for the stage to fail and returns its error.
    pub(super) async fn stopped(self) -> stage::Error {
        let limit = Duration::from_secs(120);
        let ended = tokio::time::timeout(limit, self.task).await;
        let error = ended.expect("the stage does not stop").unwrap().unwrap_err();
        let status = self.handle.status.borrow().clone();
        assert!(status.stopped, "{status:?}");
        assert_eq!(status.blocked, Some(error.to_string()));
        error
    }
}

impl Running<CountingStage> {
    pub(super) fn counted(&self) -> usize {
        self.handle.state.borrow().counts.len()
    }
}
