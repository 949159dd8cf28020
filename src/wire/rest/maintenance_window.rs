//! Maintenance windows. Conditions and recurrence are `pd` extensions.

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};

/// A period in which events are recorded and nobody is paged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct MaintenanceWindow {
    #[serde(flatten)]
    pub head: Reference,
    pub description: String,
    /// When the window starts. For a recurring window, this is the start of the current or next occurrence.
    pub start_time: String,
    pub end_time: String,
    pub services: Vec<Reference>,
    pub teams: Vec<Reference>,
    pub created_by: Option<Reference>,
    /// `future`, `ongoing` or `past`.
    pub status: String,
    /// The condition that selects which alerts the window covers. If omitted, it covers all alerts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    /// Omitted if the window does not recur.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recurrence: Option<Recurrence>,
    /// Whether a window without services also applies to protected teams.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_protected_teams: bool,
}

named! { Kind::Window: MaintenanceWindow, WindowUpdate; }
headed!(MaintenanceWindow);

/// The schedule of a recurring maintenance window.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Recurrence {
    /// Always `weekly`.
    #[serde(rename = "type", default = "weekly")]
    pub kind: String,
    /// An IANA time zone name.
    pub time_zone: String,
    /// 1 is Monday, 7 is Sunday.
    pub days_of_week: Vec<u8>,
    /// `HH:MM` or `HH:MM:SS`.
    pub start_time_of_day: String,
    pub duration_seconds: u64,
    /// The time after which the window no longer recurs, in ISO 8601 format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

fn weekly() -> String {
    "weekly".to_owned()
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct WindowUpdate {
    /// PagerDuty requires it; `pd` ignores it.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_time: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub services: Option<Vec<ReferenceInput>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub condition: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub recurrence: Option<Option<Recurrence>>,
    /// Also apply a window without services to protected teams. Only admins can change such a window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub include_protected_teams: Option<bool>,
}
