//! The data that an incident is created from.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::actor::Agent;
use crate::event::{DedupKey, EventAddress, EventExcerpt};
use crate::id::{IncidentNumber, IntegrationId, PolicyId, PriorityId, ServiceId};
use crate::service::support_hours::UrgencyChange;
use crate::user::Urgency;

/// The initial data of a new incident. See [`Fact::IncidentOpened`](crate::fact::Fact::IncidentOpened).
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentOpened {
    pub number: IncidentNumber,
    pub service: ServiceId,
    pub policy: PolicyId,
    pub urgency: Urgency,
    pub at: Timestamp,
    /// When the incident auto-resolves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_resolve_at: Option<Timestamp>,
    /// The next urgency change according to the service's support hours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency_change: Option<UrgencyChange>,
    pub cause: Cause,
}

/// What opened an incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// A trigger event.
    Event {
        integration: IntegrationId,
        dedup_key: DedupKey,
        digest: EventExcerpt,
        accepted_at: Timestamp,
        /// Where the complete event is stored.
        address: EventAddress,
    },
    /// A request by a user or by `pd` itself.
    Request {
        by: Agent,
        /// A single line of text.
        title: Arc<str>,
        /// A description of at most 1 KiB.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        details: Option<Arc<str>>,
        /// A deduplication key, which is unique among the service's open incidents.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        incident_key: Option<DedupKey>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        priority: Option<PriorityId>,
    },
}
