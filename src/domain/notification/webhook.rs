//! Webhook subscriptions: URLs that get events of incidents, as in PagerDuty.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::endpoint::Endpoint;
use crate::id::{ObjectId, ServiceId, TeamId};
use crate::incident::event_type::EventType;
use crate::object::{Object, object_fields};

/// Maximum number for the same service, for the same team, and for the account, as in PagerDuty.
pub(crate) const PER_SCOPE_MAX: usize = 10;
pub(crate) const COUNT_MAX: usize = 2_000;
pub(crate) const EVENTS_MAX: usize = 100;
pub(crate) const EVENT_NAME_BYTES_MAX: usize = 100;
pub(crate) const HEADERS_MAX: usize = 20;

/// Headers that deliveries set themselves.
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

/// Beginnings of PagerDuty's other types of events. They can be chosen, and do not happen here.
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
    /// Identifies it in files. May be empty, and the same as that of others.
    pub description: Arc<str>,
    /// Names of types, such as `incident.triggered`.
    pub events: Vec<Arc<str>>,
    pub scope: Scope,
    #[serde(flatten)]
    pub endpoint: Endpoint,
    pub created_at: Timestamp,
}

/// Whose incidents it gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    Account,
    Service(ServiceId),
    /// Those of the escalation policies that the team owns.
    Team(TeamId),
}

impl Scope {
    /// The object that it names.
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
    /// The names of all types of events that happen here.
    pub fn all_events() -> Vec<Arc<str>> {
        EventType::ALL.iter().map(|event| event.name().into()).collect()
    }
}
