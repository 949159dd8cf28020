//! Runs both stages on a server's own copy of the state.
//!
//! The stages pass their facts to each other directly, until neither has more to say. The two states therefore
//! always agree, and an incident can be copied together with its pages.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use super::{ArchivedIncidents, Change, Configuration, IncidentCopy, SyncPoint, merge, numbers};
use crate::command::{Command, Operation, Rejection};
use crate::decide::command::execute_for;
use crate::decide::draft::Draft;
use crate::decide::input::Input;
use crate::decide::paging::{escalation, outcomes, page};
use crate::decide::{Decision, decide_within};
use crate::evolve::change_incident;
use crate::fact::{Fact, FactName};
use crate::id::{IncidentNumber, UserId};
use crate::incident::action::{ActionKind, LastAction};
use crate::incident::{LevelPage, PageId, PageState};
use crate::map_diff::changed_keys;
use crate::notification::reply::poll::Owner;
use crate::notify;
use crate::notify::input::Input as NotifyInput;
use crate::span::Span;
use crate::state::State;
use crate::system::activity::{Disruption, DisruptionKind};
use crate::system::budget::Budget;

/// A budget with which no timer fires.
const INPUTS_ONLY: Budget = Budget { facts: 0, ..Budget::FULL };

#[derive(Clone, Debug)]
pub struct LocalState {
    pub incidents: Arc<State>,
    pub notify: Arc<notify::state::State>,
    pub synced: SyncPoint,
    /// Later than `synced` if the configuration has come from a peer.
    configuration_synced: SyncPoint,
    archived: Arc<ArchivedIncidents>,
}

/// The result of a decision on a [`LocalState`].
pub struct Step {
    pub state: LocalState,
    pub changes: Vec<Change>,
    pub notify_facts: Vec<notify::Fact>,
}

/// Checks that an operation is possible without the database.
///
/// # Errors
/// Returns the reason why it is not.
pub fn check_operation(
    state: &State,
    user: Option<UserId>,
    operation: &Operation,
) -> Result<(), &'static str> {
    const NEEDS_DATABASE: &str =
        "the database is unavailable, so you can respond to incidents but cannot make this change";
    if !state.has_format_8() {
        return Err("the database is unavailable, and responding without it requires `pd store upgrade`");
    }
    match operation {
        Operation::UpdateIncidents(_)
        | Operation::Snooze { .. }
        | Operation::ResolveAlerts { .. }
        | Operation::CreateIncident(_)
        | Operation::SendPage(_)
        | Operation::AddNote { .. }
        | Operation::AddLink { .. }
        | Operation::RequestResponders { .. }
        | Operation::CancelResponders { .. }
        | Operation::ReplyToRequest { .. }
        | Operation::ChangeSubscribers { .. }
        | Operation::UpdateStatus { .. }
        | Operation::RateIncident { .. }
        | Operation::Answer { .. }
        | Operation::ReceiveAnswer(_)
        | Operation::ReportUndelivered { .. }
        | Operation::ChangeConsent { .. } => Ok(()),
        Operation::Undo => {
            let last = user.and_then(|user| state.last_actions.get(&user));
            let needs_database =
                last.is_some_and(|action| action.cover.is_some() || action.what == ActionKind::Merge);
            if needs_database { Err(NEEDS_DATABASE) } else { Ok(()) }
        }
        _ => Err(NEEDS_DATABASE),
    }
}

/// Whether the command is about something that this state does not have.
pub fn refers_to_unknown(state: &State, command: &Command) -> bool {
    let mut draft = Draft::new(state, command.accepted_at);
    matches!(execute_for(&mut draft, command.actor, &command.operation), Err(Rejection::NotFound { .. }))
}

