//! An incident's timeline: typed entries that record what happened and why.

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
    /// Returns the users that the entry refers to, including its agent. Each user is paired with a flag that is
    /// `true` if the entry shows that the user was responsible for the incident.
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

/// What a timeline entry records. Timelines make up most of the state, so large and rare payloads are stored behind
/// a pointer.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogEntryKind {
    Triggered {
        /// The index of the alert, or `None` if the incident was opened manually.
        alert: Option<u32>,
    },
    /// The same alert triggered again. One entry counts a whole run of repeats.
    Repeated {
        /// The index of the alert.
        alert: u32,
        count: u64,
        /// When the last repeat was accepted. The entry's `at` is the time of the first.
        last_at: Timestamp,
    },
    /// Another alert joined the incident.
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
    /// A level of the policy was paged, and its users became the assignees.
    Escalated {
        /// The level number, starting at 1.
        level: u8,
        /// The round number, starting at 0.
        round: u8,
        reason: EscalateReason,
        /// The new assignees. The list may be empty.
        users: Vec<UserId>,
        /// The schedules that put these users on call.
        #[serde(default = "LevelOnCall::none", skip_serializing_if = "LevelOnCall::is_empty")]
        on_call: Arc<LevelOnCall>,
    },
    /// All levels were paged, so the escalation starts over.
    PathRepeated {
        /// The number of the round that is starting. The first repeat is round 1.
        round: u8,
    },
    /// All rounds were completed without an acknowledgment.
    PathExhausted,
    /// The last resort was paged.
    FallbackPaged {
        user: UserId,
    },
    /// A level reached no one, so the next level is paged immediately.
    NobodyReached {
        /// The level number, starting at 1, or 0 if the page does not belong to a level.
        level: u8,
        reason: UnreachedReason,
    },
    /// The incident was assigned manually.
    Assigned {
        users: Vec<UserId>,
    },
    /// The outcome of a notification.
    Notified {
        user: UserId,
        channel: Channel,
        contact_method: ContactMethodId,
        outcome: NotifyOutcome,
    },
    /// An attempt to send a notification failed and is being retried. Only the first failure is recorded. Since
    /// format 8.
    AttemptFailed {
        user: UserId,
        channel: Channel,
        reason: Arc<str>,
    },
    /// A server paged a user during a database outage, possibly before the incident was opened. Since format 7.
    OutagePaged(Arc<OutagePage>),
    /// The outcome of an informational message about the incident's status.
    Informed {
        to: Audience,
        channel: Channel,
        outcome: Box<NotifyOutcome>,
    },
    /// The user replied to a message. The preceding entries record what the reply changed.
    Answered {
        channel: Channel,
        contact_method: ContactMethodId,
    },
    /// Pending notifications were canceled because they were no longer needed.
    NotificationsCancelled {
        user: UserId,
        count: u32,
        reason: CancelReason,
    },
    /// A note was added.
    Annotated {
        content: Arc<str>,
        /// Who last edited the note, and when.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        edited: Option<LastActor>,
    },
    /// A placeholder for a note that was deleted.
    NoteDeleted {
        deleted: LastActor,
    },
    /// A link was added.
    Linked {
        href: Arc<str>,
        /// The link text, which may be empty.
        text: Arc<str>,
    },
    /// The service was changed shortly before the incident was opened.
    PrecededByChange {
        summary: Arc<str>,
        href: Option<Arc<str>>,
        made_at: Timestamp,
    },
    /// A user rated whether the incident was worth a page.
    Rated {
        worth_it: bool,
    },
    /// A placeholder for a link that was removed.
    LinkRemoved {
        removed: LastActor,
    },
    /// A status update was sent to the subscribers.
    StatusUpdated {
        /// The subject line, which may be empty.
        subject: Arc<str>,
        message: Arc<str>,
        /// Number of subscribers that the update was sent to.
        subscribers: u32,
        /// The users and team channels that the update was sent to. Since format 7.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        recipients: Option<Arc<UpdateRecipients>>,
    },
    /// The incident's lead was set or removed. Since format 7.
    LeadChanged {
        lead: Option<UserId>,
    },
    /// The conference bridge was set or removed. Since format 7.
    BridgeChanged {
        bridge: Option<Arc<ConferenceBridge>>,
    },
    /// The assignees of a manual page were paged again. Since format 7.
    PageRepeated {
        /// The attempt number. The first repeat is attempt 2.
        attempt: u8,
    },
    SubscribersChanged {
        added: Vec<UserId>,
        removed: Vec<UserId>,
    },
    /// The incident was snoozed, which acknowledges it for a limited time.
    Snoozed {
        until: Timestamp,
        /// The agent who originally set the snooze. This is set only if the snooze was resumed because the incident
        /// was reopened. Since format 8.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        resumed_for: Option<Agent>,
    },
    /// The users who acknowledged were reminded.
    Reminded {
        users: Vec<UserId>,
    },
    /// Users were asked to help.
    RespondersRequested {
        users: Vec<UserId>,
        /// The message that was sent with the request, which may be empty.
        message: Arc<str>,
    },
    /// A responder replied, or the request was withdrawn.
    ResponderReplied {
        user: UserId,
        reply: ResponderReply,
    },
    /// Another incident was merged into this one.
    MergedFrom {
        number: IncidentNumber,
        /// Number of alerts that the merge moved.
        alerts: u32,
    },
    /// A merge was undone, and the alerts were moved back to the given incident.
    MergeTakenBack {
        number: IncidentNumber,
    },
    /// The incident triggered again after it was resolved. If the agent is the service, a server that was cut off had
    /// resolved the incident without knowing of this alert.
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
    /// An event rule was applied to one of the incident's events.
    RuleApplied {
        rule: RuleRef,
        effects: Vec<RuleEffect>,
    },
    /// The incident was put on hold, and does not page anyone until it is released.
    Held {
        hold: Hold,
    },
    /// The hold ended, and the incident starts paging.
    Released {
        reason: ReleaseReason,
    },
    /// A placeholder for entries that were removed because the timeline grew too long or because they belonged to
    /// earlier retries. It has the time of the first removed entry.
    ///
    /// Notes, links and status updates are never removed, nor are the earliest and latest entries.
    Omitted {
        count: u32,
    },
}

