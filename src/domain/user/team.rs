//! Teams, their members, and the policies and schedules they own. A service belongs to the teams that own its
//! escalation policy. Likewise, an incident belongs to the teams that own the incident's escalation policy.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::present;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use crate::id::{ObjectId, PolicyId, ScheduleId, TeamId, UserId};
use crate::object::{Object, object_fields};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Team {
    pub id: TeamId,
    /// Unique, 1 to 100 characters.
    pub name: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<Arc<str>>,
    /// The parent team. This is informational, and a team inherits nothing from its parent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<TeamId>,
    /// The members, in the order in which they joined.
    pub members: Vec<Member>,
    /// The policies that the team owns. Services that use them also belong to the team.
    pub policies: Vec<PolicyId>,
    pub schedules: Vec<ScheduleId>,
    /// How long before each shift the incoming user gets a test page, or `None` to send no test pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_before_shift: Option<Duration>,
    pub created_at: Timestamp,
}

impl Object for Team {
    object_fields!(Kind::Team, id: TeamId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        let members = self.members.iter().map(|member| member.user.object_id());
        let policies = self.policies.iter().map(|id| id.object_id());
        let schedules = self.schedules.iter().map(|id| id.object_id());
        members.chain(policies).chain(schedules).chain(self.parent.map(TeamId::object_id)).collect()
    }
}

impl Team {
    /// Returns all members except observers, in the order in which they joined.
    pub(crate) fn active_members(&self) -> impl Iterator<Item = UserId> {
        self.members.iter().filter(|member| member.role != TeamRole::Observer).map(|member| member.user)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Member {
    pub user: UserId,
    /// The member's responsibility in the team. It grants no permissions; those come from the user's account role.
    pub role: TeamRole,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum TeamRole {
    /// Is accountable for the team.
    #[default]
    Manager,
    /// Works on the team's incidents.
    Responder,
    /// Follows the team's incidents.
    Observer,
}

/// Changes to a team's settings. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TeamChange {
    /// Unique, 1 to 100 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// `Some(None)` removes the parent.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub parent: Option<Option<TeamId>>,
    /// A new member, or a member with a new role.
    pub join: Option<Member>,
    /// A member to remove.
    pub leave: Option<UserId>,
    /// A policy to add to the team (`true`) or remove from it (`false`).
    pub policy: Option<(PolicyId, bool)>,
    /// A schedule to add to the team (`true`) or remove from it (`false`).
    pub schedule: Option<(ScheduleId, bool)>,
    /// `Some(None)` disables test pages.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub test_before_shift: Option<Option<Duration>>,
}
