//! Maps SSO groups to teams and team roles.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::user::team::TeamRole;

/// The team roles, highest first.
pub(crate) const ROLES: [TeamRole; 3] = [TeamRole::Manager, TeamRole::Responder, TeamRole::Observer];

/// The groups that make a user a member of one team.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TeamGroups {
    /// The team's name or ID.
    pub team: Arc<str>,
    pub groups: Vec<(String, TeamRole)>,
}

impl TeamGroups {
    /// Returns the membership of a user who is in these groups. The highest role wins.
    pub fn map(&self, groups: &[String]) -> MappedTeam {
        let is_granted = |role: &TeamRole| {
            self.groups.iter().any(|(group, granted)| granted == role && contains_group(groups, group))
        };
        let role = ROLES.into_iter().find(is_granted);
        MappedTeam { team: self.team.clone(), role }
    }
}

/// Whether `groups` contains the configured group. Leading slashes are ignored, because Keycloak sends groups as
/// paths such as `/ops`.
pub fn contains_group(groups: &[String], configured: &str) -> bool {
    groups.iter().any(|group| group.trim_start_matches('/') == configured.trim_start_matches('/'))
}

/// The membership that a user's groups call for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MappedTeam {
    /// The team's name or ID.
    pub team: Arc<str>,
    /// `None` if the user should not be a member.
    pub role: Option<TeamRole>,
}

/// Why a user's teams do not follow their groups.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SyncProblem {
    /// The groups claim was missing or truncated.
    GroupsUnknown,
    NotApplied {
        mapped: MappedTeam,
        reason: Arc<str>,
    },
}

impl SyncProblem {
    /// Returns the cause and the fix, for the operator.
    pub fn reason(&self) -> &str {
        match self {
            Self::GroupsUnknown => {
                "the groups claim was missing or truncated: check `groups_claim` in [oidc], and which groups the \
                 identity provider sends"
            }
            Self::NotApplied { reason, .. } => reason,
        }
    }
}