/// Lets a notify state read the facts that were on their way to it when the database failed.
///
/// Escalation pages are left to [`LocalState::resume_pages`], because the incident knows whether they were sent.
pub fn catch_up_notify(
    state: &Arc<notify::state::State>,
    mut unread: Vec<Fact>,
    now: Timestamp,
) -> Arc<notify::state::State> {
    unread.retain(|fact| !matches!(fact, Fact::UserPaged(paged) if paged.purpose.escalates()));
    if unread.is_empty() {
        return Arc::clone(state);
    }
    let inputs: Vec<_> = unread.into_iter().map(NotifyInput::Incidents).collect();
    Arc::new(notify::decide::decide_within(state, &inputs, now, INPUTS_ONLY).state)
}

impl LocalState {
    pub fn new(incidents: Arc<State>, notify: Arc<notify::state::State>, synced: SyncPoint) -> Self {
        Self { incidents, notify, synced, configuration_synced: synced, archived: Arc::default() }
    }

    /// Prepares the last known state for use without the database.
    #[must_use]
    pub fn detach(&self, node: &str, now: Timestamp, random: u64) -> Self {
        let mut incidents = State::clone(&self.incidents);
        incidents.outages.local = Some(numbers::for_outage(&incidents, node));
        incidents.outages.message_gap = Some(Span { start: self.synced.at, end: now });
        // Receivers deduplicate by ID, and servers cannot share a counter now. Each one starts at its own offset.
        incidents.pages_total = local_page_count(now, random & 0xfff0_0000);
        incidents.conversations.notes = self.notify.message_notes;
        // Messages that are not about an incident wait for the database, which would otherwise repeat them.
        incidents.shift_timers.clear();
        let mut notify = notify::state::State::clone(&self.notify);
        // The notify stage may have read further than the incidents stage, which will decide those pages again.
        let last_decided = (self.incidents.epoch(), self.incidents.pages_total);
        let undecided = self.notify.pages.keys().copied().filter(|id| (id.epoch(), id.n()) > last_decided);
        for page in self.notify.pages_of(None).chain(undecided) {
            notify::transfer::remove_page(&mut notify, page);
        }
        (notify.format, notify.epoch) = (incidents.format, incidents.epoch());
        Self::new(Arc::new(incidents), Arc::new(notify), self.synced)
    }

    /// Keeps new incidents from taking the numbers of changes that have yet to be merged.
    pub fn skip_numbers_of(&mut self, changes: &[Change]) {
        let numbers = changes.iter().filter_map(Change::incident).map(|incident| incident.number.get());
        let state = Arc::make_mut(&mut self.incidents);
        let skipped = numbers.max().unwrap_or(0).saturating_sub(state.incidents_total);
        state.incidents_total += skipped;
        state.outages.skipped_numbers += skipped;
    }

    /// Records that the server was not running, so that heartbeats get more time.
    pub fn note_downtime(&mut self, span: Span) {
        let disruption = Disruption { span, node: "".into(), kind: DisruptionKind::Stalled };
        Arc::make_mut(&mut self.incidents).ledger.add_disruption(&disruption);
    }

    /// Lets this process poll every provider for replies.
    pub fn assign_polls(&mut self, process: Uuid, since: Timestamp) {
        for (provider, mut poll) in self.incidents.polls.clone() {
            if poll.owning_process() != Some(process) {
                poll.owner = Some(Owner { process, since });
                Arc::make_mut(&mut self.incidents).polls.insert(provider, poll);
            }
        }
    }

    /// Decides inputs. Timers fire only on the server that is paging.
    pub fn decide(
        &self,
        inputs: &[Input],
        notify_inputs: &[NotifyInput],
        now: Timestamp,
        is_paging: bool,
    ) -> Step {
        let budget = if is_paging { Budget::FULL } else { INPUTS_ONLY };
        let decision = decide_within(&self.incidents, inputs, now, budget);
        let mut step = self.exchange_facts(decision, notify_inputs.to_vec(), now, budget);
        for number in step.state.incidents_changed_since(self) {
            // Not every change shows in the timeline, so `updated_at` has to tell which copy is newer.
            let before = self.incidents.incidents.get(&number).map_or(now, |incident| incident.updated_at);
            let at = now.max(before.plus(Duration::from_millis(1)));
            change_incident(Arc::make_mut(&mut step.state.incidents), number, at, |_| ());
        }
        let actions = &step.state.incidents.last_actions;
        for user in changed_keys(&self.incidents.last_actions, actions) {
            step.changes.extend(actions.get(&user).cloned().map(Change::Action));
        }
        step.with_incidents_changed_since(self)
    }

