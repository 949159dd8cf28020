//! Webhook subscriptions: URLs that receive incident events, as in PagerDuty.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::endpoint::Endpoint;
use crate::id::{ObjectId, ServiceId, TeamId};
use crate::incident::event_type::EventType;
use crate::object::{Object, object_fields};

/// Maximum number of subscriptions per service, per team, and for the account, as in PagerDuty.
pub(crate) const PER_SCOPE_MAX: usize = 10;
pub(crate) const COUNT_MAX: usize = 2_000;
pub(crate) const EVENTS_MAX: usize = 100;
pub(crate) const EVENT_NAME_BYTES_MAX: usize = 100;
pub(crate) const HEADERS_MAX: usize = 20;

/// Headers that `pd` sets on each delivery.
pub(crate) const RESERVED_HEADERS: [&str; 8] = [
    "connection",
    "content-length",
    "content-type",
    "host",
    "transfer-encoding",
    "x-pagerduty-signature",
    "x-webhook-id",
    "x-webhook-subscription",
];

/// Prefixes of the PagerDuty event types that `pd` never emits. A subscription may still list them.
pub(crate) const OTHER_EVENTS: [&str; 9] = [
    "incident.action_invocation.",
    "incident.conference_bridge.",
    "incident.custom_field_values.",
    "incident.incident_type.",
    "incident.role.",
    "incident.service_updated",
    "incident.task.",
    "incident.workflow.",
    "service.",
];

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct WebhookSubscription {
    pub id: ObjectId,
    /// A description of the subscription. Configuration files identify the subscription by its description,
    /// although it may be empty and does not have to be unique.
    pub description: Arc<str>,
    /// Event type names, such as `incident.triggered`.
    pub events: Vec<Arc<str>>,
    pub scope: Scope,
    #[serde(flatten)]
    pub endpoint: Endpoint,
    pub created_at: Timestamp,
}

/// Which incidents a subscription covers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    Account,
    Service(ServiceId),
    /// Incidents of the escalation policies that the team owns.
    Team(TeamId),
}

impl Scope {
    /// Returns the service or team that the scope refers to.
    fn object(self) -> Option<ObjectId> {
        match self {
            Self::Account => None,
            Self::Service(id) => Some(id.object_id()),
            Self::Team(id) => Some(id.object_id()),
        }
    }
}

impl Object for WebhookSubscription {
    object_fields!(Kind::Webhook, id: ObjectId, name: description);

    fn references(&self) -> Vec<ObjectId> {
        self.scope.object().into_iter().collect()
    }
}

impl WebhookSubscription {
    /// Returns the names of all event types that `pd` emits.
    pub fn all_events() -> Vec<Arc<str>> {
        EventType::ALL.iter().map(|event| event.name().into()).collect()
    }
}
