//! The inputs of commands about escalation policies.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use crate::id::{EscalationRuleId, ObjectId, TeamId};
use crate::on_call::policy::{Strategy, Target};

/// Settings of an escalation policy. `None` leaves a field unchanged, or takes the default in a new policy.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// 0 to 9.
    pub num_loops: Option<u8>,
    /// Announce hand-offs even if no service uses the policy.
    pub hand_off_always: Option<bool>,
    /// 1 to 20.
    pub rules: Option<Vec<EscalationRuleFields>>,
    /// All teams that own it; `None`: unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<TeamId>>,
}

/// A level of a policy. An existing level keeps its id.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EscalationRuleFields {
    /// Id of an existing level.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<EscalationRuleId>,
    /// Time to wait for an acknowledgement; a second to a week.
    pub delay: Duration,
    /// 1 to 10.
    pub targets: Vec<Target>,
    /// Which of the targets are paged.
    #[serde(default, skip_serializing_if = "Strategy::is_default")]
    pub strategy: Strategy,
    /// Team channels in which it posts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<ObjectId>,
}
