//! Incidents, their alerts, and the timeline that records what happened and why.

pub mod action;
mod alert;
pub mod conference_bridge;
mod escalation;
pub mod event_type;
mod hold;
pub mod merged_source;
pub mod opening;
pub mod outage_page;
pub mod paged_levels;
pub mod patch;
pub mod responder;
pub mod status_update;
mod timeline;
mod timer;
pub mod unreached;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use self::action::LastActor;
use self::conference_bridge::ConferenceBridge;
use self::merged_source::MergedSource;
use self::opening::{Cause, IncidentOpened};
use self::responder::Responder;
use super::event::{DedupKey, EventAddress};
use super::id::{IncidentNumber, PolicyId, PriorityId, ServiceId, UserId};
use super::user::Urgency;
use crate::access::actor::Agent;
use crate::service::support_hours::UrgencyChange;

pub use self::alert::{Alert, StoredEvent};
pub use self::escalation::{
    DeferredPaging, EscalateReason, Escalation, LevelPage, PageId, PageState, SnoozedResponse,
    UnconfirmedDelivery, UnreachedReason,
};
pub use self::hold::{Hold, HoldReason, ReleaseReason};
pub use self::timeline::{CancelReason, LogEntry, LogEntryKind, NotifyOutcome, UnacknowledgeReason};
pub use self::timer::Timer;

/// A problem that affects a service and needs a response.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Incident {
    pub number: IncidentNumber,
    /// A single line of text.
    pub title: Arc<str>,
    pub service: ServiceId,
    pub urgency: Urgency,
    /// The priority, which is independent of the urgency.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<PriorityId>,
    pub policy: PolicyId,
    /// The deduplication key of a manually opened incident, chosen by whoever opened it. It is unique among the
    /// service's open incidents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident_key: Option<DedupKey>,
    /// Description of a manually opened incident, truncated to 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conference_bridge: Option<Arc<ConferenceBridge>>,
    /// The user who coordinates the response. Since format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lead: Option<UserId>,
    /// The data carried over from the incidents that were merged into this one, oldest first. Since format 7.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub merged: Vec<Arc<MergedSource>>,
    /// Whether a user opened the incident in order to page someone. A manual page repeats and then escalates. Since
    /// format 7.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_manual_page: bool,
    pub status: Status,
    pub created_at: Timestamp,
    /// When the incident last changed in any way.
    pub updated_at: Timestamp,
    pub status_changed_at: Timestamp,
    pub status_changed_by: Agent,
    /// The current assignees. Empty once the incident is resolved.
    pub assignments: Vec<Assignment>,
    /// Who acknowledged the incident, and when. Empty unless the incident is currently acknowledged.
    pub acknowledgements: Vec<Acknowledgement>,
    pub escalation: Escalation,
    /// When an acknowledged incident is triggered again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unacknowledge_at: Option<Timestamp>,
    /// Whether `unacknowledge_at` is the end of a snooze.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub snoozed: bool,
    /// When to remind the users who acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remind_at: Option<Timestamp>,
    /// The next time that the on-call user for the current level may change. If the user does change, an
    /// acknowledged incident is handed over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hand_over_at: Option<Timestamp>,
    /// The time at which the incident will be resolved automatically if it is still open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_resolve_at: Option<Timestamp>,
    /// The next urgency change according to the service's support hours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_change: Option<UrgencyChange>,
    /// The users who were asked to help, in the order in which they were asked. Each user appears at most once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub responders: Vec<Responder>,
    /// The users who receive status updates, in the order in which they subscribed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscribers: Vec<UserId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acted: Option<LastActor>,
    /// The users who have changed how the incident pages since it was last taken over or restarted, sorted by ID.
    /// The timeline cannot tell, because it is trimmed. Since format 8.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handled_by: Vec<UserId>,
    /// The hold that currently keeps the incident from paging, or `None` if it pages normally.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// The criteria that a new alert must match to join the incident, or `None` if no alerts can join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Box<Group>>,
    /// The incident's alerts, in order of arrival.
    pub alerts: Vec<Alert>,
    /// The timeline entries, in chronological order. The length is bounded; see [`LogEntryKind::Omitted`].
    pub timeline: Vec<LogEntry>,
    /// Number of facts that have changed the incident. The archive keeps the highest revision.
    pub revision: u32,
}

