//! Checks invariants throughout a run. The checker does not trust what the processes report. It reads the journals
//! itself, and also uses what the outside world observed.

mod buffers;
mod deliveries;
mod entry_text;
mod finish;
mod formats;
mod forwards;
mod heartbeats;
mod holds;
mod incidents;
mod intakes;
mod journal_observer;
mod keys;
mod messages;
mod outside;
mod overload;
mod replies;
mod reports;
mod restored;
mod shifts;
mod source_order;
mod stores;
mod subscriptions;

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_kit::memory::journal::{MemoryStore, MemoryStoreHandle};
use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::transport::Message;
use pd_pipeline::stage;
use pd_store::journal::{JournalName, JournalStore as _, Seq};
use uuid::Uuid;

use self::buffers::BufferChecks;
use self::deliveries::DeliveryChecks;
use self::forwards::ForwardChecks;
use self::holds::HoldChecks;
use self::incidents::IncidentChecks;
use self::intakes::IntakeChecks;
use self::journal_observer::JournalObserver;
use self::keys::KeyChecks;
use self::messages::MessageChecks;
use self::outside::Outside;
use self::overload::OverloadChecks;
use self::replies::{Position, ReplyChecks};
use self::reports::ReportChecks;
use self::restored::LiveRestore;
use self::source_order::OrderChecks;
use self::subscriptions::SubscriptionChecks;
use super::Tally;
use super::installation::installation;
use super::late_sources::StateChange;
use super::monitoring::Attempt;
use super::plan::{Mode, Plan};
use super::process::short_id;
use super::simulation_run::{Process, machine_name};
use super::store_faults::CHECKER;
use super::trace::Trace;
use crate::providers::id_of;

pub(super) use self::buffers::SentPage;
pub(super) use self::journal_observer::ready_result;

/// The number of check intervals between two runs of the expensive checks. Those checks compare replicas in full
/// and load snapshots.
const FULL_EVERY: u64 = 64;

/// Maximum time to finish all outstanding work after the last fault has ended.
const RECOVERY_MAX: Duration = Duration::from_secs(200);

#[derive(Clone)]
pub(super) struct Checker {
    mode: Mode,
    clocks_in_bounds: bool,
    heals_at: Duration,
    intakes_store: MemoryStore,
    stages_store: MemoryStore,
    now: Duration,
    failures: Vec<String>,
    incidents: JournalObserver<Incidents>,
    notify: JournalObserver<Notify>,
    intakes: IntakeChecks,
    pub(super) buffers: BufferChecks,
    pub(super) deliveries: DeliveryChecks,
    rules: IncidentChecks,
    keys: KeyChecks,
    order: OrderChecks,
    holds: HoldChecks,
    messages: MessageChecks,
    overload: OverloadChecks,
    replies: ReplyChecks,
    reports: ReportChecks,
    forwards: ForwardChecks,
    subscriptions: SubscriptionChecks,
    outside: Outside,
    tally: Tally,
    /// Set while processes keep running on stores that were restored underneath them.
    live_restore: Option<LiveRestore>,
    /// The time of the last restore. Commands that were submitted before it are lost.
    lost_until: Duration,
}

impl Checker {
    pub(super) fn new(
        plan: &Plan,
        intakes: MemoryStore,
        stages: MemoryStore,
        disks: Vec<MemoryStoreHandle>,
    ) -> Self {
        Self {
            mode: plan.mode,
            clocks_in_bounds: plan.clocks_in_bounds(),
            heals_at: plan.heals_at,
            incidents: JournalObserver::new(JournalName::incidents(), stages.handle(CHECKER)),
            notify: JournalObserver::new(JournalName::notify(), stages.handle(CHECKER)),
            intakes: IntakeChecks::new(intakes.handle(CHECKER)),
            buffers: BufferChecks::new(plan, disks),
            rules: IncidentChecks::default(),
            deliveries: DeliveryChecks::default(),
            keys: KeyChecks::default(),
            order: OrderChecks::default(),
            holds: HoldChecks::default(),
            messages: MessageChecks::default(),
            overload: OverloadChecks::default(),
            replies: ReplyChecks::default(),
            reports: ReportChecks::default(),
            forwards: ForwardChecks::default(),
            subscriptions: SubscriptionChecks::default(),
            outside: Outside::default(),
            intakes_store: intakes,
            stages_store: stages,
            now: Duration::ZERO,
            failures: Vec::new(),
            tally: Tally::default(),
            live_restore: None,
            lost_until: Duration::ZERO,
        }
    }

