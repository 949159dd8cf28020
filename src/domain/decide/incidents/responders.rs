//! Commands for responder requests.

use std::sync::Arc;

use super::{acknowledgement, lead};
use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::paging::{escalation, page};
use crate::fact::Fact;
use crate::id::{IncidentNumber, PolicyId, UserId};
use crate::incident::responder::{Responder, ResponderReply};
use crate::incident::{Incident, LogEntryKind, UnacknowledgeReason, UnreachedReason};
use crate::notification::purpose::Purpose;
use crate::user::User;

/// Maximum number of responders per incident.
pub(super) const RESPONDERS_MAX: usize = 100;
const REQUEST_MAX: usize = 1_000;

fn open_incident(draft: &Draft, number: IncidentNumber) -> Result<Arc<Incident>, Rejection> {
    let incident = check::incident(draft, number)?;
    if incident.is_open() { Ok(incident) } else { Err(Rejection::AlreadyResolved { number }) }
}

/// Requests additional responders. Skips users who already have a pending request or have joined.
pub(crate) fn request(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    message: &Arc<str>,
    users: &[UserId],
    policies: &[PolicyId],
) -> Result<CommandOutput, Rejection> {
    let incident = open_incident(draft, number)?;
    let mut requested: Vec<UserId> = Vec::new();
    let mut errors = Errors::default();
    errors.text("message", message, REQUEST_MAX);
    errors.unless(!users.is_empty() || !policies.is_empty(), || {
        "responder_request_targets cannot be empty: list users or escalation policies".to_owned()
    });
    for user in users {
        errors.exists::<User>(draft, "responder_request_targets", *user);
        requested.push(*user);
    }
    for id in policies {
        match draft
            .state
            .policies
            .get(id)
            .map(|policy| (policy, escalation::first_level_users(&draft.state, policy, draft.now)))
        {
            None => errors.add(format!("responder_request_targets: no escalation policy with ID {id}")),
            Some((policy, on_call)) if on_call.is_empty() => errors.add(format!(
                "responder_request_targets: nobody is on call for level 1 of escalation policy `{}`",
                policy.name
            )),
            Some((_, on_call)) => requested.extend(on_call),
        }
    }
    let is_active = |user: &UserId| {
        let existing = incident.responders.iter().find(|existing| existing.user == *user);
        existing.is_some_and(|responder| responder.reply.is_active())
    };
    let mut new_responders: Vec<UserId> = Vec::new();
    for user in requested {
        if !is_active(&user) && !new_responders.contains(&user) {
            new_responders.push(user);
        }
    }
    errors.unless(incident.responders.len() + new_responders.len() <= RESPONDERS_MAX, || {
        format!("an incident can have at most {RESPONDERS_MAX} requested responders")
    });
    errors.into_invalid()?;
    if new_responders.is_empty() {
        return Ok(CommandOutput::Changed);
    }
    let users = new_responders.clone();
    let message = message.clone();
    let at = draft.now;
    draft.emit(Fact::RespondersRequested { number, by, users, message, at });
    for user in new_responders {
        if !page::page_user(draft, number, user, Purpose::Responder) {
            let level = 0;
            let reason = UnreachedReason::NoContactMethod;
            draft.emit(Fact::NobodyReached { number, level, reason, at });
        }
    }
    Ok(CommandOutput::Changed)
}

/// Pages each of these responders who has not replied yet.
pub(super) fn page_pending(draft: &mut Draft, number: IncidentNumber, responders: &[Responder]) {
    for responder in responders {
        if responder.reply == ResponderReply::Pending {
            page::page_user(draft, number, responder.user, Purpose::Responder);
        }
    }
}

/// Cancels pending requests.
pub(crate) fn cancel(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    users: &[UserId],
) -> Result<CommandOutput, Rejection> {
    let incident = open_incident(draft, number)?;
    let was_requested = |user: &UserId| incident.responders.iter().any(|responder| responder.user == *user);
    if let Some(user) = users.iter().find(|user| !was_requested(user)) {
        return Err(check::not_found("responder", user));
    }
    let pending = incident.responders.iter().filter(|responder| responder.reply == ResponderReply::Pending);
    let selected = pending.filter(|responder| users.is_empty() || users.contains(&responder.user));
    for user in selected.map(|responder| responder.user) {
        draft.emit(Fact::ResponderReplied {
            number,
            user,
            reply: ResponderReply::Cancelled,
            by,
            at: draft.now,
        });
    }
    Ok(CommandOutput::Changed)
}

/// Cancels all pending responder requests for a user who is being deleted, so that nobody waits for that user to
/// join.
pub(crate) fn cancel_everywhere(draft: &mut Draft, user: UserId) {
    let is_awaited = |incident: &&Arc<Incident>| {
        incident.is_open()
            && incident
                .responders
                .iter()
                .any(|responder| responder.user == user && responder.reply == ResponderReply::Pending)
    };
    for number in
        Vec::from_iter(draft.state.incidents.values().filter(is_awaited).map(|incident| incident.number))
    {
        draft.emit(Fact::ResponderReplied {
            number,
            user,
            reply: ResponderReply::Cancelled,
            by: Agent::Account,
            at: draft.now,
        });
    }
}

/// Records a user's reply to a responder request that was sent to them. The user may change the reply later, even
/// after the request was canceled.
pub(crate) fn reply(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    joined: bool,
) -> Result<CommandOutput, Rejection> {
    let incident = open_incident(draft, number)?;
    let user = check::requester(by, "reply to a responder request")?;
    let reply = if joined { ResponderReply::Joined } else { ResponderReply::Declined };
    match incident.responders.iter().find(|responder| responder.user == user) {
        None => Err(check::invalid(format!(
            "you have no responder request for incident #{number}: ask its assignee to add you, or add yourself if you may respond to it"
        ))),
        Some(responder) if responder.reply == reply => Ok(CommandOutput::Changed),
        Some(responder) => {
            draft.emit(Fact::ResponderReplied { number, user, reply, by, at: draft.now });
            if !joined && incident.lead == Some(user) {
                lead::decline(draft, number, responder);
            }
            if !joined && draft.state.has_format_8() && is_abandoned_by(&incident, user) {
                acknowledgement::unacknowledge(draft, number, by, UnacknowledgeReason::Requested);
            }
            Ok(CommandOutput::Changed)
        }
    }
}

/// Whether the incident is silent only because of this responder, or of others who have already declined.
fn is_abandoned_by(incident: &Incident, user: UserId) -> bool {
    let has_left = |other| other == user || incident.reply_of(other) == Some(ResponderReply::Declined);
    let acknowledgers = acknowledgement::acknowledgers(incident);
    let last_snoozed_by = incident.timeline.iter().rev().find_map(|entry| match entry.what {
        LogEntryKind::Snoozed { resumed_for, .. } => Some(resumed_for.unwrap_or(entry.agent)),
        _ => None,
    });
    // If the snooze was trimmed from the timeline, it may have been theirs.
    let is_their_snooze = incident.snoozed && last_snoozed_by.is_none_or(|by| by == Agent::User(user));
    acknowledgers.contains(&user) && (is_their_snooze || acknowledgers.into_iter().all(has_left))
}
