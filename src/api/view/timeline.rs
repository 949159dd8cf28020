//! The API representation of log entries. Each entry has a PagerDuty type, and text that explains why it happened.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::id::{LongId, UserId};
use pd_domain::incident::{
    EscalateReason, Incident, LogEntry, LogEntryKind, NotifyOutcome, UnacknowledgeReason,
};
use pd_domain::user::User;
use pd_domain::user::channel::Channel;
use pd_wire::rest::log_entry as wire;
use pd_wire::rest::note::{Note, NoteChannel};
use pd_wire::rest::reference::{Linked, Reference};

use super::View;
use crate::view::timeline_text;

impl View<'_> {
    /// Formats a time for use in a sentence: in the query's time zone if it has one, and in ISO 8601 otherwise.
    pub(crate) fn time(&self, at: Timestamp) -> String {
        match self.query.zone() {
            Ok(Some(zone)) => zone.format(at),
            _ => at.to_iso(),
        }
    }

    pub fn entry_text(&self, incident: &Incident, entry: &LogEntry) -> String {
        timeline_text::entry_text(self, incident, entry)
    }

    pub(crate) fn log_entry(&self, incident: &Incident, index: u32, entry: &LogEntry) -> wire::LogEntry {
        let linked = self.incident_link(incident);
        self.log_entry_in(incident, index, entry, linked)
    }

    /// Renders a log entry, using `linked` as its `incident` field.
    pub(super) fn log_entry_in(
        &self,
        incident: &Incident,
        index: u32,
        entry: &LogEntry,
        linked: Linked<pd_wire::rest::incident::Incident>,
    ) -> wire::LogEntry {
        let id = self.long_ids.encode(LongId::LogEntry(incident.number, index));
        let summary = self.entry_text(incident, entry);
        let mut head = self.nested_head(kind(&entry.what), "log_entries", id, Some(&summary));
        let incident_id = self.incident_id(incident.number);
        head.self_url = head.self_url.map(|url| format!("{url}?incident_id={incident_id}"));
        head.html_url = Some(self.incident_page(incident.number));
        wire::LogEntry {
            head,
            created_at: entry.at.to_iso(),
            agent: self.agent_link(incident, entry.agent, "agents"),
            channel: channel(entry, summary),
            incident: linked,
            service: self.service_link(incident.service, "services"),
            teams: self.teams_of(incident.policy),
            contexts: Vec::new(),
            event_details: event_details(incident, &entry.what),
            note: note(&entry.what),
            assignees: assignees(&entry.what).map(|users| self.user_references(users)),
            user: notified_user(&entry.what).map(|user| self.reference(user)),
            repeats: repeats(&entry.what),
            mentioned_times: timeline_text::mentioned_times(entry),
        }
    }

    /// Converts a log entry to a notification, or returns `None` if it is another kind of entry.
    pub(crate) fn listed_notification(
        &self,
        incident: &Incident,
        index: u32,
        entry: &LogEntry,
    ) -> Option<wire::ListedNotification> {
        let LogEntryKind::Notified { user, channel, contact_method, .. } = entry.what else { return None };
        let address =
            |user: &User| Some(self.contact_method(user, user.contact_method(contact_method)?).address);
        Some(wire::ListedNotification {
            id: self.long_ids.encode(LongId::LogEntry(incident.number, index)).to_string(),
            kind: notification_type(channel),
            started_at: entry.at.to_iso(),
            address: self.state.users.get(&user).and_then(|recipient| address(recipient)).unwrap_or_default(),
            user: self.user_link(user, &["users"]),
            status: notification(&entry.what)?.status,
        })
    }

    fn incident_link(&self, incident: &Incident) -> Linked<pd_wire::rest::incident::Incident> {
        if self.query.includes("incidents") {
            Linked::Object(Box::new(self.incident(incident)))
        } else {
            Linked::Reference(self.incident_reference(incident))
        }
    }

    fn user_references(&self, users: &[UserId]) -> Vec<Reference> {
        users.iter().map(|user| self.reference(*user)).collect()
    }

    /// Converts a log entry to a note, or returns `None` if it is another kind of entry.
    pub(crate) fn note(&self, incident: &Incident, index: u32, entry: &LogEntry) -> Option<Note> {
        let LogEntryKind::Annotated { content, .. } = &entry.what else { return None };
        Some(Note {
            id: self.long_ids.encode(LongId::LogEntry(incident.number, index)),
            user: self.agent(incident.service, entry.agent),
            channel: NoteChannel { summary: "The API".to_owned() },
            content: content.to_string(),
            created_at: entry.at.to_iso(),
        })
    }
}

