//! `/app/reports`: trends, and the reports of `pd report`, for a period and a team. Each can be downloaded as CSV.

mod download;
mod incidents;
mod payroll;
mod period;
mod rankings;
mod trends;

use askama::Template;
use axum::extract::Query;
use http::StatusCode;
use pd_api::html;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_domain::access::Access::Observe;
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::param::{SINCE, TEAM_IDS, TIME_ZONE, UNTIL};
use pd_wire::rest::envelope::One;
use pd_wire::rest::report::{PersonRow, Report};
use serde::{Deserialize, Serialize};
use strum::{AsRefStr, VariantArray};

use self::period::Period;
use self::trends::Metric;
use crate::context::AppContext;
use crate::frame::{self, Frame, REPORTS, Tab, query};
use crate::prose::Prose;
use crate::sign_in::browser::render;
use crate::team_switcher::TeamSwitcher;

const PATH: &str = "/app/reports";

pub(crate) fn routes() -> Routes {
    Routes::default().get(PATH, Observe, show)
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize, AsRefStr, VariantArray)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
enum Kind {
    #[default]
    Trends,
    Incidents,
    People,
    Services,
    Noise,
    Promise,
}

impl Kind {
    fn label(self) -> &'static str {
        match self {
            Self::Trends => "Trends",
            Self::Incidents => "Incidents",
            Self::People => "People",
            Self::Services => "Services",
            Self::Noise => "Noise",
            Self::Promise => "SLO",
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Params {
    of: Kind,
    period: Option<String>,
    /// Links from earlier releases have this instead of `period`.
    days: Option<u16>,
    team: String,
    /// `service` and `metric` narrow the list of incidents.
    service: String,
    metric: Metric,
    /// The holidays in the people report, as typed.
    holidays: String,
    format: String,
}

struct Filter {
    params: Params,
    period: Period,
}

impl Filter {
    /// Returns the query for this report, period and team, with some parameters added or replaced.
    fn link(&self, changes: &[(&str, &str)]) -> String {
        let mut pairs =
            vec![("of", self.params.of.as_ref()), ("period", &self.period.key), ("team", &self.params.team)];
        pairs.retain(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
        pairs.extend(changes);
        query(&pairs)
    }

    fn narrow<R>(&self, cx: &AppContext, call: Call<R>) -> Call<R> {
        let span = self.period.span(cx);
        let call = call.with(SINCE, span.start.to_iso()).with(UNTIL, span.end.to_iso());
        cx.team().into_iter().fold(call, |call, team| call.with(TEAM_IDS, team.id))
    }
}

#[derive(Template)]
#[template(path = "reports.html")]
struct ReportPage<'a> {
    frame: Frame,
    switcher: TeamSwitcher,
    kinds: Vec<Tab>,
    /// The parameters that choosing another period keeps.
    kept: [(&'a str, &'a str); 4],
    periods: Vec<Period>,
    selected: &'a str,
    /// The text in the holidays field, if this report has one.
    holidays: Option<&'a str>,
    problem: Option<Prose>,
    /// The rendered report.
    report: String,
}

async fn show(cx: AppContext, Query(params): Query<Params>) -> ApiResult {
    let today = cx.reader.zone.civil(cx.now).date();
    let period = match &params.period {
        Some(key) => Period::parse(key, today)?,
        None => Period::last_days(params.days.unwrap_or(30), today),
    };
    let filter = Filter { params, period };
    let zone = cx.reader.zone.name();
    match filter.params.of {
        Kind::Trends => {
            let trends = trends::load(&cx, &filter).await?;
            respond(&cx, &filter, &trends, &trends.rows)
        }
        Kind::Incidents => {
            let list = incidents::list(&cx, &filter).await?;
            respond(&cx, &filter, &list, &list.rows)
        }
        Kind::People => {
            match people_report(&cx, &filter).await {
                Ok(report) => respond(
                    &cx,
                    &filter,
                    &rankings::people(&cx, &report),
                    &payroll::with_emails(&cx, &report.rows),
                ),
                // Keep the form, so that the holidays can be corrected.
                Err(error) if error.status() == StatusCode::BAD_REQUEST => {
                    let page =
                        ReportPage { problem: Some(Prose::of_error(&error.text())), ..page(&cx, &filter) };
                    Ok(render(error.status(), &page))
                }
                Err(error) => Err(error),
            }
        }
        Kind::Services => {
            let One(report) = cx.call(filter.narrow(&cx, endpoints::REPORT_SERVICES.call())).await?;
            respond(&cx, &filter, &rankings::services(&cx, &filter, &report), &report.rows)
        }
        Kind::Noise => {
            let One(report) = cx.call(filter.narrow(&cx, endpoints::REPORT_NOISE.call())).await?;
            respond(&cx, &filter, &rankings::noise(&cx, &report), &report.rows)
        }
        Kind::Promise => {
            let One(report) =
                cx.call(filter.narrow(&cx, endpoints::REPORT_SLO.call().with(TIME_ZONE, zone))).await?;
            let misses = Vec::from_iter(report.misses.iter().map(|miss| MissRow {
                at: &miss.at,
                summary: &miss.summary,
                cause: &miss.cause,
            }));
            respond(&cx, &filter, &rankings::slo(&cx, &report), &misses)
        }
    }
}

async fn people_report(cx: &AppContext, filter: &Filter) -> Result<Report<PersonRow>, Error> {
    let (times, notes) = payroll::working_times(&filter.params.holidays, &filter.period)?;
    let call = endpoints::REPORT_PEOPLE.send(times).with(TIME_ZONE, cx.reader.zone.name());
    let One(mut report) = cx.call(filter.narrow(cx, call)).await?;
    report.notes.extend(notes);
    Ok(report)
}

#[derive(Serialize)]
struct MissRow<'a> {
    at: &'a str,
    summary: &'a str,
    cause: &'a str,
}

fn respond(cx: &AppContext, filter: &Filter, report: &impl Template, rows: &[impl Serialize]) -> ApiResult {
    let Filter { params, period } = filter;
    if params.format == "csv" {
        return download::csv(&format!("pd-{}-{}", params.of.label().to_lowercase(), period.key), rows);
    }
    let report = html::render(report).map_err(Error::internal)?;
    frame::show(&ReportPage { report, ..page(cx, filter) })
}

/// Returns the page without a report.
fn page<'a>(cx: &AppContext, filter: &'a Filter) -> ReportPage<'a> {
    let Filter { params, period } = filter;
    let holidays = ("holidays", params.holidays.as_str());
    let kept = [
        ("of", params.of.as_ref()),
        ("team", &params.team),
        ("service", &params.service),
        ("metric", params.metric.as_ref()),
    ];
    let tab = |kind: &Kind| Tab {
        href: format!("{PATH}{}", filter.link(&[("of", kind.as_ref())])),
        label: kind.label().to_owned(),
        is_current: *kind == params.of,
    };
    let frame = cx.frame(REPORTS, &filter.link(&[("team", ""), holidays]));
    ReportPage {
        switcher: cx.team_switcher(&frame),
        frame,
        kinds: Kind::VARIANTS.iter().map(tab).collect(),
        kept,
        periods: period.choices(cx.reader.zone.civil(cx.now).date()),
        selected: &period.key,
        holidays: (params.of == Kind::People).then_some(&params.holidays),
        problem: None,
        report: String::new(),
    }
}
