//! Drills, which inject failures and report the results. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;

/// A kind of failure that can be injected.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DrillKind {
    /// `datacenter`, `slow-store`, `node`, `provider`, `duplicate-input` or `clock`.
    pub id: String,
    pub does: String,
    /// Why this drill cannot be started now with its default settings, or null if it can.
    #[serde(default)]
    pub why_not: Option<String>,
}

named! { DrillKind: "drill_kind", "drill_kinds"; }

/// A request to start a drill.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NewDrill {
    pub kind: String,
    pub seconds: u64,
    /// The datacenter whose database nodes are treated as unreachable. Default: this server's preferred
    /// datacenter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub datacenter: Option<String>,
    /// The channel whose provider is treated as down. Default: the first channel that has a provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// The added database latency for `slow-store`, or the clock skew for `clock`, in milliseconds. A
    /// negative skew sets the clock back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by_ms: Option<i64>,
}

named! { NewDrill: "drill", "drills"; }

/// A running or past drill.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Drill {
    pub id: String,
    pub kind: String,
    pub does: String,
    pub node: String,
    /// The planned duration of the failure, in seconds.
    pub seconds: u64,
    /// `preparing`, `before`, `during`, `after` or `ended`.
    pub phase: String,
    /// `passed`, `failed`, `aborted`, `stopped` or `interrupted`. Null while the drill is running.
    #[serde(default)]
    pub verdict: Option<String>,
    /// The reason for the verdict, if the drill did not pass.
    #[serde(default)]
    pub reason: Option<String>,
    pub begun_at: String,
    /// When the injected failure began, or null if it has not been injected.
    #[serde(default)]
    pub on_at: Option<String>,
    /// When the injected failure ended.
    #[serde(default)]
    pub off_at: Option<String>,
    #[serde(default)]
    pub ended_at: Option<String>,
    /// The number of the incident that announces the drill.
    #[serde(default)]
    pub incident_number: Option<u64>,
    /// The number of outage pages that the server sent during the drill.
    #[serde(default)]
    pub outage_pages: u64,
    pub before: CanarySummary,
    pub during: CanarySummary,
    pub after: CanarySummary,
}

named! { Drill: "drill", "drills"; }

/// Results of the canary events that were sent in one phase.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CanarySummary {
    pub sent: u64,
    /// The number of events that the server accepted.
    pub accepted: u64,
    /// The number of events that were rejected or timed out, so the client knew that they had failed.
    pub refused: u64,
    /// The number of accepted events for which a notification was delivered.
    pub reached: u64,
    /// The number of accepted events that waited more than five minutes for a notification, excluding lost
    /// events.
    pub late: u64,
    /// The number of accepted events for which no notification was delivered by the end of the drill.
    pub lost: u64,
    /// The number of duplicate notifications sent to the same contact method.
    pub repeated: u64,
    /// The latency from sending an event to receiving the response.
    #[serde(default)]
    pub accept_seconds: Option<Percentiles>,
    /// The latency from receiving the response to delivering the notification.
    #[serde(default)]
    pub page_seconds: Option<Percentiles>,
}

/// Distribution of durations, in seconds.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Percentiles {
    pub median: f64,
    pub p99: f64,
    pub max: f64,
}
