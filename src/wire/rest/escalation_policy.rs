//! Escalation policies: whom to page, and whom next.

use std::ops::Deref;

use pd_base::fields::present;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::{Linked, Reference, ReferenceInput, headed, is_reference};
use super::schedule::Schedule;
use super::service::Service;
use super::user::User;
use crate::tolerant;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct EscalationPolicy {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    /// How often all levels are repeated after the first round.
    pub num_loops: u8,
    /// `if_has_services` or `always`.
    pub on_call_handoff_notifications: String,
    pub escalation_rules: Vec<EscalationRule>,
    /// Services that use it.
    pub services: Vec<Linked<Service>>,
    pub teams: Vec<Reference>,
}

named! { Kind::Policy: EscalationPolicy, EscalationPolicyUpdate; }
headed!(EscalationPolicy);

/// One level.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct EscalationRule {
    pub id: String,
    pub escalation_delay_in_minutes: u64,
    /// An addition of `pd`: the delay to the second.
    pub escalation_delay_in_seconds: Option<u64>,
    pub targets: Vec<TargetLink>,
    /// An addition of `pd`: the team channels in which it posts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<Reference>,
    /// Only with `include[]=escalation_rule_assignment_strategies`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub escalation_rule_assignment_strategy: Option<AssignmentStrategy>,
}

/// A user or a schedule, itself with `include[]=targets`.
#[derive(Clone, PartialEq, Debug, Serialize)]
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
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AssignmentStrategy {
    #[serde(rename = "type")]
    pub kind: String,
}

/// Levels are replaced as a whole.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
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
    /// Replaces its teams; omitted: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<ReferenceInput>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct EscalationRuleUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// A fraction of a minute is an addition of `pd`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_delay_in_minutes: Option<f64>,
    /// An addition of `pd`: overrides the minutes unless they were changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_delay_in_seconds: Option<u64>,
    pub targets: Vec<ReferenceInput>,
    /// An addition of `pd`. Default: unchanged, since PagerDuty's clients do not know them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channels: Option<Vec<ReferenceInput>>,
    /// Default: unchanged in a level whose id is given, `assign_to_everyone` in a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_rule_assignment_strategy: Option<AssignmentStrategyUpdate>,
}

/// Its name, or the object as in responses.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum AssignmentStrategyUpdate {
    Object(AssignmentStrategy),
    Name(String),
}
