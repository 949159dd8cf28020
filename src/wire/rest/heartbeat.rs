//! Heartbeats, which are a `pd` extension.

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};

/// A heartbeat, which monitors a job or system that is expected to send pings regularly.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Heartbeat {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    /// The service that gets an incident when a ping is missed.
    pub service: Reference,
    /// The key that authenticates pings. Anyone who has it can ping the heartbeat.
    pub key: String,
    /// The URL to send pings to.
    pub url: String,
    /// The expected time between pings, in seconds. 0 if `cron` is set.
    pub period: u64,
    /// How late a ping can be before it counts as missed, in seconds.
    pub grace: u64,
    /// The maximum duration of a run in seconds, or null if there is no limit.
    pub max_runtime: Option<u64>,
    pub paused: bool,
    pub created_at: String,
    /// `new`, `up`, `running`, `missed`, `failed` or `paused`.
    pub status: String,
    pub last_ping: Option<LastPing>,
    /// When the next ping becomes overdue, or null if no ping is expected.
    pub due_at: Option<String>,
    /// When the current run started.
    pub started_at: Option<String>,
    /// Duration of the latest run in seconds.
    pub took: Option<f64>,
    /// A cron expression for when pings are expected, such as `0 6-23 * * *`. Used instead of `period`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// The time zone for `cron`. Default: UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

named! { Kind::Heartbeat: Heartbeat, HeartbeatUpdate; }
headed!(Heartbeat);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LastPing {
    pub at: String,
    /// `success`, `start`, `fail` or `exit`.
    #[serde(rename = "type")]
    pub kind: String,
    pub exit_status: Option<u8>,
    /// The text that was sent with the ping, truncated to 1,024 characters.
    pub detail: Option<String>,
}

/// A request to create or update a heartbeat. Durations are in seconds.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct HeartbeatUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The service that gets an incident when a ping is missed. Only used when creating a heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ReferenceInput>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub max_runtime: Option<Option<u64>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,
    /// A cron expression for when pings are expected, such as `0 6-23 * * *`. Used instead of `period`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// The time zone for `cron`. Default: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}
