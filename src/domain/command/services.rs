//! The inputs of commands that create or change services and integrations.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::{is_default, present};
use serde::{Deserialize, Serialize};

use crate::event::orchestration::Orchestration;
use crate::event::routing_key::RoutingKey;
use crate::id::{ObjectId, PolicyId};
use crate::service::support_hours::{ScheduledAction, SupportHours};
use crate::service::{Grouping, IntegrationSetup, UrgencyRule};

/// Settings of a service. A field that is `None` is left unchanged, or gets its default in a new service.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// Whether the service is disabled. A disabled service opens no incidents.
    pub disabled: Option<bool>,
    pub escalation_policy: Option<PolicyId>,
    pub urgency_rule: Option<UrgencyRule>,
    /// `Some(None)` disables the timeout.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub acknowledgement_timeout: Option<Option<Duration>>,
    /// `Some(None)` disables the timeout.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub auto_resolve_timeout: Option<Option<Duration>>,
    /// The interval between reminders, which must be at least one minute. `Some(None)` disables reminders.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub reminder_interval: Option<Option<Duration>>,
    /// Whether acknowledged incidents are handed over at the end of a shift.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hand_over: Option<bool>,
    /// How long after resolution an incident can be reopened, up to one day. `Some(None)` disables reopening.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub reopen_within: Option<Option<Duration>>,
    /// `Some(None)` removes the support hours.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub support_hours: Option<Option<SupportHours>>,
    /// The scheduled actions: at most one for the start of support hours, and one for the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheduled_actions: Option<Vec<ScheduledAction>>,
    /// `Some(None)` disables alert grouping.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub grouping: Option<Option<Grouping>>,
    /// `Some(None)` disables auto-pause.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub auto_pause: Option<Option<Duration>>,
    /// The service's event orchestration. An empty orchestration removes the existing one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orchestration: Option<Arc<Orchestration>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orchestration_disabled: Option<bool>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewIntegration {
    pub name: Arc<str>,
    /// PagerDuty's name for the integration type.
    pub kind: Arc<str>,
    /// The key that was generated for this integration.
    pub routing_key: RoutingKey,
    pub vendor: Option<ObjectId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub setup: IntegrationSetup,
}
