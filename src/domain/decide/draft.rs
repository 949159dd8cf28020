//! The working copy of a decision: the state, the facts emitted so far, and the work deferred to the end of the
//! batch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::time::Timestamp;

use super::Decision;
use crate::event::rule::{RuleCount, RuleRef};
use crate::event::unapplied::{ListKey, Reason, SUMMARY_CHARS_MAX, UNAPPLIED_MAX, Unapplied};
use crate::event::{Event, EventAddress, ellipsis};
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::format;
use crate::id::{AlertPosition, IncidentNumber, IntegrationId, ObjectId, UserId};
use crate::incident::{Incident, PageId};
use crate::notification::purpose::Purpose;
use crate::query::forwarding::queued_by;
use crate::state::State;
use crate::system::budget::{Budget, Metered};

pub(crate) struct Draft {
    pub(super) now: Timestamp,
    /// When the current command's text was written. This is `now`, unless a database outage has delayed the command.
    pub(super) written_at: Timestamp,
    pub(super) state: State,
    pub(super) budget: Budget,
    facts: Vec<Fact>,
    /// The incidents that need a page at the end of the batch, each with the page's purpose. An incident that is no
    /// longer triggered by then is skipped.
    pending_pages: BTreeMap<IncidentNumber, Purpose>,
    /// Repeated triggers of open alerts. These have not been emitted as facts yet.
    repeats: BTreeMap<(IncidentNumber, u32), Repeats>,
    /// Drop and failure counts per event rule. These have not been emitted as facts yet.
    rule_counts: BTreeMap<RuleRef, RuleCount>,
    /// Records of events that had no effect. These have not been emitted as facts yet.
    unapplied: BTreeMap<ListKey, Vec<Unapplied>>,
}

struct Repeats {
    count: u64,
    first_at: Timestamp,
    last_at: Timestamp,
    latest: EventAddress,
}

/// The state to roll back to when a command is rejected partway through.
#[derive(Clone)]
pub(crate) struct Savepoint {
    state: State,
    facts: usize,
    pending_pages: BTreeMap<IncidentNumber, Purpose>,
}

impl Savepoint {
    pub(super) fn state(&self) -> &State {
        &self.state
    }
}

impl Draft {
    /// Starts a decision. Legacy data is migrated first, so no rule has to handle it.
    pub(super) fn new(state: &State, now: Timestamp) -> Self {
        let mut draft = Self {
            now,
            written_at: now,
            state: state.clone(),
            budget: Budget::FULL,
            facts: Vec::new(),
            pending_pages: BTreeMap::new(),
            repeats: BTreeMap::new(),
            rule_counts: BTreeMap::new(),
            unapplied: BTreeMap::new(),
        };
        if state.needs_migration() {
            draft.emit(Fact::FormatEnabled { format: format::PREVIOUS, at: now });
        }
        draft
    }

    /// Enables a storage format. `format` is 7 or later, but not necessarily the newest: an older server requests
    /// the newest format that it knows.
    pub(super) fn enable_format(&mut self, format: u16) {
        self.emit(Fact::FormatEnabled { format, at: self.now });
        let fence =
            if self.state.has_format_8() { Fact::RequiresFormat8 {} } else { Fact::RequiresFormat7 {} };
        self.emit(fence);
        // If a backup was restored while the data was in an older format, the incident IDs could not be shifted at
        // the time, so shift them now.
        if self.state.epoch() > 0 {
            self.shift_incident_ids();
        }
    }

    /// Shifts future incident IDs so that they cannot collide with those of incidents lost in a restore.
    pub(super) fn shift_incident_ids(&mut self) {
        if let Some(account) = self.state.account.as_ref().filter(|_| self.state.has_format_8()) {
            let shift =
                account.long_ids().next_shift(IncidentNumber::new(self.state.incidents_total + 1), self.now);
            self.emit(Fact::IncidentIdsShifted(shift));
        }
    }

    pub(super) fn finish(self) -> Decision {
        Decision { facts: self.facts, state: self.state }
    }

    /// Returns the facts emitted so far.
    pub(super) fn facts(&self) -> &[Fact] {
        &self.facts
    }

    pub(super) fn facts_since(&self, checkpoint: &Savepoint) -> &[Fact] {
        &self.facts[checkpoint.facts..]
    }

    /// Records a fact and applies it to the state. If the fact causes events to be forwarded, those events are
    /// queued first.
    pub(super) fn emit(&mut self, fact: Fact) {
        for (forwards, event) in queued_by(&self.state, &fact) {
            self.emit(Fact::ForwardQueued { forwards, event });
        }
        evolve(&mut self.state, &fact);
        self.facts.push(fact);
    }

