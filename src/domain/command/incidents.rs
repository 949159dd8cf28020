//! The inputs of incident commands.

use std::sync::Arc;

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::id::{IncidentNumber, PolicyId, PriorityId, ServiceId, UserId};
use crate::incident::conference_bridge::ConferenceBridge;
use crate::user::Urgency;

/// An incident that is opened by hand.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewIncident {
    /// One line, 1 to 1024 characters.
    pub title: Arc<str>,
    pub service: ServiceId,
    /// `None`: by the service's rule.
    pub urgency: Option<Urgency>,
    /// Independent of the urgency.
    pub priority: Option<PriorityId>,
    pub details: Option<Arc<str>>,
    /// Rejected if an incident with this key is open on the service.
    pub incident_key: Option<DedupKey>,
    /// Empty: by the policy.
    pub assignees: Vec<UserId>,
    /// `None`: the service's.
    pub policy: Option<PolicyId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conference_bridge: Option<Arc<ConferenceBridge>>,
}

/// A change of an incident. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentChange {
    pub number: IncidentNumber,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    /// `Some(None)` removes it.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub priority: Option<Option<PriorityId>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignees: Option<Vec<UserId>>,
    /// The level to page now, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_level: Option<u8>,
    /// A new policy starts at level 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<PolicyId>,
    /// Added as a note when the incident is resolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolution: Option<Arc<str>>,
    /// `Some(None)` removes it.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub conference_bridge: Option<Option<Arc<ConferenceBridge>>>,
    /// `Some(None)` removes it.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub lead: Option<Option<UserId>>,
    /// Skip a resolved incident instead of rejecting all changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_open: bool,
}

impl IncidentChange {
    /// A change without any changed field.
    pub fn of(number: IncidentNumber) -> Self {
        Self {
            number,
            status: None,
            title: None,
            urgency: None,
            priority: None,
            assignees: None,
            escalation_level: None,
            policy: None,
            resolution: None,
            conference_bridge: None,
            lead: None,
            if_open: false,
        }
    }
}

/// Requested status. Requesting the present one is accepted and changes nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StatusChange {
    /// Cancels the acknowledgement.
    Triggered,
    Acknowledged,
    Resolved,
}
