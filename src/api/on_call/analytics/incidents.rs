//! Incident metrics: in total, by service or by team.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use jiff::ToSpan as _;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::analysis::report::analytics::{History, IncidentTotals, Transfer};
use pd_domain::analysis::report::percentile;
use pd_domain::span::{Span, clip, merge_spans};
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_wire::rest::analytics::{AggregateUnit, Analytics, AnalyticsRequest, IncidentMetrics, RowKey};

use super::selection::Selection;
use super::{effort_metrics, mean, mean_seconds, respond, team_key};
use crate::incidents::{LoadedIncident, history};
use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;

#[derive(Clone, Copy)]
pub(super) enum Grouping {
    None,
    Service,
    Team,
}

struct Row {
    range: Span,
    totals: IncidentTotals,
    high_urgency: u64,
    /// The period during which each major incident was open.
    major: Vec<Span>,
}

pub(super) async fn metrics(
    cx: RequestContext,
    request: AnalyticsRequest,
    grouping: Grouping,
) -> ApiResult<Analytics<IncidentMetrics>> {
    let selection = Selection::parse(&cx, &request)?;
    let now = cx.deps().clock.now();
    let mut rows: BTreeMap<RowKey, Row> = BTreeMap::new();
    let mut candidates = selection.candidates(&cx).await?;
    while let Some(found) = candidates.try_next().await? {
        let incident = found.incident();
        let history = History::of(incident, now);
        if !selection.matches(&cx.state, incident, &history) {
            continue;
        }
        let period = request.aggregate_unit.map(|unit| period_of(&selection.zone, incident.created_at, unit));
        let range_start = period.map(|period| selection.zone.civil(period.start).to_string());
        let range = period.and_then(|period| clip(period, selection.range)).unwrap_or(selection.range);
        for key in keys(&cx.state, &selection, &found, grouping) {
            let new_row =
                || Row { range, totals: IncidentTotals::default(), high_urgency: 0, major: Vec::new() };
            let row = rows.entry(RowKey { range_start: range_start.clone(), ..key }).or_insert_with(new_row);
            row.totals.add(incident, &history);
            row.high_urgency += u64::from(incident.urgency == Urgency::High);
            if selection.is_major(incident, &history) {
                row.major.push(Span { start: incident.created_at, end: history.until });
            }
        }
    }
    respond(rows.into_iter().map(|(key, row)| show(&cx.state, key, row)).collect(), request)
}

/// Returns the keys of the rows that an incident counts toward. An incident counts toward several rows if its
/// policy belongs to several teams.
fn keys(state: &State, selection: &Selection, found: &LoadedIncident, grouping: Grouping) -> Vec<RowKey> {
    let incident = found.incident();
    match grouping {
        Grouping::None => vec![RowKey::default()],
        Grouping::Team => {
            selection.teams_of(state, incident.policy).into_iter().map(|team| team_key(state, team)).collect()
        }
        Grouping::Service => {
            // Use the service's team rather than the incident's, so that a reassigned incident stays in its
            // service's row.
            let service = state.services.get(&incident.service);
            let team = service.and_then(|service| state.teams.referrers(service.escalation_policy).next());
            vec![RowKey {
                service_id: Some(incident.service.to_string()),
                service_name: Some(history::service_name(state, found).to_string()),
                ..team_key(state, team.map(|team| team.id))
            }]
        }
    }
}

fn period_of(zone: &Zone, at: Timestamp, unit: AggregateUnit) -> Span {
    let day = zone.civil(at).date();
    let (first, length) = match unit {
        AggregateUnit::Day => (day, 1.day()),
        AggregateUnit::Week => (day.saturating_sub(day.weekday().to_monday_zero_offset().days()), 1.week()),
        AggregateUnit::Month => (day.first_of_month(), 1.month()),
    };
    Span { start: zone.instant(first.into()), end: zone.instant(first.saturating_add(length).into()) }
}

fn show(state: &State, key: RowKey, row: Row) -> IncidentMetrics {
    let IncidentTotals { mut response, effort, transferred, .. } = row.totals;
    let count = response.incidents;
    let transferred = |transfer| transferred.get(&transfer).copied().unwrap_or(0);
    let percentiles = |times: &mut [Duration]| {
        [50, 75, 90, 95].map(|percent| percentile(times, percent).map(|time| time.as_secs()))
    };
    let to_acknowledge = percentiles(&mut response.to_acknowledge);
    let to_resolve = percentiles(&mut response.to_resolve);
    let effort_metrics = effort_metrics(state, &effort);
    IncidentMetrics {
        key,
        total_incident_count: count,
        total_high_urgency_incidents: row.high_urgency,
        total_low_urgency_incidents: count - row.high_urgency,
        total_major_incidents: row.major.len() as u64,
        total_incidents_acknowledged: response.to_acknowledge.len() as u64,
        total_incidents_auto_resolved: row.totals.auto_resolved,
        total_incidents_manual_escalated: transferred(Transfer::ManualEscalation),
        total_incidents_timeout_escalated: transferred(Transfer::TimeoutEscalation),
        total_incidents_reassigned: transferred(Transfer::Reassignment),
        total_escalation_count: row.totals.escalations,
        total_snoozed_seconds: row.totals.snoozed.as_secs(),
        mean_seconds_to_first_ack: mean_seconds(&response.to_acknowledge),
        mean_seconds_to_resolve: mean_seconds(&response.to_resolve),
        mean_seconds_to_engage: mean_seconds(&row.totals.to_engage),
        mean_seconds_to_mobilize: mean_seconds(&row.totals.to_mobilize),
        mean_engaged_seconds: mean(effort_metrics.total_engaged_seconds, count),
        mean_engaged_user_count: mean(effort.engaged.len() as u64, count),
        mean_assignment_count: mean(effort.assignments, count),
        p50_seconds_to_first_ack: to_acknowledge[0],
        p75_seconds_to_first_ack: to_acknowledge[1],
        p90_seconds_to_first_ack: to_acknowledge[2],
        p95_seconds_to_first_ack: to_acknowledge[3],
        p50_seconds_to_resolve: to_resolve[0],
        p75_seconds_to_resolve: to_resolve[1],
        p90_seconds_to_resolve: to_resolve[2],
        p95_seconds_to_resolve: to_resolve[3],
        up_time_pct: up_time_percent(row.range, row.major),
        effort: effort_metrics,
    }
}

fn up_time_percent(range: Span, outages: Vec<Span>) -> f64 {
    let outages = merge_spans(outages).into_iter().filter_map(|outage| clip(outage, range));
    let down: Duration = outages.map(|outage| outage.end.since(outage.start)).sum();
    if down.is_zero() { 100.0 } else { 100.0 * (1.0 - down.div_duration_f64(range.end.since(range.start))) }
}
