//! `/reports`, and the incident ratings that the reports count. Both are `pd` extensions to PagerDuty's API.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::TryStreamExt as _;
use pd_base::time::parse_time_of_day;
use pd_base::zone::Zone;
use pd_domain::analysis::report::{Night, Noise, People, Services, pages, percentile};
use pd_domain::command::Operation;
use pd_domain::id::{ScheduleId, TeamId, UserId};
use pd_domain::on_call::history::HISTORY_KEPT_FOR;
use pd_domain::span::{Span, clip};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::report::{NoiseRow, PersonRow, Rating, Report, ServiceRow, WorkingTimes};

use super::holidays::Holidays;
use crate::incidents::history;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::ranges::check_cost;
use crate::routes::Routes;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// How far before the start of a report to look for incidents. A page counts at the time it was sent, so an
/// incident that was opened earlier can still have pages within the report's range.
const OPENED_BEFORE_MAX: Duration = Duration::from_secs(7 * DAY.as_secs());

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::REPORT_PEOPLE, people)
        .add(endpoints::REPORT_SERVICES, services)
        .add(endpoints::REPORT_NOISE, noise)
        .add(endpoints::RATE_INCIDENT, rate)
        .merge(super::analytics::routes())
}

async fn rate(mut cx: RequestContext, id: String, One(rating): One<Rating>) -> ApiResult<One<Rating>> {
    cx.require_involvement(&id).await?;
    let incident = cx.find(&id).await?.incident().number;
    cx.amend(
        incident,
        Operation::RateIncident { incident, worth_it: rating.worth_it },
        &incident.to_string(),
    )
    .await?;
    Ok(One(rating))
}

async fn people(cx: RequestContext, times: WorkingTimes) -> ApiResult<One<Report<PersonRow>>> {
    let range = history::range(&cx)?;
    let zone = cx.query.zone()?.unwrap_or_else(Zone::utc);
    let time = |text: String| {
        parse_time_of_day(&text).ok_or_else(|| {
            Error::invalid(format!("night: `{text}` is not a valid time; expected a value like 22:00"))
        })
    };
    let [start, end] = times.night.clone().unwrap_or_else(|| ["22:00", "06:00"].map(str::to_owned)).map(time);
    let mut notes = Vec::new();
    let mut holidays = Holidays::read(&cx, &times, range, &mut notes).await?;
    let mut people = People {
        zone,
        night: Night { start: start?, end: end? },
        holidays: BTreeSet::new(),
        loads: BTreeMap::new(),
    };
    for (user, shifts) in shifts(&cx, range, &mut notes).await? {
        for (span, user_zone) in cx.state.user_zones(user, range) {
            people.holidays = holidays.of(user, &user_zone);
            people.add_shifts(
                user,
                &user_zone,
                shifts.iter().filter_map(|shift| clip(*shift, span)).collect(),
            );
        }
        tokio::task::yield_now().await;
    }
    let mut paged: BTreeMap<UserId, Vec<_>> = BTreeMap::new();
    let mut incidents =
        history::team_incidents(&cx, Span { start: range.start.minus(OPENED_BEFORE_MAX), ..range }).await?;
    while let Some(found) = incidents.try_next().await? {
        for (user, at) in pages(found.incident()).into_iter().filter(|(_, at)| range.contains(*at)) {
            paged.entry(user).or_default().push(at);
        }
    }
    for (user, times) in paged {
        for (span, user_zone) in cx.state.user_zones(user, range) {
            people.holidays = holidays.of(user, &user_zone);
            people.add_pages(
                user,
                &user_zone,
                times.iter().copied().filter(|at| span.contains(*at)).collect(),
            );
        }
    }
    notes.extend(holidays.notes());
    let view = cx.view()?;
    let hours = |time: Duration| (time.as_secs_f64() / 36.0).round() / 100.0;
    let mut loads: Vec<_> = people.loads.into_iter().collect();
    loads.sort_by_cached_key(|((month, user), _)| (*month, view.name(*user).to_lowercase()));
    let rows = loads.into_iter().map(|((month, user), load)| {
        let [day_hours, night_hours, weekend_hours, holiday_hours] = load.on_call.map(hours);
        let [day_pages, night_pages, weekend_pages, holiday_pages] = load.pages;
        let [_, night_interruptions, weekend_interruptions, holiday_interruptions] = load.interruptions;
        PersonRow {
            month: month.strftime("%Y-%m").to_string(),
            id: user.to_string(),
            user: view.name(user).into_owned(),
            hours: hours(load.on_call.iter().sum()),
            day_hours,
            night_hours,
            weekend_hours,
            holiday_hours,
            pages: load.pages.iter().sum(),
            day_pages,
            night_pages,
            weekend_pages,
            holiday_pages,
            interruptions: load.interruptions.iter().sum(),
            night_interruptions,
            weekend_interruptions,
            holiday_interruptions,
        }
    });
    Ok(One(Report { rows: rows.collect(), notes }))
}

