//! Reads a period's incidents, and lists the ones behind a figure.

use std::cmp::Reverse;
use std::sync::Arc;

use askama::Template;
use futures_util::TryStreamExt as _;
use pd_api::incidents::history::incidents_for_services;
use pd_api::rest::error::Error;
use pd_domain::analysis::report::Totals;
use pd_domain::incident::Incident;
use pd_domain::service::Service;
use pd_domain::span::Span;
use serde::Serialize;

use super::Filter;
use super::trends::Metric;
use crate::context::AppContext;

/// Maximum number of incidents on the page. The CSV has all of them.
const SHOWN_MAX: usize = 100;

/// Visits the incidents that were opened in `range` on the selected service, or on the selected team's services.
pub(super) async fn visit(
    cx: &AppContext,
    filter: &Filter,
    range: Span,
    mut visitor: impl FnMut(&Incident, Totals),
) -> Result<(), Error> {
    let state = &cx.cx.state;
    let mut services = Vec::new();
    if !filter.params.service.is_empty() {
        services.push(cx.cx.object::<Service>(&filter.params.service)?.id);
    } else if let Some(team) = cx.team() {
        services.extend(
            team.policies
                .iter()
                .flat_map(|policy| state.services.referrers(*policy))
                .map(|service| service.id),
        );
        // An empty list would select every service.
        if services.is_empty() {
            return Ok(());
        }
    }
    let mut incidents = incidents_for_services(state, &*cx.cx.deps().archive, services, range).await?;
    while let Some(found) = incidents.try_next().await? {
        visitor(found.incident(), Totals::of(state, found.incident()));
    }
    Ok(())
}

#[derive(Template)]
#[template(path = "report_incidents.html")]
pub(super) struct List<'a> {
    cx: &'a AppContext,
    metric: Metric,
    pub(super) rows: Vec<Row>,
}

#[derive(Serialize)]
pub(super) struct Row {
    number: u64,
    created_at: String,
    title: Arc<str>,
    service: Arc<str>,
    pages: usize,
    night_pages: usize,
    seconds_to_acknowledge: Option<u64>,
    noisy: bool,
}

/// Lists the incidents that count toward the selected metric, starting with those that count the most.
pub(super) async fn list<'a>(cx: &'a AppContext, filter: &Filter) -> Result<List<'a>, Error> {
    let metric = filter.params.metric;
    let mut rows = Vec::new();
    let add = |incident: &Incident, totals: Totals| {
        let Some(value) =
            metric.value(&totals).filter(|value| *value > 0 || metric == Metric::TimeToAcknowledge)
        else {
            return;
        };
        let service = cx.cx.state.services.get(&incident.service);
        let row = Row {
            number: incident.number.get(),
            created_at: cx.reader.zone.to_iso(incident.created_at),
            title: Arc::clone(&incident.title),
            service: service.map_or_else(|| "(deleted)".into(), |service| Arc::clone(&service.name)),
            pages: totals.pages,
            night_pages: totals.night_pages,
            seconds_to_acknowledge: Metric::TimeToAcknowledge.value(&totals),
            noisy: totals.noisy > 0,
        };
        rows.push((value, row));
    };
    visit(cx, filter, filter.period.span(cx), add).await?;
    rows.sort_by_key(|(value, row)| Reverse((*value, row.number)));
    Ok(List { cx, metric, rows: rows.into_iter().map(|(_, row)| row).collect() })
}
