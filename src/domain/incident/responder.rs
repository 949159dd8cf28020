//! Responders are users, other than the assignees, who were asked to help with an incident.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::access::actor::Agent;
use crate::id::UserId;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Responder {
    pub user: UserId,
    pub requested_by: Agent,
    pub requested_at: Timestamp,
    /// The message that was sent with the request, which may be empty.
    #[serde(default)]
    pub message: Arc<str>,
    pub reply: ResponderReply,
    /// When `reply` last changed.
    pub updated_at: Timestamp,
}

/// A responder's reply to a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ResponderReply {
    Pending,
    Joined,
    Declined,
    /// The request was withdrawn.
    Cancelled,
}

impl ResponderReply {
    /// Whether the user is helping, or has been asked and has not declined.
    pub fn is_active(self) -> bool {
        matches!(self, Self::Pending | Self::Joined)
    }

    /// Returns the name used in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