/// Returns PagerDuty's type for a log entry. Entries that have no PagerDuty equivalent get custom types. Reporting
/// them as annotations would make clients show them as notes.
fn kind(what: &LogEntryKind) -> &'static str {
    match what {
        LogEntryKind::Triggered { .. }
        | LogEntryKind::Repeated { .. }
        | LogEntryKind::AlertAdded { .. }
        | LogEntryKind::Reopened { .. } => "trigger_log_entry",
        LogEntryKind::Acknowledged => "acknowledge_log_entry",
        LogEntryKind::Snoozed { .. } => "snooze_log_entry",
        LogEntryKind::Unacknowledged { .. } => "unacknowledge_log_entry",
        LogEntryKind::Resolved { .. } => "resolve_log_entry",
        LogEntryKind::Escalated { reason: EscalateReason::Opened, level: 1, .. }
        | LogEntryKind::Assigned { .. } => "assign_log_entry",
        LogEntryKind::Escalated { .. } | LogEntryKind::FallbackPaged { .. } => "escalate_log_entry",
        LogEntryKind::PathRepeated { .. } => "repeat_escalation_path_log_entry",
        LogEntryKind::PageRepeated { .. } => "page_repeat_log_entry",
        LogEntryKind::PathExhausted => "exhaust_escalation_path_log_entry",
        LogEntryKind::Notified { .. }
        | LogEntryKind::NotificationsCancelled { .. }
        | LogEntryKind::Reminded { .. } => "notify_log_entry",
        LogEntryKind::UrgencyChanged { .. } => "urgency_change_log_entry",
        LogEntryKind::Annotated { .. } => "annotate_log_entry",
        LogEntryKind::PriorityChanged { .. } => "priority_change_log_entry",
        LogEntryKind::RespondersRequested { .. } => "responder_request_log_entry",
        LogEntryKind::StatusUpdated { .. } => "status_update_log_entry",
        LogEntryKind::TitleChanged { .. }
        | LogEntryKind::PolicyChanged { .. }
        | LogEntryKind::LeadChanged { .. }
        | LogEntryKind::BridgeChanged { .. } => "field_value_change_log_entry",
        LogEntryKind::AlertResolved { .. } => "alert_resolve_log_entry",
        LogEntryKind::AttemptFailed { .. } => "notify_failure_log_entry",
        LogEntryKind::NobodyReached { .. } => "nobody_reached_log_entry",
        LogEntryKind::NoteDeleted { .. } => "note_delete_log_entry",
        LogEntryKind::Linked { .. } | LogEntryKind::LinkRemoved { .. } => "links_change_log_entry",
        LogEntryKind::PrecededByChange { .. } => "change_event_log_entry",
        LogEntryKind::Rated { .. } => "rating_log_entry",
        LogEntryKind::SubscribersChanged { .. } => "subscribers_change_log_entry",
        LogEntryKind::ResponderReplied { .. } => "responder_reply_log_entry",
        LogEntryKind::MergedFrom { .. } => "merge_log_entry",
        LogEntryKind::MergeTakenBack { .. } | LogEntryKind::Undone { .. } => "undo_log_entry",
        LogEntryKind::RuleApplied { .. } => "event_rule_action_log_entry",
        LogEntryKind::Held { .. } => "hold_log_entry",
        LogEntryKind::Released { .. } => "release_log_entry",
        LogEntryKind::Answered { .. } => "answer_log_entry",
        LogEntryKind::Informed { .. } => "inform_log_entry",
        LogEntryKind::OutagePaged(_) => "outage_page_log_entry",
        LogEntryKind::Omitted { .. } => "omission_log_entry",
    }
}

/// Whether the entry is about the incident as a whole, rather than about an individual message or event.
pub(crate) fn is_overview(what: &LogEntryKind) -> bool {
    !matches!(
        what,
        LogEntryKind::Repeated { .. }
            | LogEntryKind::Notified { .. }
            | LogEntryKind::Informed { .. }
            | LogEntryKind::NotificationsCancelled { .. }
            | LogEntryKind::Omitted { .. }
    )
}

