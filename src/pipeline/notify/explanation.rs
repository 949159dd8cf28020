//! Explains in one sentence why a recipient is getting a message.

use std::sync::Arc;
use std::time::Duration;

use pd_base::details::one_line;
use pd_domain::access::actor::Agent;
use pd_domain::event::ellipsis;
use pd_domain::id::UserId;
use pd_domain::incident::{EscalateReason, Incident, LogEntry, LogEntryKind, ResolveReason, Status};
use pd_domain::notification::purpose::Purpose;
use pd_domain::state::State;

/// A note by the escalating user is shown as the reason for an escalation if it was written at most this long
/// before or after the escalation.
const NOTE_DISTANCE_MAX: Duration = Duration::from_secs(300);
const NOTE_CHARS_MAX: usize = 200;

/// Explains in one sentence why a message is being sent, or returns `None` if that is obvious. `user` is the
/// recipient, if the recipient is a user.
pub(super) fn why(
    state: &State,
    purpose: Purpose,
    incident: &Incident,
    user: Option<UserId>,
) -> Option<String> {
    let suffix = |text: &str| if text.is_empty() { String::new() } else { format!(": {text}") };
    Some(match purpose {
        Purpose::Escalated | Purpose::Reminder if urgency_was_raised(incident) => {
            "a more severe event raised the urgency".to_owned()
        }
        Purpose::Triggered | Purpose::Reassigned if incident.is_manual_page && !incident.was_reassigned() => {
            let attempt = match incident.escalation.attempts {
                attempts @ 2.. => format!(" (attempt {attempts})"),
                _ => String::new(),
            };
            format!("{} is paging you{attempt}", agent_name(state, incident.timeline.first()?.agent))
        }
        Purpose::Escalated if incident.is_manual_page => {
            let requester = agent_name(state, incident.timeline.first()?.agent);
            format!("{requester} sent this page, {}", on_call(state, incident, user?)?)
        }
        Purpose::Triggered | Purpose::Escalated => on_call(state, incident, user?)?,
        Purpose::Event(_) | Purpose::Ping | Purpose::Shift(_) | Purpose::OptedOut | Purpose::Notice(_) => {
            return None;
        }
        Purpose::Post
            if incident.status == Status::Triggered
                && latest_escalation(incident) == Some(EscalateReason::Reopened) =>
        {
            format!("reopened{}", suffix(&waiting_for(state, incident).unwrap_or_default()))
        }
        Purpose::StatusChange | Purpose::Post => {
            status(state, incident).or_else(|| waiting_for(state, incident))?
        }
        Purpose::Unacknowledged => "the incident is no longer acknowledged".to_owned(),
        Purpose::Reassigned => "the incident was assigned to you".to_owned(),
        Purpose::Reopened => "the incident triggered again after being resolved".to_owned(),
        Purpose::Reminder => "the incident is acknowledged but still open".to_owned(),
        Purpose::Responder => {
            let responder = incident.responders.iter().find(|responder| Some(responder.user) == user)?;
            format!(
                "{} requested your help{}",
                agent_name(state, responder.requested_by),
                suffix(&responder.message)
            )
        }
        Purpose::StatusUpdate { entry } => {
            let entry = incident.status_update_entry(entry)?;
            let LogEntryKind::StatusUpdated { subject, message, .. } = &entry.what else { return None };
            format!("update from {}{}: {message}", agent_name(state, entry.agent), suffix(subject))
        }
    })
}

/// Returns the reason why the incident moved to its current escalation level.
pub(super) fn latest_escalation(incident: &Incident) -> Option<EscalateReason> {
    incident.timeline.iter().rev().find_map(|entry| match entry.what {
        LogEntryKind::Escalated { reason, .. } => Some(reason),
        _ => None,
    })
}

/// Explains why the escalation reached this user.
fn on_call(state: &State, incident: &Incident, user: UserId) -> Option<String> {
    let entries = incident.timeline.iter().rev();
    let (entry, level, reason, on_call) = entries.clone().find_map(|entry| match &entry.what {
        LogEntryKind::FallbackPaged { user: last_resort } if *last_resort == user => {
            Some((entry, 0, EscalateReason::Opened, None))
        }
        LogEntryKind::Escalated { level, reason, users, on_call, .. } if users.contains(&user) => {
            let found = on_call.found.iter().find(|found| found.on_call.user == user);
            Some((entry, *level, *reason, found.and_then(|found| state.schedules.get(&found.schedule))))
        }
        _ => None,
    })?;
    let prefix = match reason {
        EscalateReason::Timeout => "nobody acknowledged it in time, and ".to_owned(),
        EscalateReason::NobodyReached => "nobody else could be reached, and ".to_owned(),
        EscalateReason::Retry => "earlier attempts reached nobody, and ".to_owned(),
        EscalateReason::Requested if entry.agent.user().is_some() => {
            let note = escalation_note(incident, entry).map(|note| format!(" (\"{note}\")"));
            format!("{} escalated it{}, and ", agent_name(state, entry.agent), note.unwrap_or_default())
        }
        EscalateReason::Requested
        | EscalateReason::Opened
        | EscalateReason::Unacknowledged
        | EscalateReason::Reopened
        | EscalateReason::ShiftEnded => String::new(),
    };
    Some(match on_call {
        _ if level == 0 => "nobody else could be reached".to_owned(),
        Some(schedule) => format!("{prefix}you are on call for level {level} ({})", schedule.name),
        None => format!("{prefix}you are on level {level} of the escalation policy"),
    })
}

