//! The loop itself: follow, gather, decide, append, publish.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::latency_window::LatencyWindow;
use pd_base::time::Timestamp;
use pd_store::journal::{JournalName, JournalStore};
use tokio::sync::{mpsc, watch};
use uuid::Uuid;

use super::batch::BatchResult;
use super::clock_watch::ClockWatch;
use super::load::StartBlocker;
use super::overtaking::{BatchThrottle, PAUSE_AFTER_FAILURE};
use super::ownership::Ownership;
use super::pending_cursors::PendingCursors;
use super::poison_tracker::PoisonTracker;
use super::source::Sources;
use super::wakeup::WakeReasons;
use super::{
    CrashMarker, Error, Handle, ProcessEnv, Replica, ReplicaHistory, Settings, Sharing, Stage, Status,
    WakeReason, Wakeup, WorkKind,
};

/// Maximum number of waiting local inputs.
const LOCAL_MAX: usize = 16 * 1024;
/// A store that fails for this long has an outage. A single failed request must not delay a page.
pub(super) const CUT_OFF_AFTER: Duration = Duration::from_secs(1);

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
    /// Local inputs that were taken and are not durable yet.
    pub(super) local_inputs: Vec<S::Input>,
    /// Maximum number of inputs in the next entry; shrinks when a batch cannot be decided or is too large.
    pub(super) limit: usize,
    /// [`Budget::facts`](pd_domain::budget::Budget::facts) for the next decision; shrinks like `limit`.
    pub(super) budget_facts: usize,
    pub(super) batch_inputs: BatchInputs,
    /// The rules fail without any input: there is nothing to quarantine, only to wait.
    pub(super) stuck: bool,
    pub(super) poison: PoisonTracker,
    /// No input overtakes the backlog before this monotonic time.
    pub(super) in_order_until: Duration,
    pub(super) batch_throttle: BatchThrottle,
    pub(super) pending_cursors: PendingCursors,
    /// Timers that led to no fact are not decided again before this.
    pub(super) not_before: Option<Duration>,
    /// When the last entry was appended; `None` after the pause that follows it.
    pub(super) appended_at: Option<Duration>,
    /// The state is still to be loaded.
    pub(super) loading: bool,
    pub(super) start_blocker: StartBlocker<S::State>,
    pub(super) ownership: Ownership,
    /// The dead peers that this stage has reacted to.
    pub(super) known_dead_peers: BTreeSet<Uuid>,
    /// Durations of the latest appends.
    pub(super) latency: LatencyWindow<128>,
    /// Durations of the latest reads of the own journal.
    pub(super) read_latency: LatencyWindow<16>,
    /// When the journal was last checked against this replica.
    pub(super) verified_at: Duration,
    /// When the own journal was last read for entries of others.
    pub(super) followed_at: Duration,
    /// The same for the last successful read: everything appended before then is known.
    pub(super) known_until: Duration,
    /// When this process last checked for work that others should do.
    pub(super) sources_checked_at: Option<Duration>,
    /// When the latest two successful checks began. Work that the latest one found has arrived since the earlier one.
    pub(super) successful_checks: [Duration; 2],
    /// When the oldest input was accepted, if the latest check found another process behind on it.
    pub(super) remote_backlog_since: Option<Timestamp>,
    clock_watch: ClockWatch,
    polled_at: Duration,
    checked_at: Duration,
    /// Whether the last failure was a read.
    pub(super) read_failed: bool,
    /// Whether the last read of the own journal failed.
    pub(super) follow_failed: bool,
    pub(super) history: ReplicaHistory<S>,
    history_sender: watch::Sender<Arc<ReplicaHistory<S>>>,
    halted: mpsc::Receiver<Error>,
    pub(super) publish: watch::Sender<Arc<Replica<S>>>,
    pub(super) publish_state: watch::Sender<Arc<S::State>>,
    pub(super) status: watch::Sender<Status>,
    pub(super) synced_at: watch::Sender<Duration>,
}

/// Which inputs are decided together: those of journals and local ones, until a batch of both fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchInputs {
    All,
    /// Those of journals, then the local ones.
    JournalsFirst,
    /// Local ones, until none remains.
    LocalOnly,
}

