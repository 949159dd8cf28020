//! Changes to an incident that affect more than one field.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::index_keys::{self, change, remove_key};
use super::recent;
use super::timeline::{write, write_as_service};
use crate::access::actor::Agent;
use crate::event::EventAddress;
use crate::fact::{Close, RememberedClose};
use crate::id::{IncidentNumber, UserId};
use crate::incident::action::LastActor;
use crate::incident::opening::{Cause, IncidentOpened};
use crate::incident::{
    Acknowledgement, Assignment, Escalation, Incident, LevelPage, LogEntryKind, NotifyOutcome, PageState,
    ResolveReason, SnoozedResponse, Status, Timer, UnconfirmedDelivery,
};
use crate::notification::page::UserPaged;
use crate::state::State;

pub(super) fn open(state: &mut State, opened: &IncidentOpened) {
    super::outage::use_number(state, opened.number);
    let mut incident = Incident::new(opened);
    let (agent, alert) = match &opened.cause {
        Cause::Event { integration, .. } => (Agent::Integration(*integration), Some(0)),
        Cause::Request { by, .. } => (*by, None),
    };
    incident.status_changed_by = agent;
    write(&mut incident, opened.at, agent, LogEntryKind::Triggered { alert });
    index_keys::insert_incident(state, Arc::new(incident));
}

/// Resolves one alert. If `event` is set, the resolve event is also remembered, because an earlier trigger may
/// still be waiting to be processed.
pub(super) fn resolve_alert(
    state: &mut State,
    number: IncidentNumber,
    alert: u32,
    by: Agent,
    at: Timestamp,
    event: Option<Close>,
) {
    let mut closed = None;
    change(state, number, at, |incident| {
        let Some(known) = incident.alerts.get_mut(alert as usize) else { return };
        known.resolved_at.get_or_insert(at);
        closed = Some((known.integration, known.dedup_key.clone()));
        write(incident, at, by, LogEntryKind::AlertResolved { alert });
    });
    let Some(key) = closed else { return };
    if let Some(Close { accepted_at, address }) = event {
        let (integration, dedup_key) = key.clone();
        let close = RememberedClose { integration, dedup_key, resolves: true, accepted_at, address };
        recent::remember_close(state, &close);
    }
    if state.open_alerts.get(&key) == Some(&number) {
        state.open_alerts.remove(&key);
    }
}

pub(super) fn acknowledge(incident: &mut Incident, by: Agent, at: Timestamp) {
    if incident.status != Status::Acknowledged {
        set_status(incident, Status::Acknowledged, by, at);
    }
    incident.hold = None;
    incident.escalation.deferred = None;
    incident.escalation.report_wait = None;
    if !mutants::is(Mutant::TimerKeptAfterAck) {
        incident.escalation.next_at = None;
    }
    record_actor(incident, by, at);
    incident.acknowledgements.retain(|known| known.by != by);
    incident.acknowledgements.push(Acknowledgement { by, at });
    write(incident, at, by, LogEntryKind::Acknowledged);
}

pub(super) fn resolve(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    reason: ResolveReason,
    at: Timestamp,
) {
    remove_open_keys(state, number);
    let was_open = state.incidents.get(&number).is_some_and(|incident| incident.is_open());
    let has_format_8 = state.has_format_8();
    change(state, number, at, |incident| {
        let before_resolve = (has_format_8 && incident.snoozed).then(|| Box::new(snoozed_response(incident)));
        set_status(incident, Status::Resolved { at, reason }, by, at);
        for alert in &mut incident.alerts {
            alert.resolved_at.get_or_insert(at);
        }
        incident.hold = None;
        incident.group = None;
        incident.assignments.clear();
        end_acknowledgement(incident);
        record_actor(incident, by, at);
        incident.auto_resolve_at = None;
        incident.urgency_change = None;
        let Escalation { level, round, exhausted, .. } = incident.escalation;
        incident.escalation = Escalation { level, round, exhausted, before_resolve, ..Escalation::default() };
        write(incident, at, by, LogEntryKind::Resolved { reason });
    });
    if was_open && let Some(incident) = state.incidents.get(&number).cloned() {
        index_keys::index_closed(state, &incident);
    }
}

fn snoozed_response(incident: &Incident) -> SnoozedResponse {
    SnoozedResponse {
        assignments: incident.assignments.clone(),
        acknowledgements: incident.acknowledgements.clone(),
        hand_over_at: incident.hand_over_at,
        level: incident.escalation.level,
        paged: incident.escalation.paged.clone(),
        round: incident.escalation.round,
        by_hand: incident.escalation.by_hand,
    }
}

/// Restores the snooze that was active before the incident was resolved. This is not a user action, so the
/// acknowledgments keep their original times and no new acknowledgment is added to the timeline.
pub(super) fn resume_snooze(incident: &mut Incident, snoozed_by: Agent, until: Timestamp, at: Timestamp) {
    let Some(response) = incident.escalation.before_resolve.take() else { return };
    let SnoozedResponse { assignments, acknowledgements, hand_over_at, level, paged, round, by_hand } =
        *response;
    set_status(incident, Status::Acknowledged, Agent::Service(incident.service), at);
    incident.assignments = assignments;
    incident.acknowledgements = acknowledgements;
    incident.hand_over_at = hand_over_at;
    incident.escalation = Escalation { level, paged, round, by_hand, ..Escalation::default() };
    incident.unacknowledge_at = Some(until);
    incident.snoozed = true;
    write_as_service(incident, at, LogEntryKind::Snoozed { until, resumed_for: Some(snoozed_by) });
}

