//! Applies the entries that other processes append, and decides which work this process takes over.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::backoff::Backoff;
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

/// Minimum interval between reads on behalf of waiting requests. This caps client-triggered reads at 200 per
/// second.
const READER_INTERVAL: Duration = Duration::from_millis(5);

/// An append takes about as long as this many reads, because it is a conditional write and may need a check first.
const READS_PER_APPEND: u32 = 4;

/// How long a timer may be overdue while the active process is working, but has not reached the timer by its own
/// clock. This covers the allowed clock skew and a slow append. A clock that is further behind must not delay pages.
const TIMER_GRACE: Duration = Duration::from_secs(5);

/// What this process knows about the work of other processes. All times are monotonic.
pub(super) struct Following {
    /// Durations of the latest reads of the stage's journal.
    pub(super) read_latency: LatencyWindow<16>,
    /// When the journal was last checked against this replica.
    pub(super) verified_at: Duration,
    /// When the stage's journal was last read for other processes' entries.
    pub(super) followed_at: Duration,
    /// When the last successful read started. Everything appended before then is known.
    pub(super) known_until: Duration,
    /// Whether the most recent store failure occurred during a read.
    pub(super) read_failed: bool,
    /// Whether the last read of the stage's journal failed.
    pub(super) follow_failed: bool,
    /// Paces [`Loop::catch_up`] while reads fail.
    backoff: Backoff,
    /// When this process last checked the sources for work that another process should be doing.
    pub(super) sources_checked_at: Option<Duration>,
    /// Start times of the two latest successful checks of the sources. Any work found by the later check arrived
    /// after the earlier check.
    pub(super) successful_checks: [Duration; 2],
    /// When the oldest pending input was accepted. Set only if the latest check found that the active process is
    /// behind.
    pub(super) remote_backlog_since: Option<Timestamp>,
    /// The dead peers that this stage has reacted to.
    pub(super) known_dead_peers: BTreeSet<Uuid>,
    /// The ID of an entry that does not count as progress. See [`Loop::is_abandoned`].
    pub(super) abandoned_entry: Option<Uuid>,
}

impl Following {
    pub(super) fn new(now: Duration, backoff: Backoff) -> Self {
        Self {
            read_latency: LatencyWindow::default(),
            verified_at: Duration::ZERO,
            followed_at: Duration::ZERO,
            known_until: Duration::ZERO,
            read_failed: false,
            follow_failed: false,
            backoff,
            sources_checked_at: None,
            successful_checks: [now; 2],
            remote_backlog_since: None,
            known_dead_peers: BTreeSet::new(),
            abandoned_entry: None,
        }
    }
}

impl<S: Stage> Loop<S> {
    /// Applies other processes' entries once per poll interval, regardless of load.
    pub(super) async fn follow(&mut self, wake_reasons: WakeReasons) -> Result<(), Error> {
        let Sharing::Shared(peer_settings) = &self.settings.sharing else { return Ok(()) };
        let since = self.env.clock.monotonic().saturating_sub(self.following.followed_at);
        let has_reader = wake_reasons.has(WakeReason::Reader);
        if since < peer_settings.poll && (!has_reader || self.is_about_to_append()) {
            return Ok(());
        }
        if since < READER_INTERVAL {
            self.env.sleep(READER_INTERVAL - since).await;
        }
        self.catch_up_with(if has_reader { Verify::DuringRead } else { Verify::AfterRead }).await?;
        Ok(())
    }

    /// Whether this process has inputs to append. If it does, it needs no extra read, because a successful append
    /// also proves that the replica is up to date.
    fn is_about_to_append(&self) -> bool {
        self.ownership.owns(WorkKind::Consuming) && self.sources.waiting() > 0
    }

    /// Applies one batch of other processes' entries. Returns whether there were any.
    ///
    /// Pauses after a failed read, because the work that needed the entries is tried again without waiting for a poll.
    pub(super) async fn catch_up(&mut self) -> Result<bool, Error> {
        let has_advanced = self.catch_up_with(Verify::AfterRead).await?;
        if self.following.follow_failed {
            let pause = self.following.backoff.next_pause(&*self.env.ids);
            self.env.sleep(pause).await;
        }
        Ok(has_advanced)
    }