    /// Writes the initial configuration as the first entry of the incidents journal.
    pub(super) fn write_installation(&mut self) {
        let journal = JournalName::incidents();
        let first_entry = installation(self.mode).entry.clone();
        let handle = self.stages_store.handle(CHECKER);
        journal_observer::ready_result(handle.append(&journal, Seq::FIRST, first_entry))
            .expect("an empty store takes its first entry");
    }

    pub(super) fn has_failed(&self) -> bool {
        !self.failures.is_empty()
    }

    pub(super) fn failures(&self) -> Vec<String> {
        self.failures.clone()
    }

    pub(super) fn tally(&self) -> Tally {
        Tally { entries: self.incidents.next().0 + self.notify.next().0, ..self.tally }
    }

    fn fail(&mut self, trace: &Trace, message: String) {
        trace.log("FAILURE", &message, || message.clone());
        if self.failures.len() < 5 {
            self.failures.push(message);
        }
    }

    pub(super) fn fail_all(&mut self, trace: &Trace, messages: Vec<String>) {
        for message in messages {
            self.fail(trace, message);
        }
    }

    pub(super) fn catch_up(&mut self, trace: &Trace, now: Duration) {
        self.now = now;
        if self.live_restore.is_some() {
            return self.check_live_restore(trace);
        }
        loop {
            match self.incidents.read() {
                Ok(Some((entry, body))) => self.check_incidents_entry(trace, &entry, body),
                Ok(None) => break,
                Err(message) => return self.fail(trace, message),
            }
        }
        loop {
            match self.notify.read() {
                Ok(Some((entry, body))) => self.check_notify_entry(trace, &entry, body),
                Ok(None) => break,
                Err(message) => return self.fail(trace, message),
            }
        }
        self.check_both_journals(trace);
    }

    fn check_incidents_entry(
        &mut self,
        trace: &Trace,
        entry: &pd_store::journal::Entry,
        body: stage::Body<Fact>,
    ) {
        let seq = self.incidents.next();
        trace.log(&short_id(entry.writer), (seq.0, entry.id), || entry_text::incidents(seq, &body));
        let mut violations = Vec::new();
        for (journal, cursor) in &body.cursors {
            if *journal == JournalName::notify() {
                violations.extend(self.notify.check_cursor(cursor));
                continue;
            }
            if !cursor.ahead.is_empty() && !self.incidents.state().has_format_7() {
                violations.push(format!("events of {journal} overtake others before format 7"));
            }
            let before = self.incidents.cursor(journal);
            let written = self.intakes.written_at(journal, before.next);
            violations.extend(self.intakes.check_cursor(journal, &before, cursor));
            // When an event overtakes the backlog, the cursor changes even though the oldest event is still
            // waiting.
            let has_advanced = (cursor.next, cursor.skip) > (before.next, before.skip);
            if let Some(written) = written.filter(|_| has_advanced && journal.as_str().ends_with("/events")) {
                violations.extend(self.check_event_wait(journal, written, cursor));
            }
        }
        for journal in &body.dropped {
            violations.extend(self.intakes.check_dropped(journal, &self.incidents.cursor(journal)));
        }
        let position =
            Position { entry: seq, notify_read: self.incidents.cursor(&JournalName::notify()).next };
        for fact in &body.facts {
            violations.extend(self.check_position(fact));
            let state = self.incidents.state();
            violations.extend(self.replies.check_fact(state, fact, position));
            self.reports.record_fact(fact, seq);
            self.forwards.record_fact(state, fact);
            self.subscriptions.record_fact(state, fact);
            violations.extend(self.rules.check_fact(state, fact));
            violations.extend(shifts::check_fact(state, fact));
            violations.extend(heartbeats::check_fact(state, fact));
            violations.extend(self.holds.check_fact(state, fact));
            // Skip the first entry, which is the initial installation that the checker wrote.
            if seq > Seq::FIRST {
                violations.extend(formats::check_incidents_fact(state, fact));
            }
            self.intakes.record_fact(state, fact);
            self.keys.record_fact(state, fact, seq);
            self.order.record_fact(state, fact);
            self.buffers.record_fact(state, fact);
            if self.mode == Mode::Providers {
                self.deliveries.record_fact(state, fact, self.now);
            }
            match fact {
                Fact::UserPaged(page) => {
                    self.messages.record_page(page);
                    self.rules.pages += 1;
                }
                Fact::EventsPublished { to, events, first, at } => {
                    self.messages.record_published(to.len(), events, *first, *at)
                }
                Fact::PagesTransferred(transfer) => self.messages.record_transfer(transfer, seq),
                Fact::IncidentOpened(_) => self.tally.incidents += 1,
                Fact::AnswerDecided(_) => self.tally.replies += 1,
                _ => {}
            }
            self.incidents.evolve(fact);
        }
        violations.extend(self.intakes.check_triggers(self.incidents.state()));
        if !body.cursors.is_empty() {
            violations.extend(self.check_stage_work("incidents", entry.writer));
        }
        violations.extend(self.rules.check_merge(self.incidents.state(), &body.facts));
        self.keys.record_open_alerts(self.incidents.state(), seq);
        for (marker, address) in self.intakes.take_passed_events() {
            self.keys.record_consumed(&marker, address, seq);
            self.order.record_consumed(&marker);
            self.holds.record_consumed(&marker, address);
        }
        if self.mode == Mode::Holds {
            violations.extend(self.holds.delayed_alerts(self.incidents.state(), entry.at));
        }
        if self.clocks_in_bounds {
            violations.extend(self.order.contradictions(self.incidents.state()));
        }
        self.incidents.advance(entry, body.cursors, &body.dropped);
        self.fail_all(
            trace,
            violations.into_iter().map(|message| format!("incidents {seq}: {message}")).collect(),
        );
    }

