//! Syncs a user's teams with their SSO groups. Failures are logged, and never prevent a sign-in.

use pd_api::deps::Deps;
use pd_domain::access::actor::Actor;
use pd_domain::access::team_sync::{SyncProblem, TeamGroups};
use pd_domain::command::{CommandResult, Operation};
use pd_domain::id::UserId;
use pd_domain::state::State;

/// `groups` is `None` if the identity provider did not report all of them.
pub(super) async fn sync(deps: &Deps, mapping: &[TeamGroups], user: UserId, groups: Option<&[String]>) {
    let state = deps.incidents.borrow().clone();
    let mut teams = Vec::new();
    for mapped in mapping.iter().map(|team| team.map(groups.unwrap_or_default())) {
        // After a team is renamed, even users outside its groups are affected: they are no longer removed.
        if mapped.find(&state).is_none() {
            tracing::warn!(team = %mapped.team, "team in [oidc.teams] not found; create it or correct the name");
        }
        teams.push(mapped);
    }
    // Without a mapping, groups do not matter, and the command only clears problems from an earlier mapping.
    let teams = (groups.is_some() || mapping.is_empty()).then(|| state.team_changes(user, teams));
    if teams.as_ref().is_some_and(Vec::is_empty) && problems(&state, user).is_empty() {
        return;
    }
    let reasons = match submit(deps, Operation::SyncTeams { user, teams }).await {
        Ok(()) => problems(&deps.incidents.borrow(), user)
            .iter()
            .map(|problem| problem.reason().to_owned())
            .collect(),
        Err(reason) => vec![reason],
    };
    for reason in reasons {
        tracing::warn!(%user, reason, "user's teams were not synced with their SSO groups");
    }
}

async fn submit(deps: &Deps, operation: Operation) -> Result<(), String> {
    match deps.commands.submit(Actor::SERVER, None, operation).await.map_err(|error| error.to_string())? {
        CommandResult::Done(_) => Ok(()),
        CommandResult::Rejected(rejection) => Err(rejection.to_string()),
    }
}

fn problems(state: &State, user: UserId) -> &[SyncProblem] {
    state.sign_ins.get(&user).map_or(&[], |sign_ins| &sign_ins.team_problems)
}
