//! `/change_events`. Also lists the change events for a single service, and the change events that preceded an
//! incident.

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
    let found = cx.state.change_events.values().flatten().find(|change| Some(change.id) == requested);
    Ok(One(show(&cx.view()?, found.ok_or_else(|| Error::unknown_id("change event", &id))?)))
}

async fn list_for_service(cx: RequestContext, id: String) -> ApiResult<Paged<wire::ChangeEvent>> {
    list(&cx, Some(cx.object::<Service>(&id)?.id))
}

async fn list_for_incident(cx: RequestContext, id: String) -> ApiResult<Many<wire::ChangeEvent>> {
    let found = cx.find(&id).await?;
    let incident = found.incident();
    let view = cx.view()?;
    Ok(Many(
        related(&cx.state, incident.service, incident.created_at)
            .iter()
            .map(|change| show(&view, change))
            .collect(),
    ))
}

/// Lists change events, newest first.
fn list(cx: &RequestContext, service: Option<ServiceId>) -> ApiResult<Paged<wire::ChangeEvent>> {
    let since = cx.query.time("since")?;
    let until = cx.query.time("until")?;
    let state = &cx.state;
    let integrations: Vec<IntegrationId> = cx.query.parse_all("integration_ids", "an integration ID")?;
    let teams: Vec<TeamId> = cx.query.parse_all("team_ids", "a team ID")?;
    let belongs_to_teams = |candidate: &Service| {
        teams.is_empty()
            || state.teams.referrers(candidate.escalation_policy).any(|team| teams.contains(&team.id))
    };
    let services = state
        .services
        .values()
        .filter(|candidate| service.is_none_or(|id| id == candidate.id) && belongs_to_teams(candidate));
    let mut all: Vec<_> =
        services.filter_map(|candidate| state.change_events.get(&candidate.id)).flatten().collect();
    all.retain(|change| {
        since.is_none_or(|since| change.at >= since) && until.is_none_or(|until| change.at < until)
    });
    all.retain(|change| integrations.is_empty() || integrations.contains(&change.integration));
    all.sort_by_key(|change| Reverse(change.at));
    let (shown, page) = cx.query.page()?.take_page(all);
    let view = cx.view()?;
    Ok(Paged::new(shown.into_iter().map(|change| show(&view, change)).collect(), page))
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
        custom_details: report.details.as_ref().and_then(|details| serde_json::from_str(details).ok()),
    }
}
