//! Follows what other processes append, and decides which work this process takes over.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::latency_window::LatencyWindow;
use pd_base::time::Timestamp;
use pd_domain::span::Span;
use pd_store::journal::Entry;
use uuid::Uuid;

use super::cursor_check::Verify;
use super::ownership::{DueWork, TakeoverInput};
use super::replica::NewEntries;
use super::wakeup::WakeReasons;
use super::{Body, Error, Loop, Sharing, Stage, WakeReason, WorkKind};

/// Minimum pause between two reads for waiting requests. It caps the reads that clients can cause at 200 per second.
const READER_INTERVAL: Duration = Duration::from_millis(5);

/// An append takes about as long as this many reads: it is a conditional write, and may need a check first.
const READS_PER_APPEND: u32 = 4;

/// What this process knows about the work of other processes. All times are monotonic.
pub(super) struct Following {
    /// Durations of the latest reads of the own journal.
    pub(super) read_latency: LatencyWindow<16>,
    /// When the journal was last checked against this replica.
    pub(super) verified_at: Duration,
    /// When the own journal was last read for entries of others.
    pub(super) followed_at: Duration,
    /// The same for the last successful read: everything appended before then is known.
    pub(super) known_until: Duration,
    /// Whether the last failure was a read.
    pub(super) read_failed: bool,
    /// Whether the last read of the own journal failed.
    pub(super) follow_failed: bool,
    /// When this process last checked for work that others should do.
    pub(super) sources_checked_at: Option<Duration>,
    /// When the latest two successful checks began. Work that the latest one found has arrived since the earlier one.
    pub(super) successful_checks: [Duration; 2],
    /// When the oldest input was accepted, if the latest check found another process behind on it.
    pub(super) remote_backlog_since: Option<Timestamp>,
    /// The dead peers that this stage has reacted to.
    pub(super) known_dead_peers: BTreeSet<Uuid>,
}

impl Following {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            read_latency: LatencyWindow::default(),
            verified_at: Duration::ZERO,
            followed_at: Duration::ZERO,
            known_until: Duration::ZERO,
            read_failed: false,
            follow_failed: false,
            sources_checked_at: None,
            successful_checks: [now; 2],
            remote_backlog_since: None,
            known_dead_peers: BTreeSet::new(),
        }
    }
}

impl<S: Stage> Loop<S> {
    /// Applies what others have appended, once per poll interval, whatever the load.
    pub(super) async fn follow(&mut self, rung: WakeReasons) -> Result<(), Error> {
        let Sharing::Shared(many) = &self.settings.sharing else { return Ok(()) };
        let since = self.env.clock.monotonic().saturating_sub(self.following.followed_at);
        let has_reader = rung.has(WakeReason::Reader);
        if since < many.poll && (!has_reader || self.is_about_to_append()) {
            return Ok(());
        }
        if since < READER_INTERVAL {
            self.env.sleep(READER_INTERVAL - since).await;
        }
        self.catch_up_with(if has_reader { Verify::DuringRead } else { Verify::AfterRead }).await?;
        Ok(())
    }

    /// A successful append also proves that the replica is up to date, so a busy stage needs no extra read.
    fn is_about_to_append(&self) -> bool {
        self.ownership.owns(WorkKind::Consuming) && self.sources.waiting() > 0
    }

    /// Applies some of what others have appended. Returns whether there was any.
    pub(super) async fn catch_up(&mut self) -> Result<bool, Error> {
        self.catch_up_with(Verify::AfterRead).await
    }

    async fn catch_up_with(&mut self, verify: Verify) -> Result<bool, Error> {
        let asked_at = self.env.clock.now();
        self.following.followed_at = self.env.clock.monotonic();
        let next = self.replica.next;
        let mut moved = false;
        let news = self.read_verified(verify).await;
        self.following
            .read_latency
            .record(self.env.clock.monotonic().saturating_sub(self.following.followed_at));
        let is_complete = news.as_ref().is_ok_and(NewEntries::is_complete);
        self.following.follow_failed = news.is_err();
        if news.is_ok() {
            self.following.known_until = self.following.followed_at;
        }
        match news {
            Ok(NewEntries::Entries(entries)) => {
                for entry in &entries {
                    moved |= self.apply(entry, self.following.followed_at)?;
                }
                if entries.is_empty() && !self.ownership.is_alone() {
                    self.publishers.status.send_modify(|status| status.followed_at = Some(asked_at));
                }
            }
            Ok(NewEntries::Snapshot(replica)) => {
                self.replica = *replica;
                self.following.verified_at = self.following.followed_at;
                self.ownership.reset_after_suspension(self.env.clock.monotonic());
                moved = true;
            }
            Err(Error::Store(error)) => self.note_read(Some(error)),
            Err(error) => return Err(error),
        }
        if moved {
            self.start_over();
        } else if next != self.replica.next {
            self.publish_replica();
        }
        if is_complete {
            self.publishers.synced_at.send_replace(self.following.known_until);
        }
        Ok(next != self.replica.next)
    }

