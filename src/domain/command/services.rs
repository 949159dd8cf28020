//! The inputs of commands about services and integrations.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::{is_default, present};
use serde::{Deserialize, Serialize};

use crate::event::orchestration::Orchestration;
use crate::event::routing_key::RoutingKey;
use crate::id::{ObjectId, PolicyId};
use crate::service::support_hours::{ScheduledAction, SupportHours};
use crate::service::{Grouping, IntegrationSetup, UrgencyRule};

/// Settings of a service. `None` leaves a field unchanged, or takes the default in a new service.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// A disabled service opens no incidents.
    pub disabled: Option<bool>,
    pub escalation_policy: Option<PolicyId>,
    pub urgency_rule: Option<UrgencyRule>,
    /// `Some(None)` switches it off.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub acknowledgement_timeout: Option<Option<Duration>>,
    /// `Some(None)` switches it off.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub auto_resolve_timeout: Option<Option<Duration>>,
    /// `Some(None)` switches it off; at least a minute.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub reminder_interval: Option<Option<Duration>>,
    /// Whether acknowledged incidents are handed over at the end of a shift.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hand_over: Option<bool>,
    /// `Some(None)` switches it off; at most a day.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub reopen_within: Option<Option<Duration>>,
    /// `Some(None)` removes them.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub support_hours: Option<Option<SupportHours>>,
    /// At most one for the start and one for the end of support hours.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheduled_actions: Option<Vec<ScheduledAction>>,
    /// `Some(None)` switches it off.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub grouping: Option<Option<Grouping>>,
    /// `Some(None)` switches it off.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub auto_pause: Option<Option<Duration>>,
    /// An empty one removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orchestration: Option<Arc<Orchestration>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orchestration_disabled: Option<bool>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewIntegration {
    pub name: Arc<str>,
    /// PagerDuty's type.
    pub kind: Arc<str>,
    /// Generated for it.
    pub routing_key: RoutingKey,
    pub vendor: Option<ObjectId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub setup: IntegrationSetup,
}
