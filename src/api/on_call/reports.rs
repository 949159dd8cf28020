//! `/reports`, and the ratings that they count: additions of `pd`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::extract::Path;
use futures_util::TryStreamExt as _;
use jiff::civil::Date;
use pd_base::time::{Timestamp, parse_time_of_day};
use pd_base::zone::Zone;
use pd_domain::access::Access::{Observe, Respond};
use pd_domain::analysis::report::{Night, Noise, People, Services, pages, percentile};
use pd_domain::audit::AuditAction;
use pd_domain::command::Operation;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::schedule::{Span, clip};
use pd_wire::rest::envelope::One;
use pd_wire::rest::report::{NoiseRow, PersonRow, Rating, Report, ServiceRow, WorkingTimes};

use super::schedules::check_cost;
use crate::calendars::ical_read;
use crate::incidents::history;
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;
use crate::routes::Routes;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Pages count when they were sent, if their incident was opened at most this long before the report begins.
const OPENED_BEFORE_MAX: Duration = Duration::from_secs(7 * DAY.as_secs());

pub(crate) fn routes() -> Routes {
    Routes::default()
        .post("/reports/people", Observe, people)
        .computes()
        .get("/reports/services", Observe, services)
        .computes()
        .get("/reports/noise", Observe, noise)
        .computes()
        .put("/incidents/{id}/rating", Respond, rate)
}

async fn rate(mut cx: RequestContext, Path(id): Path<String>, Body(One(rating)): Body<One<Rating>>) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    cx.submit(Operation::RateIncident { incident, worth_it: rating.worth_it }, Some(&incident.to_string()))
        .await?;
    reply::one(rating)
}

async fn people(cx: RequestContext, Body(times): Body<WorkingTimes>) -> Reply {
    let (range, zone) = (history::range(&cx)?, cx.query.zone()?.unwrap_or_else(Zone::utc));
    let time = |text: String| {
        parse_time_of_day(&text)
            .ok_or_else(|| Error::invalid(format!("night: `{text}` is not a time such as 22:00")))
    };
    let [start, end] = times.night.unwrap_or_else(|| ["22:00", "06:00"].map(str::to_owned)).map(time);
    let mut notes = Vec::new();
    let holidays = holidays(&times.holidays, range, &mut notes).await?;
    let mut people =
        People { zone, night: Night { start: start?, end: end? }, holidays, loads: BTreeMap::new() };
    let home = |user: UserId| {
        cx.state.users.get(&user).map_or_else(Zone::utc, |it| Zone::named_or_utc(&it.time_zone))
    };
    for (user, shifts) in shifts(&cx, range, &mut notes).await? {
        people.add_shifts(user, &home(user), shifts);
        tokio::task::yield_now().await;
    }
    let mut paged: BTreeMap<UserId, Vec<_>> = BTreeMap::new();
    let mut incidents =
        history::incidents(&cx, Span { start: range.start.minus(OPENED_BEFORE_MAX), ..range }).await?;
    while let Some(found) = incidents.try_next().await? {
        for (user, at) in pages(found.incident()).into_iter().filter(|(_, at)| range.contains(*at)) {
            paged.entry(user).or_default().push(at);
        }
    }
    for (user, times) in paged {
        people.add_pages(user, &home(user), times);
    }
    let (view, hours) = (cx.view()?, |time: Duration| (time.as_secs_f64() / 36.0).round() / 100.0);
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
    reply::one(Report { rows: rows.collect(), notes })
}

async fn shifts(
    cx: &RequestContext,
    range: Span,
    notes: &mut Vec<String>,
) -> Result<BTreeMap<UserId, Vec<Span>>, Error> {
    let wanted: Vec<ScheduleId> = cx.query.parse_all("schedule_ids", "the id of a schedule")?;
    let is_wanted = |id: ScheduleId| wanted.is_empty() || wanted.contains(&id);
    let schedules: Vec<_> = cx.state.schedules.values().filter(|it| is_wanted(it.id)).collect();
    let mut shifts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for schedule in schedules {
        check_cost(schedule.cost(range))?;
        for shift in cx.state.resolve_schedule(schedule).shifts(range) {
            shifts.entry(shift.on_call.user).or_default().push(shift.span);
        }
        tokio::task::yield_now().await;
    }
    let changes = cx.state.audit.iter().filter(|it| {
        it.at > range.start
            && it.action != AuditAction::Create
            && it.fields.iter().any(|field| &*field.name == "layers")
    });
    let changed: BTreeMap<_, _> = changes
        .filter(|it| it.object.is_some_and(|id| is_wanted(ScheduleId::from(id))))
        .map(|it| (&it.name, it.at))
        .collect();
    notes.extend(changed.iter().map(|(name, at)| {
        format!(
            "the layers of `{name}` were changed at {}: hours before that follow today's layers",
            at.to_iso()
        )
    }));
    Ok(shifts)
}

async fn holidays(given: &[String], range: Span, notes: &mut Vec<String>) -> Result<BTreeSet<Date>, Error> {
    let (utc, mut days) = (Zone::utc(), BTreeSet::new());
    // Users' days begin before and after those of UTC.
    let range = Span { start: range.start.minus(2 * DAY), end: range.end.plus(2 * DAY) };
    let mut work = ical_read::WORK;
    for text in given {
        if let Ok(date) = text.trim().parse() {
            days.insert(date);
            continue;
        }
        tokio::task::yield_now().await;
        let file = ical_read::read_within(text, &utc, range.start, &mut work)
            .map_err(|error| Error::invalid(format!("holidays: {error}")))?;
        for span in file.spans(&utc).into_iter().filter_map(|span| clip(span, range)) {
            tokio::task::yield_now().await;
            // By their noons, so that a file with local midnights gives the same days.
            let noons =
                std::iter::successors(Some(span.start.plus(DAY / 2)), |at: &Timestamp| Some(at.plus(DAY)));
            days.extend(noons.take_while(|at| *at < span.end).map(|at| utc.civil(at).date()));
        }
        notes.extend(file.skipped.iter().map(|(event, why)| format!("holidays: {event} {why}")));
    }
    Ok(days)
}

async fn services(cx: RequestContext) -> Reply {
    let (mut report, mut incidents) =
        (Services::default(), history::incidents(&cx, history::range(&cx)?).await?);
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
    reply::one(Report { rows: rows.collect(), notes: Vec::new() })
}

/// The alerts with the most pages come first.
async fn noise(cx: RequestContext) -> Reply {
    let (mut report, mut incidents) =
        (Noise::default(), history::incidents(&cx, history::range(&cx)?).await?);
    while let Some(found) = incidents.try_next().await? {
        report.add(history::service_name(&cx.state, &found), found.incident());
    }
    let mut alerts: Vec<_> = report.0.into_iter().collect();
    alerts.sort_by_key(|(_, it)| Reverse((it.pages, it.incidents)));
    let rows = alerts.into_iter().map(|((service, _), cost)| NoiseRow {
        alert: cost.title.to_string(),
        service: service.to_string(),
        incidents: cost.incidents,
        pages: cost.pages,
        fired_again: cost.fired_again,
        without_step: cost.without_step,
        worth_it: cost.worth_it,
        not_worth_it: cost.not_worth_it,
    });
    reply::one(Report { rows: rows.collect(), notes: Vec::new() })
}
