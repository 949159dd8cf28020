//! A stage's main loop, which follows other processes, gathers inputs, decides them, appends the result and
//! publishes the new state.

use std::sync::Arc;
use std::time::Duration;

use pd_base::latency_window::LatencyWindow;
use pd_base::time::Timestamp;
use pd_store::journal::{JournalName, JournalStore};
use tokio::sync::mpsc;

use super::batch::{BatchResult, Batching};
use super::clock_watch::ClockWatch;
use super::follow::Following;
use super::load::StartBlocker;
use super::overtaking::PAUSE_AFTER_FAILURE;
use super::ownership::Ownership;
use super::pending_cursors::PendingCursors;
use super::poison_tracker::PoisonTracker;
use super::publishers::Publishers;
use super::source::Sources;
use super::wakeup::WakeReasons;
use super::{
    CrashMarker, Error, Handle, ProcessEnv, ReadBarrier, Replica, ReplicaHistory, Settings, Sharing, Stage,
    WakeReason, Wakeup, WorkKind,
};

/// Maximum number of waiting local inputs.
const LOCAL_MAX: usize = 16 * 1024;
/// How long a store must keep failing before it is considered down. The grace period keeps a single failed request
/// from delaying a page.
pub(super) const CUT_OFF_AFTER: Duration = Duration::from_secs(1);

/// Runs one stage. Each step of the loop has its own file: `load`, `follow`, `batch`, `append`, `isolation`, `cursor_check`
/// and `note`.
pub struct Loop<S: Stage> {
    pub(super) stage: S,
    pub(super) env: ProcessEnv,
    pub(super) settings: Settings,
    wakeup: Wakeup,
    pub(super) crash_marker: Box<dyn CrashMarker>,
    pub(super) journal: JournalName,
    pub(super) store: Arc<dyn JournalStore>,
    pub(super) replica: Replica<S>,
    pub(super) sources: Sources<S>,
    local_receiver: mpsc::Receiver<S::Input>,
    /// Local inputs that have been dequeued but are not yet durable.
    pub(super) local_inputs: Vec<S::Input>,
    pub(super) poison: PoisonTracker,
    pub(super) pending_cursors: PendingCursors,
    /// When the last entry was appended, or `None` once the pause that follows it is over.
    pub(super) appended_at: Option<Duration>,
    /// Whether the state has yet to be loaded.
    pub(super) loading: bool,
    pub(super) start_blocker: StartBlocker<S::State>,
    pub(super) ownership: Ownership,
    /// Durations of the latest appends.
    pub(super) latency: LatencyWindow<128>,
    clock_watch: ClockWatch,
    polled_at: Duration,
    checked_at: Duration,
    pub(super) history: ReplicaHistory<S>,
    halted: mpsc::Receiver<Error>,
    pub(super) batching: Batching,
    pub(super) following: Following,
    pub(super) publishers: Publishers<S>,
}

/// Which inputs go into a batch. Journal inputs and local inputs normally share a batch, but are separated after a
/// mixed batch fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchInputs {
    All,
    /// Journal inputs first, then local inputs in a later batch.
    JournalsFirst,
    /// Only local inputs, until none remain.
    LocalOnly,
}

impl<S: Stage> Loop<S> {
    /// Loads the stage's state from its journal.
    pub async fn load(
        stage: S,
        env: ProcessEnv,
        settings: Settings,
        wakeup: Wakeup,
        crash_marker: Box<dyn CrashMarker>,
    ) -> Result<(Self, Handle<S>), Error> {
        let log = stage.journal();
        let replica = Replica::load(&*env.store(&log), &log).await?;
        Ok(Self::with_replica(stage, env, settings, wakeup, crash_marker, replica))
    }