impl Incident {
    /// Creates an incident from the fact that opened it.
    pub fn new(opened: &IncidentOpened) -> Self {
        let mut incident = Self {
            number: opened.number,
            title: "".into(),
            service: opened.service,
            urgency: opened.urgency,
            priority: None,
            policy: opened.policy,
            incident_key: None,
            details: None,
            conference_bridge: None,
            lead: None,
            merged: Vec::new(),
            is_manual_page: false,
            status: Status::Triggered,
            created_at: opened.at,
            updated_at: opened.at,
            status_changed_at: opened.at,
            status_changed_by: Agent::Service(opened.service),
            assignments: Vec::new(),
            acknowledgements: Vec::new(),
            escalation: Escalation::default(),
            unacknowledge_at: None,
            snoozed: false,
            remind_at: None,
            hand_over_at: None,
            auto_resolve_at: opened.auto_resolve_at,
            urgency_change: opened.urgency_change,
            responders: Vec::new(),
            subscribers: Vec::new(),
            acted: None,
            handled_by: Vec::new(),
            hold: None,
            group: None,
            alerts: Vec::new(),
            timeline: Vec::new(),
            revision: 1,
        };
        match &opened.cause {
            Cause::Event { integration, dedup_key, digest, accepted_at, address } => {
                incident.title = digest.summary.clone();
                let alert =
                    Alert::new(*integration, dedup_key.clone(), digest.clone(), *accepted_at, *address);
                incident.alerts = vec![alert];
            }
            Cause::Request { by: _, title, details, incident_key, priority } => {
                incident.title = title.clone();
                incident.details = details.clone();
                incident.incident_key = incident_key.clone();
                incident.priority = *priority;
            }
        }
        incident
    }

    /// Frees the spare capacity that the incident's vectors reserved during deserialization.
    pub(crate) fn shrink(&mut self) {
        self.alerts.shrink_to_fit();
        self.timeline.shrink_to_fit();
        self.assignments.shrink_to_fit();
        self.escalation.pages.shrink_to_fit();
    }

    /// Returns when the first alert arrived. After a database outage, this can be long before the incident was
    /// opened.
    pub fn started_at(&self) -> Timestamp {
        self.alerts.first().map_or(self.created_at, |alert| alert.created_at.min(self.created_at))
    }

    /// Returns the incident that was kept, if this one turned out to be its duplicate after a database outage.
    pub fn duplicate_of(&self) -> Option<IncidentNumber> {
        let Status::Resolved { reason: ResolveReason::Merged { into }, .. } = self.status else {
            return None;
        };
        (self.status_changed_by == Agent::Service(self.service)).then_some(into)
    }

    /// Whether the incident is triggered or acknowledged.
    pub fn is_open(&self) -> bool {
        !matches!(self.status, Status::Resolved { .. })
    }

    /// Whether the incident has been reassigned since it was opened.
    pub fn was_reassigned(&self) -> bool {
        self.assignments.iter().any(|assignment| assignment.at > self.created_at)
    }

    pub(crate) fn add_handler(&mut self, user: UserId) {
        if let Err(index) = self.handled_by.binary_search(&user) {
            self.handled_by.insert(index, user);
        }
    }

    /// Returns the alerts that best describe the incident: the open alerts, sorted by severity and then newest
    /// first. If no alert is open, returns the alert that was added last.
    pub fn most_relevant_alerts(&self, max: usize) -> Vec<&Alert> {
        let mut open: Vec<_> = self.alerts.iter().filter(|alert| alert.is_open()).collect();
        if open.is_empty() {
            open.extend(self.alerts.iter().rfind(|alert| alert.moved.is_none()));
        }
        open.sort_by_key(|alert| (alert.severity(), Reverse(alert.latest_at)));
        open.truncate(max);
        open
    }

