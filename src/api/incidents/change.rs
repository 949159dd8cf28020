//! `PUT /incidents` and `PUT /incidents/{id}`: acknowledge, resolve, reassign, escalate, rename.

use pd_domain::command::{ExpectedFields, IncidentChange, Operation, StatusChange};
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::Incident;
use pd_domain::incident::conference_bridge::ConferenceBridge;
use pd_domain::query::replies::next_level;
use pd_wire::rest::envelope::{Many, One, Paged};
use pd_wire::rest::incident::{self as wire, IncidentStatus, IncidentUpdate, NewAssignment};

use super::create::priority_of;
use super::{BULK_UPDATE_PAGE, check_incidents};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_of, ids_of, urgency_of};

pub(super) async fn one(
    mut cx: RequestContext,
    id: String,
    One(update): One<IncidentUpdate>,
) -> ApiResult<One<wire::Incident>> {
    let incident = cx.find_for_responder(&id).await?;
    let change = change(&cx, &incident, update)?;
    cx.submit(Operation::UpdateIncidents(vec![change]), Some(&incident.number.to_string())).await?;
    let found = cx.find(&id).await?;
    Ok(One(cx.show(&found)?))
}

/// Updates an incident for the web app, unless that would overwrite a title, priority, lead or bridge that was set
/// after `cx.state`. Two servers can check forms against the same state, so only the command can tell.
pub async fn update_if_unchanged(
    cx: &mut RequestContext,
    id: &str,
    update: IncidentUpdate,
) -> Result<(), Error> {
    let incident = cx.find_for_responder(id).await?;
    let mut change = change(cx, &incident, update)?;
    if cx.state.has_format_8() {
        change.expected = Some(Box::new(ExpectedFields {
            title: incident.title.clone(),
            priority: incident.priority,
            lead: incident.lead,
            conference_bridge: incident.conference_bridge.clone(),
        }));
    }
    cx.submit(Operation::UpdateIncidents(vec![change]), Some(id)).await.map(drop)
}

/// Updates several incidents atomically: either all of them change or none do.
pub(super) async fn many(
    mut cx: RequestContext,
    Many(updates): Many<IncidentUpdate>,
) -> ApiResult<Paged<wire::Incident>> {
    check_incidents(&updates)?;
    let mut changes = Vec::with_capacity(updates.len());
    for (index, update) in updates.into_iter().enumerate() {
        let missing = || Error::invalid(format!("incidents[{index}]: missing field `id`"));
        let id = update.id.clone().ok_or_else(missing)?;
        let incident = cx.find_for_responder(&id).await?;
        changes.push(change(&cx, &incident, update)?);
    }
    let numbers: Vec<IncidentNumber> = changes.iter().map(|change| change.number).collect();
    cx.submit(Operation::UpdateIncidents(changes), None).await?;
    show(&cx, numbers).await
}

/// Returns these incidents in their current state.
pub(super) async fn show(
    cx: &RequestContext,
    numbers: Vec<IncidentNumber>,
) -> ApiResult<Paged<wire::Incident>> {
    let mut incidents = Vec::with_capacity(numbers.len());
    for number in numbers {
        if let Some(found) = cx.find_number(number).await? {
            incidents.push(cx.show(&found)?);
        }
    }
    Ok(Paged::new(incidents, BULK_UPDATE_PAGE))
}

/// Returns the fields that the update changes. Some clients send back the whole object that they received, so
/// unchanged fields are ignored. Applying them could have side effects: reassigning an incident to its current
/// assignees would stop its escalation.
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
        service,
        conference_bridge,
        lead,
        if_open,
    } = update;
    if service.is_some_and(|service| service.id != incident.service.to_string()) {
        return Err(Error::invalid(
            "incident.service: an incident cannot be moved to another service; reassign it to that service's escalation policy instead",
        ));
    }
    let priority = match priority {
        None => None,
        Some(None) => Some(None),
        Some(Some(priority)) => Some(Some(priority_of(cx, &priority)?)),
    };
    let policy = escalation_policy.map(|policy| id_of("incident.escalation_policy", &policy)).transpose()?;
    let lead = lead.map(|lead| lead.map(|user| id_of("incident.lead", &user)).transpose()).transpose()?;
    // Assigning an incident only to yourself also acknowledges it. With additional assignees it stays triggered, so
    // that they are paged.
    let caller = cx.actor()?.user.map(|user| user.to_string());
    let is_self_assigned = matches!(assignments.as_deref(), Some([one]) if Some(&one.assignee.id) == caller.as_ref())
        && escalation_level.is_none()
        && policy.is_none();
    let change = IncidentChange {
        number: incident.number,
        status: status.map(status_change).or(is_self_assigned.then_some(StatusChange::Acknowledged)),
        title: title.filter(|title| **title != *incident.title).map(Into::into),
        urgency: urgency.map(urgency_of).filter(|urgency| *urgency != incident.urgency),
        priority: priority.filter(|priority| *priority != incident.priority),
        assignees: assignees(incident, assignments)?,
        escalation_level,
        policy: policy.filter(|policy| *policy != incident.policy),
        lead: lead.filter(|lead| *lead != incident.lead),
        conference_bridge: conference_bridge
            .map(|requested| {
                requested.and_then(|bridge| {
                    ConferenceBridge::new(
                        bridge.conference_number.as_deref(),
                        bridge.conference_url.as_deref(),
                    )
                })
            })
            .filter(|bridge| *bridge != incident.conference_bridge),
        if_open,
        expected: None,
        resolution: resolution.filter(|text| !text.trim().is_empty()).map(Into::into),
    };
    if !is_response(cx, incident, &change) {
        cx.authorize_incident(incident)?;
    }
    Ok(change)
}

/// Whether the change consists only of actions that are also available from the link in a notification.
fn is_response(cx: &RequestContext, incident: &Incident, change: &IncidentChange) -> bool {
    let next_level = cx.token.user.and_then(|user| next_level(&cx.state, user, incident));
    let response = IncidentChange {
        status: change.status.filter(|status| *status != StatusChange::Triggered),
        escalation_level: change.escalation_level.and(next_level),
        resolution: change.resolution.clone(),
        if_open: change.if_open,
        ..IncidentChange::of(incident.number)
    };
    *change == response
}

fn status_change(status: IncidentStatus) -> StatusChange {
    match status {
        IncidentStatus::Triggered => StatusChange::Triggered,
        IncidentStatus::Acknowledged => StatusChange::Acknowledged,
        IncidentStatus::Resolved => StatusChange::Resolved,
    }
}

fn assignees(
    incident: &Incident,
    assignments: Option<Vec<NewAssignment>>,
) -> Result<Option<Vec<UserId>>, Error> {
    let Some(assignments) = assignments.filter(|list| !list.is_empty()) else { return Ok(None) };
    let mut users: Vec<UserId> =
        ids_of("incident.assignments", assignments.iter().map(|assignment| &assignment.assignee))?;
    users.sort();
    users.dedup();
    let mut current: Vec<UserId> = incident.assignments.iter().map(|assignment| assignment.user).collect();
    current.sort();
    Ok((users != current).then_some(users))
}
