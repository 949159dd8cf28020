//! Applies a change from a server's local state. That server has already paged and posted about it, so a merge
//! notifies someone only if it reveals something that neither side knew.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::reconcile::{OverruledEvent, Reconciled, reconcile};
use super::{Change, IncidentCopy, duplicates, heartbeats, reopening};
use crate::access::actor::Agent;
use crate::command::{CommandOutput, CommandResult};
use crate::decide::Decision;
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::notifications::{information, publish};
use crate::decide::paging::{escalation, hold, page};
use crate::decide::services::heartbeat_pings;
use crate::fact::Fact;
use crate::id::{AlertPosition, ContactMethodId, IncidentNumber, UserId};
use crate::incident::patch::IncidentPatch;
use crate::incident::{Alert, Hold, HoldReason, Incident, LogEntry, PageId, PageState, ResolveReason};
use crate::notification::progress::{OpenPage, PageTransfer, ReplacedPages};
use crate::notification::purpose::Purpose;
use crate::notification::reply::conversation::{Delivery, MessageNote, SentMessage};
use crate::state::{CommandRecord, State};
use crate::system::outage::HandledTriggers;
use crate::user::consent::ConsentChange;

/// Maximum number of pages in one fact.
const PAGES_PER_FACT: usize = 8;

/// Decides a change without firing any timers. `archived` has the related incidents that have left the state: the one
/// with the change's number, and those that share its alerts.
pub fn merge(state: &State, change: &Change, archived: &[Incident], now: Timestamp) -> Decision {
    let mut draft = Draft::new(state, now);
    match change {
        Change::Incident(copy) => merge_incident(&mut draft, copy, archived),
        Change::Heartbeat(id, beat) => {
            heartbeats::merge(&mut draft, *id, beat);
            information::decide(&mut draft, state);
            publish::decide(&mut draft, state);
        }
        Change::Message(user, message) => merge_message(&mut draft, *user, message),
        Change::Consent(user, method, consent) => merge_consent(&mut draft, *user, *method, *consent),
        // Only `LocalState::merge` applies these.
        Change::Action(_) | Change::Archived(_) | Change::Configuration(_) => {}
        Change::Reply(reply) => {
            if !state.conversations.replies_from(reply.result.user).any(|known| known == reply) {
                draft.emit(Fact::AnswerDecided(Arc::clone(reply)));
            }
        }
        Change::Command(record, result) => {
            merge_command(&mut draft, record, result);
            information::decide(&mut draft, state);
            publish::decide(&mut draft, state);
        }
    }
    draft.finish()
}

fn merge_incident(draft: &mut Draft, copy: &IncidentCopy, archived: &[Incident]) {
    // If the service has been deleted, the replay quarantines the incident's triggers, which pages the last resort.
    if !draft.state.services.contains_key(&copy.incident.service) {
        return;
    }
    let number = number_for(draft, &copy.incident, archived);
    let mut theirs = Incident { number, ..Incident::clone(&copy.incident) };
    let live = draft.incident(number).cloned();
    let ours = live.as_deref().or(archived.iter().find(|archived| archived.number == number));
    if let Some(ours) = ours.filter(|ours| ours.is_open()) {
        if duplicates::is_opposite_merge(&draft.state, &theirs)
            || duplicates::overlooks_response(&draft.state, ours, &theirs)
        {
            return duplicates::copy_responses(draft, ours, &theirs);
        }
        duplicates::take_back_stranded_alerts(&draft.state, &mut theirs);
    }
    let mut result = reconcile(ours, &theirs);
    drop_taken_group_keys(&draft.state, &mut result.incident);
    remember_triggers(draft, ours, &theirs, &result);
    if ours == Some(&result.incident) {
        return;
    }
    let overlapping = duplicates::find(&draft.state, &result.incident);
    let transfers = transfer_pages(draft, &mut result, &copy.pages);
    let was_archived = ours.is_some() && live.is_none();
    store(draft, result.incident, transfers, was_archived);
    forget_earlier_actions(draft, &result.added);

    let mut announced = draft.state.clone();
    for response in &result.responses {
        reopening::restore_response(draft, number, response);
    }
    if let Some(reopening) = &result.reopening {
        // The last thing that subscribers and team channels have heard is the resolve.
        if let Some(incident) = announced.incidents.get_mut(&number) {
            Arc::make_mut(incident).status = reopening.overruled_status.clone();
        }
        reopening::apply(draft, number, reopening);
    }
    let is_newly_reopened = result.reopening.is_some()
        || draft.incident(number).is_some_and(|merged| reopening::is_unannounced(merged, ours, &theirs));
    let is_status_outdated = !result.responses.is_empty()
        || result.overruled_event.is_some_and(|event| may_arrive_last(event, &copy.pages));
    if is_status_outdated && !is_newly_reopened {
        publish::repeat_status(draft, number);
    }
    resolve_if_no_alert_is_open(draft, number);
    heartbeats::resolve_if_deleted(draft, number);
    heartbeat_pings::rearm_if_resolved(draft, number);
    duplicates::settle(draft, &theirs, &result.added, &overlapping, archived);
    release_if_window_changed(draft, number);
    page::decide(draft);
    information::decide(draft, &announced);
    publish::decide(draft, &announced);
    if is_newly_reopened {
        reopening::announce_if_still_acknowledged(draft, number);
    }
}