    fn check_notify_entry(
        &mut self,
        trace: &Trace,
        entry: &pd_store::journal::Entry,
        body: stage::Body<pd_domain::notify::Fact>,
    ) {
        let seq = self.notify.next();
        trace.log(&short_id(entry.writer), (seq.0, entry.id), || entry_text::notify(seq, &body));
        let mut violations = Vec::new();
        for (_, cursor) in &body.cursors {
            violations.extend(self.incidents.check_cursor(cursor));
        }
        if !body.cursors.is_empty() {
            violations.extend(self.check_stage_work("notify", entry.writer));
        }
        for fact in &body.facts {
            violations.extend(self.messages.check_fact(self.notify.state(), fact, seq));
            violations.extend(formats::check_notify_fact(self.incidents.state(), self.notify.state(), fact));
            self.replies.record_notify_fact(fact, seq, self.true_now());
            self.overload.record_notify_fact(fact, self.now);
            self.reports.record_notify_fact(fact, seq, entry.at);
            self.subscriptions.record_notify_fact(self.incidents.state(), fact);
            self.notify.evolve(fact);
        }
        self.notify.advance(entry, body.cursors, &body.dropped);
        self.fail_all(
            trace,
            violations.into_iter().map(|message| format!("notify {seq}: {message}")).collect(),
        );
    }

    /// Reports a stopped stage as a failure, unless the stores were restored underneath running processes.
    ///
    /// After such a restore, a stage may find that its position no longer exists, or that other processes have
    /// written different entries or truncated entries that it needs. Stopping is then the correct behavior, and the
    /// operator restores the stores again.
    pub(super) fn stage_stopped(&mut self, trace: &Trace, machine: usize, error: &stage::Error) {
        if self.live_restore.is_some() {
            return trace.log(machine_name(machine), "stopped", || format!("has a stage stopped: {error}"));
        }
        self.fail(trace, format!("a stage has stopped on {}: {error}", machine_name(machine)));
    }

    /// Records that an alert source is starting an attempt to report `change`.
    pub(super) fn record_change(&mut self, marker: &str, change: StateChange) {
        self.order.sent.insert(marker.to_owned(), change);
    }

    /// Checks an alert source's completed attempt to send an event.
    pub(super) fn check_attempt(&mut self, trace: &Trace, mut attempt: Attempt) {
        // An event may be lost if the process that accepted it was later stopped for a restore, or kept running
        // during a restore.
        attempt.accepted &= self.live_restore.is_none() && attempt.started_at >= self.lost_until;
        if attempt.accepted {
            self.tally.events += 1;
            if self.mode == Mode::Providers && attempt.buffered_on.is_some() {
                self.deliveries.record_buffered(self.incidents.state(), &attempt);
            }
            self.tally.buffered += u64::from(attempt.buffered_on.is_some());
            let violations = match attempt.buffered_on {
                Some(machine) => self.buffers.check_buffered(machine, &attempt.marker, attempt.started_at),
                None => self.intakes.check_accepted(&attempt.marker),
            };
            self.fail_all(trace, violations);
        }
        self.keys.record_attempt(attempt);
    }

    pub(super) fn check_send(
        &mut self,
        trace: &Trace,
        process: Uuid,
        (channel, message): (Channel, &Message),
        now: Timestamp,
        known: Option<&State>,
    ) {
        trace.log(&short_id(process), id_of(message), || {
            format!("sends message {} by {channel:?}", id_of(message))
        });
        self.messages.record_handover(process, message);
        if self.mode == Mode::Overload {
            let violations = self.overload.check_send(process, channel, id_of(message), self.now);
            self.fail_all(trace, violations.into_iter().collect());
        }
        if self.live_restore.is_none() {
            let violations = self.messages.check_send(process, message, now, known);
            self.fail_all(trace, violations);
        }
    }

