//! Enforces team permissions for every command, whichever interface submitted it.
//!
//! An action on an incident or a shift names its target, so it is checked before it runs. Any other command is
//! checked afterward, by comparing the configuration before and after it. That comparison also catches indirect
//! changes, and covers operations that are added later.
//!
//! While no team is protected, account roles alone apply, and the API has already checked them.

mod configuration;
mod shifts;

use pd_base::mutants::{self, Mutant};

pub use self::configuration::authorize_configuration;
use crate::access::Access;
use crate::access::actor::Actor;
use crate::command::{Command, IncidentChange, NewIncident, Operation, Rejection};
use crate::decide::draft::{Draft, Savepoint};
use crate::decide::incidents::incident::only_resolves;
use crate::event::DedupKey;
use crate::id::IncidentNumber;
use crate::query::access::authorization::{Denial, Principal, authorize, authorize_incident, is_involved};
use crate::state::State;

/// Checks an action on incidents or shifts.
pub(crate) fn check_action(draft: &Draft, actor: Actor, operation: &Operation) -> Result<(), Rejection> {
    let state = &draft.state;
    let principal = Principal::of_actor(state, actor);
    if principal.is_admin() || !state.has_protected_teams() || mutants::is(Mutant::PermissionNotChecked) {
        return Ok(());
    }
    let act = |number: &IncidentNumber| check_incident(state, principal, *number);
    // Even an observer may respond to their own page.
    let respond = |number: &IncidentNumber| match (state.incidents.get(number), principal.user) {
        (Some(incident), Some(user)) if is_involved(state, user, incident) => Ok(()),
        _ => act(number),
    };
    match operation {
        Operation::CreateIncident(new) | Operation::SendPage(new) => {
            check_incident_key(state, principal, new)
        }
        Operation::UpdateIncidents(changes) => changes
            .iter()
            .filter(|change| !withdraws_own_page(state, principal, change))
            .try_for_each(|change| respond(&change.number)),
        Operation::Snooze { incidents, .. } => incidents.iter().try_for_each(respond),
        Operation::AddNote { incident, .. } if is_own_page(state, principal, *incident) => Ok(()),
        Operation::AddNote { incident, .. }
        | Operation::RateIncident { incident, .. }
        | Operation::ChangeIncidentChannel { incident, .. } => respond(incident),
        Operation::Merge { into, sources } => {
            sources.iter().chain([into]).try_for_each(act)?;
            sources.iter().try_for_each(|source| check_merge(state, principal, *source, *into))
        }
        Operation::ChangeSubscribers { add, remove, .. }
            if add.iter().chain(remove).all(|user| Some(*user) == principal.user) =>
        {
            Ok(())
        }
        Operation::ChangeSubscribers { incident, .. }
        | Operation::RequestResponders { incident, .. }
        | Operation::CancelResponders { incident, .. }
        | Operation::UpdateStatus { incident, .. }
        | Operation::EditNote { incident, .. }
        | Operation::DeleteNote { incident, .. }
        | Operation::AddLink { incident, .. }
        | Operation::RemoveLink { incident, .. }
        | Operation::ResolveAlerts { incident, .. } => act(incident),
        Operation::SendLateUpdate { update, .. } => act(&update.number),
        other => shifts::check(state, principal, other, draft.now),
    }
}

/// Checks the configuration changes that a command has made since the savepoint.
pub(crate) fn check_since(draft: &Draft, before: &Savepoint, command: &Command) -> Result<(), Rejection> {
    if shifts::changes_only_shifts(&command.operation) {
        return Ok(());
    }
    let principal = Principal::of_actor(before.state(), command.actor);
    authorize_configuration(before.state(), &draft.state, principal, draft.now)
}

fn check_incident(state: &State, principal: Principal, number: IncidentNumber) -> Result<(), Rejection> {
    // The operation itself reports an unknown incident.
    let Some(incident) = state.incidents.get(&number) else { return Ok(()) };
    require(state, principal, &format!("change incident #{number}"), |caller| {
        authorize_incident(state, caller, incident)
    })
}

/// The sender of a page may resolve it. Acknowledging it would leave it open without paging anyone.
fn withdraws_own_page(state: &State, principal: Principal, change: &IncidentChange) -> bool {
    only_resolves(change) && is_own_page(state, principal, change.number)
}

fn is_own_page(state: &State, principal: Principal, number: IncidentNumber) -> bool {
    let sent = state.incidents.get(&number).zip(principal.user);
    sent.is_some_and(|(incident, user)| incident.is_unanswered_page_from(user))
}

/// Being paged for an incident is not enough to move its alerts out of their team's protection.
fn check_merge(
    state: &State,
    principal: Principal,
    source: IncidentNumber,
    into: IncidentNumber,
) -> Result<(), Rejection> {
    let [Some(merged), Some(target)] = [source, into].map(|number| state.incidents.get(&number)) else {
        return Ok(());
    };
    // The services' teams count as well, or reassigning the incident first would get around this check.
    let services = merged.scopes().map(|(service, _)| service).filter(|service| *service != target.service);
    let mut teams = state.policy_teams(merged.policy);
    teams.extend(services.flat_map(|service| state.service_teams(service)));
    if state.is_trusted_by(target.policy, &teams) {
        return Ok(());
    }
    let action = format!("merge incident #{source} into another team's incident");
    require(state, principal, &action, |caller| authorize(state, caller, Access::Respond, &teams))
}

/// Anyone may page a team, but an open incident with a heartbeat's key would keep that heartbeat from paging.
fn check_incident_key(state: &State, principal: Principal, new: &NewIncident) -> Result<(), Rejection> {
    let mut heartbeats = state.heartbeats.referrers(new.service);
    if !heartbeats.any(|heartbeat| new.incident_key == Some(DedupKey::for_heartbeat(heartbeat.id))) {
        return Ok(());
    }
    let teams = state.service_teams(new.service);
    require(state, principal, "use a heartbeat's incident key", |caller| {
        authorize(state, caller, Access::Respond, &teams)
    })
}

/// Runs a permission check. A denial suggests only people who would pass the same check, because a member of one team
/// may be denied by another.
fn require(
    state: &State,
    principal: Principal,
    action: &str,
    check: impl Fn(Principal) -> Result<(), Denial>,
) -> Result<(), Rejection> {
    check(principal).map_err(|denial| {
        let reason = denial.explain_shared(state, action, |helper| check(helper).is_ok());
        Rejection::Denied { reason: reason.into() }
    })
}