    async fn catch_up_with(&mut self, verify: Verify) -> Result<bool, Error> {
        let started_at = self.env.clock.now();
        self.following.followed_at = self.env.clock.monotonic();
        let next = self.replica.next;
        let written_after = self.following.known_until;
        let mut moved = false;
        let new_entries = self.read_verified(verify).await;
        self.following
            .read_latency
            .record(self.env.clock.monotonic().saturating_sub(self.following.followed_at));
        let is_complete = new_entries.as_ref().is_ok_and(NewEntries::is_complete);
        self.following.follow_failed = new_entries.is_err();
        if new_entries.is_ok() {
            self.following.known_until = self.following.followed_at;
            self.following.backoff.reset();
        }
        match new_entries {
            Ok(NewEntries::Entries(entries)) => {
                for entry in &entries {
                    moved |= self.apply(entry, written_after)?;
                }
                if entries.is_empty() && !self.ownership.is_alone() {
                    self.publishers.status.send_modify(|status| status.followed_at = Some(started_at));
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

    /// Applies a durable entry from another process. `written_after` is the last time that this process saw the
    /// journal without it. Returns whether the entry consumed any inputs.
    pub(super) fn apply(&mut self, entry: &Entry, written_after: Duration) -> Result<bool, Error> {
        let timers = self.due_timers();
        self.publishers.recent_entries.lock().insert(self.replica.next, entry);
        let body = self.replica.apply(&self.journal, entry)?;
        // If the writer is dead, this entry may hold claims that have not been released yet.
        self.following.known_dead_peers.remove(&entry.writer);
        if let Sharing::Shared(peer_settings) = &self.settings.sharing
            && entry.writer != self.env.process
            && self.following.abandoned_entry != Some(entry.id)
        {
            let written_at = self.estimate_write_time(entry, written_after);
            peer_settings.dead_peers.record_alive(entry.writer, written_at);
            for kind in self.work_done(&body, timers, &self.replica.state) {
                if kind == WorkKind::Consuming && self.ownership.has_proven(kind) {
                    // An active process rarely reads its own journal, so its samples may predate a slowdown.
                    self.following.read_latency = LatencyWindow::default();
                }
                self.ownership.record_remote_work(kind, entry.writer, written_at);
            }
            // Every batch fires the timers that are due, so the writer's next batch will fire this one.
            let was_not_due_yet = |due| entry.at < due && self.env.clock.now().since(due) < TIMER_GRACE;
            if !body.cursors.is_empty() && timers.is_some_and(was_not_due_yet) {
                self.ownership.postpone_takeover(WorkKind::Timers, written_at);
            }
        }
        self.record_history();
        Ok(!body.cursors.is_empty())
    }

    /// Whether an entry that took this process's slot is an old one from a process that has stalled.
    ///
    /// On Cassandra, an append whose coordinator fails can stay invisible until the next append to that slot
    /// completes it. If such an entry counted as progress, a takeover would have to wait for a second timeout.
    pub(super) fn is_abandoned(&self, entry: &Entry) -> bool {
        let Sharing::Shared(peer_settings) = &self.settings.sharing else { return false };
        let has_stalled = self.ownership.is_taking_over_from(entry.writer)
            || peer_settings.dead_peers.all().contains(&entry.writer);
        has_stalled && self.env.clock.now().since(entry.at) >= peer_settings.stall_timeout
    }

    /// Estimates when another process's entry was written, in monotonic time.
    ///
    /// Reads can hang or fail for seconds when a datacenter fails, and that delay must not make an old entry look
    /// like recent progress. However, if all reads are slow, the entry's append is assumed to have been slow too.
    /// `written_after` limits the error if the writer's clock is behind.
    fn estimate_write_time(&self, entry: &Entry, written_after: Duration) -> Duration {
        let now = self.env.clock.monotonic();
        let decided_at = now.saturating_sub(self.env.clock.now().since(entry.at));
        (decided_at.max(written_after) + self.estimate_append_time()).min(now)
    }

    /// Estimates append latency from read latency. Reads are the better guide because a standby server reads
    /// constantly, but may not have appended since the store became slow.
    fn estimate_append_time(&self) -> Duration {
        self.following.read_latency.percentile(50) * READS_PER_APPEND
    }

    /// Records the kinds of work that a local entry performed. `state` is the state after the entry.
    pub(super) fn record_local_work(&mut self, body: &Body<S::Fact>, state: &S::State) {
        if self.ownership.is_alone() {
            return;
        }
        let now = self.env.clock.monotonic();
        let was_unproven = self.ownership.is_unproven(WorkKind::Consuming);
        for kind in self.work_done(body, self.due_timers(), state) {
            // This entry proves that the previous owner left work undone, so record a takeover from that process.
            // The takeover is not recorded earlier, because inputs that produce no entry prove nothing. Lanes are
            // excluded, because a healthy process may leave them to other processes on purpose.
            if let (Sharing::Shared(peer_settings), Some(from), WorkKind::Consuming | WorkKind::Timers) =
                (&self.settings.sharing, self.ownership.takes_over_from(kind), kind)
            {
                peer_settings.dead_peers.record_takeover(from, now, peer_settings.stall_timeout);
            }
            if let Some(from) = self.ownership.takes_over_from(kind).filter(|from| !from.is_nil()) {
                self.log_takeover(kind, from);
                let waited = now.saturating_sub(self.ownership.stalled_since(kind).unwrap_or(now));
                let end = self.env.clock.now();
                self.publishers.status.send_modify(|status| {
                    status.last_failover = Some(Span { start: end.minus(waited), end })
                });
            }
            self.ownership.record_local_work(kind, now);
            // Every batch fires the timers that are due, so from now on the other processes leave timers to this
            // process.
            if kind == WorkKind::Timers {
                self.ownership.adopt(kind);
            }
        }
        if was_unproven && !self.ownership.is_unproven(WorkKind::Consuming) {
            self.sources.hint(|_| true);
        }
    }

    fn log_takeover(&self, duty: WorkKind, from: Uuid) {
        if matches!(duty, WorkKind::Lane(_)) {
            // This does not imply a dead server. A healthy server also leaves its failed notifications to the other
            // servers, in case its own network is the problem.
            tracing::info!(stage = %self.journal, ?duty, %from, "taking over work that another server has not sent");
        } else {
            tracing::info!(stage = %self.journal, ?duty, %from, "taking over work from a stopped or unresponsive server");
        }
    }

    /// Returns the kinds of work that an entry performed. `state` is the state after the entry.
    fn work_done(&self, body: &Body<S::Fact>, timers: Option<Timestamp>, state: &S::State) -> Vec<WorkKind> {
        let mut kinds = Vec::new();
        if !body.cursors.is_empty() {
            kinds.push(WorkKind::Consuming);
        }
        if timers.is_some_and(|at| self.stage.next_due(state) != Some(at)) {
            kinds.push(WorkKind::Timers);
        }
        for lane in body.facts.iter().filter_map(|fact| S::lane_of(state, fact)) {
            if !kinds.contains(&WorkKind::Lane(lane)) {
                kinds.push(WorkKind::Lane(lane));
            }
        }
        kinds
    }

    fn due_timers(&self) -> Option<Timestamp> {
        self.stage.next_due(&self.replica.state).filter(|at| *at <= self.env.clock.now())
    }

    /// Reads new entries from the sources. If another process is consuming them, this only checks whether work is
    /// pending.
    pub(super) async fn read_sources(&mut self) -> Result<(), Error> {
        let env = self.env.clone();
        let read = if self.ownership.owns(WorkKind::Consuming) {
            self.following.remote_backlog_since = None;
            self.sources.refill(&self.stage, |log| env.store(log)).await
        } else {
            let Sharing::Shared(peer_settings) = &self.settings.sharing else { return Ok(()) };
            let now = env.clock.monotonic();
            if self
                .following
                .sources_checked_at
                .is_some_and(|at| now.saturating_sub(at) < peer_settings.check_interval)
            {
                return Ok(());
            }
            self.following.sources_checked_at = Some(now);
            let checked = self.sources.check_for_work(&self.stage, |log| env.store(log)).await;
            if matches!(checked, Ok(None)) {
                self.following.successful_checks = [self.following.successful_checks[1], now];
                // The inputs that this check read are discarded whenever the active process appends an entry, so
                // save the backlog's age separately for the status report.
                let is_late = |accepted_at: &Timestamp| {
                    env.clock.now().since(*accepted_at) >= peer_settings.check_interval
                };
                self.following.remote_backlog_since = self.sources.oldest().filter(is_late);
            }
            checked
        };
        match read {
            Ok(failure) => self.note_read(failure),
            // While this process was suspended, other processes may have truncated the sources past its cursors.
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

    /// Whether the stage's journal definitely has no entries after this replica's position. An empty or failed read
    /// is not enough to prove that.
    pub(super) async fn is_at_the_end(&mut self) -> bool {
        match self.store.extent(&self.journal).await {
            // A shorter journal means that the store was restored, in which case no entries follow either.
            Ok(extent) => extent.next <= self.replica.next,
            Err(error) => {
                self.note_read(Some(error));
                false
            }
        }
    }

    /// Handles each dead peer once, whichever of this process's two stages detected it.
    pub(super) fn handle_dead_peers(&mut self) {
        let Sharing::Shared(peer_settings) = &self.settings.sharing else { return };
        let dead_peers = peer_settings.dead_peers.all();
        if !dead_peers.is_subset(&self.following.known_dead_peers) {
            // The dead peer's work in this stage has stalled as well, so check for it immediately.
            self.following.sources_checked_at = None;
            let has_failed = |process| dead_peers.contains(&process);
            self.local_inputs.extend(self.stage.processes_failed(&self.replica.state, &has_failed));
        }
        self.following.known_dead_peers = dead_peers;
    }

    /// Decides which work this process takes over.
    pub(super) fn decide_takeovers(&mut self) {
        let Sharing::Shared(peer_settings) = &self.settings.sharing else { return };
        let state = &self.replica.state;
        let now = self.env.clock.now();
        let due = |kind, head| DueWork { kind, head, last_choice: false, unnoticed_for: Duration::ZERO };
        let mut due_work = Vec::new();
        if self.sources.waiting() > 0 || !self.drained().is_empty() {
            due_work
                .push(DueWork { unnoticed_for: self.inputs_unnoticed_for(), ..due(WorkKind::Consuming, 0) });
        }
        due_work.extend(
            self.due_timers().map(|at| due(WorkKind::Timers, u128::from(at.as_millis().unsigned_abs()))),
        );
        let lanes = self.stage.lanes(state).into_iter().filter(|lane| lane.due <= now);
        due_work.extend(lanes.map(|lane| DueWork {
            last_choice: lane.last_choice,
            ..due(WorkKind::Lane(lane.name), lane.head)
        }));
        let p99 = self
            .latency
            .percentile(99)
            .max(*peer_settings.append_p99.borrow())
            .max(self.estimate_append_time());
        let dead_peers = peer_settings.dead_peers.all();
        let input = TakeoverInput {
            // What other processes did after this time is unknown. With slow reads, this time can be well in the
            // past.
            now: self.following.known_until,
            stall_timeout: peer_settings
                .stall_timeout
                .max((p99 * peer_settings.stall_p99_factor).min(peer_settings.stall_timeout_max)),
            clock_is_off: *peer_settings.clock_is_off.borrow(),
            dead_peers: &dead_peers,
        };
        for (duty, from) in self.ownership.decide(&due_work, &input, |limit| self.env.ids.jitter(limit)) {
            // The attempt counts as a takeover only once it produces an entry, because the other process may simply
            // have had nothing to write.
            tracing::debug!(stage = %self.journal, ?duty, %from, "trying to take over work");
        }
    }

    /// How long the oldest input had been waiting before this process saw it.
    fn inputs_unnoticed_for(&self) -> Duration {
        let now = self.env.clock.now();
        let monotonic = self.env.clock.monotonic();
        // An input's timestamp comes from another process's clock, which may be skewed, so cap its age at the time
        // since the previous check.
        let age = self.sources.oldest().map_or(Duration::ZERO, |accepted_at| now.since(accepted_at));
        let since_previous_check = monotonic.saturating_sub(self.following.successful_checks[0]);
        // Takeovers are decided as of `known_until`, which lags behind after a slow check.
        let lag = monotonic.saturating_sub(self.following.known_until);
        age.min(since_previous_check).saturating_sub(lag)
    }

    /// Releases work that was taken over but produced no entry. The lack of an entry shows that the takeover was
    /// unnecessary.
    pub(super) fn release_unproven(&mut self) {
        if self.ownership.is_alone() {
            return;
        }
        let now = self.env.clock.monotonic();
        let may_have_inputs = self.sources.waiting() > 0 || self.following.read_failed;
        for kind in self.ownership.owned() {
            if self.ownership.is_unproven(kind) && !(kind == WorkKind::Consuming && may_have_inputs) {
                self.ownership.release(kind, now);
            }
        }
    }
}