impl<S: Stage> Loop<S> {
    /// Loads the stage's state from its journal.
    pub async fn load(
        stage: S,
        world: ProcessEnv,
        settings: Settings,
        bell: Wakeup,
        mark: Box<dyn CrashMarker>,
    ) -> Result<(Self, Handle<S>), Error> {
        let log = stage.journal();
        let replica = Replica::load(&*world.store(&log), &log).await?;
        Ok(Self::with_replica(stage, world, settings, bell, mark, replica))
    }

    /// Uses a state that was loaded already.
    pub fn with_replica(
        stage: S,
        world: ProcessEnv,
        settings: Settings,
        bell: Wakeup,
        mark: Box<dyn CrashMarker>,
        replica: Replica<S>,
    ) -> (Self, Handle<S>) {
        let log = stage.journal();
        let journal = world.store(&log);
        let (publish, replica_seen) = watch::channel(Arc::new(replica.clone()));
        let (publish_state, state) = watch::channel(Arc::clone(&replica.state));
        let (status, status_seen) = watch::channel(Status { next: replica.next, ..Status::default() });
        let (local_sender, local) = mpsc::channel(LOCAL_MAX);
        let suspicion = PoisonTracker::new(mark.suspects());
        let in_order_until = if suspicion.has_suspects() {
            world.clock.monotonic() + PAUSE_AFTER_FAILURE
        } else {
            Duration::ZERO
        };
        let (publish_landmarks, landmarks) = watch::channel(Arc::default());
        let (halt, halted) = mpsc::channel(1);
        let synced_at = watch::Sender::new(Duration::ZERO);
        let handle = Handle {
            synced_at: synced_at.subscribe(),
            replica: replica_seen,
            state,
            status: status_seen,
            local: local_sender,
            history: landmarks,
            halt,
        };
        let standing = match &settings.sharing {
            Sharing::Exclusive => Ownership::alone(),
            Sharing::Shared(_) => Ownership::among_many(),
        };
        let this = Self {
            limit: settings.batch_max.min(1024),
            budget_facts: settings.budget.facts,
            in_order_until,
            batch_throttle: BatchThrottle::default(),
            checked_at: world.clock.monotonic(),
            appended_at: None,
            loading: false,
            start_blocker: Box::new(|_| None),
            ownership: standing,
            known_dead_peers: BTreeSet::new(),
            latency: LatencyWindow::default(),
            read_latency: LatencyWindow::default(),
            verified_at: Duration::ZERO,
            followed_at: Duration::ZERO,
            known_until: Duration::ZERO,
            sources_checked_at: None,
            successful_checks: [world.clock.monotonic(); 2],
            remote_backlog_since: None,
            clock_watch: ClockWatch::default(),
            polled_at: world.clock.monotonic(),
            read_failed: false,
            follow_failed: false,
            stage,
            env: world,
            settings,
            wakeup: bell,
            crash_marker: mark,
            journal: log,
            store: journal,
            replica,
            sources: Sources::new(),
            local_receiver: local,
            local_inputs: Vec::new(),
            batch_inputs: BatchInputs::All,
            stuck: false,
            poison: suspicion,
            pending_cursors: PendingCursors::default(),
            not_before: None,
            history: ReplicaHistory::default(),
            history_sender: publish_landmarks,
            halted,
            publish,
            publish_state,
            status,
            synced_at,
        };
        (this, handle)
    }

    /// Lets the stage notice a clock that was set back while no process ran. `last_seen` is the previous process's last time.
    pub fn resume_clock_watch(&mut self, last_seen: Timestamp) {
        self.clock_watch = ClockWatch::resume(last_seen, &*self.env.clock);
    }

    /// Runs until shutdown.
    ///
    /// # Errors
    /// When it cannot continue without an operator; the status says so, too.
    pub async fn run(mut self) -> Result<(), Error> {
        let ended = self.run_inner().await;
        if let Err(error) = &ended {
            tracing::error!(stage = %self.journal, %error, "processing stage stopped");
            self.status.send_modify(|status| {
                status.blocked = Some(error.to_string());
                status.stopped = true;
            });
        }
        ended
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
            let Some(rung) = self.wait().await else { return Ok(()) };
            if let Ok(reason) = self.halted.try_recv() {
                return Err(reason);
            }
            let was_cut_off = self.is_cut_off();
            self.follow(rung).await?;
            if was_cut_off && !self.is_cut_off() {
                self.local_inputs.extend(self.stage.store_recovered());
            }
            if *self.settings.frozen.borrow() || self.is_cut_off() {
                self.env.sleep(self.poll_interval()).await;
                continue;
            }
            self.handle_dead_peers();
            self.update_sources(rung);
            self.read_sources().await?;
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
        // A process that only follows has set no timers, and servers whose clocks step together must not each move them.
        if !self.ownership.owns(WorkKind::Consuming) && !self.ownership.owns(WorkKind::Timers) {
            return;
        }
        if let Some(input) = self.stage.clock_set_back(step) {
            tracing::warn!(seconds = step.back_by.as_secs(), "the clock was set back; correcting timers");
            // At the front, it is in the next batch however many others wait.
            self.local_inputs.insert(0, input);
        }
    }

