//! Keeps an incident open that one side has resolved without knowing of the other side's alert.

use super::duplicates::{self, has_same_key};
use super::reconcile::{accepts_snooze, became_urgent, has_seen_resolve};
use super::timelines;
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::events::replay;
use crate::decide::incidents::acknowledgement;
use crate::decide::notifications::{information, publish};
use crate::decide::paging::escalation;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::fact::Fact;
use crate::id::{AlertPosition, IncidentNumber};
use crate::incident::action::ActionKind;
use crate::incident::{
    Alert, CancelReason, EscalateReason, Incident, LogEntry, LogEntryKind, ResolveReason, Status,
    UnacknowledgeReason,
};

/// One side has resolved the incident, but the other side has an alert that keeps it open.
pub(super) struct Reopening {
    alert: u32,
    cause: Cause,
    /// The status on the side that resolved the incident.
    pub(super) overruled_status: Status,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// The alert triggered after the resolve, or the responder who resolved the incident never saw it.
    NewTrigger,
    /// The alert had joined the group before the other alerts were resolved. With the database, the incident would
    /// never have closed.
    StillFiring,
    /// The other side only closed the incident as a duplicate, before the alert's latest trigger.
    Duplicate,
}

/// `alerts` are the combined alerts of both sides.
pub(super) fn find(ours: &Incident, theirs: &Incident, alerts: &[Alert]) -> Option<Reopening> {
    let (open, closed) = if ours.is_open() { (ours, theirs) } else { (theirs, ours) };
    if !open.is_open() || closed.is_open() || has_seen_resolve(open, closed.status_changed_at) {
        return None;
    }
    let has_moved_its_alerts = closed.duplicate_of().is_some() && !closed.alerts.iter().any(Alert::is_open);
    let open_alerts = || (0..).zip(alerts).filter(|(_, alert)| alert.is_open());
    let (alert, cause) = match open_alerts().find(|(_, alert)| was_still_firing(alert, closed)) {
        Some((index, _)) => (index, Cause::StillFiring),
        // Their new triggers are left to the replay.
        None if !ours.is_open() => return None,
        None if has_moved_its_alerts => (open_alerts().next()?.0, Cause::Duplicate),
        None => (open_alerts().next()?.0, Cause::NewTrigger),
    };
    Some(Reopening { alert, cause, overruled_status: closed.status.clone() })
}

/// If the incident stays open, returns what responders did on the side where it closed, as far as that still applies.
/// Closing an incident clears its acknowledgment, so only the timeline has it.
pub(super) fn responses_to_restore(
    (open, only_open): (&Incident, &[LogEntry]),
    (closed, only_closed): (&Incident, &[LogEntry]),
    reopening: Option<&Reopening>,
) -> Vec<LogEntry> {
    let is_new_problem = reopening.is_some_and(|reopening| reopening.cause == Cause::NewTrigger);
    if !open.is_open() || !has_closed_with_its_alerts(closed) || is_new_problem {
        return Vec::new();
    }
    if became_urgent(open, only_open, closed) {
        return Vec::new();
    }
    let last_intervention = timelines::last_intervention(only_open);
    let mut responses = timelines::final_responses(only_closed);
    responses.retain(|entry| {
        let survives_acknowledgment =
            matches!(entry.what, LogEntryKind::Snoozed { until, .. } if accepts_snooze(open, until));
        Some(entry.at) > last_intervention || survives_acknowledgment
    });
    responses
}

/// Whether the incident closed for lack of open alerts only because its side did not know this one.
pub(super) fn was_still_firing(alert: &Alert, closed: &Incident) -> bool {
    let is_same_alert = |known: &Alert| {
        has_same_key(known, alert)
            && known.resolved_at.is_none_or(|at| at.plus(CLOCK_SKEW_MAX) >= alert.created_at)
    };
    has_closed_with_its_alerts(closed)
        && alert.is_open()
        && closed.alerts.iter().any(|known| known.resolved_at > Some(alert.created_at.plus(CLOCK_SKEW_MAX)))
        && !closed.alerts.iter().any(is_same_alert)
}

