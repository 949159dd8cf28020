//! Escalation policies, which define who is paged and in what order.

use std::ops::Deref;

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::{Linked, Reference, ReferenceInput, headed, is_reference};
use super::schedule::Schedule;
use super::service::Service;
use super::user::User;
use crate::tolerant;

/// An escalation policy, which defines who is paged and in what order.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EscalationPolicy {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    /// How many times the policy repeats after all levels have been paged.
    pub num_loops: u8,
    /// `if_has_services` or `always`.
    pub on_call_handoff_notifications: String,
    pub escalation_rules: Vec<EscalationRule>,
    /// The services that use this policy.
    pub services: Vec<Linked<Service>>,
    pub teams: Vec<Reference>,
}

named! { Kind::Policy: EscalationPolicy, EscalationPolicyUpdate; }
headed!(EscalationPolicy);

/// One level of an escalation policy.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct EscalationRule {
    pub id: String,
    pub escalation_delay_in_minutes: u64,
    /// The exact escalation delay in seconds. A `pd` extension.
    pub escalation_delay_in_seconds: Option<u64>,
    pub targets: Vec<TargetLink>,
    /// The team channels that this level posts to. A `pd` extension.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<Reference>,
    /// Present only with `include[]=escalation_rule_assignment_strategies`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub escalation_rule_assignment_strategy: Option<AssignmentStrategy>,
}

/// A reference to a user, schedule or team. With `include[]=targets`, users and schedules are full objects. Teams as
/// targets are a `pd` extension.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum TargetLink {
    User(Box<User>),
    Schedule(Box<Schedule>),
    Reference(Reference),
}

impl Deref for TargetLink {
    type Target = Reference;

    fn deref(&self) -> &Reference {
        match self {
            Self::User(user) => &user.head,
            Self::Schedule(schedule) => &schedule.head,
            Self::Reference(reference) => reference,
        }
    }
}

impl<'de> Deserialize<'de> for TargetLink {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let target = tolerant::read(&json).and_then(|head: Reference| {
            if is_reference(&json) {
                Ok(Self::Reference(head))
            } else if head.kind.starts_with("schedule") {
                tolerant::read(&json).map(Self::Schedule)
            } else {
                tolerant::read(&json).map(Self::User)
            }
        });
        target.map_err(D::Error::custom)
    }
}

/// Which of a level's targets are paged: `assign_to_everyone` or `round_robin`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AssignmentStrategy {
    #[serde(rename = "type")]
    pub kind: String,
}

/// A request to create or update an escalation policy. `escalation_rules` replaces all existing levels.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct EscalationPolicyUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub num_loops: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_call_handoff_notifications: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_rules: Option<Vec<EscalationRuleUpdate>>,
    /// Replaces the policy's teams. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<ReferenceInput>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EscalationRuleUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The escalation delay in minutes. Fractional values are a `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_delay_in_minutes: Option<f64>,
    /// The escalation delay in seconds. If `escalation_delay_in_minutes` is also set, it takes precedence
    /// unless it equals this value rounded up to whole minutes. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_delay_in_seconds: Option<u64>,
    pub targets: Vec<ReferenceInput>,
    /// The team channels that this level posts to. Unchanged if omitted, because PagerDuty clients do not
    /// send this field. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channels: Option<Vec<ReferenceInput>>,
    /// If omitted, an existing level (identified by `id`) keeps its strategy, and a new level uses
    /// `assign_to_everyone`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_rule_assignment_strategy: Option<AssignmentStrategyUpdate>,
}

/// An assignment strategy, given either by name or as the object that responses contain.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum AssignmentStrategyUpdate {
    Object(AssignmentStrategy),
    Name(String),
}