/// A large incident may be split across entries. Its pages go with the first patch, which sets their IDs.
fn store(draft: &mut Draft, incident: Incident, transfers: Vec<PageTransfer>, was_archived: bool) {
    let patches = IncidentPatch::between(draft.incident(incident.number).map(Arc::as_ref), incident);
    let mut patches = patches
        .into_iter()
        .map(|patch| Fact::IncidentPatched(Box::new(IncidentPatch { was_archived, ..patch })));
    let transfers = transfers.into_iter().map(|transfer| Fact::PagesTransferred(Box::new(transfer)));
    for fact in patches.next().into_iter().chain(transfers).chain(patches) {
        draft.emit(fact);
    }
}

fn may_arrive_last(event: OverruledEvent, their_pages: &[OpenPage]) -> bool {
    match event {
        OverruledEvent::Latest => true,
        // While a subscriber is failing, the two sides' retries reach it in any order.
        OverruledEvent::Earlier => {
            their_pages.iter().any(|open| matches!(open.page.purpose, Purpose::Event(_)))
        }
    }
}

/// A group key belongs to one open incident, so the incident that has it on our side keeps it.
fn drop_taken_group_keys(state: &State, incident: &mut Incident) {
    let (number, service, is_open) = (incident.number, incident.service, incident.is_open());
    let Some(group) = incident.group.as_mut().filter(|_| is_open) else { return };
    group.keys.retain(|key| state.groups.get(&(service, key.clone())).is_none_or(|holder| *holder == number));
    if group.keys.is_empty() {
        incident.group = None;
    }
}

/// Returns the incident's own number, unless another incident has it. That takes a restore from a backup, or two
/// servers that share a reservation.
fn number_for(draft: &Draft, theirs: &Incident, archived: &[Incident]) -> IncidentNumber {
    let is_same = |ours: &Incident| {
        (ours.created_at, ours.service, ours.key()) == (theirs.created_at, theirs.service, theirs.key())
    };
    let archived = archived.iter().find(|archived| archived.number == theirs.number);
    let holder = draft.incident(theirs.number).map(Arc::as_ref).or(archived);
    if holder.is_none_or(|ours| (ours.created_at, ours.service) == (theirs.created_at, theirs.service)) {
        return theirs.number;
    }
    let renumbered = draft.state.incidents.values().rfind(|ours| is_same(ours));
    renumbered.map_or_else(|| draft.next_incident_number(), |ours| ours.number)
}

