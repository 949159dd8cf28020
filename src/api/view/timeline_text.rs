//! Renders typed log entries as human-readable text for incident timelines.

use pd_base::text::count_of;
use pd_domain::access::actor::Agent;
use pd_domain::event::DedupKey;
use pd_domain::event::rule::RuleEffect;
use pd_domain::incident::action::ActionKind;
use pd_domain::incident::outage_page::OutagePage;
use pd_domain::incident::responder::ResponderReply;
use pd_domain::incident::{
    Alert, CancelReason, EscalateReason, Hold, Incident, LogEntry, LogEntryKind, NotifyOutcome,
    ResolveReason, UnacknowledgeReason, UnreachedReason,
};
use pd_domain::notification::purpose::Audience;
use pd_domain::on_call::schedule::{LevelOnCall, OnCall, OnCallSource};
use pd_domain::user::Channel;

use crate::view::{View, rule_text};

/// Describes a log entry in one sentence: what happened, and why.
pub(crate) fn entry_text(view: &View<'_>, incident: &Incident, entry: &LogEntry) -> String {
    let by = agent_name(view, incident, entry.agent);
    match &entry.what {
        LogEntryKind::Triggered { alert: Some(alert) } => {
            format!("Triggered by {by}: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::Triggered { alert: None } if is_from_heartbeat(incident, entry) => {
            "Opened by a heartbeat check".to_owned()
        }
        LogEntryKind::Triggered { alert: None } => format!("Opened by {by}"),
        LogEntryKind::Repeated { count: 1, .. } => "Triggered once more".to_owned(),
        LogEntryKind::Repeated { count, last_at, .. } if *last_at == entry.at => {
            format!("Triggered {count} more times at {}", view.time(entry.at))
        }
        LogEntryKind::Repeated { count, last_at, .. } => {
            let first = view.time(entry.at);
            let last = view.time(*last_at);
            format!("Triggered {count} more times between {first} and {last}")
        }
        LogEntryKind::AlertAdded { alert } => {
            format!("Alert added by {by}: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::AlertResolved { alert } => {
            format!("Alert resolved by {by}: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::Acknowledged => format!("Acknowledged by {by}"),
        LogEntryKind::Unacknowledged { reason } => unacknowledged(*reason, &by),
        LogEntryKind::Resolved { reason: ResolveReason::Merged { into } }
            if matches!(entry.agent, Agent::Service(_)) =>
        {
            format!(
                "Merged into incident #{into}, which another server opened for the same alert during a database outage"
            )
        }
        LogEntryKind::Resolved { reason } => resolved(*reason, &by),
        LogEntryKind::Escalated { level, round, reason, users, on_call } => {
            let round_suffix = round_text(*round);
            let cause = escalation_cause(incident, entry, *reason, *level, &by);
            let on_call = on_call_text(view, on_call);
            if users.is_empty() {
                format!("Level {level}{round_suffix} had nobody to page when {cause}{on_call}")
            } else {
                format!(
                    "Level {level}{round_suffix} paged {} because {cause}{on_call}",
                    view.user_names(users)
                )
            }
        }
        LogEntryKind::PathRepeated { round } => {
            format!("Nobody acknowledged; repeating the escalation policy (round {})", u32::from(*round) + 1)
        }
        LogEntryKind::PathExhausted => {
            "Escalation policy exhausted: nobody acknowledged, and no levels are left".to_owned()
        }
        LogEntryKind::FallbackPaged { user } => {
            format!("{} was paged as the last resort because nobody else could be reached", view.name(*user))
        }
        // Say "a paged user" rather than "nobody". Each requested responder is paged separately, so other
        // responders may have been reached.
        LogEntryKind::NobodyReached { level: 0, reason } => {
            format!("A paged user could not be reached: {}", unreached(*reason))
        }
        LogEntryKind::NobodyReached { level, reason } => {
            format!("Level {level} reached nobody: {}", unreached(*reason))
        }
        LogEntryKind::Assigned { users } => format!("Assigned to {} by {by}", view.user_names(users)),
        LogEntryKind::Notified { user, channel, outcome, .. } => {
            notified(&view.name(*user), channel_name(*channel), outcome)
        }
        LogEntryKind::Informed { to, channel, outcome } => {
            informed(view, to, channel_name(*channel), outcome)
        }
        LogEntryKind::OutagePaged(page) => outage_page(view, page),
        LogEntryKind::Answered { channel, .. } => {
            format!("{by} replied by {}", channel_name(*channel))
        }
        LogEntryKind::NotificationsCancelled { user, count, reason } => {
            let messages = count_of(*count, "pending notification");
            // Avoid the words "not sent", because a canceled notification may be a retry whose first attempt did
            // arrive.
            format!("{messages} to {} cancelled: {}", view.name(*user), cancel_reason(*reason))
        }
        LogEntryKind::Annotated { content, edited: None } => format!("Note by {by}: {content}"),
        LogEntryKind::Annotated { content, edited: Some(_) } => format!("Note by {by} (edited): {content}"),
        LogEntryKind::NoteDeleted { deleted } => {
            format!("Note by {by} deleted by {}", agent_name(view, incident, deleted.by))
        }
        LogEntryKind::Linked { href, text } if text.is_empty() => format!("Link added by {by}: {href}"),
        LogEntryKind::Linked { href, text } => format!("Link added by {by}: {text} {href}"),
        LogEntryKind::PrecededByChange { summary, href, made_at } => {
            let before = match incident.started_at().since(*made_at).as_secs() / 60 {
                0 => "less than a minute".to_owned(),
                minutes @ 1..120 => format!("{minutes} min"),
                minutes => format!("{} h", minutes / 60),
            };
            let href = href.as_ref().map(|href| format!(" {href}")).unwrap_or_default();
            format!("Change event {before} before this incident: {summary}{href}")
        }
        LogEntryKind::Rated { worth_it: true } => format!("{by} rated this incident as worth a page"),
        LogEntryKind::Rated { worth_it: false } => format!("{by} rated this incident as not worth a page"),
        LogEntryKind::LinkRemoved { removed } => {
            format!("Link added by {by} was removed by {}", agent_name(view, incident, removed.by))
        }
        LogEntryKind::StatusUpdated { subject, message, subscribers, recipients } => {
            let channels = recipients.iter().flat_map(|recipients| &recipients.team_channels);
            let channels: String = channels.map(|(_, name)| format!(", channel {name}")).collect();
            let audience = count_of(*subscribers, "subscriber");
            format!("Status update from {by} to {audience}{channels}{}: {message}", after_colon(subject))
        }
        LogEntryKind::LeadChanged { lead: Some(lead) } if entry.agent == Agent::User(*lead) => {
            format!("{by} took the lead")
        }
        LogEntryKind::LeadChanged { lead: Some(lead) } => format!("{by} made {} the lead", view.name(*lead)),
        LogEntryKind::LeadChanged { lead: None } => format!("Lead removed by {by}"),
        LogEntryKind::BridgeChanged { bridge: Some(bridge) } => format!("Bridge set by {by}: {bridge}"),
        LogEntryKind::BridgeChanged { bridge: None } => format!("Bridge removed by {by}"),
        LogEntryKind::AttemptFailed { user, channel, reason } => {
            let user = view.name(*user);
            let channel = channel_name(*channel);
            format!("Retrying the notification to {user} by {channel}{}", after_colon(reason))
        }
        LogEntryKind::PageRepeated { attempt } => {
            format!("Nobody acknowledged; paging again (attempt {attempt})")
        }
        LogEntryKind::SubscribersChanged { added, removed } => {
            let parts =
                [(added, "subscribed to status updates"), (removed, "unsubscribed from status updates")];
            let changed = parts.iter().filter(|(users, _)| !users.is_empty());
            let sentences: Vec<_> =
                changed.map(|(users, action)| format!("{} {action}", view.user_names(users))).collect();
            format!("{} (changed by {by})", sentences.join("; "))
        }
        LogEntryKind::RespondersRequested { users, message } => {
            format!("{by} asked {} to help{}", view.user_names(users), after_colon(message))
        }
        LogEntryKind::ResponderReplied { user, reply: ResponderReply::Joined } => {
            format!("{} joined as a responder", view.name(*user))
        }
        LogEntryKind::ResponderReplied { user, reply: ResponderReply::Declined } => {
            format!("{} declined to help", view.name(*user))
        }
        LogEntryKind::ResponderReplied { user, reply: ResponderReply::Cancelled }
            if matches!(entry.agent, Agent::Integration(_)) =>
        {
            format!("{} is no longer a responder because the incident reopened", view.name(*user))
        }
        LogEntryKind::ResponderReplied {
            user,
            reply: ResponderReply::Pending | ResponderReply::Cancelled,
        } => {
            format!("{by} canceled the responder request for {}", view.name(*user))
        }
        LogEntryKind::Reminded { users } => {
            format!("Reminded {} that the incident is acknowledged but still open", view.user_names(users))
        }
        LogEntryKind::Snoozed { until, resumed_for: None } => {
            format!("Snoozed by {by} until {}", view.time(*until))
        }
        LogEntryKind::Snoozed { until, resumed_for: Some(snoozed_by) } => {
            let name = agent_name(view, incident, *snoozed_by);
            format!("The earlier snooze by {name} still holds until {}", view.time(*until))
        }
        LogEntryKind::MergedFrom { number, .. } if matches!(entry.agent, Agent::Service(_)) => {
            format!(
                "Incident #{number}, a duplicate from a database outage, merged into this incident; its notes remain there"
            )
        }
        LogEntryKind::MergedFrom { number, alerts } => {
            let alerts = count_of(*alerts, "alert");
            format!("Incident #{number} ({alerts}) merged into this incident by {by}")
        }
        LogEntryKind::MergeTakenBack { number } => {
            format!("{by} undid the merge of incident #{number} and restored its alerts")
        }
        LogEntryKind::Reopened { alert } if matches!(entry.agent, Agent::Service(_)) => {
            let alert = alert_summary(incident, *alert);
            format!("Reopened because an alert that another server received is still open: {alert}")
        }
        LogEntryKind::Reopened { alert } => {
            format!("Reopened by {by} because the alert fired again: {}", alert_summary(incident, *alert))
        }
        LogEntryKind::Undone { what } => format!("{by} undid {}", action_name(*what)),
        LogEntryKind::TitleChanged { title } => format!("Renamed by {by}: {title}"),
        LogEntryKind::UrgencyChanged { urgency } if matches!(entry.agent, Agent::Service(_)) => {
            format!("Urgency changed to {} based on the service's support hours", urgency.as_str())
        }
        LogEntryKind::UrgencyChanged { urgency } if matches!(entry.agent, Agent::Integration(_)) => {
            format!("Urgency raised to {}: {by} sent an event with a higher severity", urgency.as_str())
        }
        LogEntryKind::UrgencyChanged { urgency } => {
            format!("Urgency changed to {} by {by}", urgency.as_str())
        }
        LogEntryKind::PriorityChanged { priority } => match priority.and_then(|id| view.priority(id)) {
            Some(priority) => format!("Priority changed to {} by {by}", priority.name),
            None => format!("Priority removed by {by}"),
        },
        LogEntryKind::Omitted { count } => {
            format!("{count} entries omitted (earlier retries, or the timeline was too long)")
        }
        LogEntryKind::PolicyChanged { policy } => {
            format!("Escalation policy changed to {} by {by}", view.name(*policy))
        }
        LogEntryKind::RuleApplied { rule, effects } if matches!(effects[..], [RuleEffect::Shadowed(_)]) => {
            format!("Matched {rule} {}", rule_text::effects(view, effects))
        }
        LogEntryKind::RuleApplied { rule, effects } => {
            format!("Applied {rule}: {}", rule_text::effects(view, effects))
        }
        LogEntryKind::Held { hold } => rule_text::hold_text(view, hold),
        LogEntryKind::Released { reason } => rule_text::release_text(*reason),
    }
}

/// Returns the times that [`entry_text`] mentions, in ISO 8601.
pub(crate) fn mentioned_times(entry: &LogEntry) -> Vec<String> {
    match &entry.what {
        LogEntryKind::Repeated { count: 2.., last_at, .. } => vec![entry.at.to_iso(), last_at.to_iso()],
        LogEntryKind::OutagePaged(page) => vec![page.sent_at.to_iso()],
        LogEntryKind::Snoozed { until, .. }
        | LogEntryKind::Held { hold: Hold { until: Some(until), .. } } => {
            vec![until.to_iso()]
        }
        _ => Vec::new(),
    }
}

/// Whether the agent of this log entry also changed the incident's escalation policy at the same instant.
fn follows_new_policy(incident: &Incident, entry: &LogEntry) -> bool {
    let mut simultaneous =
        incident.timeline.iter().filter(|other| (other.at, other.agent) == (entry.at, entry.agent));
    simultaneous.any(|other| matches!(other.what, LogEntryKind::PolicyChanged { .. }))
}

/// Describes who was on call for each schedule, and which schedules had no one on call. For example:
/// `; ann was on call for Ops (layer Night)`.
pub(crate) fn on_call_text(view: &View<'_>, on_call: &LevelOnCall) -> String {
    let found = on_call.found.iter().map(|found| {
        let OnCall { user, by, instead_of, although_absent } = found.on_call;
        let schedule = view.state.schedules.get(&found.schedule);
        let by = match by {
            OnCallSource::Layer(id) => match schedule.and_then(|schedule| schedule.layer(id)) {
                Some(layer) => format!("layer {}", layer.name),
                None => "deleted layer".to_owned(),
            },
            OnCallSource::Override(_) => "override".to_owned(),
        };
        let instead = instead_of.map(|id| format!(", covering for {}'s time off", view.name(id)));
        let absent =
            if although_absent { " despite their time off because the whole layer is off" } else { "" };
        format!(
            "; {} was on call for {} ({by}){}{absent}",
            view.name(user),
            view.name(found.schedule),
            instead.unwrap_or_default(),
        )
    });
    let gaps = on_call.gaps.iter();
    let gaps = gaps.map(|id| format!("; nobody was on call for {}", view.name(*id)));
    let skipped = on_call.absent.iter().map(|id| format!("; {} was skipped (time off)", view.name(*id)));
    found.chain(gaps).chain(skipped).collect()
}

/// Returns a channel's name as it is written in a sentence: `email`, `SMS`, `Slack`.
pub(crate) fn channel_name(channel: Channel) -> &'static str {
    match channel {
        Channel::Email
        | Channel::Webhook
        | Channel::Console
        | Channel::Phone
        | Channel::Subscription
        | Channel::Gateway => channel.log_name(),
        Channel::Push => "push",
        Channel::WebPush => "web push",
        Channel::Sms
        | Channel::Ntfy
        | Channel::Pushover
        | Channel::Slack
        | Channel::Teams
        | Channel::Telegram => channel.spec().label,
    }
}

/// Returns the suffix that follows a level's name, such as ` (round 2)`. It is empty in the first round.
pub(crate) fn round_text(round: u8) -> String {
    if round == 0 { String::new() } else { format!(" (round {})", u32::from(round) + 1) }
}

/// Formats `text` as a `: text` suffix, or returns an empty string if `text` is empty.
pub fn after_colon(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!(": {text}") }
}

/// Formats a provider's reason so that it can follow the words "not delivered". If the reason already starts with
/// those words, they are stripped.
pub(crate) fn after_not_delivered(reason: &str) -> String {
    reason.strip_prefix("not delivered").map_or_else(|| after_colon(reason), str::to_owned)
}

/// Whether a missed heartbeat caused the entry. When the server opens an incident for a heartbeat, it records the
/// service as the agent.
fn is_from_heartbeat(incident: &Incident, entry: &LogEntry) -> bool {
    matches!(entry.agent, Agent::Service(_))
        && incident.incident_key.as_ref().is_some_and(DedupKey::is_for_heartbeat)
}

fn action_name(what: ActionKind) -> &'static str {
    match what {
        ActionKind::Acknowledge => "the acknowledgment",
        ActionKind::Assign => "the assignment",
        ActionKind::Escalate => "the escalation",
        ActionKind::Snooze => "the snooze",
        ActionKind::Merge => "the merge",
        ActionKind::CreateOverride | ActionKind::DeleteOverride | ActionKind::Swap => "the override change",
        ActionKind::Open
        | ActionKind::Unacknowledge
        | ActionKind::Resolve
        | ActionKind::Change
        | ActionKind::ChangeShifts => "the change",
    }
}

pub fn agent_name(view: &View<'_>, incident: &Incident, agent: Agent) -> String {
    match agent {
        Agent::User(id) => view.name(id).into_owned(),
        Agent::Integration(id) => match view.integration_of(incident.service, id) {
            Some(integration) => format!("integration {}", integration.name),
            None => "a deleted integration".to_owned(),
        },
        Agent::Service(id) => format!("service {}", view.name(id)),
        Agent::Account => "the account".to_owned(),
    }
}

fn alert_summary(incident: &Incident, alert: u32) -> &str {
    incident.alerts.get(alert as usize).map_or("", |alert: &Alert| &alert.digest.summary)
}

fn unacknowledged(reason: UnacknowledgeReason, by: &str) -> String {
    match reason {
        UnacknowledgeReason::Timeout => "Triggered again because the acknowledgment timed out".to_owned(),
        UnacknowledgeReason::SnoozeEnded => "Triggered again because the snooze expired".to_owned(),
        UnacknowledgeReason::ShiftEnded => {
            "Triggered again at a shift change because nobody who acknowledged it is on call".to_owned()
        }
        UnacknowledgeReason::FiredAgain => {
            "Triggered again because an alert is still firing, although the incident was resolved during a database outage".to_owned()
        }
        UnacknowledgeReason::LateResolve => {
            "Triggered again because a delayed resolve showed that the problem had ended and then returned".to_owned()
        }
        UnacknowledgeReason::UrgencyRaised => {
            "Triggered again because a more severe event arrived".to_owned()
        }
        UnacknowledgeReason::Requested => format!("Unacknowledged by {by}"),
    }
}

fn resolved(reason: ResolveReason, by: &str) -> String {
    match reason {
        ResolveReason::Requested => format!("Resolved by {by}"),
        ResolveReason::AlertsResolved => {
            format!("Resolved by {by} because the last open alert was resolved")
        }
        ResolveReason::ResolvedEarlier => {
            format!("Resolved by {by}: the resolve event arrived before the trigger was processed")
        }
        ResolveReason::Merged { into } => format!("Resolved by {by}, who merged it into incident #{into}"),
        ResolveReason::AutoResolveTimeout => {
            "Resolved automatically after the service's auto-resolve timeout".to_owned()
        }
        ResolveReason::HeartbeatReturned => "Resolved automatically because the heartbeat resumed".to_owned(),
    }
}

/// Returns the reason why `entry` paged a level, phrased to follow "because".
pub(crate) fn escalation_cause(
    incident: &Incident,
    entry: &LogEntry,
    reason: EscalateReason,
    level: u8,
    by: &str,
) -> String {
    match (reason, entry.agent) {
        (EscalateReason::Requested, Agent::Integration(_)) if !follows_new_policy(incident, entry) => {
            "a more severe event arrived".to_owned()
        }
        _ => escalation_reason(reason, level, by),
    }
}

pub(crate) fn escalation_reason(reason: EscalateReason, level: u8, by: &str) -> String {
    match reason {
        EscalateReason::Opened => "the incident was triggered".to_owned(),
        EscalateReason::Timeout if level > 1 => {
            format!("nobody at level {} acknowledged in time", level - 1)
        }
        EscalateReason::Timeout => "nobody acknowledged in time".to_owned(),
        EscalateReason::NobodyReached if level > 1 => format!("level {} reached nobody", level - 1),
        EscalateReason::NobodyReached => "the previous attempt reached nobody".to_owned(),
        EscalateReason::Requested => format!("{by} requested it"),
        EscalateReason::Unacknowledged | EscalateReason::Reopened => {
            "the incident triggered again".to_owned()
        }
        EscalateReason::ShiftEnded => "the on-call user changed".to_owned(),
        EscalateReason::Retry => "nobody has been reached yet".to_owned(),
    }
}

fn unreached(reason: UnreachedReason) -> &'static str {
    match reason {
        UnreachedReason::NobodyOnCall => "nobody was on call",
        UnreachedReason::NoContactMethod => "no contact method is set up for this urgency",
        UnreachedReason::EveryMessageFailed => "all notifications failed, were deferred, or are unconfirmed",
    }
}