    /// Whether the store has been down for a while. A decision made now would be appended when the store returns, ahead of
    /// the news that it was down: it would report every heartbeat that became due as missing.
    fn is_cut_off(&self) -> bool {
        self.follow_failed && self.env.clock.monotonic() > self.known_until + CUT_OFF_AFTER
    }

    /// Pauses after an entry while little waits, so that the next one is larger.
    async fn pause_after_append(&mut self) {
        let Some(appended_at) = self.appended_at.take() else { return };
        let since = self.env.clock.monotonic().saturating_sub(appended_at);
        let much = self.sources.waiting() + self.local_inputs.len() >= self.limit;
        if since < self.settings.append_interval && !much {
            self.env.sleep(self.settings.append_interval - since).await;
        }
    }

    /// Waits for something to do; `None` when the process shuts down.
    async fn wait(&mut self) -> Option<WakeReasons> {
        if self.env.shutdown.is_cancelled() {
            return None;
        }
        let stuck = std::mem::take(&mut self.stuck);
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

    /// How long there is nothing to do: until the next timer, and no longer than the poll interval.
    fn idle_time(&self) -> Duration {
        let now = self.env.clock.monotonic();
        let poll = match &self.settings.sharing {
            Sharing::Exclusive => self.settings.poll,
            Sharing::Shared(many) => (self.followed_at + many.poll).saturating_sub(now),
        };
        let Some(due) = self.next_due() else { return poll };
        let until = due.since(self.env.clock.now());
        let held_back = self.not_before.map_or(Duration::ZERO, |at| at.saturating_sub(now));
        // A clock may tick between a sleep's end and its instant; one more millisecond avoids a useless round.
        let until = if until.is_zero() { until } else { until + Duration::from_millis(1) };
        until.max(held_back).min(poll)
    }

    /// How often journals are read without a wakeup.
    fn poll_interval(&self) -> Duration {
        match &self.settings.sharing {
            Sharing::Exclusive => self.settings.poll,
            Sharing::Shared(many) => many.poll,
        }
    }

    /// The earliest timer or lane that this process serves: when to decide even without input.
    pub(super) fn next_due(&self) -> Option<Timestamp> {
        let state = &self.replica.state;
        let needs_correction = self.stage.has_timers_to_correct(state, self.env.clock.now());
        let timers = if needs_correction { Some(Timestamp::EPOCH) } else { self.stage.next_due(state) };
        let timers = timers.filter(|_| self.ownership.owns(WorkKind::Timers));
        let lanes = self.stage.lanes(state).into_iter();
        let lanes = lanes.filter(|lane| self.ownership.owns(WorkKind::Lane(lane.name))).map(|lane| lane.due);
        lanes.chain(timers).min()
    }

    fn update_sources(&mut self, rung: WakeReasons) {
        let logs = self.stage.sources(&self.replica.state);
        self.sources.set(&self.stage, &logs, &self.replica.cursors);
        self.sources.hint(|log| rung.has(WakeReason::for_journal(log)));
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
        while self.local_inputs.len() < self.limit {
            let Ok(input) = self.local_receiver.try_recv() else { break };
            self.local_inputs.push(input);
        }
    }

    /// Remembers the replica where others remember theirs, too.
    pub(super) fn record_history(&mut self) {
        if !self.ownership.is_alone() && self.history.record(&self.replica) {
            self.history_sender.send_replace(Arc::new(self.history.clone()));
        }
    }

    /// Inputs to decide because sources have ended.
    pub(super) fn drained(&self) -> Vec<S::Input> {
        let closed = self.sources.drained();
        if closed.is_empty() { Vec::new() } else { self.stage.drained(&self.replica.state, &closed) }
    }
}
