//! What must hold, checked throughout the run by an independent reader: it reads the journals themselves, and concludes
//! from entries and from what the outside world saw, not from what processes report.

mod buffers;
mod deliveries;
mod entry_text;
mod finish;
mod formats;
mod forwards;
mod heartbeats;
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
use pd_domain::id::IncidentNumber;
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

pub(super) use self::journal_observer::ready_result;

/// Number of checks between two full comparisons of replicas, and between two loads of snapshots.
const FULL_EVERY: u64 = 64;

/// How long all work may take once all faults have ended.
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
    buffers: BufferChecks,
    pub(super) deliveries: DeliveryChecks,
    rules: IncidentChecks,
    keys: KeyChecks,
    order: OrderChecks,
    messages: MessageChecks,
    overload: OverloadChecks,
    replies: ReplyChecks,
    reports: ReportChecks,
    forwards: ForwardChecks,
    subscriptions: SubscriptionChecks,
    outside: Outside,
    tally: Tally,
    /// Set while processes run on stores that were restored under them.
    live_restore: Option<LiveRestore>,
    /// The last restore: commands submitted before it are lost.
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

    /// Writes the installation into the incidents journal.
    pub(super) fn write_installation(&mut self) {
        let log = JournalName::incidents();
        let founding = installation(self.mode).entry.clone();
        let handle = self.stages_store.handle(CHECKER);
        journal_observer::ready_result(handle.append(&log, Seq::FIRST, founding))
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

    fn fail(&mut self, trace: &Trace, what: String) {
        trace.log("FAILURE", &what, || what.clone());
        if self.failures.len() < 5 {
            self.failures.push(what);
        }
    }

    pub(super) fn fail_all(&mut self, trace: &Trace, all: Vec<String>) {
        for what in all {
            self.fail(trace, what);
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
                Err(what) => return self.fail(trace, what),
            }
        }
        loop {
            match self.notify.read() {
                Ok(Some((entry, body))) => self.check_notify_entry(trace, &entry, body),
                Ok(None) => break,
                Err(what) => return self.fail(trace, what),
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
        let mut found = Vec::new();
        for (log, cursor) in &body.cursors {
            if *log == JournalName::notify() {
                found.extend(self.notify.check_cursor(cursor));
                continue;
            }
            if !cursor.ahead.is_empty() && !self.incidents.state().has_format_7() {
                found.push(format!("events of {log} overtake others before format 7"));
            }
            let before = self.incidents.cursor(log);
            let written = self.intakes.written_at(log, before.next);
            found.extend(self.intakes.check_cursor(log, &before, cursor));
            // An event that overtakes changes the cursor, but the oldest event keeps waiting.
            let has_advanced = (cursor.next, cursor.skip) > (before.next, before.skip);
            if let Some(written) = written.filter(|_| has_advanced && log.as_str().ends_with("/events")) {
                found.extend(self.check_event_wait(log, written, cursor));
            }
        }
        for log in &body.dropped {
            found.extend(self.intakes.check_dropped(log, &self.incidents.cursor(log)));
        }
        let position =
            Position { entry: seq, notify_read: self.incidents.cursor(&JournalName::notify()).next };
        for fact in &body.facts {
            found.extend(self.check_position(fact));
            let state = self.incidents.state();
            found.extend(self.replies.check_fact(state, fact, position));
            self.reports.record_fact(fact, seq);
            self.forwards.record_fact(state, fact);
            self.subscriptions.record_fact(state, fact);
            found.extend(self.rules.check_fact(state, fact));
            found.extend(shifts::check_fact(state, fact));
            found.extend(heartbeats::check_fact(state, fact));
            // The first entry is the fixture.
            if seq > Seq::FIRST {
                found.extend(formats::check_incidents_fact(state, fact));
            }
            self.intakes.record_fact(state, fact);
            self.keys.record_fact(state, fact, seq);
            self.order.record_fact(state, fact);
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
                Fact::IncidentOpened(_) => self.tally.incidents += 1,
                Fact::AnswerDecided(_) => self.tally.replies += 1,
                _ => {}
            }
            self.incidents.evolve(fact);
        }
        found.extend(self.intakes.check_triggers(self.incidents.state()));
        if !body.cursors.is_empty() {
            found.extend(self.check_stage_work("incidents", entry.writer));
        }
        self.keys.record_open_alerts(self.incidents.state(), seq);
        for (marker, address) in self.intakes.take_passed_events() {
            self.keys.record_consumed(&marker, address, seq);
            self.order.record_consumed(&marker);
        }
        if self.clocks_in_bounds {
            found.extend(self.order.contradictions(self.incidents.state()));
        }
        self.incidents.advance(entry, body.cursors, &body.dropped);
        self.fail_all(trace, found.into_iter().map(|what| format!("incidents {seq}: {what}")).collect());
    }

    fn check_notify_entry(
        &mut self,
        trace: &Trace,
        entry: &pd_store::journal::Entry,
        body: stage::Body<pd_domain::notify::Fact>,
    ) {
        let seq = self.notify.next();
        trace.log(&short_id(entry.writer), (seq.0, entry.id), || entry_text::notify(seq, &body));
        let mut found = Vec::new();
        for (_, cursor) in &body.cursors {
            found.extend(self.incidents.check_cursor(cursor));
        }
        if !body.cursors.is_empty() {
            found.extend(self.check_stage_work("notify", entry.writer));
        }
        for fact in &body.facts {
            found.extend(self.messages.check_fact(self.notify.state(), fact, seq));
            found.extend(formats::check_notify_fact(self.incidents.state(), self.notify.state(), fact));
            self.replies.record_notify_fact(fact, seq, self.true_now());
            self.overload.record_notify_fact(fact, self.now);
            self.reports.record_notify_fact(fact, seq, entry.at);
            self.subscriptions.record_notify_fact(self.incidents.state(), fact);
            self.notify.evolve(fact);
        }
        self.notify.advance(entry, body.cursors, &body.dropped);
        self.fail_all(trace, found.into_iter().map(|what| format!("notify {seq}: {what}")).collect());
    }

    /// A stage has stopped, which it never may without a restore. Where stores were restored under running processes, a
    /// stage may find that its position is gone, that others have written something else, or that they have truncated
    /// what it needs; all it can do is stop, and the stores are restored once more.
    pub(super) fn stage_stopped(&mut self, trace: &Trace, machine: usize, error: &stage::Error) {
        if self.live_restore.is_some() {
            return trace.log(machine_name(machine), "stopped", || format!("has a stage stopped: {error}"));
        }
        self.fail(trace, format!("a stage has stopped on {}: {error}", machine_name(machine)));
    }

    /// A sender begins an attempt to report this change.
    pub(super) fn record_change(&mut self, marker: &str, change: StateChange) {
        self.order.sent.insert(marker.to_owned(), change);
    }

    /// A sender has finished an attempt to send an event.
    pub(super) fn check_attempt(&mut self, trace: &Trace, mut attempt: Attempt) {
        // What a process accepted that has ended, or should have ended, may be lost.
        attempt.accepted &= self.live_restore.is_none() && attempt.started_at >= self.lost_until;
        if attempt.accepted {
            self.tally.events += 1;
            self.tally.buffered += u64::from(attempt.buffered_on.is_some());
            let found = match attempt.buffered_on {
                Some(machine) => self.buffers.check_buffered(machine, &attempt.marker, attempt.started_at),
                None => self.intakes.check_accepted(&attempt.marker),
            };
            self.fail_all(trace, found);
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
            let found = self.overload.check_send(process, channel, id_of(message), self.now);
            self.fail_all(trace, found.into_iter().collect());
        }
        if self.live_restore.is_none() {
            let found = self.messages.check_send(process, message, now, known);
            self.fail_all(trace, found);
        }
    }

    /// A process knows the outcome of a message, or has given it up.
    pub(super) fn record_outcome(&mut self, process: Uuid, channel: Channel, worked: bool) {
        self.overload.record_outcome(process, channel, worked, self.now);
    }

    pub(super) fn check_round_start(&mut self, trace: &Trace, process: Uuid, job: &'static str) {
        let found = self.overload.check_round_start(process, job, self.now);
        self.fail_all(trace, found.into_iter().collect());
    }

    /// A round of a job has ended; the next may start after this interval.
    pub(super) fn record_round_end(&mut self, process: Uuid, job: &'static str, every: Duration) {
        self.overload.record_round_end(process, job, every, self.now);
    }

    /// A process has consumed the sources of a stage.
    fn check_stage_work(&mut self, stage: &'static str, by: Uuid) -> Option<String> {
        // Where processes die or cannot reach a store, it is unknown from outside which one should work.
        if self.mode == Mode::Overload { self.overload.check_stage_work(stage, by, self.now) } else { None }
    }

    /// The stage has consumed a door's journal up to this cursor; the oldest event was written at this time.
    fn check_event_wait(
        &mut self,
        log: &JournalName,
        written: Timestamp,
        cursor: &stage::Cursor,
    ) -> Option<String> {
        if self.mode != Mode::Overload {
            return None;
        }
        let (waited, drained) = (self.true_now().since(written), self.intakes.is_drained(log, cursor));
        self.overload.check_event_wait(log, waited, drained, self.now)
    }

    /// A provider accepts a message.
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
        let mut found = self.messages.check_accepted(process, channel, message);
        if self.live_restore.is_none() {
            found.extend(self.subscriptions.check_received(message));
            self.fail_all(trace, found);
        }
    }

    /// A responder learns that the command submitted at this time is done, and should have written this content.
    pub(super) fn check_confirmation(
        &mut self,
        trace: &Trace,
        asked_at: Duration,
        (number, what): (IncidentNumber, &str),
        content: Option<&str>,
    ) {
        if self.live_restore.is_none()
            && asked_at >= self.lost_until
            && let Some(content) = content
            && !self.rules.notes.contains_key(content)
        {
            self.fail(trace, format!("{what} #{number} was confirmed, but `{content}` is missing"));
        }
    }

    /// The event journals of these processes.
    pub(super) fn event_journals(&self, lives: &[(usize, Process)]) -> Vec<JournalName> {
        let intakes = self.incidents.state().intakes.iter();
        let used = intakes.filter(|(_, intake)| lives.iter().any(|(_, life)| life.id == intake.process));
        used.map(|(intake, _)| JournalName::intake_events(*intake)).collect()
    }

    /// The end of the incidents journal.
    pub(super) fn incidents_next(&self) -> Seq {
        self.incidents.next()
    }

    /// Checks replicas and stores: everything but the entries themselves.
    pub(super) fn check_processes(&mut self, trace: &Trace, lives: &[(usize, Process)], looks: u64) {
        if self.live_restore.is_some() {
            return;
        }
        let full = looks.is_multiple_of(FULL_EVERY);
        let mut found = self.check_replicas(lives, full);
        found.extend(self.deliveries.overdue(self.now, self.heals_at));
        self.fail_all(trace, found);
        if looks.is_multiple_of(8) {
            let found = self.check_stores(full);
            self.fail_all(trace, found);
        }
    }

    /// Compares the replicas with the journals.
    fn check_replicas(&self, lives: &[(usize, Process)], full: bool) -> Vec<String> {
        let mut found = Vec::new();
        for (machine, life) in lives {
            let Some(view) = &life.stages else { continue };
            let incidents = self.incidents.compare_replica(&view.incidents.replica.borrow(), full);
            let notify = self.notify.compare_replica(&view.notify.replica.borrow(), full);
            let poisoned = view.incidents.status.borrow().poisoned + view.notify.status.borrow().poisoned;
            let poisoned = (poisoned > 0).then(|| "the rules failed on an input".to_owned());
            let stuck =
                [&view.incidents.status, &view.notify.status].map(|status| status.borrow().stuck.clone());
            let all = incidents.into_iter().chain(notify).chain(poisoned).chain(stuck.into_iter().flatten());
            found.extend(all.map(|what| format!("on {}: {what}", machine_name(*machine))));
        }
        found
    }
}
