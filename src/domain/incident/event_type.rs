//! Incident event types, named as in PagerDuty's webhooks.

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use super::action::ActionKind;
use super::responder::ResponderReply;
use super::{EscalateReason, Incident, LogEntry, LogEntryKind, Status};
use crate::id::{IncidentNumber, PolicyId, ServiceId, UserId};

#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, VariantArray, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum EventType {
    Triggered,
    Acknowledged,
    Unacknowledged,
    /// Reassigned to other users, either manually or at the end of a shift.
    Reassigned,
    Escalated,
    /// Reassigned to another escalation policy.
    Delegated,
    PriorityUpdated,
    Resolved,
    Reopened,
    Annotated,
    #[strum(serialize = "responder.added")]
    ResponderAdded,
    #[strum(serialize = "responder.replied")]
    ResponderReplied,
    StatusUpdatePublished,
}

impl EventType {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// Returns the webhook event name, such as `incident.triggered`.
    pub fn name(self) -> String {
        format!("incident.{}", <&str>::from(self))
    }

    /// Returns the event type for a new log entry, or `None` if PagerDuty has no event for it.
    pub(crate) fn of(entry: &LogEntryKind) -> Option<Self> {
        Some(match entry {
            LogEntryKind::Acknowledged => Self::Acknowledged,
            LogEntryKind::Unacknowledged { .. } => Self::Unacknowledged,
            LogEntryKind::Resolved { .. } => Self::Resolved,
            LogEntryKind::Reopened { .. } => Self::Reopened,
            LogEntryKind::Escalated { users, .. } if users.is_empty() => return None,
            LogEntryKind::Escalated { reason, .. } => match reason {
                EscalateReason::Timeout | EscalateReason::NobodyReached | EscalateReason::Requested => {
                    Self::Escalated
                }
                EscalateReason::ShiftEnded => Self::Reassigned,
                // Another log entry already produces the event.
                EscalateReason::Opened
                | EscalateReason::Unacknowledged
                | EscalateReason::Reopened
                | EscalateReason::Retry => {
                    return None;
                }
            },
            LogEntryKind::FallbackPaged { .. } => Self::Escalated,
            LogEntryKind::Assigned { .. } => Self::Reassigned,
            LogEntryKind::PolicyChanged { .. } => Self::Delegated,
            LogEntryKind::PriorityChanged { .. } => Self::PriorityUpdated,
            LogEntryKind::Annotated { .. } => Self::Annotated,
            LogEntryKind::StatusUpdated { .. } => Self::StatusUpdatePublished,
            LogEntryKind::RespondersRequested { .. } => Self::ResponderAdded,
            LogEntryKind::ResponderReplied {
                reply: ResponderReply::Joined | ResponderReply::Declined,
                ..
            } => Self::ResponderReplied,
            LogEntryKind::Undone { what } => match what {
                ActionKind::Acknowledge | ActionKind::Snooze => Self::Unacknowledged,
                ActionKind::Assign | ActionKind::Escalate => Self::Reassigned,
                ActionKind::Merge => Self::Reopened,
                ActionKind::Open
                | ActionKind::Unacknowledge
                | ActionKind::Resolve
                | ActionKind::Change
                | ActionKind::CreateOverride
                | ActionKind::DeleteOverride
                | ActionKind::Swap
                | ActionKind::ChangeShifts => return None,
            },
            LogEntryKind::Triggered { .. }
            | LogEntryKind::Repeated { .. }
            | LogEntryKind::AlertAdded { .. }
            | LogEntryKind::AlertResolved { .. }
            | LogEntryKind::PathRepeated { .. }
            | LogEntryKind::PathExhausted
            | LogEntryKind::PageRepeated { .. }
            | LogEntryKind::LeadChanged { .. }
            | LogEntryKind::BridgeChanged { .. }
            | LogEntryKind::NobodyReached { .. }
            | LogEntryKind::Notified { .. }
            | LogEntryKind::AttemptFailed { .. }
            | LogEntryKind::NotificationsCancelled { .. }
            | LogEntryKind::NoteDeleted { .. }
            | LogEntryKind::Linked { .. }
            | LogEntryKind::LinkRemoved { .. }
            | LogEntryKind::PrecededByChange { .. }
            | LogEntryKind::Rated { .. }
            | LogEntryKind::SubscribersChanged { .. }
            | LogEntryKind::Snoozed { .. }
            | LogEntryKind::Reminded { .. }
            | LogEntryKind::ResponderReplied { .. }
            | LogEntryKind::MergedFrom { .. }
            | LogEntryKind::MergeTakenBack { .. }
            | LogEntryKind::TitleChanged { .. }
            | LogEntryKind::UrgencyChanged { .. }
            | LogEntryKind::RuleApplied { .. }
            | LogEntryKind::Held { .. }
            | LogEntryKind::Released { .. }
            | LogEntryKind::Answered { .. }
            | LogEntryKind::Informed { .. }
            | LogEntryKind::OutagePaged(_)
            | LogEntryKind::Omitted { .. } => return None,
        })
    }
}