/// Returns the escalating user's note that is closest in time to the escalation. A tie goes to the later note.
fn escalation_note(incident: &Incident, escalated: &LogEntry) -> Option<Arc<str>> {
    let notes = incident.timeline.iter().rev().filter_map(|entry| {
        let LogEntryKind::Annotated { content, .. } = &entry.what else { return None };
        let distance = entry.at.since(escalated.at).max(escalated.at.since(entry.at));
        (entry.agent == escalated.agent && distance <= NOTE_DISTANCE_MAX).then_some((distance, content))
    });
    notes.min_by_key(|(distance, _)| *distance).map(|(_, note)| ellipsis(&one_line(note), NOTE_CHARS_MAX))
}

/// Whether a more severe event raised the urgency, and no one has since been paged or reminded for another reason.
fn urgency_was_raised(incident: &Incident) -> bool {
    let latest = || incident.timeline.iter().rev();
    let raised = latest().find(|entry| matches!(entry.what, LogEntryKind::UrgencyChanged { .. }));
    let Some(raised) = raised.filter(|entry| matches!(entry.agent, Agent::Integration(_))) else {
        return false;
    };
    let notifies_someone = |entry: &LogEntry| {
        matches!(
            entry.what,
            LogEntryKind::Escalated { .. } | LogEntryKind::Reminded { .. } | LogEntryKind::Assigned { .. }
        )
    };
    !latest().take_while(|entry| entry.at > raised.at).any(notifies_someone)
}

pub(super) fn agent_name(state: &State, agent: Agent) -> Arc<str> {
    match agent {
        Agent::User(id) => state.user_name(id).map_or_else(|| "(removed)".into(), Arc::clone),
        Agent::Integration(_) | Agent::Service(_) | Agent::Account => "the account".into(),
    }
}

/// Describes who acknowledged the incident, or how it was resolved.
pub(super) fn status(state: &State, incident: &Incident) -> Option<String> {
    let name = |agent: Agent| Some(Arc::clone(&state.users.get(&agent.user()?)?.name));
    match &incident.status {
        Status::Triggered => None,
        Status::Acknowledged => {
            let names: Vec<_> = incident
                .acknowledgements
                .iter()
                .filter_map(|acknowledgement| name(acknowledgement.by))
                .collect();
            (!names.is_empty()).then(|| format!("acknowledged by {}", names.join(", ")))
        }
        Status::Resolved { reason, .. } => Some(match reason {
            ResolveReason::Requested => {
                let note = incident
                    .resolution_note()
                    .map(|note| format!(": {}", ellipsis(&one_line(note), NOTE_CHARS_MAX)));
                format!("resolved by {}{}", name(incident.status_changed_by)?, note.unwrap_or_default())
            }
            ResolveReason::AlertsResolved | ResolveReason::ResolvedEarlier => {
                "resolved by the alert source".to_owned()
            }
            ResolveReason::AutoResolveTimeout => "auto-resolved after the service's timeout".to_owned(),
            ResolveReason::Merged { into } => format!("merged into #{into}"),
            ResolveReason::HeartbeatReturned => "resolved: the heartbeat recovered".to_owned(),
        }),
    }
}

/// Describes which users a triggered incident is waiting for.
fn waiting_for(state: &State, incident: &Incident) -> Option<String> {
    let names: Vec<_> = incident
        .assignments
        .iter()
        .map(|assignment| agent_name(state, Agent::User(assignment.user)))
        .collect();
    let is_waiting = incident.status == Status::Triggered && !names.is_empty();
    is_waiting.then(|| format!("waiting for {}", names.join(", ")))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use crate::notify::fixture;

    #[test]
    fn explanation_includes_who_escalated_and_their_note() {
        let ann: UserId = "PANN001".parse().unwrap();
        let bob: UserId = "PBOB001".parse().unwrap();
        // In every case, Ann escalates at the 600-second mark.
        for (notes, expected) in [
            (&[][..], ""),
            (&[(590, ann, "on it"), (600, ann, "I am\ndriving"), (620, ann, "sorry")], " (\"I am driving\")"),
            (&[(570, ann, "no laptop")], " (\"no laptop\")"),
            (&[(10, ann, "on it"), (600, bob, "hello")], ""),
        ] {
            let mut incident = Arc::unwrap_or_clone(fixture::about(7, "disk full").incident);
            let opened = incident.created_at;
            let entry = |seconds, user, what| LogEntry {
                at: opened.plus(Duration::from_secs(seconds)),
                agent: Agent::User(user),
                what,
            };
            let reason = EscalateReason::Requested;
            let on_call = Default::default();
            let escalated = LogEntryKind::Escalated { level: 2, round: 0, reason, users: vec![bob], on_call };
            incident.timeline.push(entry(600, ann, escalated));
            for (seconds, user, note) in notes {
                let note = LogEntryKind::Annotated { content: (*note).into(), edited: None };
                incident.timeline.push(entry(*seconds, *user, note));
            }
            assert_eq!(
                why(&State::default(), Purpose::Escalated, &incident, Some(bob)).unwrap(),
                format!("(removed) escalated it{expected}, and you are on level 2 of the escalation policy")
            );
        }
    }
}