    /// Returns the incident, unless it has been archived.
    pub(super) fn incident(&self, number: IncidentNumber) -> Option<&Arc<Incident>> {
        self.state.incidents.get(&number)
    }

    /// Returns the incident if it is open.
    pub(super) fn open_incident(&self, number: IncidentNumber) -> Option<&Arc<Incident>> {
        self.incident(number).filter(|incident| incident.is_open())
    }

    /// Returns the time to record for the effect of an event. During a database outage, events may wait for a
    /// while, and what they did is later compared with what happened on other servers.
    pub(super) fn event_time(&self, accepted_at: Timestamp) -> Timestamp {
        if self.state.outages.is_local() { accepted_at.min(self.now) } else { self.now }
    }

    pub(super) fn next_incident_number(&self) -> IncidentNumber {
        self.state.outages.next_number(self.state.incidents_total)
    }

    /// Returns the IDs for the next configuration objects, in order. Emit the facts that create these objects
    /// before calling this again.
    pub(super) fn next_object_ids(&self) -> impl Iterator<Item = ObjectId> + use<> {
        let key = self.state.account.as_ref().map(|account| account.id_key);
        // Skip the IDs of objects that were lost in a restore, which other systems may still refer to.
        let shift = self.state.account.as_ref().and_then(|account| account.id_shifts.last());
        let first = self.state.objects_total + shift.map_or(0, |shift| shift.object_offset());
        (first..).map_while(move |n| key.map(|key| key.object_id(n)))
    }

    pub(super) fn next_page_id(&self) -> PageId {
        PageId::new(self.state.epoch(), self.state.pages_total + 1)
    }

    /// Pages the incident's assignees at the end of the batch. A pending `Purpose::Triggered` is not replaced by a
    /// later purpose, because the assignees have not been notified of the incident yet.
    pub(super) fn page_later(&mut self, number: IncidentNumber, purpose: Purpose) {
        let pending = self.pending_pages.entry(number).or_insert(purpose);
        if !pending.is_triggered() {
            *pending = purpose;
        }
    }

    /// Cancels the page that is pending for the end of the batch, because the escalation has ended.
    pub(super) fn cancel_page(&mut self, number: IncidentNumber) {
        self.pending_pages.remove(&number);
    }

    pub(super) fn take_pending_pages(&mut self) -> BTreeMap<IncidentNumber, Purpose> {
        std::mem::take(&mut self.pending_pages)
    }

    /// Counts one more trigger of an open alert.
    pub(super) fn count_repeat(
        &mut self,
        number: IncidentNumber,
        alert: u32,
        at: Timestamp,
        address: EventAddress,
    ) {
        let existing = self.incident(number).and_then(|incident| incident.alerts.get(alert as usize));
        // A trigger may be read late if its intake journal was unavailable. Such a trigger must not replace a more
        // recent one as the alert's latest trigger.
        let (last_at, latest) = existing.map_or((at, address), |alert| (alert.latest_at, alert.latest));
        let fresh = Repeats { count: 0, first_at: at, last_at, latest };
        let repeats = self.repeats.entry((number, alert)).or_insert(fresh);
        repeats.count += 1;
        if at >= repeats.last_at {
            repeats.last_at = at;
            repeats.latest = address;
        }
    }

    /// Returns where and when the alert's latest trigger was accepted, including repeats that have not been emitted
    /// yet.
    pub(super) fn latest_trigger(&self, alert: AlertPosition) -> Option<(EventAddress, Timestamp)> {
        match self.repeats.get(&(alert.number, alert.index)) {
            Some(repeats) => Some((repeats.latest, repeats.last_at)),
            None => self.state.alert(alert).map(|(_, alert)| (alert.latest, alert.latest_at)),
        }
    }

    /// Emits the pending repeat counts of an incident. Call this before emitting any other fact about the incident.
    pub(super) fn flush_repeats(&mut self, number: IncidentNumber) {
        while let Some((key, _)) = self.repeats.range((number, 0)..=(number, u32::MAX)).next() {
            let key = *key;
            if let Some(repeats) = self.repeats.remove(&key) {
                self.emit(repeats.into_fact(key));
            }
        }
    }