fn notified(user: &str, channel: &str, outcome: &NotifyOutcome) -> String {
    match outcome {
        NotifyOutcome::Sent { .. } => format!("Notified {user} by {channel}"),
        NotifyOutcome::Failed { reason } => {
            format!("Could not notify {user} by {channel}{}", after_colon(reason))
        }
        NotifyOutcome::Unknown { reason } => {
            format!(
                "Delivery to {user} by {channel} is unconfirmed and will not be retried{}",
                after_colon(reason)
            )
        }
        NotifyOutcome::Undelivered { reason, .. } => {
            format!("Notification to {user} by {channel} was not delivered{}", after_not_delivered(reason))
        }
    }
}

fn outage_page(view: &View<'_>, page: &OutagePage) -> String {
    let user = view.name(page.user);
    let channel = channel_name(page.channel);
    let sent_at = view.time(page.sent_at);
    let result = match &page.outcome {
        NotifyOutcome::Sent { .. } => format!("Outage page sent to {user} by {channel}"),
        NotifyOutcome::Unknown { .. } => format!("Outage page to {user} by {channel} is unconfirmed"),
        NotifyOutcome::Failed { .. } | NotifyOutcome::Undelivered { .. } => {
            format!("Outage page to {user} by {channel} failed")
        }
    };
    let reason = match &page.outcome {
        NotifyOutcome::Sent { .. } => String::new(),
        NotifyOutcome::Unknown { reason }
        | NotifyOutcome::Failed { reason }
        | NotifyOutcome::Undelivered { reason, .. } => after_colon(reason),
    };
    format!("{result} at {sent_at}, while {} could not reach the database{reason}", page.node)
}

