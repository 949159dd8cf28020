//! `POST /pages`: pages a user, team, service or escalation policy until someone acknowledges.

use pd_base::time::Timestamp;
use pd_domain::command::{CommandOutput, NewIncident, Operation};
use pd_domain::id::{ObjectId, PolicyId, ServiceId, TeamId, UserId};
use pd_domain::service::OWN_SERVICE;
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_wire::rest::envelope::One;
use pd_wire::rest::page::{PageCreate, SentPage};

use super::create::priority_of;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_of, urgency_of};

pub(super) async fn send(mut cx: RequestContext, One(page): One<PageCreate>) -> ApiResult<One<SentPage>> {
    let new = Box::new(new_incident(&cx, page)?);
    // A repeating page cannot be stored until a rolling upgrade has finished. Open a regular incident rather than
    // lose the page.
    let operation =
        if cx.state.has_format_7() { Operation::SendPage(new) } else { Operation::CreateIncident(new) };
    let CommandOutput::Incident(number) = cx.submit(operation, None).await? else {
        return Err(Error::internal("sending a page returned an unexpected result"));
    };
    let found = cx.find(&number.to_string()).await?;
    let incident = found.incident();
    let assignees = incident.assignments.iter().map(|assignment| assignment.user);
    let recipients = cx.view()?.paged_recipients(assignees, incident.urgency);
    Ok(One(SentPage { incident: cx.show(&found)?, recipients }))
}

fn new_incident(cx: &RequestContext, page: PageCreate) -> Result<NewIncident, Error> {
    let state = &*cx.state;
    let now = cx.deps().clock.now();
    let target: ObjectId = id_of("page.target", &page.target)?;
    let mut assignees = Vec::new();
    let mut policy = None;
    let default_service = if state.users.contains_key(&UserId::from(target)) {
        assignees.push(UserId::from(target));
        first_service(state, policies_of(state, target.into(), now))
    } else if let Some(service) = state.services.get(&ServiceId::from(target)) {
        policy = Some(service.escalation_policy);
        Some(service.id)
    } else {
        policy = Some(policy_of(state, target)?);
        first_service(state, policy)
    };
    let service = match &page.service {
        Some(service) => id_of("page.service", service)?,
        None => {
            let requester = cx.actor()?.user;
            let oldest = || {
                state
                    .services
                    .by_age()
                    .find(|id| state.services.get(id).is_some_and(|service| !service.disabled))
            };
            default_service
                .or_else(|| first_service(state, policies_of(state, requester?, now)))
                .or_else(oldest)
                .ok_or_else(|| {
                    Error::invalid("every service is disabled; enable one to open the incident on")
                })?
        }
    };
    Ok(NewIncident {
        title: page.message.into(),
        service,
        urgency: Some(page.urgency.map_or(Urgency::High, urgency_of)),
        priority: page.priority.map(|priority| priority_of(cx, &priority)).transpose()?,
        details: page.details.filter(|details| !details.trim().is_empty()).map(Into::into),
        incident_key: None,
        assignees,
        policy,
        conference_bridge: None,
    })
}

/// Resolves a policy or a team to an escalation policy. For a team, returns the first of its policies that a
/// service uses. If no service uses any of them, returns the team's first policy.
pub fn policy_of(state: &State, target: ObjectId) -> Result<PolicyId, Error> {
    if let Some(policy) = state.policies.get(&PolicyId::from(target)) {
        return Ok(policy.id);
    }
    let team = state.teams.get(&TeamId::from(target)).ok_or_else(|| {
        Error::invalid(format!(
            "page.target.id: no user, team, service or escalation policy has the ID {target}"
        ))
    })?;
    let in_use = team.policies.iter().find(|policy| state.services.referrers(**policy).next().is_some());
    in_use.or(team.policies.first()).copied().ok_or_else(|| {
        Error::invalid(format!(
            "team `{}` has no escalation policy; page one of its members instead",
            team.name
        ))
    })
}

/// Returns the policies that page a user, followed by the policies of the user's teams. Those of the user's
/// protected teams come first, because any other team could add the user to a policy and so gain control of their pages.
fn policies_of(state: &State, user: UserId, now: Timestamp) -> Vec<PolicyId> {
    // A schedule also refers to the users of its past shifts.
    let schedules = state.schedules.referrers(user).filter(|schedule| schedule.includes_user(user, now));
    let by_schedule = schedules.flat_map(|schedule| state.policies.referrers(schedule.id));
    let by_team = state.teams.referrers(user).flat_map(|team| team.policies.iter().copied());
    let mut policies: Vec<PolicyId> = by_schedule
        .chain(state.permanent_levels(user).map(|(policy, _)| policy))
        .map(|policy| policy.id)
        .chain(by_team)
        .collect();
    policies.sort_by_key(|policy| {
        !state.teams.referrers(*policy).any(|team| team.is_protected() && team.role_of(user).is_some())
    });
    policies
}

/// Finds the first policy that has an enabled service, and returns that policy's oldest enabled service. The
/// service on which `pd` reports its own problems is never chosen.
fn first_service(state: &State, policies: impl IntoIterator<Item = PolicyId>) -> Option<ServiceId> {
    policies.into_iter().find_map(|policy| {
        let usable = state
            .services
            .referrers(policy)
            .filter(|service| !service.disabled && &*service.name != OWN_SERVICE);
        usable.min_by_key(|service| service.created_at).map(|service| service.id)
    })
}