    /// Creates a stage from an already loaded replica.
    pub fn with_replica(
        stage: S,
        env: ProcessEnv,
        settings: Settings,
        wakeup: Wakeup,
        crash_marker: Box<dyn CrashMarker>,
        replica: Replica<S>,
    ) -> (Self, Handle<S>) {
        let journal = stage.journal();
        let now = env.clock.monotonic();
        let poison = PoisonTracker::new(crash_marker.suspects());
        let in_order_until = if poison.has_suspects() { now + PAUSE_AFTER_FAILURE } else { Duration::ZERO };
        let publishers = Publishers::new(&replica);
        let (local, local_receiver) = mpsc::channel(LOCAL_MAX);
        let (halt, halted) = mpsc::channel(1);
        let handle = Handle {
            barrier: ReadBarrier::new(
                publishers.synced_at.subscribe(),
                wakeup.clone(),
                Arc::clone(&env.clock),
            ),
            synced_at: publishers.synced_at.subscribe(),
            replica: publishers.replica.subscribe(),
            state: publishers.state.subscribe(),
            view: Arc::clone(&publishers.view),
            status: publishers.status.subscribe(),
            history: publishers.history.subscribe(),
            recent_entries: Arc::clone(&publishers.recent_entries),
            local,
            halt,
        };
        let ownership = match &settings.sharing {
            Sharing::Exclusive => Ownership::alone(),
            Sharing::Shared(_) => Ownership::among_many(),
        };
        let this = Self {
            store: env.store(&journal),
            batching: Batching::new(&settings, in_order_until),
            following: Following::new(now, settings.backoff()),
            publishers,
            stage,
            env,
            settings,
            wakeup,
            crash_marker,
            journal,
            replica,
            sources: Sources::new(),
            local_receiver,
            local_inputs: Vec::new(),
            poison,
            pending_cursors: PendingCursors::default(),
            appended_at: None,
            loading: false,
            start_blocker: Box::new(|_| None),
            ownership,
            latency: LatencyWindow::default(),
            clock_watch: ClockWatch::default(),
            polled_at: now,
            checked_at: now,
            history: ReplicaHistory::default(),
            halted,
        };
        (this, handle)
    }

    /// Lets the stage detect a clock that was set back while no process was running. `last_seen` is the last time
    /// recorded by the previous process.
    pub fn resume_clock_watch(&mut self, last_seen: Timestamp) {
        self.clock_watch = ClockWatch::resume(last_seen, &*self.env.clock);
    }

    /// Runs until shutdown.
    ///
    /// # Errors
    /// Returns an error if the stage cannot continue without an operator. The error is also published in the
    /// status.
    pub async fn run(mut self) -> Result<(), Error> {
        let result = self.run_inner().await;
        if let Err(error) = &result {
            tracing::error!(stage = %self.journal, %error, "processing stage stopped");
            self.publishers.status.send_modify(|status| {
                status.blocked = Some(error.to_string());
                status.stopped = true;
            });
        }
        result
    }

    async fn run_inner(&mut self) -> Result<(), Error> {
        if !self.load_first().await? {
            return Ok(());
        }
        if self.ownership.is_alone() {
            // No other process can use this store, so any other process in its state has exited.
            let has_exited = |process| process != self.env.process;
            self.local_inputs.extend(self.stage.processes_failed(&self.replica.state, &has_exited));
        }
        loop {
            self.pause_after_append().await;
            let Some(wake_reasons) = self.wait().await else { return Ok(()) };
            if let Ok(reason) = self.halted.try_recv() {
                return Err(reason);
            }
            let was_cut_off = self.is_cut_off();
            self.follow(wake_reasons).await?;
            if was_cut_off && !self.is_cut_off() {
                self.local_inputs.extend(self.stage.store_recovered());
            }
            if *self.settings.frozen.borrow() || self.publishers.view.is_held() || self.is_cut_off() {
                self.env.sleep(self.poll_interval()).await;
                continue;
            }
            self.handle_dead_peers();
            self.update_sources(wake_reasons);
            self.read_sources().await?;
            // An outage may have begun while the reads were hanging.
            if self.publishers.view.is_held() {
                continue;
            }
            self.take_local_inputs();
            self.decide_takeovers();
            self.watch_clock();
            let result = self.process_batch().await;
            self.stage.on_batch_ended();
            match result? {
                BatchResult::Progress => {}
                BatchResult::Nothing => self.release_unproven(),
                BatchResult::Shutdown => return Ok(()),
            }
            self.note_progress();
        }
    }

    fn watch_clock(&mut self) {
        let Some(step) = self.clock_watch.check(&*self.env.clock) else { return };
        // Only the active process corrects timers. A passive process has not set any, and if the clocks of several
        // servers step together, the timers must be moved only once.
        if !self.ownership.owns(WorkKind::Consuming) && !self.ownership.owns(WorkKind::Timers) {
            return;
        }
        if let Some(input) = self.stage.clock_set_back(step) {
            tracing::warn!(seconds = step.back_by.as_secs(), "the clock was set back; correcting timers");
            // Insert the input at the front, so that it goes into the next batch no matter how many inputs are
            // pending.
            self.local_inputs.insert(0, input);
        }
    }

    /// Whether the store has been down for a while.
    ///
    /// The stage must not decide anything while the store is down. The decision would be appended when the store
    /// recovers, ahead of the input that reports the outage, so every heartbeat that came due during the outage
    /// would be flagged as missing.
    fn is_cut_off(&self) -> bool {
        self.following.follow_failed
            && self.env.clock.monotonic() > self.following.known_until + CUT_OFF_AFTER
    }

