//! Why messages are sent.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::notice::Notice;
use crate::id::{ObjectId, UserId};
use crate::incident::event_type::IncidentEvent;
use crate::on_call::shift_notice::ShiftNotice;

/// Why somebody gets a message. Those before `Responder` belong to the escalation: the user is to respond, and if
/// nobody can be reached, escalation continues.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// The incident was opened.
    #[default]
    Triggered,
    /// Another level is paged, the last resort, or the same level again with a higher urgency.
    Escalated,
    /// The acknowledgement ended.
    Unacknowledged,
    /// Assigned to the user by hand, or handed over at the end of a shift.
    Reassigned,
    /// The incident was resolved, and triggered again.
    Reopened,
    /// The user is asked to help.
    Responder,
    /// The user acknowledged the incident, and it is still open.
    Reminder,
    /// A status update for subscribers.
    StatusUpdate {
        /// Index of the log entry with its text.
        entry: u32,
    },
    /// Something happened to the incident.
    Event(IncidentEvent),
    /// A user tests whether messages arrive. It is about no incident.
    Ping,
    /// The incident was acknowledged or resolved, and a notification rule asks for a message then.
    StatusChange,
    /// A team channel is told how the incident stands.
    Post,
    /// A shift starts or ends. It is about no incident.
    Shift(ShiftNotice),
    /// The user has texted STOP from another contact method. It is about no incident.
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

    /// Whether the reader is to do something about the incident, and may answer.
    pub fn asks(self) -> bool {
        self.escalates() || matches!(self, Self::Responder | Self::Reminder)
    }

    /// Whether it only says how the incident stands. Nobody counts as reached by it.
    pub fn informs(self) -> bool {
        matches!(self, Self::StatusChange | Self::Post)
    }

    pub fn is_about_incident(self) -> bool {
        !matches!(self, Self::Ping | Self::Shift(_) | Self::OptedOut | Self::Notice(_))
    }

    /// Whether it is for people, rather than for an object that subscribes to events.
    pub(crate) fn is_for_user(self) -> bool {
        !matches!(self, Self::Event(_) | Self::Ping)
    }

    /// Whether it is the default, which is not serialized.
    pub fn is_triggered(&self) -> bool {
        *self == Self::Triggered
    }
}

/// Who gets a message that only informs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Audience {
    User(UserId),
    /// With its name at that time.
    TeamChannel {
        id: ObjectId,
        name: Arc<str>,
    },
}
