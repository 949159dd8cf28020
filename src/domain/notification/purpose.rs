//! The reasons why a message can be sent.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::notice::Notice;
use crate::id::{ObjectId, UserId};
use crate::incident::event_type::IncidentEvent;
use crate::incident::{CancelReason, Status};
use crate::on_call::shift_notice::ShiftNotice;

/// Why someone gets a message. The variants before `Responder` are part of the escalation: the user is expected to
/// respond, and the escalation continues if no one can be reached.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// The incident was opened.
    #[default]
    Triggered,
    /// The incident escalated to another level or to the last resort, or the same level was paged again with a
    /// higher urgency.
    Escalated,
    /// The acknowledgment ended.
    Unacknowledged,
    /// The incident was manually assigned to the user, or handed over at the end of a shift.
    Reassigned,
    /// The incident triggered again after it was resolved.
    Reopened,
    /// The user is asked to help.
    Responder,
    /// The user acknowledged the incident, and it is still open.
    Reminder,
    /// A status update for subscribers.
    StatusUpdate {
        /// Index of the log entry that holds the update's text.
        entry: u32,
    },
    /// Something happened to the incident.
    Event(IncidentEvent),
    /// A test message that a user requested. It is not about an incident.
    Ping,
    /// The incident was acknowledged or resolved, and one of the user's notification rules asks for a message about
    /// such changes.
    StatusChange,
    /// A post in a team channel about the incident's status.
    Post,
    /// A shift starts or ends. This message is not about an incident.
    Shift(ShiftNotice),
    /// The user opted out of another contact method by texting STOP. This message is not about an incident.
    OptedOut,
    Notice(Notice),
}

impl Purpose {
    /// Whether the page belongs to the escalation.
    pub fn escalates(self) -> bool {
        match self {
            Self::Triggered | Self::Escalated | Self::Unacknowledged | Self::Reassigned | Self::Reopened => {
                true
            }
            Self::Responder
            | Self::Reminder
            | Self::StatusUpdate { .. }
            | Self::Event(_)
            | Self::Ping
            | Self::StatusChange
            | Self::Post
            | Self::Shift(_)
            | Self::OptedOut
            | Self::Notice(_) => false,
        }
    }

    /// Whether the recipient is expected to act on the incident, and may reply.
    pub fn asks(self) -> bool {
        self.escalates() || matches!(self, Self::Responder | Self::Reminder)
    }

    /// Returns why a message with this purpose is no longer needed once its incident has this status, or `None` if
    /// the status is no reason to cancel it.
    pub fn cancel_reason(self, status: &Status) -> Option<CancelReason> {
        match status {
            Status::Acknowledged if self.escalates() => Some(CancelReason::Acknowledged),
            Status::Resolved { .. } if self.asks() => Some(CancelReason::Resolved),
            Status::Triggered | Status::Acknowledged | Status::Resolved { .. } => None,
        }
    }

    /// Whether the message only reports the incident's status. Such a message does not count as reaching anyone.
    pub fn informs(self) -> bool {
        matches!(self, Self::StatusChange | Self::Post | Self::Notice(Notice::Reopened(_)))
    }

    pub fn is_about_incident(self) -> bool {
        !matches!(self, Self::Ping | Self::Shift(_) | Self::OptedOut | Self::Notice(_))
    }

    /// Whether the message is for people rather than for an event subscriber.
    pub(crate) fn is_for_user(self) -> bool {
        !matches!(self, Self::Event(_) | Self::Ping)
    }

    /// Whether this is the default value, which is not serialized.
    pub fn is_triggered(&self) -> bool {
        *self == Self::Triggered
    }
}

/// The recipient of an informational message.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Audience {
    User(UserId),
    /// A team channel, with its name at the time of the message.
    TeamChannel {
        id: ObjectId,
        name: Arc<str>,
    },
}