    /// Applies a change that a peer or an earlier process made.
    pub fn merge(&self, change: &Change, now: Timestamp) -> Step {
        match change {
            Change::Action(action) => return self.merge_action(action),
            Change::Archived(archived) => return self.merge_archived(archived, now),
            Change::Configuration(configuration) => return self.merge_configuration(configuration, now),
            _ if self.is_archived(change) => return self.unchanged(),
            _ => {}
        }
        // Webhook events are sent in order of ID, so later ones must sort after the peer's.
        let mut incidents = State::clone(&self.incidents);
        incidents.pages_total = incidents.pages_total.max(local_page_count(now, incidents.pages_total));
        let decision = merge(&incidents, change, &[], now);
        self.exchange_facts(decision, Vec::new(), now, INPUTS_ONLY).with_incidents_changed_since(self)
    }

    /// Whether the change is about an archived incident, so that only the database can merge it.
    pub fn is_archived(&self, change: &Change) -> bool {
        change.incident().is_some_and(|incident| self.archived.contains(incident))
    }

    fn merge_configuration(&self, configuration: &Arc<Configuration>, now: Timestamp) -> Step {
        let synced = configuration.synced;
        if !synced.has_newer_configuration_than(self.configuration_synced) {
            return self.unchanged();
        }
        let decision = configuration.apply_to(&self.incidents, now);
        let updated = Self {
            incidents: Arc::new(decision.state.clone()),
            // If the time could go back, three servers might pass their copies around forever.
            configuration_synced: SyncPoint { at: synced.at.max(self.configuration_synced.at), ..synced },
            ..self.clone()
        };
        let mut step = updated.exchange_facts(decision, Vec::new(), now, INPUTS_ONLY);
        step.changes.push(Change::Configuration(Arc::clone(configuration)));
        step
    }

    fn merge_archived(&self, archived: &Arc<ArchivedIncidents>, now: Timestamp) -> Step {
        if !archived.is_newer_than(&self.archived) {
            return self.unchanged();
        }
        let decision = archived.remove_from(self, now);
        let mut step = self.exchange_facts(decision, Vec::new(), now, INPUTS_ONLY);
        step.state.archived = Arc::clone(archived);
        step.changes.push(Change::Archived(Arc::clone(archived)));
        step.with_incidents_changed_since(self)
    }

    fn merge_action(&self, action: &Arc<LastAction>) -> Step {
        let mut step = self.unchanged();
        if self.incidents.last_actions.get(&action.by).is_none_or(|ours| ours.at < action.at) {
            Arc::make_mut(&mut step.state.incidents).last_actions.insert(action.by, Arc::clone(action));
            step.changes.push(Change::Action(Arc::clone(action)));
        }
        step
    }

    /// Records the pages that only the notify stage knows to have arrived. A peer that has read less of that stage's
    /// journal would send them again.
    pub fn settle_reached_pages(&self, now: Timestamp) -> Step {
        let mut draft = Draft::new(&self.incidents, now);
        for (number, pending) in self.pending_pages().filter(|(_, pending)| self.has_reached(pending.id)) {
            outcomes::settle_page(&mut draft, number, pending.id, true);
        }
        self.exchange_facts(draft.finish(), Vec::new(), now, INPUTS_ONLY).with_incidents_changed_since(self)
    }

    /// Completes the pages that were on their way from one stage to the other when the database failed.
    pub fn resume_pages(&self, now: Timestamp) -> Step {
        let mut draft = Draft::new(&self.incidents, now);
        for (number, pending) in self.pending_pages() {
            let has_reached = self.has_reached(pending.id);
            match self.notify.pages.get(&pending.id) {
                Some(page) if !page.settled => continue,
                None if !has_reached => page::resume(&mut draft, number, std::slice::from_ref(pending)),
                Some(_) | None => {}
            }
            outcomes::settle_page(&mut draft, number, pending.id, has_reached);
        }
        page::decide(&mut draft);
        self.exchange_facts(draft.finish(), Vec::new(), now, INPUTS_ONLY).with_incidents_changed_since(self)
    }