    /// Applies a durable entry of another process, from a read that began at `read_at`. Returns whether it consumed
    /// anything.
    pub(super) fn apply(&mut self, theirs: &Entry, read_at: Duration) -> Result<bool, Error> {
        let timers = self.due_timers();
        let body = self.replica.apply(&self.journal, theirs)?;
        if let Sharing::Shared(many) = &self.settings.sharing
            && theirs.writer != self.env.process
        {
            let written_at = self.estimate_write_time(theirs, read_at);
            many.dead_peers.record_alive(theirs.writer, written_at);
            for duty in self.work_done(&body, timers, &self.replica.state) {
                self.ownership.record_remote_work(duty, theirs.writer, written_at);
            }
        }
        self.record_history();
        Ok(!body.cursors.is_empty())
    }

    /// When another process's entry was probably written, in monotonic time. A read can hang for seconds when a datacenter
    /// fails, and that must not make an old entry look like recent progress. But if all reads are slow, so was the append.
    fn estimate_write_time(&self, entry: &Entry, read_at: Duration) -> Duration {
        let now = self.env.clock.monotonic();
        let decided_at = now.saturating_sub(self.env.clock.now().since(entry.at));
        (decided_at.max(read_at) + self.estimate_append_time()).min(now)
    }

    /// A standby server may not have appended anything since the store became slow, but it reads all the time.
    fn estimate_append_time(&self) -> Duration {
        self.following.read_latency.percentile(50) * READS_PER_APPEND
    }

    /// Records which work a local entry did; `state` is the state after it.
    pub(super) fn record_local_work(&mut self, body: &Body<S::Fact>, state: &S::State) {
        if self.ownership.is_alone() {
            return;
        }
        let now = self.env.clock.monotonic();
        let trial = self.ownership.is_unproven(WorkKind::Consuming);
        for duty in self.work_done(body, self.due_timers(), state) {
            // There was work, and the process that did such work before has not done it. Inputs that led to no entry
            // prove nothing, and a lane may be left to others on purpose.
            if let (Sharing::Shared(many), Some(from), WorkKind::Consuming | WorkKind::Timers) =
                (&self.settings.sharing, self.ownership.takes_over_from(duty), duty)
            {
                many.dead_peers.record_takeover(from, now, many.stall_timeout);
            }
            if let Some(from) = self.ownership.takes_over_from(duty).filter(|from| !from.is_nil()) {
                self.log_takeover(duty, from);
                let waited = now.saturating_sub(self.ownership.stalled_since(duty).unwrap_or(now));
                let end = self.env.clock.now();
                self.publishers.status.send_modify(|status| {
                    status.last_failover = Some(Span { start: end.minus(waited), end })
                });
            }
            self.ownership.record_local_work(duty, now);
            // Any batch fires the timers that are due. The other processes then leave timers to this one.
            if duty == WorkKind::Timers {
                self.ownership.adopt(duty);
            }
        }
        if trial && !self.ownership.is_unproven(WorkKind::Consuming) {
            self.sources.hint(|_| true);
        }
    }

    fn log_takeover(&self, duty: WorkKind, from: Uuid) {
        if matches!(duty, WorkKind::Lane(_)) {
            // A healthy server also leaves its failed notifications to the others, whose network may work.
            tracing::info!(stage = %self.journal, ?duty, %from, "taking over work that another server has not sent");
        } else {
            tracing::info!(stage = %self.journal, ?duty, %from, "taking over work from a stopped or unresponsive server");
        }
    }

    /// Which kinds of work an entry did; `state` is the state after it.
    fn work_done(&self, body: &Body<S::Fact>, timers: Option<Timestamp>, state: &S::State) -> Vec<WorkKind> {
        let mut served = Vec::new();
        if !body.cursors.is_empty() {
            served.push(WorkKind::Consuming);
        }
        if timers.is_some_and(|at| self.stage.next_due(state) != Some(at)) {
            served.push(WorkKind::Timers);
        }
        for lane in body.facts.iter().filter_map(|fact| S::lane_of(state, fact)) {
            if !served.contains(&WorkKind::Lane(lane)) {
                served.push(WorkKind::Lane(lane));
            }
        }
        served
    }

    fn due_timers(&self) -> Option<Timestamp> {
        self.stage.next_due(&self.replica.state).filter(|at| *at <= self.env.clock.now())
    }

