//! `PUT /incidents` and `PUT /incidents/{id}`: acknowledge, resolve, reassign, escalate, rename.

use axum::extract::Path;
use pd_domain::command::{IncidentChange, Operation, StatusChange};
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::Incident;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::incident::{IncidentStatus, IncidentUpdate, NewAssignment};

use super::create::priority_of;
use super::{PAGE_OF_CHANGED, check_incidents};
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::{id_of, ids_of, urgency_of};
use crate::rest::reply;

pub(super) async fn one(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(update)): Body<One<IncidentUpdate>>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?;
    let change = change(&cx, &incident, update)?;
    cx.submit(Operation::UpdateIncidents(vec![change]), Some(&incident.number.to_string())).await?;
    let found = cx.find(&id).await?;
    reply::one(cx.show(&found)?)
}

/// All of them, or none.
pub(super) async fn many(mut cx: RequestContext, Body(Many(updates)): Body<Many<IncidentUpdate>>) -> Reply {
    check_incidents(&updates)?;
    let mut changes = Vec::with_capacity(updates.len());
    for (index, update) in updates.into_iter().enumerate() {
        let missing = || Error::invalid(format!("incidents[{index}]: missing field `id`"));
        let id = update.id.clone().ok_or_else(missing)?;
        let incident = cx.find_changeable(&id).await?;
        changes.push(change(&cx, &incident, update)?);
    }
    let numbers: Vec<IncidentNumber> = changes.iter().map(|change| change.number).collect();
    cx.submit(Operation::UpdateIncidents(changes), None).await?;
    show(&cx, numbers).await
}

/// The incidents in their current state.
pub(super) async fn show(cx: &RequestContext, numbers: Vec<IncidentNumber>) -> Reply {
    let mut incidents = Vec::with_capacity(numbers.len());
    for number in numbers {
        if let Some(found) = cx.find_number(number).await? {
            incidents.push(cx.show(&found)?);
        }
    }
    reply::paged(incidents, PAGE_OF_CHANGED)
}

/// The fields that change. Some clients send back the whole object that they were given. Unchanged fields are ignored,
/// because assigning an incident to its present assignees, for example, would stop its escalation.
fn change(cx: &RequestContext, incident: &Incident, update: IncidentUpdate) -> Result<IncidentChange, Error> {
    let IncidentUpdate {
        id: _,
        kind: _,
        status,
        title,
        urgency,
        priority,
        resolution,
        assignments,
        escalation_level,
        escalation_policy,
        if_open,
    } = update;
    let priority = match priority {
        None => None,
        Some(None) => Some(None),
        Some(Some(priority)) => Some(Some(priority_of(cx, &priority)?)),
    };
    let policy = escalation_policy.map(|it| id_of("incident.escalation_policy", &it)).transpose()?;
    // Whoever takes an incident has seen it. With further assignees it stays triggered, so that these are paged.
    let own = cx.actor()?.user.map(|user| user.to_string());
    let is_taken = matches!(assignments.as_deref(), Some([one]) if Some(&one.assignee.id) == own.as_ref())
        && escalation_level.is_none()
        && policy.is_none();
    Ok(IncidentChange {
        number: incident.number,
        status: status.map(status_change).or(is_taken.then_some(StatusChange::Acknowledged)),
        title: title.filter(|title| **title != *incident.title).map(Into::into),
        urgency: urgency.map(urgency_of).filter(|urgency| *urgency != incident.urgency),
        priority: priority.filter(|priority| *priority != incident.priority),
        assignees: assignees(incident, assignments)?,
        escalation_level,
        policy: policy.filter(|policy| *policy != incident.policy),
        if_open,
        resolution: resolution.filter(|text| !text.trim().is_empty()).map(Into::into),
    })
}

fn status_change(status: IncidentStatus) -> StatusChange {
    match status {
        IncidentStatus::Triggered => StatusChange::Triggered,
        IncidentStatus::Acknowledged => StatusChange::Acknowledged,
        IncidentStatus::Resolved => StatusChange::Resolved,
    }
}

fn assignees(incident: &Incident, given: Option<Vec<NewAssignment>>) -> Result<Option<Vec<UserId>>, Error> {
    let Some(given) = given.filter(|given| !given.is_empty()) else { return Ok(None) };
    let mut users: Vec<UserId> = ids_of("incident.assignments", given.iter().map(|it| &it.assignee))?;
    users.sort();
    users.dedup();
    let mut present: Vec<UserId> = incident.assignments.iter().map(|it| it.user).collect();
    present.sort();
    Ok((users != present).then_some(users))
}