fn has_closed_with_its_alerts(incident: &Incident) -> bool {
    matches!(incident.status, Status::Resolved { reason: ResolveReason::AlertsResolved, .. })
}

/// Records that a resolve was overruled, and pages if nobody would otherwise respond to the open alert.
pub(super) fn apply(draft: &mut Draft, number: IncidentNumber, reopening: &Reopening) {
    let position = AlertPosition { number, index: reopening.alert };
    let Some((incident, alert)) = draft.state.alert(position) else { return };
    let by = match reopening.cause {
        Cause::NewTrigger => Agent::Integration(alert.integration),
        Cause::StillFiring | Cause::Duplicate => Agent::Service(incident.service),
    };
    let is_paging = escalation::is_triggered(incident) && incident.hold.is_none();
    let mut reopened = Incident::clone(incident);
    let what = LogEntryKind::Reopened { alert: position.index };
    reopened.timeline.push(LogEntry { at: draft.now, agent: by, what });
    duplicates::replace(draft, reopened);
    match reopening.cause {
        // Whoever resolved the incident believes that it is over, so the next level's timer is not enough.
        Cause::NewTrigger if is_paging => {
            draft.emit(Fact::PagesRecalled { number, reason: CancelReason::Resolved, at: draft.now });
            escalation::enter_level(draft, number, 1, 0, EscalateReason::Reopened, by);
        }
        Cause::NewTrigger => replay::page_again(draft, position, UnacknowledgeReason::FiredAgain),
        Cause::StillFiring if is_paging => {
            replay::page_again(draft, position, UnacknowledgeReason::FiredAgain)
        }
        Cause::StillFiring | Cause::Duplicate => {}
    }
}

/// Applies a response that is already in the timeline.
pub(super) fn restore_response(draft: &mut Draft, number: IncidentNumber, response: &LogEntry) {
    let Some(before) = draft.incident(number).cloned() else { return };
    match response.what {
        LogEntryKind::Acknowledged => acknowledgement::acknowledge(draft, number, response.agent),
        LogEntryKind::Snoozed { until, .. } => acknowledgement::snooze(draft, number, response.agent, until),
        LogEntryKind::Unacknowledged { reason } => {
            return acknowledgement::unacknowledge(draft, number, response.agent, reason);
        }
        LogEntryKind::Undone { what: ActionKind::Acknowledge | ActionKind::Snooze } => {
            return acknowledgement::unacknowledge(
                draft,
                number,
                response.agent,
                UnacknowledgeReason::Requested,
            );
        }
        _ => return,
    }
    let Some(after) = draft.incident(number) else { return };
    let mut restored = Incident { timeline: before.timeline.clone(), ..Incident::clone(after) };
    restored.status_changed_at = response.at.max(before.status_changed_at);
    for acknowledgment in &mut restored.acknowledgements {
        acknowledgment.at = acknowledgment.at.min(restored.status_changed_at);
    }
    duplicates::replace(draft, restored);
}

/// Whether the merge has combined one side's reopening with the other side's earlier acknowledgment.
pub(super) fn is_unannounced(merged: &Incident, ours: Option<&Incident>, theirs: &Incident) -> bool {
    was_acknowledged_before_reopening(merged)
        && !ours.into_iter().chain([theirs]).any(was_acknowledged_before_reopening)
}

fn was_acknowledged_before_reopening(incident: &Incident) -> bool {
    let is_later_reopening = |entry: &LogEntry| {
        matches!(entry.what, LogEntryKind::Reopened { .. }) && entry.at > incident.status_changed_at
    };
    incident.status == Status::Acknowledged && incident.timeline.iter().any(is_later_reopening)
}

/// An incident that reopens as acknowledged pages nobody, so its assignees may still believe that it is over. Webhook
/// subscribers would take it for triggered.
pub(super) fn announce_if_still_acknowledged(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.incident(number).cloned() else { return };
    if incident.status == Status::Acknowledged {
        information::announce_reopening_to_assignees(draft, &incident);
        publish::repeat_status(draft, number);
    }
}
