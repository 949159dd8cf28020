//! `/change_events`, and those of a service or before an incident.

use std::cmp::Reverse;

use pd_domain::event::change_event::ChangeEvent;
use pd_domain::id::{IntegrationId, ServiceId, TeamId};
use pd_domain::query::incidents::related_changes::related;
use pd_domain::service::Service;
use pd_wire::endpoints;
use pd_wire::rest::change_event as wire;
use pd_wire::rest::envelope::{Many, One, Paged};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_CHANGE_EVENTS, async |cx: RequestContext| list(&cx, None))
        .add(endpoints::GET_CHANGE_EVENT, get)
        .add(endpoints::LIST_SERVICE_CHANGE_EVENTS, list_for_service)
        .add(endpoints::LIST_RELATED_CHANGE_EVENTS, list_for_incident)
}

async fn get(cx: RequestContext, id: String) -> ApiResult<One<wire::ChangeEvent>> {
    let requested = id.parse().ok();
    let found = cx.state.change_events.values().flatten().find(|it| Some(it.id) == requested);
    Ok(One(show(&cx.view()?, found.ok_or_else(|| Error::unknown_id("change event", &id))?)))
}

async fn list_for_service(cx: RequestContext, id: String) -> ApiResult<Paged<wire::ChangeEvent>> {
    list(&cx, Some(cx.object::<Service>(&id)?.id))
}

async fn list_for_incident(cx: RequestContext, id: String) -> ApiResult<Many<wire::ChangeEvent>> {
    let found = cx.find(&id).await?;
    let (incident, view) = (found.incident(), cx.view()?);
    Ok(Many(
        related(&cx.state, incident.service, incident.created_at).iter().map(|it| show(&view, it)).collect(),
    ))
}

/// The latest first.
fn list(cx: &RequestContext, service: Option<ServiceId>) -> ApiResult<Paged<wire::ChangeEvent>> {
    let (since, until, state) = (cx.query.time("since")?, cx.query.time("until")?, &cx.state);
    let integrations: Vec<IntegrationId> = cx.query.parse_all("integration_ids", "an integration ID")?;
    let teams: Vec<TeamId> = cx.query.parse_all("team_ids", "a team ID")?;
    let of_teams = |it: &Service| {
        teams.is_empty() || state.teams.referrers(it.escalation_policy).any(|it| teams.contains(&it.id))
    };
    let services = state.services.values().filter(|it| service.is_none_or(|id| id == it.id) && of_teams(it));
    let mut all: Vec<_> = services.filter_map(|it| state.change_events.get(&it.id)).flatten().collect();
    all.retain(|it| since.is_none_or(|since| it.at >= since) && until.is_none_or(|until| it.at < until));
    all.retain(|it| integrations.is_empty() || integrations.contains(&it.integration));
    all.sort_by_key(|it| Reverse(it.at));
    let ((shown, page), view) = (cx.query.page()?.take_page(all), cx.view()?);
    Ok(Paged::new(shown.into_iter().map(|it| show(&view, it)).collect(), page))
}

fn show(view: &View<'_>, change: &ChangeEvent) -> wire::ChangeEvent {
    let report = &change.report;
    wire::ChangeEvent {
        id: change.id.to_string(),
        kind: "change_event".to_owned(),
        summary: report.summary.to_string(),
        timestamp: change.at.to_iso(),
        source: report.source.as_deref().map(str::to_owned),
        services: vec![view.reference(change.service)],
        integration: view.integration_reference(change.service, change.integration),
        links: report.links.iter().cloned().map(|(text, href)| wire::ChangeLink { href, text }).collect(),
        custom_details: report.details.as_ref().and_then(|it| serde_json::from_str(it).ok()),
    }
}
