//! Event options, which let some alert sources request behavior that Events API v2 cannot express.
//!
//! The intake stores the options next to the event rather than in its body. A plain event's body therefore
//! cannot set options, and events with options stay in order with plain events.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::source_order::SourceOrder;
use crate::id::{AlertPosition, IntegrationId, PolicyId, PriorityId, ServiceId, UserId};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct EventOptions {
    /// Set if the result of this event should be stored as a `RequestResult`. Holds the ID to store it under, and
    /// the name of the requested action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<(Uuid, Arc<str>)>,
    /// The alert to act on, instead of the one with the event's dedup key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert: Option<AlertPosition>,
    /// Whether a new alert should join an existing incident on its service, provided that one is open and not held.
    #[serde(default, skip_serializing_if = "is_default")]
    pub joins_open: bool,
    /// The priority of a new incident, unless a rule sets one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<PriorityId>,
    /// The responders to page for a new incident, overriding the service's escalation policy.
    #[serde(default, skip_serializing_if = "is_default")]
    pub responders: Responders,
    /// The services that the event is routed to. Their rules apply instead of those of the integration's own
    /// service, and any `responders` are paged as well. Requires format 6 or later.
    #[serde(default, skip_serializing_if = "is_default")]
    pub services: Vec<ServiceId>,
    /// Notes to add to the incident, unless it already has identical ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub notes: Vec<Arc<str>>,
    /// An update to apply instead of the event's action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<AlertUpdate>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<SourceOrder>,
    /// When the client created the event, by its own clock. Ignored before format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Timestamp>,
    /// Whether the summary describes the alert's current state. If so, a repeated trigger replaces the title.
    #[serde(default, skip_serializing_if = "is_default")]
    pub updates_title: bool,
    /// Whether this resolve was only inferred from another event. Such a resolve usually has no matching alert.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_implied: bool,
    /// Set if the payload should be recorded but otherwise ignored. The event itself is then a resolve that matches
    /// no alert, so an older release that does not know this field also ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignored: Option<Ignored>,
}

/// A payload that an alert source sent but that does not describe an alert.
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

/// A change to an open alert or its incident.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AlertUpdate {
    /// Adds the event's notes and changes nothing else.
    Note,
    Unacknowledge,
    Snooze(Timestamp),
    /// Reassigns the incident to the first policy, or to the users if there is no policy.
    Reassign(Responders),
    RequestResponders(Responders),
    Priority(PriorityId),
    Title(Arc<str>),
    /// Replaces the alert's details with those of this event.
    Details,
}

/// The stored result of an event whose options include a `request`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RequestResult {
    pub id: Uuid,
    pub action: Arc<str>,
    pub integration: IntegrationId,
    pub at: Timestamp,
    /// The affected alert, or the reason why nothing was done.
    pub alert: Result<AlertPosition, Arc<str>>,
}
