//! Charts incidents, time to acknowledge, night pages and noise over time, and compares teams.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use askama::Template;
use pd_api::rest::error::Error;
use pd_domain::analysis::report::Totals;
use pd_domain::id::{ServiceId, TeamId};
use pd_domain::incident::Incident;
use pd_domain::span::Span;
use serde::{Deserialize, Serialize};
use strum::{AsRefStr, VariantArray};

use super::period::Period;
use super::rankings::format_seconds;
use super::{Filter, incidents};
use crate::context::AppContext;

const TEAMS_MAX: usize = 50;

#[derive(Clone, Copy, PartialEq, Eq, Default, Deserialize, AsRefStr, VariantArray)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub(super) enum Metric {
    #[default]
    Incidents,
    TimeToAcknowledge,
    NightPages,
    Noise,
}

impl Metric {
    fn label(self) -> &'static str {
        match self {
            Self::Incidents => "Incidents",
            Self::TimeToAcknowledge => "Time to acknowledge",
            Self::NightPages => "Night pages",
            Self::Noise => "Noisy incidents",
        }
    }

    fn definition(self) -> &'static str {
        match self {
            Self::Incidents => "All that were opened, even if they did not page",
            Self::TimeToAcknowledge => "Median of the acknowledged incidents",
            Self::NightPages => "From 22:00 to 06:00 in the recipient's time zone",
            Self::Noise => "Paged, and then only acknowledged or resolved",
        }
    }

    pub(super) fn value(self, totals: &Totals) -> Option<u64> {
        Some(match self {
            Self::Incidents => totals.incidents as u64,
            Self::TimeToAcknowledge => totals.median_to_acknowledge()?.as_secs(),
            Self::NightPages => totals.night_pages as u64,
            Self::Noise => totals.noisy as u64,
        })
    }

    fn format(self, value: Option<u64>) -> String {
        match value {
            None => "–".to_owned(),
            Some(seconds) if self == Self::TimeToAcknowledge => format_seconds(seconds),
            Some(count) => count.to_string(),
        }
    }
}

#[derive(Template)]
#[template(path = "report_trends.html")]
pub(super) struct Trends {
    charts: Vec<Chart>,
    teams: Vec<Line>,
    /// The charts' data as a table.
    buckets: Vec<Line>,
    pub(super) rows: Vec<Row>,
}

struct Chart {
    metric: Metric,
    total: String,
    comparison: String,
    peak: String,
    href: String,
    columns: Vec<Column>,
}

struct Column {
    /// A percentage of the highest column.
    height: u64,
    title: String,
    href: String,
}

struct Line {
    label: String,
    href: String,
    totals: Totals,
}

#[derive(Serialize)]
pub(super) struct Row {
    first_day: String,
    last_day: String,
    incidents: usize,
    pages: usize,
    night_pages: usize,
    noisy_incidents: usize,
    median_seconds_to_acknowledge: Option<u64>,
}

pub(super) async fn load(cx: &AppContext, filter: &Filter) -> Result<Trends, Error> {
    let range = filter.period.span(cx);
    // A period that is still running is compared with an equally long time, or every month would start as a decline.
    let earlier_start = range.start.minus(range.end.min(cx.now).since(range.start));
    let periods = filter.period.buckets(cx.reader.zone.civil(cx.now).date());
    let starts = Vec::from_iter(periods.iter().map(|period| period.span(cx).start));
    let mut buckets = Vec::from_iter(periods.into_iter().map(|period| (period, Totals::default())));
    let mut earlier = Totals::default();
    let mut whole = Totals::default();
    let mut services: BTreeMap<ServiceId, Totals> = BTreeMap::new();
    let add = |incident: &Incident, totals: Totals| {
        let Some(index) = starts.partition_point(|start| *start <= incident.created_at).checked_sub(1) else {
            return earlier.add(&totals);
        };
        buckets[index].1.add(&totals);
        whole.add(&totals);
        services.entry(incident.service).or_default().add(&totals);
    };
    incidents::visit(cx, filter, Span { start: earlier_start, ..range }, add).await?;
    let line = |(period, totals): &(Period, Totals)| Line {
        label: period.label.clone(),
        href: drill_down(filter, period, Metric::Incidents),
        totals: totals.clone(),
    };
    Ok(Trends {
        charts: Metric::VARIANTS
            .iter()
            .map(|metric| chart(filter, *metric, &buckets, &whole, &earlier))
            .collect(),
        teams: if cx.team().is_none() { by_team(cx, filter, &services) } else { Vec::new() },
        buckets: buckets.iter().map(line).collect(),
        rows: buckets.iter().map(|(period, totals)| row(period, totals)).collect(),
    })
}

fn chart(
    filter: &Filter,
    metric: Metric,
    buckets: &[(Period, Totals)],
    whole: &Totals,
    earlier: &Totals,
) -> Chart {
    let peak = buckets.iter().filter_map(|(_, totals)| metric.value(totals)).max();
    let column = |(period, totals): &(Period, Totals)| Column {
        height: (100 * metric.value(totals).unwrap_or(0)).div_ceil(peak.unwrap_or(0).max(1)),
        title: format!("{}: {}", period.label, metric.format(metric.value(totals))),
        href: drill_down(filter, period, metric),
    };
    let comparison = match metric.value(whole).zip(metric.value(earlier)) {
        None => String::new(),
        Some((now, before)) if now == before => "same as in the period before".to_owned(),
        Some((now, before)) => format!(
            "{} from {} in the period before",
            if now > before { "▲ up" } else { "▼ down" },
            metric.format(Some(before))
        ),
    };
    Chart {
        metric,
        total: metric.format(metric.value(whole)),
        comparison,
        peak: metric.format(peak),
        href: drill_down(filter, &filter.period, metric),
        columns: buckets.iter().map(column).collect(),
    }
}

fn drill_down(filter: &Filter, period: &Period, metric: Metric) -> String {
    filter.link(&[("of", "incidents"), ("period", &period.key), ("metric", metric.as_ref())])
}

fn by_team(cx: &AppContext, filter: &Filter, services: &BTreeMap<ServiceId, Totals>) -> Vec<Line> {
    let mut teams: BTreeMap<TeamId, Totals> = BTreeMap::new();
    for (service, totals) in services {
        for team in cx.cx.state.service_teams(*service) {
            teams.entry(team).or_default().add(totals);
        }
    }
    let mut lines = Vec::from_iter(teams.into_iter().filter_map(|(id, totals)| {
        Some(Line {
            label: cx.cx.state.teams.get(&id)?.name.to_string(),
            href: filter.link(&[("team", id.as_str())]),
            totals,
        })
    }));
    lines.sort_by_key(|line| Reverse(line.totals.incidents));
    lines.truncate(TEAMS_MAX);
    lines
}

fn row(period: &Period, totals: &Totals) -> Row {
    Row {
        first_day: period.first.to_string(),
        last_day: period.last.to_string(),
        incidents: totals.incidents,
        pages: totals.pages,
        night_pages: totals.night_pages,
        noisy_incidents: totals.noisy,
        median_seconds_to_acknowledge: Metric::TimeToAcknowledge.value(totals),
    }
}
