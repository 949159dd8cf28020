//! Escalation policies in configuration files.

use pd_base::fields::is_default;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DurationValue;

/// An escalation policy in a configuration file, identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub num_loops: u8,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hand_off_always: bool,
    /// The names of the teams that the policy belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<String>>,
    #[serde(default)]
    pub levels: Vec<Level>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Level {
    /// How long to wait for an acknowledgment before escalating.
    pub delay: DurationValue,
    pub targets: Vec<Target>,
    /// The names of the team channels that this level posts to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub round_robin: bool,
}

/// The target of an escalation level, which is a user, a schedule or a team.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TargetInFile")]
pub struct Target {
    /// The user's email address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The name of the schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// The name of the team. Its members are paged, except observers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<String>,
}

impl Target {
    pub fn user(email: &str) -> Self {
        Self { user: Some(email.to_owned()), ..Self::default() }
    }

    pub fn schedule(name: &str) -> Self {
        Self { schedule: Some(name.to_owned()), ..Self::default() }
    }

    pub fn team(name: &str) -> Self {
        Self { team: Some(name.to_owned()), ..Self::default() }
    }
}