    /// Pauses after an append to let more inputs accumulate for the next entry. Skips the pause if a full batch is
    /// already pending.
    async fn pause_after_append(&mut self) {
        let Some(appended_at) = self.appended_at.take() else { return };
        let since = self.env.clock.monotonic().saturating_sub(appended_at);
        let has_full_batch = self.sources.waiting() + self.local_inputs.len() >= self.batching.inputs_max;
        if since < self.settings.append_interval && !has_full_batch {
            self.env.sleep(self.settings.append_interval - since).await;
        }
    }

    /// Waits until there is something to do. Returns `None` if the process is shutting down.
    async fn wait(&mut self) -> Option<WakeReasons> {
        if self.env.shutdown.is_cancelled() {
            return None;
        }
        let stuck = std::mem::take(&mut self.batching.stuck);
        let work = self.ownership.owns(WorkKind::Consuming) && self.sources.has_work();
        if !stuck && (work || !self.local_inputs.is_empty() || !self.local_receiver.is_empty()) {
            return Some(self.wakeup.take());
        }
        let pause = if stuck { self.poll_interval() } else { self.idle_time() };
        tokio::select! {
            biased;
            () = self.env.shutdown.cancelled() => None,
            input = self.local_receiver.recv(), if !stuck => {
                self.local_inputs.extend(input);
                Some(self.wakeup.take())
            }
            () = self.wakeup.woken(), if !stuck => Some(self.wakeup.take()),
            () = self.env.clock.sleep(pause) => Some(self.wakeup.take()),
        }
    }

    /// Returns how long to sleep: until the next timer is due or the next poll, whichever comes first.
    fn idle_time(&self) -> Duration {
        let now = self.env.clock.monotonic();
        let poll = match &self.settings.sharing {
            Sharing::Exclusive => self.settings.poll,
            Sharing::Shared(peer_settings) => {
                (self.following.followed_at + peer_settings.poll).saturating_sub(now)
            }
        };
        let Some(due) = self.next_due() else { return poll };
        let until = due.since(self.env.clock.now());
        let held_back = self.batching.timers_not_before.map_or(Duration::ZERO, |at| at.saturating_sub(now));
        // A sleep can end just before the clock reaches the due time. One extra millisecond avoids a wasted round.
        let until = if until.is_zero() { until } else { until + Duration::from_millis(1) };
        until.max(held_back).min(poll)
    }

    /// How often journals are read without a wakeup.
    fn poll_interval(&self) -> Duration {
        match &self.settings.sharing {
            Sharing::Exclusive => self.settings.poll,
            Sharing::Shared(peer_settings) => peer_settings.poll,
        }
    }

    /// Returns the earliest due time among the timers and lanes that this process owns. At that time, the stage
    /// must decide even if there is no input.
    pub(super) fn next_due(&self) -> Option<Timestamp> {
        let state = &self.replica.state;
        let needs_correction = self.stage.has_timers_to_correct(state, self.env.clock.now());
        let timers = if needs_correction { Some(Timestamp::EPOCH) } else { self.stage.next_due(state) };
        let timers = timers.filter(|_| self.ownership.owns(WorkKind::Timers));
        let lanes = self.stage.lanes(state).into_iter();
        let lanes = lanes.filter(|lane| self.ownership.owns(WorkKind::Lane(lane.name))).map(|lane| lane.due);
        lanes.chain(timers).min()
    }

    fn update_sources(&mut self, wake_reasons: WakeReasons) {
        let logs = self.stage.sources(&self.replica.state);
        self.sources.set(&self.stage, &logs, &self.replica.cursors);
        self.sources.hint(|log| wake_reasons.has(WakeReason::for_journal(log)));
        let now = self.env.clock.monotonic();
        if now.saturating_sub(self.polled_at) >= self.poll_interval() {
            self.polled_at = now;
            self.sources.hint(|_| true);
        }
        if now.saturating_sub(self.checked_at) >= self.settings.check_every {
            self.checked_at = now;
            self.sources.check_again();
        }
    }

    fn take_local_inputs(&mut self) {
        if self.local_inputs.is_empty() && self.ownership.owns(WorkKind::Consuming) {
            self.local_inputs.extend(self.drained());
        }
        while self.local_inputs.len() < self.batching.inputs_max {
            let Ok(input) = self.local_receiver.try_recv() else { break };
            self.local_inputs.push(input);
        }
    }

    /// Adds the replica to the history if it is at a position where other processes also keep one.
    pub(super) fn record_history(&mut self) {
        if !self.ownership.is_alone() && self.history.record(&self.replica) {
            self.publishers.history.send_replace(Arc::new(self.history.clone()));
        }
    }

    /// Returns the inputs to decide for sources that are closed and fully consumed.
    pub(super) fn drained(&self) -> Vec<S::Input> {
        let closed = self.sources.drained();
        if closed.is_empty() { Vec::new() } else { self.stage.drained(&self.replica.state, &closed) }
    }
}