    /// Returns each user's latest rating of whether the incident was worth a page.
    pub fn ratings(&self) -> BTreeMap<UserId, bool> {
        let rating = |entry: &LogEntry| match entry.what {
            LogEntryKind::Rated { worth_it } => Some((entry.agent.user()?, worth_it)),
            _ => None,
        };
        self.timeline.iter().filter_map(rating).collect()
    }

    /// Returns the addresses of each alert's first and latest events.
    pub fn events(&self) -> impl Iterator<Item = EventAddress> {
        self.alerts.iter().flat_map(|alert| [alert.first, alert.latest])
    }

    /// Iterates over the timeline entries and their indexes. An entry's index never changes. An `Omitted` entry has
    /// the index of the first entry that it replaces.
    pub fn log_entries(&self) -> impl DoubleEndedIterator<Item = (u32, &LogEntry)> {
        let mut next = 0u32;
        let indices: Vec<u32> = self
            .timeline
            .iter()
            .map(|entry| {
                let index = next;
                next = next.saturating_add(entry.what.index_count());
                index
            })
            .collect();
        indices.into_iter().zip(&self.timeline)
    }

    /// Returns the entry with this index, or `None` if it was omitted or does not exist.
    pub fn log_entry(&self, index: u32) -> Option<&LogEntry> {
        self.log_entries().find(|(i, _)| *i == index).map(|(_, entry)| entry)
    }

    /// Returns the status update that was written at this index. Merging timelines after a database outage may have
    /// moved it to a later one.
    pub fn status_update_entry(&self, index: u32) -> Option<&LogEntry> {
        let mut candidates =
            self.log_entries().filter(|(current, _)| *current >= index).map(|(_, entry)| entry);
        candidates.find(|entry| matches!(entry.what, LogEntryKind::StatusUpdated { .. }))
    }

    /// Returns the number of entries ever written to the timeline, which is also the index of the next entry.
    pub fn log_entries_total(&self) -> u32 {
        self.timeline.iter().fold(0, |sum: u32, entry| sum.saturating_add(entry.what.index_count()))
    }
}

/// The criteria that a new alert must match to join an incident.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Group {
    /// An alert must have one of these keys. Each key represents a combination of field values.
    pub keys: Vec<Arc<str>>,
    /// When the latest alert joined.
    pub last_at: Timestamp,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Status {
    Triggered,
    Acknowledged,
    Resolved { at: Timestamp, reason: ResolveReason },
}

impl Status {
    /// Returns PagerDuty's name for the status.
    pub fn as_str(&self) -> &'static str {
        self.into()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResolveReason {
    /// Resolved by a command.
    Requested,
    /// The alert source resolved the last open alert.
    AlertsResolved,
    /// The matching resolve event was accepted shortly before the trigger was read.
    ResolvedEarlier,
    /// The service's auto-resolve timeout expired.
    AutoResolveTimeout,
    /// The incident was merged into another incident, and its alerts moved there.
    Merged { into: IncidentNumber },
    /// The missed heartbeat recovered.
    HeartbeatReturned,
}

/// A user who is assigned to an incident, and the time of the assignment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Assignment {
    pub user: UserId,
    pub at: Timestamp,
}

/// Who acknowledged, and when.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub by: Agent,
    pub at: Timestamp,
}

/// An archived incident. It is self-contained, so it can be read without the rest of the state.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ClosedIncident {
    pub incident: Incident,
    /// The service's name at the time of archiving.
    pub service_name: Arc<str>,
    /// The names of the users that the incident mentions, so that it stays readable after those users are deleted.
    pub users: Vec<(UserId, Arc<str>)>,
    /// The first and latest events of each of the incident's alerts.
    pub events: Vec<StoredEvent>,
}
