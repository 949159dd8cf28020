//! What a server has done during an outage. Changes are saved on its disk and sent to its peers, so the meaning of
//! a variant or field must never change.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{ArchivedIncidents, Configuration};
use crate::command::CommandResult;
use crate::fact::Fact;
use crate::id::{ContactMethodId, HeartbeatId, IncidentNumber, UserId};
use crate::incident::action::LastAction;
use crate::incident::{Incident, LogEntryKind};
use crate::notification::id::NotificationId;
use crate::notification::progress::OpenPage;
use crate::notification::reply::conversation::{DecidedReply, SentMessage};
use crate::service::heartbeat::HeartbeatState;
use crate::state::{CommandRecord, State};
use crate::user::consent::ConsentChange;

/// The latest version of something. Merging a change twice, or after a newer one, has no effect.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Incident(IncidentCopy),
    Heartbeat(HeartbeatId, Box<HeartbeatState>),
    /// A message that the user may reply to.
    Message(UserId, Arc<SentMessage>),
    /// A reply, which must not take effect again if the provider repeats it.
    Reply(Arc<DecidedReply>),
    /// A command, which must not take effect again if the client retries it.
    Command(CommandRecord, CommandResult),
    /// A user has texted STOP or START.
    Consent(UserId, ContactMethodId, ConsentChange),
    /// What a user would undo. It refers to pages by their local IDs, so the database does not take it.
    Action(Arc<LastAction>),
    /// What a server with an older state must forget. The database does not need it.
    Archived(Arc<ArchivedIncidents>),
    /// The configuration for such a server.
    Configuration(Arc<Configuration>),
}

/// One server's version of an incident, with the pages that are not finished.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentCopy {
    pub incident: Arc<Incident>,
    pub pages: Vec<OpenPage>,
}

/// Identifies what a change is about. A change replaces earlier ones with the same key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChangeKey {
    Incident(IncidentNumber),
    Heartbeat(HeartbeatId),
    Message(Option<NotificationId>),
    Reply(Timestamp, Option<UserId>, Option<Arc<str>>),
    Command(Uuid),
    Consent(ContactMethodId),
    Action(UserId),
    Configuration,
    Archived,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum MergeOrder {
    Configuration,
    Archived,
    /// These come early, or an alert's next incident would be mistaken for a duplicate of its previous one.
    Resolved,
    /// These must be open again before a duplicate's alerts can move to them.
    Reopened,
    Duplicate,
    Rest,
}

impl MergeOrder {
    fn of(change: &Change) -> Self {
        let incident = match change {
            Change::Incident(copy) => &copy.incident,
            Change::Configuration(_) => return Self::Configuration,
            Change::Archived(_) => return Self::Archived,
            _ => return Self::Rest,
        };
        if incident.duplicate_of().is_some() {
            Self::Duplicate
        } else if !incident.is_open() {
            Self::Resolved
        } else if incident.timeline.iter().any(|entry| matches!(entry.what, LogEntryKind::Reopened { .. })) {
            Self::Reopened
        } else {
            Self::Rest
        }
    }
}

impl Change {
    pub fn key(&self) -> ChangeKey {
        match self {
            Self::Incident(copy) => ChangeKey::Incident(copy.incident.number),
            Self::Heartbeat(id, _) => ChangeKey::Heartbeat(*id),
            Self::Message(_, message) => ChangeKey::Message(message.id),
            Self::Reply(reply) => ChangeKey::Reply(reply.at, reply.result.user, reply.id.clone()),
            Self::Command(record, _) => ChangeKey::Command(record.id),
            Self::Consent(_, method, _) => ChangeKey::Consent(*method),
            Self::Action(action) => ChangeKey::Action(action.by),
            Self::Archived(_) => ChangeKey::Archived,
            Self::Configuration(_) => ChangeKey::Configuration,
        }
    }

    pub fn incident(&self) -> Option<&Arc<Incident>> {
        if let Self::Incident(copy) = self { Some(&copy.incident) } else { None }
    }

    /// Sorts changes for merging.
    pub fn sort(changes: &mut [Self]) {
        changes.sort_by_cached_key(|change| (MergeOrder::of(change), change.key()));
    }

    /// Returns the change that a fact makes to anything but an incident. `state` includes the fact.
    pub(super) fn of_fact(state: &State, fact: &Fact) -> Option<Self> {
        match fact {
            Fact::HeartbeatPinged { id, .. }
            | Fact::HeartbeatMissed { id, .. }
            | Fact::HeartbeatPostponed { id, .. }
            | Fact::HeartbeatMerged { id, .. } => {
                Some(Self::Heartbeat(*id, Box::new(state.heartbeats.get(id)?.beat.clone())))
            }
            // Wait for the outcome, because a message that the provider rejects cannot be taken back from peers.
            Fact::MessageNoted(note) if !note.ends.is_empty() => {
                Some(Self::Message(note.user, note.message.clone()?))
            }
            Fact::MessageUndelivered { user, contact_method, receipt } => {
                let message = state.conversations.messages_to(*user).find(|message| {
                    message.contact_method == *contact_method && message.receipt() == Some(receipt)
                })?;
                Some(Self::Message(*user, Arc::clone(message)))
            }
            Fact::AnswerDecided(reply) => Some(Self::Reply(Arc::clone(reply))),
            Fact::CommandJudged { id, at, idempotency_key, verdict } => {
                let record = CommandRecord { at: *at, id: *id, idempotency_key: idempotency_key.clone() };
                Some(Self::Command(record, verdict.clone()))
            }
            Fact::ContactMethodSet { user, method } => {
                Some(Self::Consent(*user, method.id, method.health.consent?))
            }
            _ => None,
        }
    }
}
