//! Keeps configuration files from undoing the memberships that SSO groups determine.

use pd_domain::access::team_sync::MappedTeam;
use pd_domain::object::fold_name;
use pd_domain::state::State;
use pd_domain::user::team::Team;
use pd_wire::configuration::Configuration;

use crate::rest::context::RequestContext;

/// Removes the member list from a synced team's own file. Such a file is applied routinely, and would restore the
/// permissions of everyone who has since left the team's groups. Returns a note if there was a list.
pub(super) fn remove_from(
    cx: &RequestContext,
    team: Option<&Team>,
    file: &mut Configuration,
) -> Option<String> {
    let team = team.filter(|team| synced_teams(cx).any(|synced| synced.id == team.id))?;
    let mut entries = file.teams.iter_mut().flatten();
    entries.find(|entry| fold_name(&entry.name) == fold_name(&team.name))?.members.take()?;
    Some(format!("`members` is ignored, because SSO groups determine the members of team {}", team.name))
}

/// Returns a note for each synced team whose members a plan changes.
pub(super) fn notes(cx: &RequestContext, after: &State) -> Vec<String> {
    let changed =
        synced_teams(cx).filter(|old| after.teams.get(&old.id).is_some_and(|new| new.members != old.members));
    let note = |team: &Team| {
        format!(
            "team {} follows SSO groups; this overrides them until each user's next SSO sign-in",
            team.name
        )
    };
    changed.map(note).collect()
}

fn synced_teams(cx: &RequestContext) -> impl Iterator<Item = &Team> {
    let names = cx.deps().settings.sso_teams.iter().cloned();
    names.filter_map(|team| MappedTeam { team, role: None }.find(&cx.state)).map(|team| &**team)
}
