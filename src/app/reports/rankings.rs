//! The people, services, noise and SLO reports, as ranked bar charts.

use std::collections::BTreeMap;

use askama::Template;
use pd_base::text::count_of;
use pd_domain::query::privacy::without_keys;
use pd_wire::rest::report::{NoiseRow, PersonRow, Promise, Report, ServiceRow};

use super::Filter;
use crate::context::AppContext;
use crate::editor::Subject;

/// Maximum number of rows per chart. The rows with the largest values are kept; the CSV has all rows.
const ROWS_MAX: usize = 25;

#[derive(Default, Template)]
#[template(path = "report_rankings.html")]
pub(super) struct Figures {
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
    /// A text version of `sizes`.
    figures: String,
    sizes: Vec<f64>,
    /// The label and address of a link below the bar.
    link: Option<(&'static str, String)>,
}

impl Bar {
    fn total(&self) -> f64 {
        self.sizes.iter().sum()
    }
}

impl Chart {
    /// Returns `None` if there are no rows.
    fn new(
        title: &'static str,
        subject: &'static str,
        legend: &'static [&'static str],
        rows: impl Iterator<Item = Bar>,
    ) -> Option<Self> {
        let mut rows = Vec::from_iter(rows);
        rows.sort_by(|a, b| b.total().total_cmp(&a.total()));
        rows.truncate(ROWS_MAX);
        (!rows.is_empty()).then_some(Self { title, subject, legend, rows })
    }

    /// Returns the start and width of each segment, as a percentage of the longest bar.
    fn segments(&self, bar: &Bar) -> Vec<(f64, f64)> {
        let percent = |size: f64| (size / self.rows[0].total().max(1.0) * 1_000.0).round() / 10.0;
        let segment =
            |(index, size): (usize, &f64)| (percent(bar.sizes[..index].iter().sum()), percent(*size));
        bar.sizes.iter().enumerate().map(segment).collect()
    }
}

pub(super) fn people(cx: &AppContext, report: &Report<PersonRow>) -> Figures {
    const TIMES: &[&str] = &["daytime", "nights", "weekends", "holidays"];
    let chart = |title, unit: &str, figures_in: fn(&PersonRow) -> [f64; 4]| {
        // The report has one row per user and month, so sum each user's rows.
        let mut sums: BTreeMap<(&str, &str), [f64; 4]> = BTreeMap::new();
        for row in &report.rows {
            let user_sums = sums.entry((&row.user, &row.id)).or_default();
            for (sum, figure) in user_sums.iter_mut().zip(figures_in(row)) {
                *sum += figure;
            }
        }
        let rows = sums.into_iter().filter(|(_, sums)| *sums != [0.0; 4]).map(|((name, id), sums)| {
            let [_, night, weekend, holiday] = sums;
            let total: f64 = sums.iter().sum();
            let on_holidays =
                if holiday > 0.0 { format!(", {holiday:.0} on holidays") } else { String::new() };
            Bar {
                label: cx.person_in_response(Some(id), name),
                figures: format!(
                    "{total:.0}{unit} in total ({night:.0} at night, {weekend:.0} on weekends{on_holidays})"
                ),
                sizes: sums.to_vec(),
                link: None,
            }
        });
        Chart::new(title, "Person", TIMES, rows)
    };
    let charts = [
        chart("Interruptions", "", |row| {
            let PersonRow {
                night_interruptions: night,
                weekend_interruptions: weekend,
                holiday_interruptions: holiday,
                ..
            } = *row;
            [row.interruptions - night - weekend - holiday, night, weekend, holiday].map(|count| count as f64)
        }),
        chart("Hours on call", " h", |row| {
            [row.day_hours, row.night_hours, row.weekend_hours, row.holiday_hours]
        }),
    ];
    Figures {
        charts: charts.into_iter().flatten().collect(),
        notes: report.notes.clone(),
        ..Figures::default()
    }
}

pub(super) fn services(cx: &AppContext, filter: &Filter, report: &Report<ServiceRow>) -> Figures {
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
            let service = cx.cx.state.services.with_name(&row.service).next();
            let link = service.map(|service| {
                ("Incidents", filter.link(&[("of", "incidents"), ("service", service.id.as_str())]))
            });
            Some(Bar {
                label: row.service.clone(),
                figures,
                sizes: vec![median as f64, p90.saturating_sub(median) as f64],
                link,
            })
        });
        Chart::new(title, "Service", &["median", "p90"], rows)
    };
    let charts = [
        chart("Time to acknowledge", |row| {
            (row.acknowledged, row.median_seconds_to_acknowledge, row.p90_seconds_to_acknowledge)
        }),
        chart("Time to resolve", |row| {
            (row.resolved, row.median_seconds_to_resolve, row.p90_seconds_to_resolve)
        }),
    ];
    Figures { charts: charts.into_iter().flatten().collect(), ..Figures::default() }
}

pub(super) fn noise(cx: &AppContext, report: &Report<NoiseRow>) -> Figures {
    let rows = report.rows.iter().take(ROWS_MAX).map(|row| {
        let figures = format!(
            "{}; pages: {}, re-fired: {}, not worth it: {}",
            count_of(row.incidents, "incident"),
            row.pages,
            row.fired_again,
            row.not_worth_it
        );
        let no_action = row.without_step as f64;
        let service = cx.cx.state.services.with_name(&row.service).next();
        let rule =
            service.map(|service| Subject::Rule(Some(service.id), None)).filter(|rule| rule.is_editable(cx));
        Bar {
            label: format!("{} · {}", row.alert, row.service),
            figures,
            sizes: vec![row.incidents as f64 - no_action, no_action],
            link: rule.map(|rule| {
                (
                    "Create rule",
                    cx.browser.root()
                        + &rule.path("edit", &[("alert", &without_keys(&cx.cx.state, &row.alert))]),
                )
            }),
        }
    });
    let chart = Chart::new("Most frequent alerts", "Alert", &["incidents", "resolved with no action"], rows);
    Figures { charts: Vec::from_iter(chart), ..Figures::default() }
}

pub(super) fn slo(cx: &AppContext, report: &Promise) -> Figures {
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
        notes: report.notes.clone(),
        charts: Vec::new(),
    }
}

pub(super) fn format_seconds(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3_600),
    }
}