    /// Returns the escalation pages whose results the incidents do not have.
    fn pending_pages(&self) -> impl Iterator<Item = (IncidentNumber, &LevelPage)> {
        let triggered =
            self.incidents.incidents.values().filter(|incident| escalation::is_triggered(incident));
        triggered
            .flat_map(|incident| incident.escalation.pages.iter().map(|page| (incident.number, page)))
            .filter(|(_, page)| page.state == PageState::Pending)
    }

    fn has_reached(&self, id: PageId) -> bool {
        match self.notify.pages.get(&id) {
            Some(page) => page.settled && page.reached,
            None => self.notify.recently_reached.contains(&id),
        }
    }

    /// Whether this server or one of its peers had loaded the database's incidents before the outage.
    pub fn has_stored_incidents(&self) -> bool {
        *self.archived != ArchivedIncidents::default()
    }

    pub fn copy_of(&self, number: IncidentNumber) -> Option<Change> {
        let incident = Arc::clone(self.incidents.incidents.get(&number)?);
        Some(Change::Incident(IncidentCopy {
            incident,
            pages: notify::transfer::open_pages(&self.notify, number),
        }))
    }

    fn unchanged(&self) -> Step {
        Step { state: self.clone(), changes: Vec::new(), notify_facts: Vec::new() }
    }

    fn exchange_facts(
        &self,
        mut decision: Decision,
        mut inputs: Vec<NotifyInput>,
        now: Timestamp,
        budget: Budget,
    ) -> Step {
        let mut step = self.unchanged();
        loop {
            let Decision { facts, state } = decision;
            step.changes.extend(facts.iter().filter_map(|fact| Change::of_fact(&state, fact)));
            if !facts.is_empty() {
                step.state.incidents = Arc::new(state);
            }
            let concerns_notify = |fact: &Fact| FactName::from(fact).concerns_notify();
            inputs.extend(facts.into_iter().filter(concerns_notify).map(NotifyInput::Incidents));

            let notified =
                notify::decide::decide_within(&step.state.notify, &std::mem::take(&mut inputs), now, budget);
            step.state.notify = Arc::new(notified.state);
            let outcomes =
                notified.facts.iter().filter(|fact| notify::FactName::from(*fact).concerns_incidents());
            let outcomes: Vec<_> = outcomes.cloned().map(Input::Notify).collect();
            step.notify_facts.extend(notified.facts);
            if outcomes.is_empty() {
                return step;
            }
            decision = decide_within(&step.state.incidents, &outcomes, now, budget);
        }
    }

    pub(super) fn incidents_changed_since(&self, old: &Self) -> BTreeSet<IncidentNumber> {
        let notifications = changed_keys(&old.notify.notifications, &self.notify.notifications);
        let pages =
            changed_keys(&old.notify.pages, &self.notify.pages).chain(notifications.map(|id| id.page()));
        pages
            .filter_map(|id| self.notify.pages.get(&id).or(old.notify.pages.get(&id))?.number)
            .chain(changed_keys(&old.incidents.incidents, &self.incidents.incidents))
            .collect()
    }
}

impl Step {
    fn with_incidents_changed_since(mut self, old: &LocalState) -> Self {
        let numbers = self.state.incidents_changed_since(old);
        self.changes.extend(numbers.into_iter().filter_map(|number| self.state.copy_of(number)));
        self
    }
}

/// Returns a page counter with the time in its upper half, and the server's own count in its lower half.
fn local_page_count(now: Timestamp, count: u64) -> u64 {
    let seconds = now.as_millis().unsigned_abs() / 1000;
    (seconds << 32) | (count & 0xffff_ffff)
}
