//! Acknowledgments, including their timeouts, snoozes and reminders.

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::paging::{escalation, page};
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::incident::responder::ResponderReply;
use crate::incident::{Incident, Status, UnacknowledgeReason};
use crate::notification::purpose::Purpose;

/// Acknowledges an open incident, unless `by` has already acknowledged it. An active snooze keeps its end time. If
/// the user has a pending responder request, acknowledging also accepts the request.
pub(crate) fn acknowledge(draft: &mut Draft, number: IncidentNumber, by: Agent) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    if incident.status == Status::Acknowledged
        && incident.acknowledgements.iter().any(|existing| existing.by == by)
    {
        return;
    }
    let service = draft.state.services.get(&incident.service);
    let after = |wait: Option<std::time::Duration>| wait.map(|wait| draft.now.plus(wait));
    let (unacknowledge_at, remind_at) = if incident.snoozed {
        (incident.unacknowledge_at, None)
    } else {
        let timeout = service.and_then(|service| service.acknowledgement_timeout);
        (after(timeout), after(service.and_then(|service| service.reminder_interval)))
    };
    let hands_over = service.is_some_and(|service| service.hand_over) && !incident.escalation.by_hand;
    let hand_over_at =
        if hands_over { escalation::shift_end(&draft.state, &incident, draft.now) } else { None };
    draft.emit(Fact::IncidentAcknowledged {
        number,
        by,
        at: draft.now,
        unacknowledge_at,
        remind_at,
        hand_over_at,
    });
    accept_pending_request(draft, number, by);
}

/// Accepts the responder request that is waiting for this user's reply, if there is one.
pub(crate) fn accept_pending_request(draft: &mut Draft, number: IncidentNumber, by: Agent) {
    if let Agent::User(user) = by
        && let Some(incident) = draft.open_incident(number)
        && incident.reply_of(user) == Some(ResponderReply::Pending)
    {
        draft.emit(Fact::ResponderReplied { number, user, reply: ResponderReply::Joined, by, at: draft.now });
    }
}

/// Acknowledges an open incident and snoozes it.
pub(crate) fn snooze(draft: &mut Draft, number: IncidentNumber, by: Agent, until: Timestamp) {
    acknowledge(draft, number, by);
    if draft.open_incident(number).is_some() {
        draft.emit(Fact::IncidentSnoozed { number, by, until, at: draft.now });
    }
}

/// Ends an acknowledgment or snooze that has timed out.
pub(crate) fn time_out(draft: &mut Draft, number: IncidentNumber, by: Agent) {
    let snoozed = draft.open_incident(number).is_some_and(|incident| incident.snoozed);
    let reason = if snoozed { UnacknowledgeReason::SnoozeEnded } else { UnacknowledgeReason::Timeout };
    unacknowledge(draft, number, by, reason);
}

/// Ends the acknowledgment and pages again.
pub(crate) fn unacknowledge(
    draft: &mut Draft,
    number: IncidentNumber,
    by: Agent,
    reason: UnacknowledgeReason,
) {
    if end_acknowledgement(draft, number, by, reason) {
        escalation::page_again(draft, number, by);
    }
}

/// Ends the acknowledgment, and returns whether the incident was acknowledged. Paging is left to the caller.
pub(crate) fn end_acknowledgement(
    draft: &mut Draft,
    number: IncidentNumber,
    by: Agent,
    reason: UnacknowledgeReason,
) -> bool {
    let acknowledged =
        draft.open_incident(number).is_some_and(|incident| incident.status == Status::Acknowledged);
    if acknowledged {
        draft.emit(Fact::IncidentUnacknowledged { number, by, reason, at: draft.now });
    }
    acknowledged
}

/// Sends a reminder to the users who acknowledged the incident, or to the assignees if no user acknowledged it.
/// Restarts the reminder interval, unless the incident is snoozed.
pub(crate) fn remind(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    let mut users = acknowledgers(&incident);
    if users.is_empty() {
        users.extend(incident.assignments.iter().map(|assignment| assignment.user));
    }
    let service = draft.state.services.get(&incident.service);
    let interval = service.and_then(|service| service.reminder_interval);
    let next_at = incident.remind_at.and(interval).map(|interval| draft.now.plus(interval));
    draft.emit(Fact::AcknowledgersReminded { number, users: users.clone(), at: draft.now, next_at });
    for user in users {
        page::page_user(draft, number, user, Purpose::Reminder);
    }
}

pub(crate) fn acknowledgers(incident: &Incident) -> Vec<UserId> {
    let user = |by| if let Agent::User(user) = by { Some(user) } else { None };
    incident.acknowledgements.iter().filter_map(|ack| user(ack.by)).collect()
}
