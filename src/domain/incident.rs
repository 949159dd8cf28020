//! Incidents, their alerts, and the timeline that says why each thing happened.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::merged_source::MergedSource;
use crate::paged_levels::PagedLevels;
use crate::status_update::UpdateRecipients;
use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::action::{ActionKind, LastActor};
use super::conference_bridge::ConferenceBridge;
use super::event::{DedupKey, EventAddress, EventExcerpt, Severity};
use super::id::{
    ContactMethodId, IncidentNumber, IntegrationId, MaintenanceWindowId, PolicyId, PriorityId, ServiceId,
    UserId,
};
use super::incidents::fact::{Cause, IncidentOpened};
use super::purpose::{Audience, Purpose};
use super::responder::{Reply, Responder};
use super::rule::{AmendedFields, RuleEffect, RuleRef};
use super::schedule::LevelOnCall;
use super::support_hours::UrgencyChange;
use super::user::{Channel, Urgency};
use crate::outage::OutagePage;
use crate::unreached::ReportWait;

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

/// Why and until when an incident pages nobody.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Hold {
    pub reason: HoldReason,
    /// `None`: until an event comes that no rule suppresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

/// Why an incident pages nobody for now.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HoldReason {
    /// An event rule suppresses it.
    Suppressed,
    /// It may resolve soon, and a rule or the service waits for that.
    Paused,
    /// A maintenance window is active.
    Maintenance(MaintenanceWindowId),
}

/// Why a held incident pages after all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReleaseReason {
    /// It still fires after the pause.
    StillFiring,
    /// It still fires at the end of the maintenance window.
    MaintenanceEnded,
    /// An event came that no rule suppresses.
    NotSuppressed,
    /// An alert joined, or an incident was merged into it, that is not held.
    Joined,
    /// The alert fired again, and that event does not match the maintenance window's condition. From format 8.
    NotCovered,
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

/// Progress of an escalation.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Escalation {
    /// The level that was paged last, from 1; 0: none.
    pub level: u8,
    /// From format 7.
    #[serde(default, skip_serializing_if = "PagedLevels::is_empty")]
    pub paged: PagedLevels,
    /// Number of completed rounds through all levels.
    pub round: u8,
    /// When the next level is paged; `None`: acknowledged, resolved or exhausted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Timestamp>,
    /// Whether all rounds are completed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exhausted: bool,
    /// Whether the present level reached nobody. Outside a decision, this means that the whole round did, and that the
    /// next one starts at `next_at`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreached: bool,
    /// Pages of the present level.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pages: Vec<LevelPage>,
    /// Whether a level of the present round was waited for. Levels that reach nobody are left at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waited: bool,
    /// Whether a provider accepted a message since the escalation began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reached: bool,
    /// Whether its assignees were chosen by hand. Then the policy waits, unless none of them can be reached.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_hand: bool,
    /// How often the assignees of a manual page have been paged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub attempts: u8,
    /// Whether the last resort was paged in the present round.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fallback: bool,
    /// Users to whom the outcome of a message is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsure: Vec<UnconfirmedDelivery>,
    /// Set until the assignees are paged, if that did not fit into the decision that chose them. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deferred: Option<Box<DeferredPaging>>,
    /// Whether it began because the previous escalation reached nobody. From format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retry: bool,
    /// Set while a retry waits for delivery reports. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report_wait: Option<Box<ReportWait>>,
    /// Set by a resolve during a snooze, so that a reopening can resume the snooze. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_resolve: Option<Box<SnoozedResponse>>,
}

impl Escalation {
    /// Whether the policy has no level left to page, at least until its next round.
    pub fn is_out_of_levels(&self) -> bool {
        self.exhausted || self.unreached
    }
}

/// Who was responsible for a snoozed incident, and where its escalation stood. See [`Escalation::before_resolve`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SnoozedResponse {
    pub assignments: Vec<Assignment>,
    pub acknowledgements: Vec<Acknowledgement>,
    pub hand_over_at: Option<Timestamp>,
    pub level: u8,
    pub paged: PagedLevels,
    pub round: u8,
    pub by_hand: bool,
}

