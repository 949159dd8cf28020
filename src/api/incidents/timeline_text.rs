//! The text of incidents' timelines. Log entries are typed; their sentences are written only here.

use pd_domain::action::ActionKind;
use pd_domain::incident::{
    Agent, Alert, CancelReason, EscalateReason, Incident, LogEntry, LogEntryKind, NotifyOutcome,
    ResolveReason, UnacknowledgeReason, UnreachedReason,
};
use pd_domain::purpose::Audience;
use pd_domain::responder::Reply;
use pd_domain::rule::RuleEffect;
use pd_domain::schedule::{LevelOnCall, OnCall, OnCallSource};

use crate::services::rule_text;
use crate::view::View;

/// One sentence about a log entry: what happened, and why.
pub(crate) fn entry_text(view: &View<'_>, incident: &Incident, entry: &LogEntry) -> String {
    let by = agent_name(view, incident, entry.agent);
    match &entry.what {
        LogEntryKind::Triggered { alert: Some(alert) } => {
            format!("Triggered by {by}: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::Triggered { alert: None } => format!("Opened by {by}"),
        LogEntryKind::Repeated { count: 1, .. } => "Triggered once more".to_owned(),
        LogEntryKind::Repeated { count, last_at, .. } if *last_at == entry.at => {
            format!("Triggered {count} more times at {}", view.time(entry.at))
        }
        LogEntryKind::Repeated { count, last_at, .. } => {
            let (first, last) = (view.time(entry.at), view.time(*last_at));
            format!("Triggered {count} more times between {first} and {last}")
        }
        LogEntryKind::AlertAdded { alert } => {
            format!("Another alert came from {by}: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::AlertResolved { alert } => {
            format!("Alert resolved by {by}: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::Acknowledged => format!("Acknowledged by {by}"),
        LogEntryKind::Unacknowledged { reason } => unacknowledged(*reason, &by),
        LogEntryKind::Resolved { reason } => resolved(*reason, &by),
        LogEntryKind::Escalated { level, round, reason, users, on_call } => {
            let whom = match users.as_slice() {
                [] => "nobody".to_owned(),
                users => view.user_names(users),
            };
            let again = round_text(*round);
            let because = match (reason, entry.agent) {
                (EscalateReason::Requested, Agent::Integration(_))
                    if !follows_new_policy(incident, entry) =>
                {
                    "the urgency was raised".to_owned()
                }
                _ => escalation_reason(*reason, *level, &by),
            };
            format!("Level {level}{again} pages {whom}, because {because}{}", on_call_text(view, on_call))
        }
        LogEntryKind::PathRepeated { round } => {
            format!("Nobody acknowledged; escalation starts over, round {}", u32::from(*round) + 1)
        }
        LogEntryKind::PathExhausted => {
            "All levels have been paged, nobody acknowledged, and nobody else is left to page".to_owned()
        }
        LogEntryKind::FallbackPaged { user } => {
            format!("{} is paged as the last resort, because nobody else could be reached", view.name(*user))
        }
        LogEntryKind::NobodyReached { level, reason } => {
            let who = match level {
                0 => "The page".to_owned(),
                level => format!("Level {level}"),
            };
            format!("{who} reached nobody: {}", unreached(*reason))
        }
        LogEntryKind::Assigned { users } => format!("Assigned to {} by {by}", view.user_names(users)),
        LogEntryKind::Notified { user, channel, outcome, .. } => {
            notified(&view.name(*user), channel.log_name(), outcome)
        }
        LogEntryKind::Informed { to, channel, outcome } => informed(view, to, channel.log_name(), outcome),
        LogEntryKind::Answered { channel, .. } => {
            format!("{by} answered the message by {}", channel.log_name().replace('_', " "))
        }
        LogEntryKind::NotificationsCancelled { user, count, reason } => {
            let messages = counted(*count, "message");
            format!("{messages} to {} not sent: {}", view.name(*user), cancel_reason(*reason))
        }
        LogEntryKind::Annotated { content, edited: None } => format!("Note by {by}: {content}"),
        LogEntryKind::Annotated { content, edited: Some(_) } => format!("Note by {by}, edited: {content}"),
        LogEntryKind::NoteDeleted { deleted } => {
            format!("A note by {by} was deleted by {}", agent_name(view, incident, deleted.by))
        }
        LogEntryKind::Linked { href, text } if text.is_empty() => format!("Link by {by}: {href}"),
        LogEntryKind::Linked { href, text } => format!("Link by {by}: {text} {href}"),
        LogEntryKind::PrecededByChange { summary, href, made_at } => {
            let before = match incident.created_at.since(*made_at).as_secs() / 60 {
                0 => "less than a minute".to_owned(),
                minutes @ 1..120 => format!("{minutes} min"),
                minutes => format!("{} h", minutes / 60),
            };
            let href = href.as_ref().map(|href| format!(" {href}")).unwrap_or_default();
            format!("Change {before} before this incident: {summary}{href}")
        }
        LogEntryKind::Rated { worth_it: true } => format!("{by} found it worth a page"),
        LogEntryKind::Rated { worth_it: false } => format!("{by} found it not worth a page"),
        LogEntryKind::LinkRemoved { removed } => {
            format!("A link by {by} was removed by {}", agent_name(view, incident, removed.by))
        }
        LogEntryKind::StatusUpdated { subject, message, subscribers } => {
            let whom = counted(*subscribers, "subscriber");
            format!("Status update by {by} to {whom}{}: {message}", after_colon(subject))
        }
        LogEntryKind::SubscribersChanged { added, removed } => {
            let parts =
                [(added, "gets the status updates"), (removed, "does not get the status updates any more")];
            let told = parts.iter().filter(|(users, _)| !users.is_empty());
            let told: Vec<_> =
                told.map(|(users, what)| format!("{} {what}", view.user_names(users))).collect();
            format!("{}, by {by}", told.join("; "))
        }
        LogEntryKind::RespondersRequested { users, message } => {
            format!("{by} asked {} to help{}", view.user_names(users), after_colon(message))
        }
        LogEntryKind::ResponderReplied { user, reply: Reply::Joined } => {
            format!("{} helps", view.name(*user))
        }
        LogEntryKind::ResponderReplied { user, reply: Reply::Declined } => {
            format!("{} declined to help", view.name(*user))
        }
        LogEntryKind::ResponderReplied { user, reply: Reply::Pending | Reply::Cancelled } => {
            format!("{by} took the request for help to {} back", view.name(*user))
        }
        LogEntryKind::Reminded { users } => {
            format!("{} reminded that this is acknowledged and still open", view.user_names(users))
        }
        LogEntryKind::Snoozed { until } => format!("Snoozed by {by} until {}", view.time(*until)),
        LogEntryKind::MergedFrom { number, alerts } => {
            let alerts = counted(*alerts, "alert");
            format!("Incident #{number} was merged into this one by {by}, with {alerts}")
        }
        LogEntryKind::MergeTakenBack { number } => {
            format!("{by} undid the merge of incident #{number}, which has its alerts again")
        }
        LogEntryKind::Reopened { alert } => {
            format!("Reopened by {by}, because it triggered again: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::Undone { what } => format!("{by} undid: {}", action_name(*what)),
        LogEntryKind::TitleChanged { title } => format!("Title changed by {by} to: {title}"),
        LogEntryKind::UrgencyChanged { urgency } if matches!(entry.agent, Agent::Service(_)) => {
            format!("Urgency changed to {} by the service's support hours", urgency.as_str())
        }
        LogEntryKind::UrgencyChanged { urgency } if matches!(entry.agent, Agent::Integration(_)) => {
            format!("Urgency raised to {}: an event from {by} was worse than all before", urgency.as_str())
        }
        LogEntryKind::UrgencyChanged { urgency } => {
            format!("Urgency changed to {} by {by}", urgency.as_str())
        }
        LogEntryKind::PriorityChanged { priority } => match priority.and_then(|id| view.priority(id)) {
            Some(priority) => format!("Priority changed to {} by {by}", priority.name),
            None => format!("Priority removed by {by}"),
        },
        LogEntryKind::Omitted { count } => {
            format!("{count} entries are omitted here, because the timeline was too long")
        }
        LogEntryKind::PolicyChanged { policy } => {
            format!("Escalation policy changed to {} by {by}", view.name(*policy))
        }
        LogEntryKind::RuleApplied { rule, effects } if matches!(effects[..], [RuleEffect::Shadowed(_)]) => {
            format!("The {rule} runs {}", rule_text::effects(view, effects))
        }
        LogEntryKind::RuleApplied { rule, effects } => {
            format!("The {rule} applied: {}", rule_text::effects(view, effects))
        }
        LogEntryKind::Held { hold } => rule_text::hold_text(view, hold),
        LogEntryKind::Released { reason } => rule_text::release_text(*reason),
    }
}

/// Whether the entry's agent changed the policy at the same time.
fn follows_new_policy(incident: &Incident, entry: &LogEntry) -> bool {
    let mut same = incident.timeline.iter().filter(|it| (it.at, it.agent) == (entry.at, entry.agent));
    same.any(|it| matches!(it.what, LogEntryKind::PolicyChanged { .. }))
}

/// The schedules by which users are on call, and those with nobody: `; ann is on call by schedule Ops, layer Night`.
pub(crate) fn on_call_text(view: &View<'_>, on_call: &LevelOnCall) -> String {
    let found = on_call.found.iter().map(|found| {
        let OnCall { user, by, instead_of, although_absent } = found.on_call;
        let schedule = view.state.schedules.get(&found.schedule);
        let by = match by {
            OnCallSource::Layer(id) => match schedule.and_then(|schedule| schedule.layer(id)) {
                Some(layer) => format!("layer {}", layer.name),
                None => "a removed layer".to_owned(),
            },
            OnCallSource::Override(_) => "an override".to_owned(),
        };
        let instead = instead_of.map(|id| format!(", standing in for {}, who is absent", view.name(id)));
        let absent = if although_absent { ", although absent, because all its users are" } else { "" };
        format!(
            "; {} is on call by schedule {}, {by}{}{absent}",
            view.name(user),
            view.name(found.schedule),
            instead.unwrap_or_default(),
        )
    });
    let gaps = on_call.gaps.iter();
    let gaps = gaps.map(|id| format!("; nobody is on call by schedule {}", view.name(*id)));
    let away = on_call.away.iter().map(|id| format!("; {} is away, and left out", view.name(*id)));
    found.chain(gaps).chain(away).collect()
}

/// `1 message`, `3 messages`.
pub(crate) fn counted(count: u32, what: &str) -> String {
    if count == 1 { format!("1 {what}") } else { format!("{count} {what}s") }
}

/// Continues the name of a level, unless it is in its first round.
pub(crate) fn round_text(round: u8) -> String {
    if round == 0 { String::new() } else { format!(", round {}", u32::from(round) + 1) }
}

/// A text that may be empty, for the end of a sentence.
pub(crate) fn after_colon(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!(": {text}") }
}

fn action_name(what: ActionKind) -> &'static str {
    match what {
        ActionKind::Acknowledge => "the acknowledgement",
        ActionKind::Assign => "the assignment",
        ActionKind::Escalate => "the escalation",
        ActionKind::Snooze => "the snooze",
        ActionKind::Merge => "the merge",
        ActionKind::CreateOverride | ActionKind::DeleteOverride | ActionKind::Swap => {
            "the change of an override"
        }
        ActionKind::Open
        | ActionKind::Unacknowledge
        | ActionKind::Resolve
        | ActionKind::Change
        | ActionKind::ChangeShifts => "the change",
    }
}

pub(crate) fn agent_name(view: &View<'_>, incident: &Incident, agent: Agent) -> String {
    match agent {
        Agent::User(id) => view.name(id).into_owned(),
        Agent::Integration(id) => match view.integration_of(incident.service, id) {
            Some(integration) => format!("the integration {}", integration.name),
            None => "a removed integration".to_owned(),
        },
        Agent::Service(id) => format!("the service {}", view.name(id)),
        Agent::Account => "the account".to_owned(),
    }
}

fn alert_summary(incident: &Incident, alert: u32) -> &str {
    incident.alerts.get(alert as usize).map_or("", |alert: &Alert| &alert.digest.summary)
}

fn unacknowledged(reason: UnacknowledgeReason, by: &str) -> String {
    match reason {
        UnacknowledgeReason::Timeout => {
            "Triggered again, because it was acknowledged but not resolved in time".to_owned()
        }
        UnacknowledgeReason::SnoozeEnded => "Triggered again, because its snooze is over".to_owned(),
        UnacknowledgeReason::ShiftEnded => {
            "Triggered again, because the shift of those who acknowledged has ended".to_owned()
        }
        UnacknowledgeReason::Requested => format!("Acknowledgement cancelled by {by}"),
    }
}

fn resolved(reason: ResolveReason, by: &str) -> String {
    match reason {
        ResolveReason::Requested => format!("Resolved by {by}"),
        ResolveReason::AlertsResolved => {
            format!("Resolved by {by}, because its last open alert was resolved")
        }
        ResolveReason::ResolvedEarlier => {
            format!("Resolved by {by}, whose resolve event was accepted before the trigger was processed")
        }
        ResolveReason::Merged { into } => format!("Resolved by {by}, who merged it into incident #{into}"),
        ResolveReason::AutoResolveTimeout => {
            "Resolved automatically, because it was open for as long as its service allows".to_owned()
        }
        ResolveReason::HeartbeatReturned => {
            "Resolved automatically, because the heartbeat is back".to_owned()
        }
    }
}

pub(crate) fn escalation_reason(reason: EscalateReason, level: u8, by: &str) -> String {
    match reason {
        EscalateReason::Opened => "the incident was triggered".to_owned(),
        EscalateReason::Timeout if level > 1 => {
            format!("nobody of level {} acknowledged in time", level - 1)
        }
        EscalateReason::Timeout => "nobody acknowledged in time".to_owned(),
        EscalateReason::NobodyReached if level > 1 => format!("level {} reached nobody", level - 1),
        EscalateReason::NobodyReached => "nobody was reached".to_owned(),
        EscalateReason::Requested => format!("{by} asked for it"),
        EscalateReason::Unacknowledged | EscalateReason::Reopened => {
            "the incident triggered again".to_owned()
        }
        EscalateReason::ShiftEnded => "another user is on call there now".to_owned(),
    }
}

fn unreached(reason: UnreachedReason) -> &'static str {
    match reason {
        UnreachedReason::NobodyOnCall => "nobody is on call there",
        UnreachedReason::NoContactMethod => "no contact method is set up for this urgency",
        UnreachedReason::EveryMessageFailed => "every message failed, was postponed, or is unconfirmed",
    }
}

fn notified(user: &str, channel: &str, outcome: &NotifyOutcome) -> String {
    match outcome {
        NotifyOutcome::Sent { .. } => format!("Notified {user} by {channel}"),
        NotifyOutcome::Failed { reason } => {
            format!("Could not notify {user} by {channel}{}", after_colon(reason))
        }
        NotifyOutcome::Unknown { reason } => {
            format!("Delivery to {user} by {channel} is unconfirmed; not sent again{}", after_colon(reason))
        }
        NotifyOutcome::Undelivered { reason, .. } => {
            format!("The message to {user} by {channel} did not arrive{}", after_colon(reason))
        }
    }
}

fn informed(view: &View<'_>, to: &Audience, channel: &str, outcome: &NotifyOutcome) -> String {
    let is_sent = matches!(outcome, NotifyOutcome::Sent { .. });
    match to {
        Audience::User(user) if is_sent => format!("Told {} by {channel} how it stands", view.name(*user)),
        Audience::User(user) => notified(&view.name(*user), channel, outcome),
        Audience::TeamChannel { name, .. } if is_sent => format!("Posted in {name} by {channel}"),
        Audience::TeamChannel { name, .. } => notified(&format!("the team channel {name}"), channel, outcome),
    }
}

pub(crate) fn cancel_reason(reason: CancelReason) -> &'static str {
    match reason {
        CancelReason::Acknowledged => "the incident is acknowledged",
        CancelReason::Resolved => "the incident is resolved",
        CancelReason::Reassigned => "the incident was reassigned",
        CancelReason::ContactRemoved => "the user or the contact method was removed",
        CancelReason::Unacknowledged => "the incident is not acknowledged any more",
        CancelReason::Answered => "the request for help was answered or cancelled",
        CancelReason::UrgencyRaised => "the urgency was raised, and other rules apply",
        CancelReason::Undone => "the action that caused them was undone",
    }
}
