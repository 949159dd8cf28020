//! What some senders can ask for and Events v2 cannot say. A door stores it beside the event, so that no sender of plain
//! events can write it, and so that it keeps its order with them.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::source_order::SourceOrder;
use crate::id::{AlertPosition, IntegrationId, PolicyId, PriorityId, ServiceId, UserId};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct EventOptions {
    /// The result is kept under this id, with this name of what was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<(Uuid, Arc<str>)>,
    /// The alert that is meant, instead of the one with the event's dedup key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert: Option<AlertPosition>,
    /// Whether a new alert joins any incident of its service that is open and not held.
    #[serde(default, skip_serializing_if = "is_default")]
    pub joins_open: bool,
    /// Of a new incident, unless a rule sets one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<PriorityId>,
    /// Who is paged for a new incident, instead of the service's policy.
    #[serde(default, skip_serializing_if = "is_default")]
    pub responders: Responders,
    /// Whose rules decide, instead of those of the integration's service. `responders` are paged beside them. From format
    /// 6 on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub services: Vec<ServiceId>,
    /// Added to the incident, unless it has the same already.
    #[serde(default, skip_serializing_if = "is_default")]
    pub notes: Vec<Arc<str>>,
    /// Replaces the event's action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<AlertUpdate>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<SourceOrder>,
    /// Whether the summary says the present state, so that a repeat replaces the title.
    #[serde(default, skip_serializing_if = "is_default")]
    pub updates_title: bool,
    /// Whether a resolve only follows from another event, and usually has no alert.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_implied: bool,
    /// It is only recorded. The event is a resolve of no alert, which is harmless where this field is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignored: Option<Ignored>,
}

/// Something that a sender sent and that is no alarm.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Ignored {
    pub about: Arc<str>,
    pub why: Arc<str>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Responders {
    pub policies: Vec<PolicyId>,
    pub users: Vec<UserId>,
}

/// A change of an open alert, or of its incident.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertUpdate {
    /// Nothing but the notes.
    Note,
    Unacknowledge,
    Snooze(Timestamp),
    /// To the first policy, or else to the users.
    Reassign(Responders),
    RequestResponders(Responders),
    Priority(PriorityId),
    Title(Arc<str>),
    /// This event describes the alert from now on.
    Details,
}

/// What became of a request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RequestResult {
    pub id: Uuid,
    pub action: Arc<str>,
    pub integration: IntegrationId,
    pub at: Timestamp,
    /// The alert, or why nothing was done.
    pub alert: Result<AlertPosition, Arc<str>>,
}