/// See [`Escalation::deferred`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeferredPaging {
    pub purpose: Purpose,
    pub since: Timestamp,
}

/// A user to whom the outcome of a message is unknown.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UnconfirmedDelivery {
    pub user: UserId,
    /// Whether the user was paged again since, by a page marked as a possible repeat.
    pub again: bool,
}

/// A user who was paged for the present level.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LevelPage {
    pub id: PageId,
    pub user: UserId,
    pub state: PageState,
    /// When the user was paged. The delays of notification rules count from here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
}

/// Identifies a page for ever: pages are counted, and a restored installation starts a new epoch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct PageId {
    epoch: u32,
    n: u64,
}

impl PageId {
    pub const fn new(epoch: u32, n: u64) -> Self {
        Self { epoch, n }
    }

    /// Number of restores from a backup.
    pub const fn epoch(self) -> u32 {
        self.epoch
    }

    /// 1, 2, 3, … in order of paging.
    pub const fn n(self) -> u64 {
        self.n
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PageState {
    /// Notifications are planned or being sent.
    Pending,
    /// A provider accepted at least one message.
    Reached,
    /// Every notification ended without reaching the user.
    Unreached,
}

/// A problem of one sender: all events of one dedup key from the trigger to the resolve.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Alert {
    /// Receives its events.
    pub integration: IntegrationId,
    pub dedup_key: DedupKey,
    /// From its first event, cut.
    pub digest: EventExcerpt,
    /// `None`: open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at: Option<Timestamp>,
    /// When its first event was accepted.
    pub created_at: Timestamp,
    /// Where its first event is stored.
    pub first: EventAddress,
    /// Where its latest trigger is stored.
    pub latest: EventAddress,
    /// When its latest trigger was accepted.
    pub latest_at: Timestamp,
    /// When another door accepted a trigger that may really be later than a replayed `latest`. From format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_door_at: Option<Timestamp>,
    /// Number of triggers.
    pub events: u64,
    /// Where a merge moved it. This copy is outdated then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved: Option<AlertPosition>,
    /// What event rules and repeats changed. `digest` stays as received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amended: Option<Arc<AmendedFields>>,
}

impl Alert {
    /// The alert that a trigger opens.
    pub fn new(
        integration: IntegrationId,
        dedup_key: DedupKey,
        digest: EventExcerpt,
        accepted_at: Timestamp,
        address: EventAddress,
    ) -> Self {
        Self {
            integration,
            dedup_key,
            digest,
            resolved_at: None,
            created_at: accepted_at,
            first: address,
            latest: address,
            latest_at: accepted_at,
            other_door_at: None,
            events: 1,
            moved: None,
            amended: None,
        }
    }

    /// Whether it is neither resolved nor moved.
    pub fn is_open(&self) -> bool {
        self.resolved_at.is_none() && self.moved.is_none()
    }

    /// As changed by event rules.
    pub fn summary(&self) -> &str {
        self.amended.as_ref().and_then(|amended| amended.summary.as_deref()).unwrap_or(&self.digest.summary)
    }

    /// As changed by event rules.
    pub fn severity(&self) -> Severity {
        self.amended.as_ref().and_then(|amended| amended.severity).unwrap_or(self.digest.severity)
    }
}

/// Position of an alert.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AlertPosition {
    pub number: IncidentNumber,
    /// Its index there.
    pub index: u32,
}

/// Who caused a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Agent {
    User(UserId),
    /// An event received by this integration.
    Integration(IntegrationId),
    /// The service's own rules: time-outs, escalation.
    Service(ServiceId),
    /// An account-level token, used without naming a user.
    Account,
}

impl Agent {
    pub fn user(self) -> Option<UserId> {
        match self {
            Self::User(user) => Some(user),
            Self::Integration(_) | Self::Service(_) | Self::Account => None,
        }
    }
}

/// One line of the timeline: what happened, when, and why.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct LogEntry {
    pub at: Timestamp,
    pub agent: Agent,
    pub what: LogEntryKind,
}

