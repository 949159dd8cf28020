//! `/event_orchestrations/services/{id}`

use std::sync::Arc;

use pd_as_code::orchestration;
use pd_domain::command::{Operation, ServiceChange};
use pd_domain::event::orchestration::START;
use pd_domain::event::rule::RuleScope;
use pd_domain::id::PriorityId;
use pd_domain::service::Service;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::orchestration::{
    CatchAll, OrchestrationActions, OrchestrationPath, OrchestrationPathUpdate, OrchestrationSet,
    OrchestrationStatus, OrchestrationWarning, UpdatedOrchestration,
};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::GET_ORCHESTRATION, get)
        .add(endpoints::SET_ORCHESTRATION, set)
        .add(endpoints::GET_ORCHESTRATION_STATUS, get_status)
        .add(endpoints::SET_ORCHESTRATION_STATUS, set_status)
}

async fn get(cx: RequestContext, id: String) -> ApiResult<One<OrchestrationPath>> {
    Ok(One(show(&cx, &*cx.object::<Service>(&id)?)?))
}

async fn set(
    mut cx: RequestContext,
    id: String,
    One(update): One<OrchestrationPathUpdate>,
) -> ApiResult<UpdatedOrchestration> {
    let new = {
        let view = cx.view()?;
        let priority = |id: &str| id.parse::<PriorityId>().ok().filter(|id| view.priority(*id).is_some());
        orchestration::parse(&update.sets, update.catch_all.as_ref(), &priority)
            .map_err(Error::invalid_all)?
    };
    let change = ServiceChange { orchestration: Some(Arc::new(new)), ..ServiceChange::default() };
    let service = change_service(&mut cx, &id, change).await?;
    // Warn if the service also has event rules. In PagerDuty an orchestration replaces them, so the caller may not
    // expect them to keep running.
    let warning = cx.state.rules.get(&RuleScope::Service(service.id)).map(|_| OrchestrationWarning {
        message: format!(
            "this service also has event rules, which run after the orchestration; see `pd rule list --service {id}`"
        ),
        feature: "event_rules".to_owned(),
    });
    Ok(UpdatedOrchestration { orchestration_path: show(&cx, &service)?, warnings: Vec::from_iter(warning) })
}

async fn get_status(cx: RequestContext, id: String) -> ApiResult<OrchestrationStatus> {
    Ok(OrchestrationStatus { active: !cx.object::<Service>(&id)?.orchestration_disabled })
}

async fn set_status(
    mut cx: RequestContext,
    id: String,
    status: OrchestrationStatus,
) -> ApiResult<OrchestrationStatus> {
    let change = ServiceChange { orchestration_disabled: Some(!status.active), ..ServiceChange::default() };
    let service = change_service(&mut cx, &id, change).await?;
    Ok(OrchestrationStatus { active: !service.orchestration_disabled })
}

async fn change_service(
    cx: &mut RequestContext,
    id: &str,
    change: ServiceChange,
) -> Result<Arc<Service>, Error> {
    let operation = Operation::UpdateService { id: cx.object::<Service>(id)?.id, change: Box::new(change) };
    cx.submit(operation, Some(id)).await?;
    cx.object::<Service>(id)
}

/// Builds the API object for a service's orchestration. Clients require the start set, the rule IDs, and every list
/// and `actions` object, so these are always included, even when empty.
fn show(cx: &RequestContext, service: &Service) -> Result<OrchestrationPath, Error> {
    let (mut sets, catch_all) = match &service.orchestration {
        Some(stored) => orchestration::to_wire(stored, &|id| id.to_string()),
        None => (Vec::new(), OrchestrationActions::default()),
    };
    if sets.is_empty() {
        sets.push(OrchestrationSet { id: START.to_owned(), rules: Some(Vec::new()) });
    }
    for set in &mut sets {
        for (number, rule) in (1..).zip(set.rules.iter_mut().flatten()) {
            rule.id = Some(format!("{}-{number}", set.id));
        }
    }
    Ok(OrchestrationPath {
        kind: "service".to_owned(),
        parent: cx.view()?.reference(service.id),
        self_url: cx.links.api("event_orchestrations/services", service.id),
        sets,
        catch_all: CatchAll { actions: Some(catch_all) },
    })
}