/// Something that happened to an incident.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct IncidentEvent {
    pub what: EventType,
    /// Index of the log entry that records the event.
    pub entry: u32,
    /// Zero-based index among the events of that log entry. For example, a request for several responders has one
    /// log entry, but produces one event per responder.
    #[serde(default, skip_serializing_if = "is_default")]
    pub part: u32,
    /// The log entry's time, on installations with an outage buffer. The index alone is not enough there, because
    /// servers may write different entries at one index, and merging their timelines moves entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
}

impl IncidentEvent {
    /// Returns the events that happened between `old` and `new`, or since the incident was opened if `old` is
    /// `None`.
    ///
    /// A held incident does not count as triggered until it pages or someone acts on it. An incident that is
    /// resolved while still held produces no events.
    pub fn since(old: Option<&Incident>, new: &Incident) -> Vec<Self> {
        if !is_announced(new) {
            return Vec::new();
        }
        let is_first = !old.is_some_and(is_announced);
        let start = old.map_or(0, Incident::log_entries_total);
        let mut events = Vec::new();
        events.extend(is_first.then_some(Self { what: EventType::Triggered, entry: 0, part: 0, at: None }));
        let mut delegated = false;
        for (entry, log_entry) in new.log_entries().filter(|(index, _)| *index >= start) {
            let Some(what) = EventType::of(&log_entry.what) else { continue };
            delegated |= what == EventType::Delegated;
            // The event for a new or delegated incident already implies its first assignment, so that assignment is
            // not reported separately. Retries are not reported either, because they pass through the same levels
            // every few seconds.
            let is_retry = new.escalation.is_retry && !new.escalation.reached;
            let is_implied = what == EventType::Escalated && (is_first || delegated || is_retry)
                || what == EventType::Reassigned && is_first;
            let parts = match &log_entry.what {
                LogEntryKind::RespondersRequested { users, .. } => u32::try_from(users.len()).unwrap_or(0),
                _ => u32::from(!is_implied),
            };
            events.extend((0..parts).map(|part| Self { what, entry, part, at: None }));
        }
        events
    }

    /// Returns an event that announces the incident's current status again, under a new ID.
    pub(crate) fn repeat_status(incident: &Incident) -> Option<Self> {
        let announces_status = |what: &EventType| match incident.status {
            Status::Triggered => matches!(
                what,
                EventType::Escalated
                    | EventType::Reassigned
                    | EventType::Delegated
                    | EventType::Unacknowledged
                    | EventType::Reopened
            ),
            Status::Acknowledged => *what == EventType::Acknowledged,
            Status::Resolved { .. } => *what == EventType::Resolved,
        };
        let announcement = incident.log_entries().rev().find_map(|(entry, log_entry)| {
            Some((EventType::of(&log_entry.what).filter(announces_status)?, (entry, log_entry)))
        });
        let (what, (entry, log_entry)) = match announcement {
            // The incident has never left its first level, but another server has reported it as acknowledged.
            None if incident.status == Status::Triggered => {
                (EventType::Unacknowledged, incident.log_entries().next_back()?)
            }
            found => found?,
        };
        Some(Self { what, entry, part: incident.log_entries_total(), at: Some(log_entry.at) })
    }

    /// Returns the event's log entry and its current index.
    pub fn find_entry(self, incident: &Incident) -> Option<(u32, &LogEntry)> {
        let nearest = self.at.and_then(|at| {
            let is_match = |entry: &LogEntry| entry.at == at && EventType::of(&entry.what) == Some(self.what);
            let matches = incident.log_entries().filter(|(_, entry)| is_match(entry));
            matches.min_by_key(|(index, _)| index.abs_diff(self.entry))
        });
        nearest.or_else(|| Some((self.entry, incident.log_entry(self.entry)?)))
    }

    /// Returns the responder that this event is about. `entry` must be the event's log entry.
    pub fn responder(self, entry: &LogEntry) -> Option<UserId> {
        match &entry.what {
            LogEntryKind::RespondersRequested { users, .. } => {
                users.get(usize::try_from(self.part).ok()?).copied()
            }
            LogEntryKind::ResponderReplied { user, .. } => Some(*user),
            _ => None,
        }
    }
}

/// An event together with the fields that select its subscribers, because the incident may have been archived.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ScopedEvent {
    pub number: IncidentNumber,
    pub service: ServiceId,
    pub policy: PolicyId,
    pub event: IncidentEvent,
}

impl ScopedEvent {
    /// Returns the event for a log entry that was added to an archived incident, if the entry has one.
    pub(crate) fn of(incident: &Incident, entry: u32) -> Option<Self> {
        if !is_announced(incident) {
            return None;
        }
        let what = EventType::of(&incident.log_entry(entry)?.what)?;
        let event = IncidentEvent { what, entry, part: 0, at: None };
        Some(Self { number: incident.number, service: incident.service, policy: incident.policy, event })
    }
}

/// Whether the incident has paged someone, or someone has acted on it.
fn is_announced(incident: &Incident) -> bool {
    incident.timeline.iter().any(|entry| {
        matches!(
            entry.what,
            LogEntryKind::Escalated { .. } | LogEntryKind::Assigned { .. } | LogEntryKind::Acknowledged
        )
    })
}