impl LogEntry {
    /// The users whom it refers to, its agent included; each with whether the entry shows that the user was
    /// responsible.
    pub fn users(&self) -> impl Iterator<Item = (UserId, bool)> {
        let (named, assigned, acted) = match &self.what {
            LogEntryKind::Escalated { users, .. } | LogEntryKind::Assigned { users } => {
                (users.clone(), true, false)
            }
            LogEntryKind::FallbackPaged { user } => (vec![*user], true, false),
            LogEntryKind::Snoozed { resumed_for, .. } => {
                (Vec::from_iter(resumed_for.and_then(Agent::user)), false, false)
            }
            LogEntryKind::OutagePaged(page) => (vec![page.user], false, false),
            LogEntryKind::LeadChanged { lead } => (Vec::from_iter(*lead), true, false),
            LogEntryKind::Acknowledged | LogEntryKind::Resolved { .. } => (Vec::new(), false, true),
            LogEntryKind::Reminded { users } | LogEntryKind::RespondersRequested { users, .. } => {
                (users.clone(), false, false)
            }
            LogEntryKind::SubscribersChanged { added, removed } => {
                ([added.as_slice(), removed].concat(), false, false)
            }
            LogEntryKind::ResponderReplied { user, .. }
            | LogEntryKind::Informed { to: Audience::User(user), .. }
            | LogEntryKind::Notified { user, .. }
            | LogEntryKind::AttemptFailed { user, .. }
            | LogEntryKind::NotificationsCancelled { user, .. } => (vec![*user], false, false),
            LogEntryKind::Triggered { .. }
            | LogEntryKind::Repeated { .. }
            | LogEntryKind::AlertAdded { .. }
            | LogEntryKind::AlertResolved { .. }
            | LogEntryKind::Unacknowledged { .. }
            | LogEntryKind::PathRepeated { .. }
            | LogEntryKind::PathExhausted
            | LogEntryKind::PageRepeated { .. }
            | LogEntryKind::BridgeChanged { .. }
            | LogEntryKind::NobodyReached { .. }
            | LogEntryKind::Annotated { .. }
            | LogEntryKind::TitleChanged { .. }
            | LogEntryKind::UrgencyChanged { .. }
            | LogEntryKind::PriorityChanged { .. }
            | LogEntryKind::PolicyChanged { .. }
            | LogEntryKind::NoteDeleted { .. }
            | LogEntryKind::Linked { .. }
            | LogEntryKind::LinkRemoved { .. }
            | LogEntryKind::PrecededByChange { .. }
            | LogEntryKind::Rated { .. }
            | LogEntryKind::StatusUpdated { .. }
            | LogEntryKind::MergedFrom { .. }
            | LogEntryKind::MergeTakenBack { .. }
            | LogEntryKind::Reopened { .. }
            | LogEntryKind::Undone { .. }
            | LogEntryKind::RuleApplied { .. }
            | LogEntryKind::Held { .. }
            | LogEntryKind::Released { .. }
            | LogEntryKind::Answered { .. }
            | LogEntryKind::Informed { to: Audience::TeamChannel { .. }, .. }
            | LogEntryKind::Omitted { .. } => (Vec::new(), false, false),
        };
        let agent = self.agent.user().map(|user| (user, acted));
        named.into_iter().map(move |user| (user, assigned)).chain(agent)
    }
}