pub(super) fn end_acknowledgement(incident: &mut Incident) {
    incident.acknowledgements.clear();
    incident.unacknowledge_at = None;
    incident.snoozed = false;
    incident.remind_at = None;
    incident.hand_over_at = None;
}

/// Moves timers after the clock was set back. This is the only case in which `updated_at` can decrease.
pub(super) fn move_timers(
    state: &mut State,
    number: IncidentNumber,
    timers: &[(Timer, Timestamp)],
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        incident.updated_at = at;
        // The retry delay of an unreached incident is measured from this time.
        if let Some(acted) = &mut incident.acted {
            acted.at = acted.at.min(at);
        }
        for &(timer, due) in timers {
            match timer {
                Timer::AutoResolve => incident.auto_resolve_at = Some(due),
                Timer::Unacknowledge => incident.unacknowledge_at = Some(due),
                Timer::Escalate => incident.escalation.next_at = Some(due),
                Timer::Remind => incident.remind_at = Some(due),
                Timer::Page => incident.escalation.deferred.iter_mut().for_each(|paging| paging.since = due),
                Timer::Release => incident.hold.iter_mut().for_each(|hold| hold.until = Some(due)),
                Timer::EndReportWait => {
                    incident.escalation.report_wait.iter_mut().for_each(|wait| wait.until = due);
                }
                Timer::ChangeUrgency | Timer::HandOver => {}
            }
        }
    });
}

/// Records who last acted on the incident, and when.
pub(super) fn record_actor(incident: &mut Incident, by: Agent, at: Timestamp) {
    incident.acted = Some(LastActor { by, at });
}

pub(super) fn set_status(incident: &mut Incident, status: Status, by: Agent, at: Timestamp) {
    incident.status = status;
    incident.status_changed_at = at;
    incident.status_changed_by = by;
}

/// Removes the incident's keys from the indexes of open alerts and incidents, so that later triggers open a new
/// incident.
fn remove_open_keys(state: &mut State, number: IncidentNumber) {
    let Some(incident) = state.incidents.get(&number).filter(|incident| incident.is_open()) else { return };
    for alert in incident.alerts.iter().filter(|alert| alert.is_open()) {
        state.open_alerts.remove(&(alert.integration, alert.dedup_key.clone()));
    }
    if let Some(key) = &incident.incident_key {
        state.open_keys.remove(&(incident.service, key.clone()));
    }
    for key in incident.group.iter().flat_map(|group| &group.keys) {
        remove_key(&mut state.groups, &(incident.service, key.clone()), number);
    }
}

/// Assigns the incident to `users`. If `users` is empty, for example because no one is on call at a level, the
/// assignment is unchanged.
pub(super) fn assign(incident: &mut Incident, users: &[UserId], at: Timestamp) {
    if !users.is_empty() {
        incident.assignments = users.iter().map(|user| Assignment { user: *user, at }).collect();
    }
}

pub(super) fn assign_manually(incident: &mut Incident, by: Agent, users: &[UserId], at: Timestamp) {
    incident.hold = None;
    let Escalation { level, round, .. } = incident.escalation;
    let unsure = std::mem::take(&mut incident.escalation.unsure);
    incident.escalation = Escalation { level, round, unsure, by_hand: true, ..Escalation::default() };
    record_actor(incident, by, at);
    assign(incident, users, at);
    write(incident, at, by, LogEntryKind::Assigned { users: users.to_vec() });
}

pub(super) fn record_page(state: &mut State, paged: &UserPaged) {
    state.pages_total = state.pages_total.max(paged.page.n());
    let Some(number) = paged.number else { return };
    change(state, number, paged.at, |incident| {
        if !paged.purpose.escalates() {
            return;
        }
        let user = paged.recipient.assume_user();
        incident.escalation.deferred = None;
        incident.escalation.pages.reserve_exact(1);
        incident.escalation.pages.push(LevelPage {
            id: paged.page,
            user,
            state: PageState::Pending,
            at: Some(paged.at),
        });
        if let Some(unsure) = incident.escalation.unsure.iter_mut().find(|known| known.user == user) {
            unsure.again = true;
        }
    });
}

/// Adds the user to the incident's unconfirmed deliveries if the outcome of their message is unknown.
pub(super) fn record_outcome(incident: &mut Incident, user: UserId, outcome: &NotifyOutcome) {
    let known = incident.escalation.unsure.iter().any(|known| known.user == user);
    if incident.is_open() && matches!(outcome, NotifyOutcome::Unknown { .. }) && !known {
        incident.escalation.unsure.push(UnconfirmedDelivery { user, again: false });
    }
}

/// Reopens the incident and one of its alerts. The other alerts stay resolved until they trigger again.
pub(super) fn reopen(
    incident: &mut Incident,
    alert: u32,
    by: Agent,
    trigger: (EventAddress, Timestamp),
    at: Timestamp,
) {
    set_status(incident, Status::Triggered, by, at);
    record_actor(incident, by, at);
    let before_resolve = incident.escalation.before_resolve.take();
    incident.escalation = Escalation { before_resolve, ..Escalation::default() };
    if let Some(known) = incident.alerts.get_mut(alert as usize) {
        known.resolved_at = None;
        known.events = known.events.saturating_add(1);
        (known.latest, known.latest_at) = trigger;
    }
    write(incident, at, by, LogEntryKind::Reopened { alert });
}
