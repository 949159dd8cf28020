//! Event forwards, as they appear in the REST API and in configuration files. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

/// Forwards a service's events to another alerting system. A `pd` extension.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Forward {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub service: Reference,
    pub to: String,
    pub url: String,
    /// The number of events that are queued for forwarding.
    pub waiting: usize,
    /// The number of events that have been forwarded.
    pub sent: u64,
    /// The number of events that were skipped.
    pub skipped: u64,
    /// Why events are queued or cannot be sent, or why an event was skipped in the last day.
    pub problem: Option<String>,
}

/// The settings of a forward, which is identified by its name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForwardSettings {
    pub name: String,
    /// The name of the service whose events are forwarded.
    pub service: String,
    /// `pagerduty`, `opsgenie`, `alertmanager` or `url`.
    pub to: String,
    /// The destination URL. Optional for PagerDuty and Opsgenie, which have a default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The receiver's key or token. Never exported, and unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

named! {
    Kind::Forward: Forward, ForwardSettings;
}
