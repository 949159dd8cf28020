//! The inputs of commands that create or change escalation policies.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use crate::id::{EscalationRuleId, ObjectId, TeamId};
use crate::on_call::policy::{Strategy, Target};

/// Settings of an escalation policy. A field that is `None` is left unchanged, or gets its default in a new policy.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// How many times the policy repeats, from 0 to 9.
    pub num_loops: Option<u8>,
    /// Whether to announce handoffs even if no service uses the policy.
    pub hand_off_always: Option<bool>,
    /// The policy's levels. There must be between 1 and 20.
    pub rules: Option<Vec<EscalationRuleFields>>,
    /// All owning teams, or `None` to leave them unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<TeamId>>,
}

/// A level of a policy. An existing level keeps its ID.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EscalationRuleFields {
    /// The level's ID, if it already exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<EscalationRuleId>,
    /// How long to wait for an acknowledgment, between one second and one week.
    pub delay: Duration,
    /// The level's targets. There must be between 1 and 10.
    pub targets: Vec<Target>,
    /// Which of the targets are paged.
    #[serde(default, skip_serializing_if = "Strategy::is_default")]
    pub strategy: Strategy,
    /// The team channels that this level posts to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<ObjectId>,
}
