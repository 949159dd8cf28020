//! The timeline of an incident: typed entries that say what happened and why.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::action::{ActionKind, LastActor};
use super::conference_bridge::ConferenceBridge;
use super::outage_page::OutagePage;
use super::responder::ResponderReply;
use super::status_update::UpdateRecipients;
use super::{EscalateReason, Hold, ReleaseReason, ResolveReason, UnreachedReason};
use crate::access::actor::Agent;
use crate::event::rule::{RuleEffect, RuleRef};
use crate::id::{ContactMethodId, IncidentNumber, PolicyId, PriorityId, UserId};
use crate::notification::purpose::Audience;
use crate::on_call::schedule::LevelOnCall;
use crate::user::{Channel, Urgency};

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
        reply: ResponderReply,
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