    /// Emits all pending repeats, event rule counts, and records of events that had no effect.
    pub(super) fn flush(&mut self) {
        for (key, repeats) in std::mem::take(&mut self.repeats) {
            self.emit(repeats.into_fact(key));
        }
        for (rule, more) in std::mem::take(&mut self.rule_counts) {
            self.emit(Fact::RuleCounted { rule, more });
        }
        for ((integration, _), events) in std::mem::take(&mut self.unapplied) {
            // A command in this batch may have deleted the integration.
            if self.state.integration(integration).is_some() {
                self.emit(Fact::EventsUnapplied(events.into_iter().map(Arc::new).collect()));
            }
        }
    }

    /// Records why an event has no effect.
    pub(super) fn leave_unapplied(&mut self, integration: IntegrationId, event: &Event, reason: Reason) {
        let options = event.options.as_deref();
        if options.is_some_and(|options| options.is_implied) {
            return;
        }
        let list = self.unapplied.entry((integration, (&reason).into())).or_default();
        if let Some(last) = list.get_mut(UNAPPLIED_MAX - 1) {
            last.more += 1;
            return;
        }
        let about = options.and_then(|options| options.ignored.as_ref()).map(|ignored| &ignored.about);
        let summary = about.or(event.digest.as_ref().map(|digest| &digest.summary));
        list.push(Unapplied {
            integration,
            address: event.address,
            accepted_at: event.accepted_at,
            action: event.action,
            dedup_key: event.dedup_key.clone(),
            summary: summary.map(|text| ellipsis(text, SUMMARY_CHARS_MAX)),
            reason,
            more: 0,
        });
    }

    /// Adds `more` to an event rule's counters, such as dropped events and evaluation failures.
    pub(super) fn count_rule(&mut self, rule: RuleRef, more: RuleCount) {
        self.rule_counts.entry(rule).or_default().add(more);
    }

    pub(super) fn savepoint(&self) -> Savepoint {
        Savepoint {
            state: self.state.clone(),
            facts: self.facts.len(),
            pending_pages: self.pending_pages.clone(),
        }
    }

    /// Undoes everything since the savepoint.
    pub(super) fn roll_back(&mut self, to: Savepoint) {
        self.state = to.state;
        self.facts.truncate(to.facts);
        self.pending_pages = to.pending_pages;
    }

    /// Inserts a fact before everything emitted since the savepoint. Use this only for facts that change nothing
    /// but `user`'s last action.
    pub(super) fn emit_before(&mut self, checkpoint: &Savepoint, user: UserId, fact: Fact) {
        let mut earlier_state = checkpoint.state.clone();
        evolve(&mut earlier_state, &fact);
        self.state.last_actions.extend(earlier_state.last_actions.remove_with_key(&user));
        self.facts.insert(checkpoint.facts, fact);
    }

    /// Inserts a fact before everything emitted since the savepoint, then reapplies all of those facts.
    pub(super) fn emit_first(&mut self, checkpoint: &Savepoint, fact: Fact) {
        self.facts.insert(checkpoint.facts, fact);
        self.state = checkpoint.state.clone();
        for fact in &self.facts[checkpoint.facts..] {
            evolve(&mut self.state, fact);
        }
    }

    pub(super) fn incident_changed_since(&self, checkpoint: &Savepoint, number: IncidentNumber) -> bool {
        let revision = |state: &State| state.incidents.get(&number).map(|incident| incident.revision);
        revision(&self.state) != revision(&checkpoint.state)
    }

    /// Drops all but the last `TeamSet` fact for each team since the savepoint. One command may change a team many
    /// times, and each of these facts holds the whole team, so the earlier ones are redundant.
    pub(super) fn merge_team_facts(&mut self, since: &Savepoint) {
        let mut seen = BTreeSet::new();
        let facts = self.facts.split_off(since.facts);
        let is_last = |fact: &Fact| {
            let Fact::TeamSet(team) = fact else { return true };
            seen.insert(team.id)
        };
        let mut kept: Vec<Fact> = facts.into_iter().rev().filter(is_last).collect();
        kept.reverse();
        self.facts.append(&mut kept);
    }

    pub(super) fn changed_since(&self, checkpoint: &Savepoint) -> bool {
        self.facts.len() > checkpoint.facts
    }
}

impl Metered for Draft {
    fn cost(&self) -> usize {
        self.facts.len()
    }
}

impl Repeats {
    fn into_fact(self, (number, alert): (IncidentNumber, u32)) -> Fact {
        let Self { count, first_at, last_at, latest } = self;
        Fact::AlertRepeated { number, alert, count, first_at, last_at, latest }
    }
}
