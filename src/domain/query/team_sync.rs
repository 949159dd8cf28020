//! Compares team memberships with those that SSO groups call for.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::access::team_sync::{MappedTeam, ROLES, SyncProblem};
use crate::id::{TeamId, UserId};
use crate::state::State;
use crate::user::team::{Team, TeamRole};

impl State {
    /// Returns the memberships that differ from the user's current ones. If a team is mapped both by name and by
    /// ID, the higher role wins.
    pub fn team_changes(&self, user: UserId, mut teams: Vec<MappedTeam>) -> Vec<MappedTeam> {
        teams.sort_by_key(|mapped| {
            ROLES.iter().position(|role| Some(*role) == mapped.role).unwrap_or(ROLES.len())
        });
        let mut seen = BTreeSet::new();
        teams.retain(|mapped| {
            mapped.find(self).is_none_or(|team| seen.insert(team.id)) && !mapped.is_in_sync(self, user)
        });
        teams
    }
}

impl MappedTeam {
    /// Finds the team. An ID takes precedence, so that naming another team after it cannot divert the mapping.
    pub fn find<'a>(&self, state: &'a State) -> Option<&'a Arc<Team>> {
        let by_id = self.team.parse::<TeamId>().ok().and_then(|id| state.teams.get(&id));
        by_id.or_else(|| state.teams.with_name(&self.team).next())
    }

    pub fn is_in_sync(&self, state: &State, user: UserId) -> bool {
        self.current_role(state, user) == self.role
    }

    fn current_role(&self, state: &State, user: UserId) -> Option<TeamRole> {
        self.find(state)?.members.iter().find(|member| member.user == user).map(|member| member.role)
    }
}

impl SyncProblem {
    /// Whether someone has since made the change manually.
    pub fn is_fixed(&self, state: &State, user: UserId) -> bool {
        match self {
            Self::GroupsUnknown => false,
            Self::NotApplied { mapped, .. } => mapped.is_in_sync(state, user),
        }
    }
}