    /// Reads new entries of the sources, or only checks for work if another process consumes them.
    pub(super) async fn read_sources(&mut self) -> Result<(), Error> {
        let world = self.env.clone();
        let read = if self.ownership.owns(WorkKind::Consuming) {
            self.following.remote_backlog_since = None;
            self.sources.refill(&self.stage, |log| world.store(log)).await
        } else {
            let Sharing::Shared(many) = &self.settings.sharing else { return Ok(()) };
            let now = world.clock.monotonic();
            if self
                .following
                .sources_checked_at
                .is_some_and(|at| now.saturating_sub(at) < many.check_interval)
            {
                return Ok(());
            }
            self.following.sources_checked_at = Some(now);
            let checked = self.sources.check_for_work(&self.stage, |log| world.store(log)).await;
            if matches!(checked, Ok(None)) {
                self.following.successful_checks = [self.following.successful_checks[1], now];
                // Each entry of the active process discards what this check read, so the status needs its own copy.
                let is_late =
                    |accepted_at: &Timestamp| world.clock.now().since(*accepted_at) >= many.check_interval;
                self.following.remote_backlog_since = self.sources.oldest().filter(is_late);
            }
            checked
        };
        match read {
            Ok(failure) => self.note_read(failure),
            // A process that was suspended may have cursors that others have passed and truncated.
            Err(error @ Error::CursorMismatch { .. }) if !self.ownership.is_alone() => {
                if self.catch_up().await? {
                    self.start_over();
                } else if self.is_at_the_end().await {
                    return Err(error);
                }
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Whether the own journal certainly ends at this replica. A read that shows nothing, or fails, does not prove
    /// that.
    pub(super) async fn is_at_the_end(&mut self) -> bool {
        match self.store.extent(&self.journal).await {
            // Shorter: its store was restored, and nothing will follow either.
            Ok(extent) => extent.next <= self.replica.next,
            Err(error) => {
                self.note_read(Some(error));
                false
            }
        }
    }

    /// Reacts once to each peer that either stage of this process has found to be dead.
    pub(super) fn handle_dead_peers(&mut self) {
        let Sharing::Shared(many) = &self.settings.sharing else { return };
        let dead_peers = many.dead_peers.all();
        if !dead_peers.is_subset(&self.following.known_dead_peers) {
            // Its work in this stage has stalled as well, so look for it now.
            self.following.sources_checked_at = None;
            let has_failed = |process| dead_peers.contains(&process);
            self.local_inputs.extend(self.stage.processes_failed(&self.replica.state, &has_failed));
        }
        self.following.known_dead_peers = dead_peers;
    }

    /// Decides which work this process takes over.
    pub(super) fn decide_takeovers(&mut self) {
        let Sharing::Shared(many) = &self.settings.sharing else { return };
        let state = &self.replica.state;
        let now = self.env.clock.now();
        let due = |kind, head| DueWork { kind, head, last_choice: false, unnoticed_for: Duration::ZERO };
        let mut all = Vec::new();
        if self.sources.waiting() > 0 || !self.drained().is_empty() {
            all.push(DueWork { unnoticed_for: self.inputs_unnoticed_for(), ..due(WorkKind::Consuming, 0) });
        }
        all.extend(
            self.due_timers().map(|at| due(WorkKind::Timers, u128::from(at.as_millis().unsigned_abs()))),
        );
        let lanes = self.stage.lanes(state).into_iter().filter(|lane| lane.due <= now);
        all.extend(lanes.map(|lane| DueWork {
            last_choice: lane.last_choice,
            ..due(WorkKind::Lane(lane.name), lane.head)
        }));
        let p99 = self.latency.percentile(99).max(*many.append_p99.borrow()).max(self.estimate_append_time());
        let silent = many.dead_peers.all();
        let moment = TakeoverInput {
            // What others did since then is unknown, and with slow reads that is long ago.
            now: self.following.known_until,
            stall_timeout: many.stall_timeout.max((p99 * many.stall_p99_factor).min(many.stall_timeout_max)),
            clock_is_off: *many.clock_is_off.borrow(),
            dead_peers: &silent,
        };
        for (duty, from) in self.ownership.decide(&all, &moment, |limit| self.env.ids.jitter(limit)) {
            // It is a takeover only once it leads to an entry: the other process may have had nothing to write either.
            tracing::debug!(stage = %self.journal, ?duty, %from, "trying to take over work");
        }
    }

    /// How long the oldest input had been waiting before this process saw it.
    fn inputs_unnoticed_for(&self) -> Duration {
        let (now, monotonic) = (self.env.clock.now(), self.env.clock.monotonic());
        // An input's age is by another process's clock, so trust it only as far back as the previous check.
        let age = self.sources.oldest().map_or(Duration::ZERO, |accepted_at| now.since(accepted_at));
        let since_previous_check = monotonic.saturating_sub(self.following.successful_checks[0]);
        // Takeovers are decided as of `known_until`, which a slow check leaves behind.
        let lag = monotonic.saturating_sub(self.following.known_until);
        age.min(since_previous_check).saturating_sub(lag)
    }

    /// Releases work that was taken over and led to nothing: it needed nobody.
    pub(super) fn release_unproven(&mut self) {
        if self.ownership.is_alone() {
            return;
        }
        let now = self.env.clock.monotonic();
        let more = self.sources.waiting() > 0 || self.following.read_failed;
        for duty in self.ownership.owned() {
            if self.ownership.is_unproven(duty) && !(duty == WorkKind::Consuming && more) {
                self.ownership.release(duty, now);
            }
        }
    }
}
