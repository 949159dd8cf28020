//! Escalation policies: whom to page, and in which order.

use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use crate::id::{EscalationRuleId, ObjectId, PolicyId, ScheduleId, TeamId, UserId};
use crate::object::{Object, object_fields};

/// An escalation policy, which is an ordered list of levels.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct EscalationPolicy {
    pub id: PolicyId,
    /// A unique name of at most 255 characters.
    pub name: Arc<str>,
    pub description: Option<Arc<str>>,
    /// Number of times that all levels are repeated after the first round; at most 9.
    pub num_loops: u8,
    /// Whether to announce handoffs even if no service uses the policy. This corresponds to PagerDuty's `always`
    /// setting.
    pub hand_off_always: bool,
    /// The policy's levels. A policy has 1 to 20 levels.
    pub rules: Vec<EscalationRule>,
    pub created_at: Timestamp,
}

impl Object for EscalationPolicy {
    object_fields!(Kind::Policy, id: PolicyId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        self.paged_objects().map(|(_, id)| id).collect()
    }
}

impl EscalationPolicy {
    /// Returns the users, schedules, teams and team channels on the policy's levels. May contain duplicates.
    fn paged_objects(&self) -> impl Iterator<Item = (Kind, ObjectId)> {
        let targets = self.rules.iter().flat_map(|rule| &rule.targets).map(|target| match target {
            Target::User(id) => (Kind::User, id.object_id()),
            Target::Schedule(id) => (Kind::Schedule, id.object_id()),
            Target::Team(id) => (Kind::Team, id.object_id()),
        });
        let channels = self.rules.iter().flat_map(|rule| &rule.channels);
        targets.chain(channels.map(|id| (Kind::TeamChannel, *id)))
    }

    /// Returns the objects that become protected along with the policy. Users keep control of their own settings.
    pub fn dependencies(&self) -> impl Iterator<Item = (Kind, ObjectId)> {
        self.paged_objects().filter(|(kind, _)| *kind != Kind::User)
    }
}

/// A level of a policy.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EscalationRule {
    pub id: EscalationRuleId,
    /// Time to wait for an acknowledgment before the next level is paged.
    pub delay: Duration,
    /// The level's targets. A level has 1 to 10 targets.
    pub targets: Vec<Target>,
    /// Which of the targets are paged.
    #[serde(default, skip_serializing_if = "Strategy::is_default")]
    pub strategy: Strategy,
    /// The team channels that this level posts to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<ObjectId>,
}

/// Which of a level's targets are paged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// Page all targets at the same time.
    #[default]
    AssignToEveryone,
    /// Page one target at a time, in rotation. Targets without a reachable user are skipped.
    RoundRobin,
}

impl Strategy {
    /// Returns the name that PagerDuty uses for this strategy.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::AssignToEveryone => "assign_to_everyone",
            Self::RoundRobin => "round_robin",
        }
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Whom a level pages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Target {
    User(UserId),
    /// Whoever is on call in this schedule when the level is paged.
    Schedule(ScheduleId),
    /// The team's responders at the time the level is paged. Added in format 7.
    Team(TeamId),
}

impl Target {
    pub fn is_team(&self) -> bool {
        matches!(self, Self::Team(_))
    }

    pub fn schedule(&self) -> Option<ScheduleId> {
        match self {
            Self::Schedule(id) => Some(*id),
            Self::User(_) | Self::Team(_) => None,
        }
    }
}

/// A [`Target`] after each team has been replaced by its responders.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DirectTarget {
    User(UserId),
    Schedule(ScheduleId),
}