    /// Records that a process has learned the outcome of a message or has given up on it.
    pub(super) fn record_outcome(&mut self, process: Uuid, channel: Channel, succeeded: bool) {
        self.overload.record_outcome(process, channel, succeeded, self.now);
    }

    pub(super) fn check_round_start(&mut self, trace: &Trace, process: Uuid, job: &'static str) {
        let violations = self.overload.check_round_start(process, job, self.now);
        self.fail_all(trace, violations.into_iter().collect());
    }

    /// Records that a round of a job has ended, and the interval before the next round may start.
    pub(super) fn record_round_end(&mut self, process: Uuid, job: &'static str, interval: Duration) {
        self.overload.record_round_end(process, job, interval, self.now);
    }

    /// Checks that `process`, which has just consumed a stage's sources, did not take over without cause.
    fn check_stage_work(&mut self, stage: &'static str, process: Uuid) -> Option<String> {
        // In other modes, processes crash or lose access to a store, so the checker cannot tell which one should be
        // active.
        if self.mode == Mode::Overload {
            self.overload.check_stage_work(stage, process, self.now)
        } else {
            None
        }
    }

    /// Checks the queue delay after the stage has consumed an intake journal up to `cursor`. `written` is when the
    /// oldest consumed event was written.
    fn check_event_wait(
        &mut self,
        journal: &JournalName,
        written: Timestamp,
        cursor: &stage::Cursor,
    ) -> Option<String> {
        if self.mode != Mode::Overload {
            return None;
        }
        let waited = self.true_now().since(written);
        let drained = self.intakes.is_drained(journal, cursor);
        self.overload.check_event_wait(journal, waited, drained, self.now)
    }

    /// Checks a message that a provider has just accepted.
    pub(super) fn check_accepted(
        &mut self,
        trace: &Trace,
        process: Uuid,
        channel: Channel,
        message: &Message,
    ) {
        self.tally.messages += 1;
        trace.log(&format!("{channel:?}"), id_of(message), || {
            let about: Vec<_> = message.about().iter().map(|about| about.incident.number.get()).collect();
            format!("accepts message {} to {} about {about:?}", id_of(message), message.to.name)
        });
        let mut violations = self.messages.check_accepted(process, channel, message);
        if self.live_restore.is_none() {
            violations.extend(self.subscriptions.check_received(message));
            self.fail_all(trace, violations);
        }
    }

    /// Returns the event journals of the given processes.
    pub(super) fn event_journals(&self, processes: &[(usize, Process)]) -> Vec<JournalName> {
        let intakes = self.incidents.state().intakes.iter();
        let used =
            intakes.filter(|(_, intake)| processes.iter().any(|(_, process)| process.id == intake.process));
        used.map(|(intake, _)| JournalName::intake_events(*intake)).collect()
    }

    /// Returns the next free slot of the incidents journal.
    pub(super) fn incidents_next(&self) -> Seq {
        self.incidents.next()
    }

    /// Checks the replicas and the stores. This covers everything except the journal entries themselves.
    pub(super) fn check_processes(
        &mut self,
        trace: &Trace,
        processes: &[(usize, Process)],
        check_count: u64,
    ) {
        if self.live_restore.is_some() {
            return;
        }
        let full = check_count.is_multiple_of(FULL_EVERY);
        let mut violations = self.check_replicas(processes, full);
        violations.extend(self.deliveries.overdue(self.now, self.heals_at));
        self.fail_all(trace, violations);
        if check_count.is_multiple_of(8) {
            let violations = self.check_stores(full);
            self.fail_all(trace, violations);
        }
    }

    /// Compares the replicas with the journals.
    fn check_replicas(&self, processes: &[(usize, Process)], full: bool) -> Vec<String> {
        let mut violations = Vec::new();
        for (machine, process) in processes {
            let Some(stages) = &process.stages else { continue };
            let incidents = self.incidents.compare_replica(&stages.incidents.replica.borrow(), full);
            let notify = self.notify.compare_replica(&stages.notify.replica.borrow(), full);
            let poisoned = stages.incidents.status.borrow().poisoned + stages.notify.status.borrow().poisoned;
            let poisoned = (poisoned > 0).then(|| "the rules failed on an input".to_owned());
            let stuck =
                [&stages.incidents.status, &stages.notify.status].map(|status| status.borrow().stuck.clone());
            let all = incidents.into_iter().chain(notify).chain(poisoned).chain(stuck.into_iter().flatten());
            violations.extend(all.map(|message| format!("on {}: {message}", machine_name(*machine))));
        }
        violations
    }
}