/// What a timeline entry records. Timelines are most of the state, so what is large and rare is behind a pointer.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogEntryKind {
    Triggered {
        /// The index of the alert; `None`: opened by hand.
        alert: Option<u32>,
    },
    /// More triggers of the same alert. One entry counts a run of repeats.
    Repeated {
        /// The index of the alert.
        alert: u32,
        count: u64,
        /// When the last of them was accepted; the first is the entry's own time.
        last_at: Timestamp,
    },
    /// Another alert joined.
    AlertAdded {
        /// The index of the alert.
        alert: u32,
    },
    AlertResolved {
        /// The index of the alert.
        alert: u32,
    },
    Acknowledged,
    Unacknowledged {
        reason: UnacknowledgeReason,
    },
    Resolved {
        reason: ResolveReason,
    },
    /// A level of the policy was paged. Its users are now responsible.
    Escalated {
        /// From 1.
        level: u8,
        /// From 0.
        round: u8,
        reason: EscalateReason,
        /// May be empty.
        users: Vec<UserId>,
        /// The schedules by which they were on call.
        #[serde(default = "LevelOnCall::none", skip_serializing_if = "LevelOnCall::is_empty")]
        on_call: Arc<LevelOnCall>,
    },
    /// All levels were paged; escalation starts over.
    PathRepeated {
        /// From 1.
        round: u8,
    },
    /// All rounds are completed, and nobody acknowledged.
    PathExhausted,
    /// The last resort was paged.
    FallbackPaged {
        user: UserId,
    },
    /// A level reached nobody, so the next one is paged at once.
    NobodyReached {
        /// From 1; 0: the page belongs to no level.
        level: u8,
        reason: UnreachedReason,
    },
    /// Assigned by hand.
    Assigned {
        users: Vec<UserId>,
    },
    /// A notification has an outcome.
    Notified {
        user: UserId,
        channel: Channel,
        contact_method: ContactMethodId,
        outcome: NotifyOutcome,
    },
    /// An attempt to send a notification failed, and it is being retried. Only its first failure is recorded. From format 8.
    AttemptFailed {
        user: UserId,
        channel: Channel,
        reason: Arc<str>,
    },
    /// A server paged a user about it during a database outage, possibly before it was opened. From format 7.
    OutagePaged(Arc<OutagePage>),
    /// The outcome of a message that only said how the incident stands.
    Informed {
        to: Audience,
        channel: Channel,
        outcome: Box<NotifyOutcome>,
    },
    /// The user answered a message. The entries before it say what that changed.
    Answered {
        channel: Channel,
        contact_method: ContactMethodId,
    },
    /// Notifications that were no longer needed were not sent.
    NotificationsCancelled {
        user: UserId,
        count: u32,
        reason: CancelReason,
    },
    /// A note.
    Annotated {
        content: Arc<str>,
        /// The latest change of it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        edited: Option<LastActor>,
    },
    /// Replaces a deleted note.
    NoteDeleted {
        deleted: LastActor,
    },
    /// A link.
    Linked {
        href: Arc<str>,
        /// May be empty.
        text: Arc<str>,
    },
    /// Its service was changed shortly before it opened.
    PrecededByChange {
        summary: Arc<str>,
        href: Option<Arc<str>>,
        made_at: Timestamp,
    },
    /// A user said whether it was worth a page.
    Rated {
        worth_it: bool,
    },
    /// Replaces a removed link.
    LinkRemoved {
        removed: LastActor,
    },
    /// A status update was sent to the subscribers.
    StatusUpdated {
        /// May be empty.
        subject: Arc<str>,
        message: Arc<str>,
        /// Number of subscribers it was sent to.
        subscribers: u32,
        /// From format 7.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        recipients: Option<Arc<UpdateRecipients>>,
    },
    /// From format 7.
    LeadChanged {
        lead: Option<UserId>,
    },
    /// From format 7.
    BridgeChanged {
        bridge: Option<Arc<ConferenceBridge>>,
    },
    /// The assignees of a manual page were paged again. From format 7.
    PageRepeated {
        /// From 2.
        attempt: u8,
    },
    SubscribersChanged {
        added: Vec<UserId>,
        removed: Vec<UserId>,
    },
    /// Acknowledged for a time.
    Snoozed {
        until: Timestamp,
        /// Who set the snooze, if this entry only says that it still holds after a reopening. From format 8.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        resumed_for: Option<Agent>,
    },
    /// Those who acknowledged were reminded.
    Reminded {
        users: Vec<UserId>,
    },
    /// Users were asked to help.
    RespondersRequested {
        users: Vec<UserId>,
        /// May be empty.
        message: Arc<str>,
    },
    /// A responder answered, or the request was withdrawn.
    ResponderReplied {
        user: UserId,
        reply: Reply,
    },
    /// Another incident was merged into this one.
    MergedFrom {
        number: IncidentNumber,
        /// Number of alerts.
        alerts: u32,
    },
    /// A merge was undone: the other incident has its alerts again.
    MergeTakenBack {
        number: IncidentNumber,
    },
    /// It was resolved, and triggered again.
    Reopened {
        /// The index of the alert.
        alert: u32,
    },
    /// A user undid their last action.
    Undone {
        what: ActionKind,
    },
    TitleChanged {
        title: Arc<str>,
    },
    UrgencyChanged {
        urgency: Urgency,
    },
    PriorityChanged {
        priority: Option<PriorityId>,
    },
    PolicyChanged {
        policy: PolicyId,
    },
    /// An event rule applied to one of its events.
    RuleApplied {
        rule: RuleRef,
        effects: Vec<RuleEffect>,
    },
    /// It pages nobody for now.
    Held {
        hold: Hold,
    },
    /// It pages after all.
    Released {
        reason: ReleaseReason,
    },
    /// Entries were left out here: the timeline had grown too long, or they were about earlier retries. This entry has the
    /// time of the first of them.
    /// Notes, links and status updates are never left out, nor are the earliest and the latest entries.
    Omitted {
        count: u32,
    },
}

