//! Teams, their members, and the policies and schedules they own. A service belongs to the teams that own its
//! escalation policy. Likewise, an incident belongs to the teams that own the incident's escalation policy.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::{is_default, present};
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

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
    /// The highest role that non-members have in this team. Added in format 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub default_role: TeamRole,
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
    /// Whether non-members are restricted, and members get permissions from their team role.
    pub fn is_protected(&self) -> bool {
        self.default_role != TeamRole::Manager
    }

    /// Returns the user's team role, or `None` for a non-member.
    pub fn role_of(&self, user: UserId) -> Option<TeamRole> {
        self.members.iter().find(|member| member.user == user).map(|member| member.role)
    }

    /// Returns all members except observers, in the order in which they joined.
    pub(crate) fn active_members(&self) -> impl Iterator<Item = UserId> {
        self.members.iter().filter(|member| member.role != TeamRole::Observer).map(|member| member.user)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Member {
    pub user: UserId,
    /// The member's responsibility in the team. It grants permissions only if the team is protected.
    pub role: TeamRole,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, IntoStaticStr, VariantArray)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum TeamRole {
    /// Is accountable for the team.
    #[default]
    Manager,
    /// Works on the team's incidents.
    Responder,
    /// Follows the team's incidents.
    Observer,
}

impl TeamRole {
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Parses a team's default role.
    ///
    /// # Errors
    /// Returns a message that lists the valid roles.
    pub fn parse_default(text: &str) -> Result<Self, String> {
        const CHOICES: &str = "use manager (unprotected), responder or observer";
        let name = text.trim().to_lowercase();
        match Self::VARIANTS.iter().find(|role| role.as_str() == name) {
            Some(role) => Ok(*role),
            // This is how PagerDuty marks a private team.
            None if name == "none" => Err(format!(
                "`none` is not supported, because all users can see all teams and their incidents; {CHOICES}"
            )),
            None => Err(format!("`{text}` is not a team role; {CHOICES}")),
        }
    }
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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_role: Option<TeamRole>,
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
