//! Incidents, their alerts, and the timeline that says why each thing happened.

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

/// A problem of a service that responders work on.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Incident {
    pub number: IncidentNumber,
    /// One line.
    pub title: Arc<str>,
    pub service: ServiceId,
    pub urgency: Urgency,
    /// Independent of the urgency.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<PriorityId>,
    pub policy: PolicyId,
    /// Given by whoever opened it by hand; unique among the open incidents of its service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident_key: Option<DedupKey>,
    /// Description of an incident that was opened by hand, cut to 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conference_bridge: Option<Arc<ConferenceBridge>>,
    /// Who coordinates the response. From format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lead: Option<UserId>,
    /// What merges carried over, oldest first. From format 7.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub merged: Vec<Arc<MergedSource>>,
    /// Whether a user opened it to page someone. Such a page repeats, then escalates. From format 7.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_manual_page: bool,
    pub status: Status,
    pub created_at: Timestamp,
    /// When anything about it last changed.
    pub updated_at: Timestamp,
    pub status_changed_at: Timestamp,
    pub status_changed_by: Agent,
    /// Who is responsible; empty once resolved.
    pub assignments: Vec<Assignment>,
    /// Empty unless acknowledged.
    pub acknowledgements: Vec<Acknowledgement>,
    pub escalation: Escalation,
    /// When an acknowledged incident is triggered again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unacknowledge_at: Option<Timestamp>,
    /// Whether `unacknowledge_at` is the end of a snooze.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub snoozed: bool,
    /// When those who acknowledged are reminded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remind_at: Option<Timestamp>,
    /// When the on-call user of its level may change, so that acknowledged work is handed over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hand_over_at: Option<Timestamp>,
    /// When an open incident is resolved automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_resolve_at: Option<Timestamp>,
    /// Next change of its urgency by the service's support hours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_change: Option<UrgencyChange>,
    /// In order of their requests; each user once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub responders: Vec<Responder>,
    /// Who gets its status updates, in order of subscribing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscribers: Vec<UserId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acted: Option<LastActor>,
    /// Why it pages nobody for now; `None`: it pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// Which further alerts join it; `None`: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Box<Group>>,
    /// In order of arrival.
    pub alerts: Vec<Alert>,
    /// In order of time; bounded, see [`LogEntryKind::Omitted`].
    pub timeline: Vec<LogEntry>,
    /// Number of facts that changed it. The archive keeps the highest.
    pub revision: u32,
}

impl Incident {
    /// The incident as this fact opens it.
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

    /// Frees the room that its lists have reserved while they were parsed.
    pub(crate) fn shrink(&mut self) {
        self.alerts.shrink_to_fit();
        self.timeline.shrink_to_fit();
        self.assignments.shrink_to_fit();
        self.escalation.pages.shrink_to_fit();
    }

    /// When its first alert arrived. After a database outage, that can be long before the incident was opened.
    pub fn started_at(&self) -> Timestamp {
        self.alerts.first().map_or(self.created_at, |alert| alert.created_at.min(self.created_at))
    }

    /// Whether it is triggered or acknowledged.
    pub fn is_open(&self) -> bool {
        !matches!(self.status, Status::Resolved { .. })
    }

    /// The alerts that describe it best: the open ones, the worst first and of these the newest; if none is open, the
    /// one that came last.
    pub fn most_relevant_alerts(&self, max: usize) -> Vec<&Alert> {
        let mut open: Vec<_> = self.alerts.iter().filter(|alert| alert.is_open()).collect();
        if open.is_empty() {
            open.extend(self.alerts.iter().rfind(|alert| alert.moved.is_none()));
        }
        open.sort_by_key(|alert| (alert.severity(), Reverse(alert.latest_at)));
        open.truncate(max);
        open
    }

    /// Whether it was worth a page, by each user's last word.
    pub fn ratings(&self) -> BTreeMap<UserId, bool> {
        let rating = |entry: &LogEntry| match entry.what {
            LogEntryKind::Rated { worth_it } => Some((entry.agent.user()?, worth_it)),
            _ => None,
        };
        self.timeline.iter().filter_map(rating).collect()
    }

    /// The events that describe its alerts: the first and the latest of each.
    pub fn events(&self) -> impl Iterator<Item = EventAddress> {
        self.alerts.iter().flat_map(|alert| [alert.first, alert.latest])
    }

    /// The timeline with the index of each entry, which never changes. An entry for omitted ones has the index of the
    /// first of them.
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

    /// `None` if it was omitted or does not exist.
    pub fn log_entry(&self, index: u32) -> Option<&LogEntry> {
        self.log_entries().find(|(i, _)| *i == index).map(|(_, entry)| entry)
    }

    /// Number of entries that the timeline ever had: the index of the next one.
    pub fn log_entries_total(&self) -> u32 {
        self.timeline.iter().fold(0, |sum: u32, entry| sum.saturating_add(entry.what.index_count()))
    }
}

/// What further alerts must have in common with an incident to join it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Group {
    /// An alert needs one of these. Each stands for the values of fields.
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
    /// As PagerDuty spells it.
    pub fn as_str(&self) -> &'static str {
        self.into()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResolveReason {
    /// By a command.
    Requested,
    /// Its sender resolved its last open alert.
    AlertsResolved,
    /// A resolve event had been accepted shortly before the trigger that it belongs to was read.
    ResolvedEarlier,
    /// The service's auto-resolve time-out passed.
    AutoResolveTimeout,
    /// Merged into another incident, which now has its alerts.
    Merged { into: IncidentNumber },
    /// The missing heartbeat returned.
    HeartbeatReturned,
}

/// Who is responsible, and since when.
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

/// An incident as archived: readable without the rest of the state.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ClosedIncident {
    pub incident: Incident,
    /// At the time of archiving.
    pub service_name: Arc<str>,
    /// Names of the users that it mentions, so that it stays readable after they are deleted.
    pub users: Vec<(UserId, Arc<str>)>,
    /// The first and latest events of its alerts.
    pub events: Vec<StoredEvent>,
}