impl LogEntryKind {
    /// Number of timeline indices that the entry stands for.
    pub(crate) fn index_count(&self) -> u32 {
        match self {
            Self::Omitted { count } => *count,
            _ => 1,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnacknowledgeReason {
    /// The service's acknowledgement time-out passed.
    Timeout,
    /// By a command.
    Requested,
    SnoozeEnded,
    /// Whoever acknowledged it is no longer on call.
    ShiftEnded,
    /// A replay showed that its alert had resolved and then fired again.
    FiredAgain,
    /// An event raised the urgency during a snooze, or the reminder about that reached nobody. From format 8.
    UrgencyRaised,
}

/// Why a level was paged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EscalateReason {
    /// The incident was opened (or triggered again).
    Opened,
    /// The previous level did not acknowledge in time.
    Timeout,
    /// The previous level reached nobody.
    NobodyReached,
    /// By a command.
    Requested,
    /// The incident triggered again after its acknowledgement ended.
    Unacknowledged,
    /// The incident had been resolved and triggered again.
    Reopened,
    /// Somebody else is now on call for the level.
    ShiftEnded,
    /// The whole escalation reached nobody. From format 8.
    Retry,
}

impl EscalateReason {
    /// Whether the level starts an escalation, instead of continuing one.
    pub fn starts_escalation(self) -> bool {
        !matches!(self, Self::Timeout | Self::NobodyReached)
    }
}

/// Why a level reached nobody.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreachedReason {
    /// The level's targets lead to no user.
    NobodyOnCall,
    /// Its users have no notification rule and no contact method for this urgency.
    NoContactMethod,
    /// Every notification failed, was deferred by its provider, or has an unknown outcome.
    EveryMessageFailed,
}

/// Outcome of a notification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NotifyOutcome {
    /// The provider accepted it.
    Sent {
        /// The provider's id of the message.
        receipt: Arc<str>,
    },
    /// The provider did not accept it, and it is not tried again.
    Failed {
        /// The provider's answer.
        reason: Arc<str>,
    },
    /// It is unknown whether the provider accepted it. It is not sent again; the next contact method is used.
    Unknown { reason: Arc<str> },
    /// The provider had accepted it, and reported later that it did not arrive.
    Undelivered {
        /// The provider's id of the message.
        receipt: Arc<str>,
        reason: Arc<str>,
    },
}

/// Why a notification was no longer needed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CancelReason {
    Acknowledged,
    Resolved,
    /// The incident was assigned to somebody else.
    Reassigned,
    /// The user or the contact method was deleted.
    ContactRemoved,
    /// The incident triggered again, so a reminder is pointless.
    Unacknowledged,
    /// The user answered, or the request was withdrawn.
    Answered,
    /// The urgency was raised, and the user is paged by other notification rules.
    UrgencyRaised,
    /// The action that led to it was undone.
    Undone,
    /// The escalation reached nobody, and starts again at level 1. From format 8.
    Unreached,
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

/// An event as received.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredEvent {
    /// Where the door had stored it.
    pub address: EventAddress,
    pub accepted_at: Timestamp,
    /// JSON text.
    pub body: Arc<str>,
}
