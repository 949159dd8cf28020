//! Makes a user's team memberships follow their SSO groups.

use super::sign_in;
use crate::access::team_sync::{MappedTeam, SyncProblem};
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::users::team;
use crate::id::{TeamId, UserId};
use crate::user::User;
use crate::user::team::{Member, TeamChange, TeamRole};

/// Applies each membership that can be applied, and records the others for `pd check`.
pub(crate) fn sync(
    draft: &mut Draft,
    user: UserId,
    teams: Option<&[MappedTeam]>,
) -> Result<CommandOutput, Rejection> {
    check::find::<User>(draft, user)?;
    let mut problems = Vec::new();
    if teams.is_none() {
        problems.push(SyncProblem::GroupsUnknown);
    }
    for mapped in teams.unwrap_or_default() {
        if let Err(reason) = sync_team(draft, user, mapped) {
            problems.push(SyncProblem::NotApplied { mapped: mapped.clone(), reason: reason.into() });
        }
    }
    sign_in::change(draft, user, |sign_ins| sign_ins.team_problems = problems);
    Ok(CommandOutput::Changed)
}

fn sync_team(draft: &mut Draft, user: UserId, mapped: &MappedTeam) -> Result<(), String> {
    if mapped.is_in_sync(&draft.state, user) {
        return Ok(());
    }
    let Some(team) = mapped.find(&draft.state).cloned() else {
        return Err(format!("team `{}` was not found: create it, or correct [oidc.teams]", mapped.team));
    };
    let stops_pages = matches!(mapped.role, None | Some(TeamRole::Observer))
        && team.active_members().eq([user])
        && draft.state.policies.referrers(team.id).next().is_some();
    // The last responder keeps receiving the team's pages, but does not need to manage the team for that.
    let role = if stops_pages { Some(TeamRole::Responder) } else { mapped.role };
    set_role(draft, team.id, user, role).map_err(|rejection| format!("team `{}`: {rejection}", team.name))?;
    if stops_pages {
        return Err(format!(
            "they were kept as a responder in team `{}`, which would otherwise page no one: add another responder, \
             then remove them",
            team.name
        ));
    }
    Ok(())
}

fn set_role(draft: &mut Draft, id: TeamId, user: UserId, role: Option<TeamRole>) -> Result<(), Rejection> {
    let change = match role {
        Some(role) => TeamChange { join: Some(Member { user, role }), ..TeamChange::default() },
        None => TeamChange { leave: Some(user), ..TeamChange::default() },
    };
    let before = draft.savepoint();
    if let Err(rejection) = team::update(draft, id, &change) {
        draft.roll_back(before);
        return Err(rejection);
    }
    Ok(())
}
