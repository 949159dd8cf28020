//! The pages of integrations and heartbeats: how to connect them, and what they have received.

use std::time::Duration;

use axum::extract::Path;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_base::integration::IntegrationKind;
use pd_domain::access::Access::Observe;
use pd_domain::service::heartbeat::Heartbeat;
use pd_domain::service::{Integration, Service};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;

use super::facts;
use super::page::{Link, ObjectPage, ROWS_MAX, links};
use crate::context::AppContext;
use crate::editor::Subject;
use crate::row::Row;

const EVENTS_MAX: usize = 20;
const EVENTS_WITHIN: Duration = Duration::from_hours(30 * 24);

pub(super) fn routes() -> Routes {
    Routes::default().get("/app/integrations/{id}", Observe, integration).get(
        "/app/heartbeats/{id}",
        Observe,
        heartbeat,
    )
}

async fn integration(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let found = id.parse().ok().and_then(|id| cx.cx.state.integration(id));
    let (service, integration) = found.ok_or_else(|| Error::not_found("this integration does not exist"))?;
    let subject = Subject::Integration(service.id, Some(integration.id));
    let mut page = ObjectPage::read_only(&cx, &**service, Vec::new()).editing(&cx, &subject);
    page.frame.title = integration.name.to_string();
    page.kind = format!("Integration of {}", service.name);
    page.add_fact("Type", Some(IntegrationKind::from_type_name(&integration.kind).name()));
    page.add_fact("Signatures", integration.secret.as_ref().map(|_| "required"));
    if subject.is_editable(&cx) {
        let One(instructions) =
            cx.call(endpoints::GET_INSTRUCTIONS.call_at((service.id.as_str(), id.as_str()))).await?;
        page.instructions = Some(instructions.text);
        page.events = Some(latest_events(&cx, service, integration));
    }
    let view = cx.cx.view()?;
    let open = view.state.incidents.values().rev().filter(|incident| incident.is_open());
    let opened_here =
        open.filter(|incident| incident.alerts.iter().any(|alert| alert.integration == integration.id));
    page.incidents = opened_here.take(ROWS_MAX + 1).map(|incident| Row::new(&view, incident)).collect();
    page.add_links("Service", vec![Link::to(&**service)]);
    page.show()
}

fn latest_events(
    cx: &AppContext,
    service: &Service,
    integration: &Integration,
) -> Vec<(String, String, String)> {
    let records = cx.cx.deps().sources.ingest_records_since(cx.now.minus(EVENTS_WITHIN), Some(&service.name));
    let own =
        records.into_iter().rev().filter(|record| record.integration.as_deref() == Some(&integration.name));
    own.take(EVENTS_MAX)
        .map(|record| {
            (cx.time_of(&record.at), record.summary, format!("{}: {}", record.status, record.result))
        })
        .collect()
}

async fn heartbeat(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let heartbeat = cx.cx.object::<Heartbeat>(&id)?;
    let One(shown) = cx.call(endpoints::GET_HEARTBEAT.call_at(&id)).await?;
    let mut page = ObjectPage::new(&cx, &*heartbeat, facts::heartbeat(&cx.cx.view()?, &heartbeat));
    page.add_fact("Status", Some(&shown.status));
    page.add_fact(
        "Last ping",
        Some(&shown.last_ping.map_or_else(|| "never".to_owned(), |ping| cx.time_of(&ping.at))),
    );
    page.add_fact(
        "Pages at",
        Some(&shown.due_at.map_or_else(|| "no deadline is running".to_owned(), |at| cx.time_of(&at))),
    );
    if !page.buttons.is_empty() {
        page.instructions = Some(format!(
            "Run this after each successful run of the job:\n\ncurl -fsS --retry 3 {}",
            shown.url
        ));
    }
    page.add_links("Service", links(&cx.cx.state.services, [heartbeat.service]));
    page.show()
}
