//! Change events, such as deployments. They never page anyone, but are shown alongside later incidents.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::event::routing_key::RoutingKey;
use crate::id::{IntegrationId, ServiceId};

/// Maximum number of change events that are kept for each service.
pub(crate) const CHANGE_EVENTS_MAX: usize = 100;

/// The reported details of a change, truncated so that they can be kept in the state.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ChangeReport {
    pub summary: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_at: Option<Timestamp>,
    /// Pairs of link text and URL.
    #[serde(default, skip_serializing_if = "is_default")]
    pub links: Vec<(String, String)>,
    /// Custom details, as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Arc<str>>,
}

/// A change event as the incidents stage receives it.
#[derive(Clone, PartialEq, Debug)]
pub struct IncomingChange {
    /// The change event's ID. If the source supplies an idempotency key, the ID stays the same across retries.
    pub id: Uuid,
    pub routing_key: RoutingKey,
    pub accepted_at: Timestamp,
    pub report: ChangeReport,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ChangeEvent {
    pub id: Uuid,
    pub service: ServiceId,
    pub integration: IntegrationId,
    /// When the change was made. This is never later than the time at which the event was accepted.
    pub at: Timestamp,
    pub report: ChangeReport,
}