fn remember_triggers(draft: &mut Draft, ours: Option<&Incident>, theirs: &Incident, result: &Reconciled) {
    for (alert, index) in theirs.alerts.iter().zip(&result.alert_indexes) {
        let Some(index) = index.filter(|_| !duplicates::is_stranded(&draft.state, alert)) else { continue };
        let merged = &result.incident.alerts[index as usize];
        if duplicates::is_stranded(&draft.state, merged) {
            continue;
        }
        let before = ours.and_then(|ours| ours.alerts.get(index as usize));
        let position = AlertPosition { number: theirs.number, index };
        let key = (alert.integration, alert.dedup_key.clone(), theirs.number, index);
        let known = draft.state.outages.triggers.get(&key).cloned();
        let added = merged.events - before.map_or(0, |before| before.events);
        let latest_at = alert.latest_at.min(merged.latest_at);
        let first_at = alert.created_at.min(merged.created_at);
        let covers_them =
            |known: &HandledTriggers| known.first_at <= first_at && latest_at <= known.latest_at;
        let was_known = known.as_ref().map_or(before == Some(alert), covers_them);
        if added == 0 && was_known {
            continue;
        }
        draft.emit(Fact::TriggersHandled(Box::new(HandledTriggers {
            integration: alert.integration,
            dedup_key: alert.dedup_key.clone(),
            alert: position,
            first_at: known.as_ref().map_or(first_at, |known| known.first_at.min(first_at)),
            latest_at: known.as_ref().map_or(latest_at, |known| known.latest_at.max(latest_at)),
            pending: known.as_ref().map_or(0, |known| known.pending) + added,
            // The state tracks the latest of these times, so a slower clock must not set one back.
            merged_at: known.map_or(draft.now, |known| known.merged_at.max(draft.now)),
        })));
    }
}

/// Selects the other side's pages that this side continues, and gives them IDs that are valid here.
fn transfer_pages(draft: &Draft, result: &mut Reconciled, pages: &[OpenPage]) -> Vec<PageTransfer> {
    let mut pages_total = draft.state.pages_total;
    let mut new_ids = BTreeMap::new();
    let mut renumber = |id: PageId, is_settled: bool| {
        // The database may still hold an outdated result for a settled page, which must not apply to it.
        let is_known = id.n() <= draft.state.pages_total && !is_settled;
        let keeps_id = id.epoch() == draft.state.epoch() && (is_known || draft.state.outages.is_local());
        *new_ids.entry(id).or_insert_with(|| {
            pages_total += u64::from(!keeps_id);
            if keeps_id { id } else { PageId::new(draft.state.epoch(), pages_total) }
        })
    };
    let replaces = result.replaced_pages;
    let is_continued = |open: &&OpenPage| {
        let caused_at = match open.page.purpose {
            Purpose::Event(event) => event.at.unwrap_or(open.page.at),
            _ => open.page.at,
        };
        let has_new_cause = result.added.iter().any(|entry| entry.at == caused_at);
        replaces.includes(open.page.purpose) || (has_new_cause && !open.page.purpose.escalates())
    };
    let mut pages: Vec<_> = pages.iter().filter(is_continued).cloned().collect();
    for open in &mut pages {
        let id = renumber(open.id, open.page.settled);
        if id != open.id {
            open.page.original_id.get_or_insert(open.id);
            open.id = id;
        }
        open.page.number = Some(result.incident.number);
    }
    if replaces != ReplacedPages::None {
        for page in &mut result.incident.escalation.pages {
            page.id = renumber(page.id, page.state != PageState::Pending);
        }
    }
    if mutants::is(Mutant::PagesNotTransferred) {
        pages.clear();
    }
    let number = result.incident.number;
    let mut continued: Vec<_> = pages.iter().map(|open| open.id).collect();
    // Their notify stage may not have read a page before the outage. Ours is then the only copy.
    for page in &result.incident.escalation.pages {
        if page.state == PageState::Pending
            && escalation::is_triggered(&result.incident)
            && !continued.contains(&page.id)
        {
            continued.push(page.id);
        }
    }
    let removal = PageTransfer { number, replaces, continued, pages: Vec::new(), pages_total };
    let addition = |pages: &[OpenPage]| PageTransfer {
        replaces: ReplacedPages::None,
        continued: Vec::new(),
        pages: pages.to_vec(),
        ..removal
    };
    let additions: Vec<_> = pages.chunks(PAGES_PER_FACT).map(addition).collect();
    (replaces != ReplacedPages::None).then_some(removal).into_iter().chain(additions).collect()
}