async fn shifts(
    cx: &RequestContext,
    range: Span,
    notes: &mut Vec<String>,
) -> Result<BTreeMap<UserId, Vec<Span>>, Error> {
    let requested: Vec<ScheduleId> = cx.query.parse_all("schedule_ids", "a schedule ID")?;
    let team_ids: Vec<TeamId> = cx.query.parse_all("team_ids", "a team ID")?;
    let teams = team_ids.iter().filter_map(|id| cx.state.teams.get(id));
    let team_schedules = BTreeSet::from_iter(teams.flat_map(|team| cx.state.team_schedules(team, range)));
    let schedules = cx.state.schedules_since(range.start).filter(|id| {
        (requested.is_empty() || requested.contains(id))
            && (team_ids.is_empty() || team_schedules.contains(id))
    });
    let mut shifts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for id in schedules.collect::<Vec<_>>() {
        check_cost(cx.state.render_cost(id, range))?;
        let found =
            cx.state.resolve_schedule_by_id(id).map(|schedule| schedule.shifts(range)).unwrap_or_default();
        if let Some((schedule, first)) = cx.state.latest_schedule(id).zip(found.first())
            && schedule.created_at.since(first.span.start) > DAY
        {
            let name = &schedule.name;
            let created = cx.view()?.time(schedule.created_at);
            notes.push(format!(
                "schedule `{name}` was created at {created}; its earlier hours come from backdated layers"
            ));
        }
        for shift in found {
            shifts.entry(shift.on_call.user).or_default().push(shift.span);
        }
        tokio::task::yield_now().await;
    }
    if range.start < cx.deps().clock.now().minus(HISTORY_KEPT_FOR) {
        notes.push("on-call history is kept for three years; earlier hours may be missing".to_owned());
    } else if !cx.state.has_format_7() {
        notes.push("edits to schedules can change past hours until you run `pd store upgrade`".to_owned());
    }
    Ok(shifts)
}

async fn services(cx: RequestContext) -> ApiResult<One<Report<ServiceRow>>> {
    let mut report = Services::default();
    let mut incidents = history::team_incidents(&cx, history::range(&cx)?).await?;
    while let Some(found) = incidents.try_next().await? {
        report.add(history::service_name(&cx.state, &found), found.incident());
    }
    let seconds = |times: &mut [Duration], percent| percentile(times, percent).map(|time| time.as_secs());
    let rows = report.0.into_iter().map(|(name, mut response)| ServiceRow {
        service: name.to_string(),
        incidents: response.incidents,
        pages: response.pages,
        acknowledged: response.to_acknowledge.len(),
        median_seconds_to_acknowledge: seconds(&mut response.to_acknowledge, 50),
        p90_seconds_to_acknowledge: seconds(&mut response.to_acknowledge, 90),
        resolved: response.to_resolve.len(),
        median_seconds_to_resolve: seconds(&mut response.to_resolve, 50),
        p90_seconds_to_resolve: seconds(&mut response.to_resolve, 90),
    });
    Ok(One(Report { rows: rows.collect(), notes: Vec::new() }))
}

/// Reports on noisy alerts, starting with those that caused the most pages.
async fn noise(cx: RequestContext) -> ApiResult<One<Report<NoiseRow>>> {
    let mut report = Noise::default();
    let mut incidents = history::team_incidents(&cx, history::range(&cx)?).await?;
    while let Some(found) = incidents.try_next().await? {
        report.add(history::service_name(&cx.state, &found), found.incident());
    }
    let mut alerts: Vec<_> = report.0.into_iter().collect();
    alerts.sort_by_key(|(_, cost)| Reverse((cost.pages, cost.incidents)));
    let rows = alerts.into_iter().map(|((service, _), cost)| NoiseRow {
        alert: cost.title.to_string(),
        service: service.to_string(),
        incidents: cost.incidents,
        pages: cost.pages,
        fired_again: cost.fired_again,
        without_step: cost.without_action,
        worth_it: cost.worth_it,
        not_worth_it: cost.not_worth_it,
    });
    Ok(One(Report { rows: rows.collect(), notes: Vec::new() }))
}
