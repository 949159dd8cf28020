//! `POST /incidents`: opens an incident manually.

use std::sync::Arc;

use pd_domain::command::{CommandOutput, NewIncident, Operation};
use pd_domain::event::DedupKey;
use pd_domain::id::PriorityId;
use pd_domain::incident::conference_bridge::ConferenceBridge;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::{self as wire, Incident, IncidentCreate};
use pd_wire::rest::reference::ReferenceInput;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_of, ids_of, urgency_of};

pub(super) async fn create(
    mut cx: RequestContext,
    One(new): One<IncidentCreate>,
) -> ApiResult<One<Incident>> {
    let operation = Operation::CreateIncident(Box::new(new_incident(&cx, new)?));
    match cx.submit(operation, None).await? {
        CommandOutput::Incident(number) => {
            // If the request is retried much later, its incident may already be archived.
            let found = cx.find_number(number).await?;
            let found = found.ok_or_else(|| Error::unknown_id("incident", &number.to_string()))?;
            Ok(One(cx.show(&found)?))
        }
        output => Err(Error::internal(format!("opening an incident returned {output:?}"))),
    }
}

fn new_incident(cx: &RequestContext, new: IncidentCreate) -> Result<NewIncident, Error> {
    let IncidentCreate {
        kind: _,
        title,
        service,
        urgency,
        priority,
        body,
        incident_key,
        assignments,
        escalation_policy,
        conference_bridge,
    } = new;
    let assignees = assignments.unwrap_or_default();
    Ok(NewIncident {
        title: title.into(),
        service: id_of("incident.service", &service)?,
        urgency: urgency.map(urgency_of),
        priority: priority.map(|priority| priority_of(cx, &priority)).transpose()?,
        details: body.and_then(|body| body.details).filter(|details| !details.is_empty()).map(Into::into),
        incident_key: incident_key.filter(|key| !key.is_empty()).map(DedupKey::new),
        assignees: ids_of("incident.assignments", assignees.iter().map(|assignment| &assignment.assignee))?,
        policy: escalation_policy.map(|policy| id_of("incident.escalation_policy", &policy)).transpose()?,
        // The conference bridge cannot be stored until a rolling upgrade has finished. Drop the bridge rather than
        // fail to page.
        conference_bridge: bridge_of(conference_bridge).filter(|_| cx.state.has_format_7()),
    })
}

fn bridge_of(bridge: Option<wire::ConferenceBridge>) -> Option<Arc<ConferenceBridge>> {
    let bridge = bridge?;
    ConferenceBridge::new(bridge.conference_number.as_deref(), bridge.conference_url.as_deref())
}

pub(super) fn priority_of(cx: &RequestContext, priority: &ReferenceInput) -> Result<PriorityId, Error> {
    let id: PriorityId = id_of("incident.priority", priority)?;
    match cx.view()?.priority(id) {
        Some(_) => Ok(id),
        None => {
            Err(Error::invalid(format!("incident.priority.id: priority {id} not found; see GET /priorities")))
        }
    }
}