impl LogEntryKind {
    /// Returns the number of timeline indexes that this entry occupies.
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
    /// The service's acknowledgment timeout expired.
    Timeout,
    /// Unacknowledged by a command.
    Requested,
    SnoozeEnded,
    /// The user who acknowledged is no longer on call.
    ShiftEnded,
    /// Events replayed from an outage buffer showed that the alert had resolved and then fired again.
    FiredAgain,
    /// A more severe event ended a snooze or an outsider's acknowledgment, or the reminder about such an event
    /// reached no one. Since format 8.
    UrgencyRaised,
    /// A delayed resolve showed that the problem had ended before the incident's latest trigger. Since format 8.
    LateResolve,
}

/// Outcome of a notification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NotifyOutcome {
    /// The provider accepted the message.
    Sent {
        /// The provider's message ID.
        receipt: Arc<str>,
    },
    /// The provider did not accept the message, and the message will not be retried.
    Failed {
        /// The provider's response.
        reason: Arc<str>,
    },
    /// It is unknown whether the provider accepted the message. Instead of resending the message, `pd` moves on to
    /// the next contact method.
    Unknown { reason: Arc<str> },
    /// The provider accepted the message but later reported that it was not delivered.
    Undelivered {
        /// The provider's message ID.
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
    /// The incident was assigned to someone else.
    Reassigned,
    /// The user or the contact method was deleted.
    ContactRemoved,
    /// The incident triggered again, so the reminder is no longer needed.
    Unacknowledged,
    /// The responder replied to the request for help, or the request was withdrawn.
    Answered,
    /// The urgency was raised, so different notification rules apply to the user.
    UrgencyRaised,
    /// The action that caused the notification was undone.
    Undone,
    /// The escalation reached no one and restarts at level 1. Since format 8.
    Unreached,
}
