//! Forwards, an addition of `pd`: in REST and in files.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Forward {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub service: Reference,
    pub to: String,
    pub url: String,
    /// Numbers of events.
    pub waiting: usize,
    pub sent: u64,
    pub skipped: u64,
    /// Why events wait, or were skipped in the last day.
    pub problem: Option<String>,
}

/// Identified by its name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForwardSettings {
    pub name: String,
    /// A name.
    pub service: String,
    /// `pagerduty`, `opsgenie`, `alertmanager` or `url`.
    pub to: String,
    /// PagerDuty and Opsgenie have a default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The receiver's key or token. Never exported, and unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

named! {
    Kind::Forward: Forward, ForwardSettings;
}