fn informed(view: &View<'_>, to: &Audience, channel: &str, outcome: &NotifyOutcome) -> String {
    let is_sent = matches!(outcome, NotifyOutcome::Sent { .. });
    match to {
        Audience::User(user) if is_sent => {
            format!("Notified {} of the incident's status by {channel}", view.name(*user))
        }
        Audience::User(user) => notified(&view.name(*user), channel, outcome),
        Audience::TeamChannel { name, .. } if is_sent => format!("Posted to {name} via {channel}"),
        Audience::TeamChannel { name, .. } => notified(&format!("team channel {name}"), channel, outcome),
    }
}

pub(crate) fn cancel_reason(reason: CancelReason) -> &'static str {
    match reason {
        CancelReason::Acknowledged => "the incident was acknowledged",
        CancelReason::Resolved => "the incident was resolved",
        CancelReason::Reassigned => "the incident was reassigned",
        CancelReason::ContactRemoved => "the user or contact method was removed",
        CancelReason::Unacknowledged => "the incident is no longer acknowledged",
        CancelReason::Answered => "the responder request was answered or canceled",
        CancelReason::UrgencyRaised => "the urgency was raised, so different notification rules apply",
        CancelReason::Undone => "the triggering action was undone",
        CancelReason::Unreached => "the escalation starts again at level 1",
    }
}
