//! Why somebody gets a message, as a sentence.

use std::sync::Arc;

use pd_domain::id::UserId;
use pd_domain::incident::{Agent, EscalateReason, Incident, LogEntry, LogEntryKind, ResolveReason, Status};
use pd_domain::incidents::state::State;
use pd_domain::purpose::Purpose;

/// Why a message is sent, as a sentence, where that is not obvious. `user`: its recipient, if that is one.
pub(super) fn why(
    state: &State,
    purpose: Purpose,
    incident: &Incident,
    user: Option<UserId>,
) -> Option<String> {
    let with = |text: &str| if text.is_empty() { String::new() } else { format!(": {text}") };
    Some(match purpose {
        Purpose::Escalated | Purpose::Reminder if urgency_was_raised(incident) => {
            "its urgency was raised: an event was worse than all before".to_owned()
        }
        Purpose::Triggered | Purpose::Escalated => on_call(state, incident, user?)?,
        Purpose::Event(_) | Purpose::Ping | Purpose::Shift(_) => return None,
        Purpose::StatusChange | Purpose::Post => {
            status(state, incident).or_else(|| awaited(state, incident))?
        }
        Purpose::Unacknowledged => "it is not acknowledged any more".to_owned(),
        Purpose::Reassigned => "it was given to you".to_owned(),
        Purpose::Reopened => "it had been resolved, and triggered again".to_owned(),
        Purpose::Reminder => "it is acknowledged, and still open".to_owned(),
        Purpose::Responder => {
            let asked = incident.responders.iter().find(|known| Some(known.user) == user)?;
            format!("{} asks for your help{}", agent_name(state, asked.requested_by), with(&asked.message))
        }
        Purpose::StatusUpdate { entry } => {
            let entry = incident.log_entry(entry)?;
            let LogEntryKind::StatusUpdated { subject, message, .. } = &entry.what else { return None };
            format!("update by {}{}: {message}", agent_name(state, entry.agent), with(subject))
        }
    })
}

/// Why the escalation came to this user.
fn on_call(state: &State, incident: &Incident, user: UserId) -> Option<String> {
    let entries = incident.timeline.iter().rev();
    let (level, reason, on_call) = entries.clone().find_map(|entry| match &entry.what {
        LogEntryKind::FallbackPaged { user: last } if *last == user => {
            Some((0, EscalateReason::Opened, None))
        }
        LogEntryKind::Escalated { level, reason, users, on_call, .. } if users.contains(&user) => {
            let found = on_call.found.iter().find(|found| found.on_call.user == user);
            Some((*level, *reason, found.and_then(|found| state.schedules.get(&found.schedule))))
        }
        _ => None,
    })?;
    let before = match reason {
        EscalateReason::Timeout => "nobody acknowledged it in time, and ",
        EscalateReason::NobodyReached => "nobody else was reached, and ",
        _ => "",
    };
    Some(match on_call {
        _ if level == 0 => "nobody else could be reached".to_owned(),
        Some(schedule) => format!("{before}you are on call by schedule {}, level {level}", schedule.name),
        None => format!("{before}you are level {level} of its escalation policy"),
    })
}

/// Whether a worse event has raised the urgency, and nobody was paged or reminded for another reason since.
fn urgency_was_raised(incident: &Incident) -> bool {
    let latest = || incident.timeline.iter().rev();
    let raised = latest().find(|entry| matches!(entry.what, LogEntryKind::UrgencyChanged { .. }));
    let Some(raised) = raised.filter(|entry| matches!(entry.agent, Agent::Integration(_))) else {
        return false;
    };
    let told = |entry: &LogEntry| {
        matches!(
            entry.what,
            LogEntryKind::Escalated { .. } | LogEntryKind::Reminded { .. } | LogEntryKind::Assigned { .. }
        )
    };
    !latest().take_while(|entry| entry.at > raised.at).any(told)
}

fn agent_name(state: &State, agent: Agent) -> Arc<str> {
    match agent {
        Agent::User(id) => state.users.get(&id).map_or_else(|| "(removed)".into(), |user| user.name.clone()),
        Agent::Integration(_) | Agent::Service(_) | Agent::Account => "the account".into(),
    }
}

/// Who works on the incident, or how it ended.
pub(super) fn status(state: &State, incident: &Incident) -> Option<String> {
    let name = |agent: Agent| Some(Arc::clone(&state.users.get(&agent.user()?)?.name));
    match &incident.status {
        Status::Triggered => None,
        Status::Acknowledged => {
            let names: Vec<_> = incident.acknowledgements.iter().filter_map(|it| name(it.by)).collect();
            (!names.is_empty()).then(|| format!("acknowledged by {}", names.join(", ")))
        }
        Status::Resolved { reason, .. } => Some(match reason {
            ResolveReason::Requested => format!("resolved by {}", name(incident.status_changed_by)?),
            ResolveReason::AlertsResolved | ResolveReason::ResolvedEarlier => {
                "resolved by its monitoring".to_owned()
            }
            ResolveReason::AutoResolveTimeout => "resolved by the time-out of its service".to_owned(),
            ResolveReason::Merged { into } => format!("merged into #{into}"),
            ResolveReason::HeartbeatReturned => "resolved: the heartbeat has returned".to_owned(),
        }),
    }
}

/// Whom a triggered incident waits for.
fn awaited(state: &State, incident: &Incident) -> Option<String> {
    let names: Vec<_> =
        incident.assignments.iter().map(|it| agent_name(state, Agent::User(it.user))).collect();
    let waits = incident.status == Status::Triggered && !names.is_empty();
    waits.then(|| format!("waiting for {}", names.join(", ")))
}
