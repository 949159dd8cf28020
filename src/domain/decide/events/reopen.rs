//! Reopens an incident when a trigger follows soon after a resolve, if the service is configured to do so.

use pd_base::time::Timestamp;

use super::group::ALERTS_MAX;
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::incidents::acknowledgement;
use crate::event::{DedupKey, Event};
use crate::fact::Fact;
use crate::id::{IncidentNumber, IntegrationId};
use crate::incident::responder::ResponderReply;
use crate::incident::{Alert, Hold, Incident, LogEntryKind, Status};
use crate::service::Service;

/// Maximum number of snoozed incidents per service to search for a flapping alert, newest first. If the alert's
/// incident is not among them, the alert pages again.
const SNOOZED_SEARCH_MAX: usize = 64;

/// Reopens the alert's latest incident if it was resolved within the service's reopen window. Returns the incident
/// number and the alert's index in the incident. Paging is left to the caller.
pub(super) fn reopen(
    draft: &mut Draft,
    service: &Service,
    integration: IntegrationId,
    key: &DedupKey,
    event: &Event,
) -> Option<(IncidentNumber, u32)> {
    let (number, alert) = find_reopenable(draft, service, integration, key)?;
    let incident = draft.incident(number).filter(|_| draft.state.may_receive_alerts(number, service))?;
    let urgency_change = service.next_urgency_change(incident.urgency, draft.now);
    draft.emit(Fact::IncidentReopened {
        number,
        alert,
        by: Agent::Integration(integration),
        accepted_at: event.accepted_at,
        address: event.address,
        at: draft.now,
        auto_resolve_at: service.auto_resolve_timeout.map(|after| draft.now.plus(after)),
        urgency_change,
    });
    cancel_responder_requests(draft, number, Agent::Integration(integration));
    Some((number, alert))
}

/// Resumes the snooze of a newly reopened incident that was snoozed when the alert source resolved it. Returns
/// whether the snooze was resumed. `hold` is the hold that the incident would get otherwise.
pub(super) fn resume_snooze(draft: &mut Draft, number: IncidentNumber, hold: Option<&Hold>) -> bool {
    let Some(incident) = draft.incident(number) else { return false };
    let Some((by, until)) = interrupted_snooze(incident) else { return false };
    let response = incident.escalation.before_resolve.as_deref();
    let is_held_longer = hold.is_some_and(|hold| hold.until.is_none_or(|end| end >= until));
    let assignees = response.iter().flat_map(|response| &response.assignments);
    let mut users = assignees.map(|assignment| assignment.user).chain(by.user());
    let has_left = users.any(|user| !draft.state.users.contains_key(&user));
    if until <= draft.now || is_held_longer || has_left {
        return false;
    }
    let Some(response) = response else {
        // Before format 8, resolving an incident discards its acknowledgments and assignments, so the snooze can
        // only be restored by acknowledging again.
        acknowledgement::snooze(draft, number, by, until);
        return true;
    };
    let hands_over = response.hand_over_at.is_some();
    let at = draft.now;
    draft.emit(Fact::SnoozeResumed { number, snoozed_by: by, until, at });
    if hands_over {
        // The on-call user may have changed while the incident was resolved.
        draft.emit(Fact::HandOverPostponed { number, at, next_at: Some(at) });
    }
    true
}

/// Finds an open, snoozed incident in which this alert was recently resolved. A flapping alert rejoins that
/// incident, and is therefore still covered by the snooze.
pub(super) fn find_snoozed(
    draft: &Draft,
    service: &Service,
    integration: IntegrationId,
    dedup_key: &DedupKey,
) -> Option<IncidentNumber> {
    let within = service.reopen_within?;
    let has_flapped = |alert: &Alert| {
        let is_recent = alert.resolved_at.is_some_and(|at| draft.now.since(at) <= within);
        is_recent && has_key(alert, integration, dedup_key)
    };
    let bound = |number| (service.id, IncidentNumber::new(number));
    let newest = draft.state.snoozed_groups.range(bound(0)..=bound(u64::MAX)).rev().take(SNOOZED_SEARCH_MAX);
    newest
        .filter_map(|(_, number)| draft.open_incident(*number))
        .find(|incident| incident.alerts.len() < ALERTS_MAX && incident.alerts.iter().any(has_flapped))
        .map(|incident| incident.number)
}

/// Returns who snoozed the incident before it was last reopened, and until when. Returns `None` if anything may
/// have ended the snooze.
fn interrupted_snooze(incident: &Incident) -> Option<(Agent, Timestamp)> {
    let entries = incident.timeline.iter().rev();
    for entry in entries.skip_while(|entry| !matches!(entry.what, LogEntryKind::Reopened { .. })).skip(1) {
        match entry.what {
            LogEntryKind::Snoozed { until, resumed_for } => {
                return Some((resumed_for.unwrap_or(entry.agent), until));
            }
            // A user who resolves an incident expects to be paged if the problem recurs.
            LogEntryKind::Resolved { .. }
                if entry.agent.user().is_some() || entry.agent == Agent::Account =>
            {
                return None;
            }
            LogEntryKind::Unacknowledged { .. }
            | LogEntryKind::Escalated { .. }
            | LogEntryKind::Assigned { .. }
            | LogEntryKind::Reopened { .. }
            | LogEntryKind::Undone { .. }
            | LogEntryKind::Omitted { .. } => return None,
            _ => {}
        }
    }
    None
}

/// Cancels the responder requests that were made before the incident was resolved, so that a new request pages
/// those responders again instead of treating them as already involved.
fn cancel_responder_requests(draft: &mut Draft, number: IncidentNumber, by: Agent) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    for responder in incident.responders.iter().filter(|responder| responder.reply.is_active()) {
        draft.emit(Fact::ResponderReplied {
            number,
            user: responder.user,
            reply: ResponderReply::Cancelled,
            by,
            at: draft.now,
        });
    }
}

fn find_reopenable(
    draft: &Draft,
    service: &Service,
    integration: IntegrationId,
    dedup_key: &DedupKey,
) -> Option<(IncidentNumber, u32)> {
    let within = service.reopen_within?;
    let incident = draft.state.closed_incidents(integration, dedup_key).next_back()?;
    let Status::Resolved { at, .. } = incident.status else { return None };
    // A merge may have moved the alert to another service's incident. Do not reopen that incident.
    let recent = incident.service == service.id && draft.now.since(at) <= within;
    let alert = incident.alerts.iter().rposition(|alert| has_key(alert, integration, dedup_key))?;
    // Another incident with the same incident key may have been opened in the meantime.
    let taken = incident
        .incident_key
        .as_ref()
        .is_some_and(|key| draft.state.open_keys.contains_key(&(service.id, key.clone())));
    (recent && !taken).then_some((incident.number, u32::try_from(alert).ok()?))
}

/// Whether the alert has this integration and dedup key. The copy that a merge leaves behind never matches.
fn has_key(alert: &Alert, integration: IntegrationId, dedup_key: &DedupKey) -> bool {
    alert.moved.is_none() && alert.integration == integration && alert.dedup_key == *dedup_key
}
