//! The inputs of incident commands.

use std::sync::Arc;

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::id::{IncidentNumber, PolicyId, PriorityId, ServiceId, UserId};
use crate::incident::conference_bridge::ConferenceBridge;
use crate::user::Urgency;

/// A manually created incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewIncident {
    /// One line, 1 to 1024 characters.
    pub title: Arc<str>,
    pub service: ServiceId,
    /// The urgency, or `None` to use the service's urgency rule.
    pub urgency: Option<Urgency>,
    /// The priority, which is independent of the urgency.
    pub priority: Option<PriorityId>,
    pub details: Option<Arc<str>>,
    /// A deduplication key. The command is rejected if the service has an open incident with this key.
    pub incident_key: Option<DedupKey>,
    /// The users to assign. If empty, the escalation policy determines the assignees.
    pub assignees: Vec<UserId>,
    /// The escalation policy, or `None` to use the service's.
    pub policy: Option<PolicyId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conference_bridge: Option<Arc<ConferenceBridge>>,
}

/// A change to an incident. A field that is `None` is left unchanged.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentChange {
    pub number: IncidentNumber,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    /// `Some(None)` removes the priority.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub priority: Option<Option<PriorityId>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignees: Option<Vec<UserId>>,
    /// The 1-based level to page immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_level: Option<u8>,
    /// A new escalation policy, which starts at level 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<PolicyId>,
    /// Added as a note when the incident is resolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolution: Option<Arc<str>>,
    /// `Some(None)` removes the conference bridge.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub conference_bridge: Option<Option<Arc<ConferenceBridge>>>,
    /// `Some(None)` removes the lead.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub lead: Option<Option<UserId>>,
    /// Whether to skip this incident if it is resolved, instead of rejecting the whole command.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_open: bool,
    /// Rejects the change if it would overwrite a value that differs from these. Added in format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Box<ExpectedFields>>,
}

/// The values that the author of a change has seen.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ExpectedFields {
    pub title: Arc<str>,
    pub priority: Option<PriorityId>,
    pub lead: Option<UserId>,
    pub conference_bridge: Option<Arc<ConferenceBridge>>,
}

impl IncidentChange {
    /// Creates an empty change for the given incident.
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
            expected: None,
        }
    }
}

/// The requested status. Requesting the current status succeeds and changes nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StatusChange {
    /// Unacknowledges the incident.
    Triggered,
    Acknowledged,
    Resolved,
}
