//! Summarizes an incident: its grouped alerts, who did what, and the key events in its timeline.

use std::collections::BTreeMap;

use crate::access::actor::Agent;
use crate::event::Severity;
use crate::id::UserId;
use crate::incident::responder::ResponderReply;
use crate::incident::{Alert, Incident, LogEntry, LogEntryKind};

/// A group of alerts whose summaries are the same except for their source and any numbers.
#[derive(Clone, PartialEq, Debug)]
pub struct AlertGroup<'a> {
    /// The alerts and their indices, in order of arrival. Never empty.
    pub alerts: Vec<(u32, &'a Alert)>,
}

impl AlertGroup<'_> {
    pub fn open_count(&self) -> usize {
        self.alerts.iter().filter(|(_, alert)| alert.is_open()).count()
    }

    pub fn severity(&self) -> Severity {
        self.alerts.iter().map(|(_, alert)| alert.severity()).min().unwrap_or(Severity::Info)
    }
}

/// Groups an incident's alerts. The group that contains the first alert comes first, because that alert is the most
/// likely cause. Groups with open alerts follow, most severe first.
pub fn alert_groups(incident: &Incident) -> Vec<AlertGroup<'_>> {
    let mut groups: Vec<AlertGroup<'_>> = Vec::new();
    let mut positions = BTreeMap::new();
    for (index, alert) in (0..).zip(&incident.alerts).filter(|(_, alert)| alert.moved.is_none()) {
        let position = *positions.entry(pattern(alert)).or_insert(groups.len());
        if position == groups.len() {
            groups.push(AlertGroup { alerts: Vec::new() });
        }
        groups[position].alerts.push((index, alert));
    }
    if let Some((_, others)) = groups.split_first_mut() {
        others.sort_by_cached_key(|group| (group.open_count() == 0, group.severity()));
    }
    groups
}

/// Returns the alert's summary, masking the parts that usually differ between hosts: the source, and every word
/// that contains a digit.
fn pattern(alert: &Alert) -> String {
    let source = alert.digest.source.to_lowercase();
    let summary = alert.summary().to_lowercase();
    let words = summary.split_whitespace().map(|word| {
        let word = word.trim_matches(|c: char| !c.is_alphanumeric());
        if word == source || word.contains(|c: char| c.is_ascii_digit()) { "*" } else { word }
    });
    words.collect::<Vec<_>>().join(" ")
}

/// A way in which a user contributed to an incident. The variants are ordered from most to least significant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Contribution {
    Lead,
    Opened,
    Acknowledged,
    Resolved,
    Responder,
    SentUpdates,
    WroteNotes,
    Paged,
    Requested,
    Declined,
}

fn has_open_or_declined_request(incident: &Incident, user: UserId) -> bool {
    incident.responders.iter().any(|responder| {
        responder.user == user
            && matches!(responder.reply, ResponderReply::Pending | ResponderReply::Declined)
    })
}

/// Returns everyone who was paged or acted on the incident, ordered by their most significant contribution.
pub fn contributions(incident: &Incident) -> Vec<(UserId, Vec<Contribution>)> {
    let mut found: Vec<(UserId, Contribution)> = Vec::new();
    for entry in &incident.timeline {
        let by_agent = match &entry.what {
            LogEntryKind::Triggered { .. } => Contribution::Opened,
            LogEntryKind::Acknowledged => Contribution::Acknowledged,
            LogEntryKind::Resolved { .. } => Contribution::Resolved,
            LogEntryKind::StatusUpdated { .. } => Contribution::SentUpdates,
            LogEntryKind::Annotated { .. } => Contribution::WroteNotes,
            LogEntryKind::LeadChanged { lead } => {
                let has_led = |user: &UserId| {
                    entry.agent.user() == Some(*user) || !has_open_or_declined_request(incident, *user)
                };
                found.extend(lead.filter(has_led).map(|user| (user, Contribution::Lead)));
                continue;
            }
            // A user who joined still counts as a responder, even if a reopening later canceled the responder
            // request.
            LogEntryKind::ResponderReplied { user, reply: ResponderReply::Joined } => {
                found.push((*user, Contribution::Responder));
                continue;
            }
            LogEntryKind::Escalated { .. }
            | LogEntryKind::Assigned { .. }
            | LogEntryKind::FallbackPaged { .. } => {
                let paged = entry.users().filter(|(_, is_responsible)| *is_responsible);
                found.extend(paged.map(|(user, _)| (user, Contribution::Paged)));
                continue;
            }
            _ => continue,
        };
        found.extend(entry.agent.user().map(|user| (user, by_agent)));
    }
    found.extend(incident.responders.iter().filter_map(|responder| match responder.reply {
        ResponderReply::Joined => Some((responder.user, Contribution::Responder)),
        ResponderReply::Pending => Some((responder.user, Contribution::Requested)),
        ResponderReply::Declined => Some((responder.user, Contribution::Declined)),
        ResponderReply::Cancelled => None,
    }));
    // The sort is stable, so users with the same contribution stay in chronological order.
    found.sort_by_key(|(_, contribution)| *contribution);
    let mut users: Vec<(UserId, Vec<Contribution>)> = Vec::new();
    for (user, contribution) in found {
        match users.iter_mut().find(|(known, _)| *known == user) {
            Some((_, all)) if all.contains(&contribution) => {}
            Some((_, all)) => all.push(contribution),
            None => users.push((user, vec![contribution])),
        }
    }
    users
}

pub fn first_acknowledgement(incident: &Incident) -> Option<&LogEntry> {
    incident.timeline.iter().find(|entry| entry.what == LogEntryKind::Acknowledged)
}

/// Returns the timeline without routine entries, such as individual notifications, alerts and rules. Consecutive
/// merges by the same user form one group, and every other entry is a group by itself.
pub fn key_events(incident: &Incident) -> Vec<Vec<&LogEntry>> {
    let entries: Vec<_> = incident.timeline.iter().filter(|entry| is_key_event(entry)).collect();
    let merger = |entry: &LogEntry| -> Option<Agent> {
        matches!(entry.what, LogEntryKind::MergedFrom { .. }).then_some(entry.agent)
    };
    entries
        .chunk_by(|first, second| merger(first).is_some() && merger(first) == merger(second))
        .map(<[_]>::to_vec)
        .collect()
}

fn is_key_event(entry: &LogEntry) -> bool {
    !matches!(
        entry.what,
        LogEntryKind::Repeated { .. }
            | LogEntryKind::AlertAdded { .. }
            | LogEntryKind::AlertResolved { .. }
            | LogEntryKind::Notified { .. }
            | LogEntryKind::Informed { .. }
            | LogEntryKind::Answered { .. }
            | LogEntryKind::NotificationsCancelled { .. }
            | LogEntryKind::NoteDeleted { .. }
            | LogEntryKind::LinkRemoved { .. }
            | LogEntryKind::PrecededByChange { .. }
            | LogEntryKind::Rated { .. }
            | LogEntryKind::SubscribersChanged { .. }
            | LogEntryKind::Reminded { .. }
            | LogEntryKind::RuleApplied { .. }
    )
}