fn channel(entry: &LogEntry, summary: String) -> wire::LogChannel {
    let kind = match (&entry.what, entry.agent) {
        (LogEntryKind::Annotated { .. }, _) => "note",
        (
            LogEntryKind::Unacknowledged {
                reason: UnacknowledgeReason::Timeout | UnacknowledgeReason::SnoozeEnded,
            },
            _,
        )
        | (LogEntryKind::Escalated { reason: EscalateReason::Timeout, .. }, _) => "timeout",
        (_, Agent::Service(_)) => "auto",
        (_, Agent::User(_) | Agent::Integration(_) | Agent::Account) => "api",
    };
    wire::LogChannel {
        kind: kind.to_owned(),
        summary: Some(summary),
        details: None,
        notification: notification(&entry.what),
    }
}

pub(crate) fn notification_type(channel: Channel) -> String {
    format!("{}_notification", channel.log_name().trim_end_matches("_notification"))
}

fn notification(what: &LogEntryKind) -> Option<wire::Notification> {
    match what {
        LogEntryKind::Notified { channel, outcome, .. } => {
            let (status, detail) = match outcome {
                NotifyOutcome::Sent { receipt } => ("success", receipt),
                NotifyOutcome::Failed { reason } => ("failed", reason),
                NotifyOutcome::Unknown { reason } => ("unknown", reason),
                NotifyOutcome::Undelivered { reason, .. } => ("undelivered", reason),
            };
            Some(wire::Notification {
                kind: channel.log_name().to_owned(),
                status: status.to_owned(),
                detail: Some(detail.to_string()).filter(|detail| !detail.is_empty()),
                cancel_reason: None,
            })
        }
        LogEntryKind::NotificationsCancelled { reason, .. } => {
            let cancel_reason = Some(timeline_text::cancel_reason(*reason).to_owned());
            Some(wire::Notification {
                kind: "auto".to_owned(),
                status: "cancelled".to_owned(),
                detail: None,
                cancel_reason,
            })
        }
        _ => None,
    }
}

fn event_details(incident: &Incident, what: &LogEntryKind) -> BTreeMap<String, String> {
    let (LogEntryKind::Triggered { alert: Some(alert) }
    | LogEntryKind::AlertAdded { alert }
    | LogEntryKind::Reopened { alert }) = what
    else {
        return BTreeMap::new();
    };
    let Some(alert) = incident.alerts.get(*alert as usize) else { return BTreeMap::new() };
    let digest = &alert.digest;
    let optional = [("component", &digest.component), ("group", &digest.group), ("class", &digest.class)];
    [
        ("description", digest.summary.as_ref()),
        ("source", &digest.source),
        ("severity", digest.severity.as_str()),
        ("dedup_key", alert.dedup_key.as_str()),
    ]
    .into_iter()
    .chain(optional.into_iter().filter_map(|(name, text)| Some((name, text.as_deref()?))))
    .map(|(name, text)| (name.to_owned(), text.to_owned()))
    .collect()
}

fn note(what: &LogEntryKind) -> Option<String> {
    match what {
        LogEntryKind::Annotated { content, .. } => Some(content.to_string()),
        LogEntryKind::StatusUpdated { message, .. } => Some(message.to_string()),
        _ => None,
    }
}

fn assignees(what: &LogEntryKind) -> Option<&[UserId]> {
    match what {
        LogEntryKind::Escalated { users, .. } | LogEntryKind::Assigned { users } => Some(users),
        LogEntryKind::RespondersRequested { users, .. } | LogEntryKind::Reminded { users } => Some(users),
        LogEntryKind::FallbackPaged { user } | LogEntryKind::ResponderReplied { user, .. } => {
            Some(std::slice::from_ref(user))
        }
        _ => None,
    }
}

fn notified_user(what: &LogEntryKind) -> Option<UserId> {
    match what {
        LogEntryKind::Notified { user, .. } | LogEntryKind::NotificationsCancelled { user, .. } => {
            Some(*user)
        }
        _ => None,
    }
}

fn repeats(what: &LogEntryKind) -> Option<wire::Repeats> {
    match what {
        LogEntryKind::Repeated { count, last_at, .. } => {
            Some(wire::Repeats { count: *count, last_at: last_at.to_iso() })
        }
        _ => None,
    }
}
