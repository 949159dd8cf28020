//! Change events: deployments and the like. They page nobody, and are shown with the incidents that follow them.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::event::routing_key::RoutingKey;
use crate::id::{IntegrationId, ServiceId};

/// Number of change events that a service keeps.
pub(crate) const CHANGE_EVENTS_MAX: usize = 100;

/// What a sender says about a change, cut to a size that the state can keep.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ChangeReport {
    pub summary: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_at: Option<Timestamp>,
    /// Texts with their URLs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub links: Vec<(String, String)>,
    /// JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Arc<str>>,
}

/// A change event as the incidents stage gets it.
#[derive(Clone, PartialEq, Debug)]
pub struct IncomingChange {
    /// The same for all attempts of a sender that names them.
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
    /// When it was made; never later than it was accepted.
    pub at: Timestamp,
    pub report: ChangeReport,
}
