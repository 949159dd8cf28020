//! An addition of `pd`: heartbeats.

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};

/// A program that is expected to ping regularly.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Heartbeat {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    /// The service that gets an incident when a ping is missed.
    pub service: Reference,
    /// Anyone who has it may ping.
    pub key: String,
    /// The URL for pings.
    pub url: String,
    /// Seconds; 0 with `cron`.
    pub period: u64,
    /// Seconds.
    pub grace: u64,
    /// Seconds; null: a run may take any time.
    pub max_runtime: Option<u64>,
    pub paused: bool,
    pub created_at: String,
    /// `new`, `up`, `running`, `missed`, `failed` or `paused`.
    pub status: String,
    pub last_ping: Option<LastPing>,
    /// When the next ping is overdue; null: none is expected.
    pub due_at: Option<String>,
    /// When the current run started.
    pub started_at: Option<String>,
    /// Duration of the latest run in seconds.
    pub took: Option<f64>,
    /// When pings are expected, instead of a period: `0 6-23 * * *`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// Of `cron`. Default: UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

named! { Kind::Heartbeat: Heartbeat, HeartbeatUpdate; }
headed!(Heartbeat);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LastPing {
    pub at: String,
    /// `success`, `start`, `fail` or `exit`.
    #[serde(rename = "type")]
    pub kind: String,
    pub exit_status: Option<u8>,
    /// Text that came with it, cut to 1 KiB.
    pub detail: Option<String>,
}

/// Times are in seconds.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct HeartbeatUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Only used when it is created.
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
    /// When pings are expected, instead of a period: `0 6-23 * * *`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    /// Of `cron`. Default: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}
