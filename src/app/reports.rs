//! `/app/reports`: the REST API's reports, as bar charts.

use std::collections::BTreeMap;
use std::time::Duration;

use askama::Template;
use axum::extract::Query;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_base::text::count_of;
use pd_domain::access::Access::Observe;
use pd_wire::endpoints;
use pd_wire::param::{SINCE, TIME_ZONE};
use pd_wire::rest::report::{NoiseRow, PersonRow, Promise, Report, ServiceRow, WorkingTimes};
use serde::Deserialize;
use strum::{AsRefStr, VariantArray};

use super::context::AppContext;
use super::frame::{self, Frame, REPORTS, Tab};

/// Maximum number of rows per chart. The rows with the largest values are kept; `pd report` shows all rows.
const ROWS_MAX: usize = 25;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app/reports", Observe, show)
}

/// The available reports, named as in `pd report`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize, AsRefStr, VariantArray)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
enum Kind {
    #[default]
    People,
    Services,
    Noise,
    Promise,
}

impl Kind {
    fn label(self) -> &'static str {
        match self {
            Self::People => "People",
            Self::Services => "Services",
            Self::Noise => "Noise",
            Self::Promise => "SLO",
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ReportQuery {
    of: Kind,
    days: Option<u16>,
}

#[derive(Template)]
#[template(path = "reports.html")]
struct Reports {
    frame: Frame,
    kinds: Vec<Tab>,
    times: Vec<Tab>,
    figures: Figures,
    command: String,
}

#[derive(Default)]
struct Figures {
    /// Headline numbers, as (value, label, breakdown).
    tiles: Vec<(String, &'static str, String)>,
    charts: Vec<Chart>,
    /// SLO misses, as (time, description).
    misses: Vec<(String, String)>,
    notes: Vec<String>,
}

struct Chart {
    title: &'static str,
    /// What each row represents, such as "Service".
    subject: &'static str,
    /// Labels for the segments of each bar.
    legend: &'static [&'static str],
    rows: Vec<Bar>,
}

struct Bar {
    label: String,
    /// A text version of the values in `parts`.
    figures: String,
    /// The start and width of each segment, as a percentage of the longest bar.
    parts: Vec<(f64, f64)>,
}

impl Chart {
    /// Builds a chart from rows of (label, values as text, segment sizes).
    fn new(
        (title, subject, legend): (&'static str, &'static str, &'static [&'static str]),
        rows: impl Iterator<Item = (String, String, Vec<f64>)>,
    ) -> Self {
        let total = |sizes: &[f64]| sizes.iter().sum::<f64>();
        let mut rows = Vec::from_iter(rows);
        rows.sort_by(|a, b| total(&b.2).total_cmp(&total(&a.2)));
        let longest = rows.first().map_or(0.0, |row| total(&row.2)).max(1.0);
        let percent = |size: f64| (size / longest * 1_000.0).round() / 10.0;
        let bar = |(label, figures, sizes): (String, String, Vec<f64>)| {
            let parts =
                (0..sizes.len()).map(|index| (percent(total(&sizes[..index])), percent(sizes[index])));
            Bar { label, figures, parts: parts.collect() }
        };
        Self { title, subject, legend, rows: rows.into_iter().take(ROWS_MAX).map(bar).collect() }
    }
}

async fn show(cx: AppContext, Query(params): Query<ReportQuery>) -> ApiResult {
    let kind = params.of;
    let days = params.days.unwrap_or(30).clamp(1, 365);
    let since = cx.now.minus(Duration::from_hours(24 * u64::from(days))).to_iso();
    let zone = cx.reader.zone.name();
    let mut figures = match kind {
        Kind::People => {
            let report = endpoints::REPORT_PEOPLE.send(WorkingTimes::default());
            people(&cx.call(report.with(SINCE, since).with(TIME_ZONE, zone)).await?.0)
        }
        Kind::Services => services(&cx.call(endpoints::REPORT_SERVICES.call().with(SINCE, since)).await?.0),
        Kind::Noise => noise(&cx.call(endpoints::REPORT_NOISE.call().with(SINCE, since)).await?.0),
        Kind::Promise => {
            let report = endpoints::REPORT_SLO.call().with(SINCE, since).with(TIME_ZONE, zone);
            slo(&cx, cx.call(report).await?.0)
        }
    };
    figures.charts.retain(|chart| !chart.rows.is_empty());
    let tab = |tab_kind: Kind, count: u16, label: String| Tab {
        href: format!("/app/reports?of={}&days={count}", tab_kind.as_ref()),
        label,
        is_current: (tab_kind, count) == (kind, days),
    };
    frame::show(&Reports {
        frame: cx.frame(REPORTS, ""),
        kinds: Kind::VARIANTS
            .iter()
            .map(|tab_kind| tab(*tab_kind, days, tab_kind.label().to_owned()))
            .collect(),
        times: [7, 30, 90].map(|count| tab(kind, count, format!("{count} days"))).into(),
        figures,
        command: format!("pd report {} --since {days}d", kind.as_ref()),
    })
}

fn people(report: &Report<PersonRow>) -> Figures {
    const TIMES: &[&str] = &["daytime", "nights", "weekends"];
    // The report has one row per user and month, so sum each user's rows. The request specified no holidays, so
    // there are no holiday figures to add.
    let mut sums: BTreeMap<(&str, &str), [[f64; 3]; 2]> = BTreeMap::new();
    for row in &report.rows {
        let night = row.night_interruptions as f64;
        let weekend = row.weekend_interruptions as f64;
        let figures = [
            row.interruptions as f64 - night - weekend,
            night,
            weekend,
            row.day_hours,
            row.night_hours,
            row.weekend_hours,
        ];
        let sums = sums.entry((&row.user, &row.id)).or_default().as_flattened_mut();
        sums.iter_mut().zip(figures).for_each(|(sum, figure)| *sum += figure);
    }
    let chart = |title, metric: usize, unit: &str| {
        let rows = sums.iter().filter(|(_, sums)| sums[metric] != [0.0; 3]).map(|((name, _), sums)| {
            let [day, night, weekend] = sums[metric];
            let figures = format!(
                "{:.0}{unit} in total ({night:.0} at night, {weekend:.0} on weekends)",
                day + night + weekend
            );
            ((*name).to_owned(), figures, sums[metric].to_vec())
        });
        Chart::new((title, "Person", TIMES), rows)
    };
    let charts = vec![chart("Interruptions", 0, ""), chart("Hours on call", 1, " h")];
    Figures { charts, notes: report.notes.clone(), ..Figures::default() }
}

fn services(report: &Report<ServiceRow>) -> Figures {
    /// The number of incidents, and their median and p90 durations in seconds.
    type Times = (usize, Option<u64>, Option<u64>);
    let chart = |title, times: fn(&ServiceRow) -> Times| {
        let rows = report.rows.iter().filter_map(|row| {
            let (count, median, p90) = times(row);
            let (median, p90) = median.zip(p90)?;
            let figures = format!(
                "median {}, p90 {} ({count} of {})",
                format_seconds(median),
                format_seconds(p90),
                row.incidents
            );
            Some((row.service.clone(), figures, vec![median as f64, p90.saturating_sub(median) as f64]))
        });
        Chart::new((title, "Service", &["median", "p90"]), rows)
    };
    let charts = vec![
        chart("Time to acknowledge", |row| {
            (row.acknowledged, row.median_seconds_to_acknowledge, row.p90_seconds_to_acknowledge)
        }),
        chart("Time to resolve", |row| {
            (row.resolved, row.median_seconds_to_resolve, row.p90_seconds_to_resolve)
        }),
    ];
    Figures { charts, ..Figures::default() }
}

fn noise(report: &Report<NoiseRow>) -> Figures {
    let rows = report.rows.iter().take(ROWS_MAX).map(|row| {
        let figures = format!(
            "{}; pages: {}, re-fired: {}, not worth it: {}",
            count_of(row.incidents, "incident"),
            row.pages,
            row.fired_again,
            row.not_worth_it
        );
        let no_action = row.without_step as f64;
        (
            format!("{} · {}", row.alert, row.service),
            figures,
            vec![row.incidents as f64 - no_action, no_action],
        )
    });
    let chart =
        Chart::new(("Most frequent alerts", "Alert", &["incidents", "resolved with no action"]), rows);
    Figures { charts: vec![chart], ..Figures::default() }
}

fn slo(cx: &AppContext, report: Promise) -> Figures {
    // Round down, so that a single miss is never displayed as 100%.
    let percent = |share: Option<f64>| {
        share.map_or_else(|| "–".to_owned(), |share| format!("{}%", (share * 1e4).floor() / 100.0))
    };
    let misses = report.misses.iter().rev().take(ROWS_MAX);
    Figures {
        tiles: vec![
            (
                percent(report.accepted_share),
                "events accepted",
                format!("{} accepted, {} rejected", report.events_accepted, report.events_refused),
            ),
            (
                percent(report.in_time_share),
                "high-urgency first pages sent within 5 s",
                format!("{} of {}", report.pages_in_time, report.urgent_first_pages),
            ),
            (
                format_seconds(report.away_seconds.ceil() as u64),
                "downtime",
                "time with no server running".to_owned(),
            ),
        ],
        misses: misses
            .map(|miss| (cx.time_of(&miss.at), format!("{}: {}", miss.summary, miss.cause)))
            .collect(),
        notes: report.notes,
        charts: Vec::new(),
    }
}

fn format_seconds(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3_600),
    }
}