/// Keeps an undo from reverting an action that is no longer the user's last one.
fn forget_earlier_actions(draft: &mut Draft, added: &[LogEntry]) {
    for entry in added {
        let last = entry.agent.user().and_then(|user| draft.state.last_actions.get(&user));
        if let Some(by) = last.filter(|action| action.at < entry.at).map(|action| action.by) {
            draft.emit(Fact::ActionUndone { by, at: draft.now });
        }
    }
}

/// Resolves an incident that the merge has left without an open alert, as when each side has resolved some.
fn resolve_if_no_alert_is_open(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    let is_resolved = |alert: &Alert| alert.resolved_at.is_some();
    if !incident.alerts.is_empty() && incident.alerts.iter().all(is_resolved) {
        events::resolve(draft, number, Agent::Service(incident.service), ResolveReason::AlertsResolved);
    }
}

/// The other side may have held the incident for a maintenance window that someone has since ended or changed.
fn release_if_window_changed(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    let Some(Hold { reason: HoldReason::Maintenance(id), until: Some(until) }) = incident.hold else {
        return;
    };
    let is_unchanged = draft
        .state
        .windows
        .get(&id)
        .is_some_and(|window| window.end == until && draft.state.window_covers(window, incident.service));
    // Timers have been frozen here, so a recurring window may not have moved to its current occurrence yet.
    let mut due_timers = draft.state.window_timers.iter().take_while(|(at, _)| *at <= draft.now);
    if until > draft.now && !is_unchanged && !due_timers.any(|(_, window)| *window == id) {
        hold::end(draft, number);
    }
}

fn merge_command(draft: &mut Draft, record: &CommandRecord, theirs: &CommandResult) {
    let CommandRecord { at, id, idempotency_key } = record.clone();
    let results = &draft.state.command_results;
    let is_known = results.contains_key(&id);
    // A client's retry through another server has a new ID.
    let ours = results
        .get(&id)
        .or_else(|| results.get(draft.state.idempotency_keys.get(idempotency_key.as_ref()?)?));
    if let Some(&CommandResult::Done(CommandOutput::Incident(ours))) = ours
        && let &CommandResult::Done(CommandOutput::Incident(theirs)) = theirs
    {
        duplicates::combine_requested(draft, ours, theirs);
    }
    if !is_known && !mutants::is(Mutant::CommandResultsNotMerged) {
        draft.emit(Fact::CommandJudged { id, at, idempotency_key, verdict: theirs.clone() });
    }
}

fn merge_message(draft: &mut Draft, user: UserId, theirs: &Arc<SentMessage>) {
    let progress = |message: &SentMessage| match message.delivery {
        Delivery::Unconfirmed => (message.at, 0),
        Delivery::Accepted(_) => (message.at, 1),
        Delivery::Undelivered(_) => (message.at, 2),
    };
    let state = &draft.state;
    let is_known = |ours: &Arc<SentMessage>| ours.id == theirs.id && progress(ours) >= progress(theirs);
    if state.users.contains_key(&user) && !state.conversations.messages_to(user).any(is_known) {
        let (n, epoch) = (state.conversations.notes, state.epoch());
        let note = MessageNote {
            n,
            epoch,
            user,
            ends: Vec::from_iter(theirs.id),
            message: Some(Arc::clone(theirs)),
        };
        draft.emit(Fact::MessageNoted(Box::new(note)));
    }
}

pub(super) fn merge_consent(draft: &mut Draft, user: UserId, id: ContactMethodId, theirs: ConsentChange) {
    let Some(ours) = draft.state.users.get(&user).and_then(|user| user.contact_method(id)) else { return };
    if ours.health.consent.is_none_or(|known| known.at < theirs.at) {
        let mut method = Box::new(ours.clone());
        method.health.consent = Some(theirs);
        draft.emit(Fact::ContactMethodSet { user, method });
    }
}
