//! `/app/on_call`: who is on call now and in the next weeks; taking over, asking for cover, and going away.

use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::{Path, Query};
use http::Method;
use jiff::ToSpan as _;
use jiff::civil::Date;
use pd_base::time::Timestamp;
use pd_domain::access::Access::{ManageSelf, Observe, Respond};
use pd_domain::cover::CoverStatus;
use pd_domain::id::ScheduleId;
use pd_domain::policy::Target;
use pd_domain::schedule::{Schedule, Span, TIME_MAX, join_by_user};
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::Effect;
use serde::Deserialize;
use serde_json::{Value, json};

use super::frame::{self, Done, Frame, ON_CALL, Tab, query};
use super::shift_chart::ShiftChart;
use super::visit::Visit;
use crate::rest::error::{Error, Reply};
use crate::routes::Routes;
use crate::view::View;

const PATH: &str = "/app/on_call";
/// On one screen; a search finds the others.
const SCHEDULES_MAX: usize = 20;
const LISTED_MAX: usize = 5;
/// How far ahead one's next shift is looked for.
const AHEAD: Duration = Duration::from_hours(12 * 7 * 24);
/// Of one schedule, in the units of [`Schedule::cost`]: a screen must come at once.
const COST_MAX: u64 = 100_000;

pub(super) fn routes() -> Routes {
    Routes::default()
        .get(PATH, Observe, show)
        .post("/app/on_call/take_over", Respond, take_over)
        .post("/app/on_call/cover", Respond, ask_for_cover)
        .post("/app/on_call/cover/{number}", Respond, answer_cover)
        .get("/app/on_call/away", ManageSelf, preview_absence)
        .post("/app/on_call/away", ManageSelf, go_away)
        .post("/app/on_call/back", ManageSelf, come_back)
}

/// The fields of all these forms.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    q: String,
    weeks: Option<u8>,
    schedule: Option<ScheduleId>,
    hours: Option<u16>,
    /// Times as a browser's fields have them, or in ISO 8601.
    from: String,
    until: String,
    /// Days, which both count.
    first: String,
    last: String,
    note: String,
    back: String,
}

#[derive(Template)]
#[template(path = "app/on_call.html")]
struct OnCall {
    frame: Frame,
    words: String,
    tabs: Vec<Tab>,
    schedules: Vec<ScheduleCard>,
    is_searchable: bool,
    covers: Vec<CoverRow>,
    /// The reader's: in words, and the start and the end in ISO 8601.
    absences: Vec<(String, String, String)>,
    tomorrow: Date,
}

struct ScheduleCard {
    id: ScheduleId,
    name: String,
    /// Who is on call, and until when.
    now: Option<(String, String)>,
    /// Of the present shift, in ISO 8601.
    end: Option<String>,
    is_own_shift: bool,
    has_own_shifts: bool,
    /// `None`: it has too many.
    chart: Option<ShiftChart>,
}

async fn show(visit: Visit, Query(wanted): Query<Fields>) -> Reply {
    let (state, view, zone, me) = (&visit.cx.state, visit.cx.view()?, &visit.reader.zone, visit.user.id);
    let (today, weeks) = (zone.civil(visit.now).date(), wanted.weeks.unwrap_or(2).clamp(1, 4));
    let end = today.saturating_add(i64::from(weeks).weeks());
    let range = Span { start: zone.instant(today.into()), end: zone.instant(end.into()) };
    let all = state.schedules.by_name().filter_map(|id| state.schedules.get(&id));
    let mut all =
        Vec::from_iter(all.filter(|it| it.name.to_lowercase().contains(wanted.q.to_lowercase().trim())));
    all.sort_by_cached_key(|schedule| !schedule.names(me, visit.now));
    let link = |weeks: u8| query(&[("weeks", &weeks.to_string()), ("q", &wanted.q)]);
    let tab = |(count, label): (u8, &str)| Tab {
        href: format!("{PATH}{}", link(count)),
        label: label.to_owned(),
        is_current: count == weeks,
    };
    let absences = state.absences.of(me).iter().filter(|span| span.end > visit.now).take(LISTED_MAX);
    frame::show(&OnCall {
        frame: visit.frame(ON_CALL, &link(weeks)),
        tabs: [(1, "1 week"), (2, "2 weeks"), (4, "4 weeks")].map(tab).into(),
        schedules: all
            .iter()
            .take(SCHEDULES_MAX)
            .map(|schedule| card(&visit, &view, schedule, range))
            .collect(),
        is_searchable: state.schedules.len() > LISTED_MAX,
        covers: covers(&visit, &view),
        absences: absences.map(|it| (span_text(&visit, *it), it.start.to_iso(), it.end.to_iso())).collect(),
        tomorrow: today.saturating_add(1.day()),
        words: wanted.q,
    })
}

fn card(visit: &Visit, view: &View<'_>, schedule: &Schedule, range: Span) -> ScheduleCard {
    let (resolved, me) = (view.state.resolve_schedule(schedule), visit.user.id);
    let shift = resolved.shift(visit.now);
    ScheduleCard {
        id: schedule.id,
        name: schedule.name.to_string(),
        now: shift.map(|it| (view.name(it.on_call.user).into_owned(), until(visit, it.span.end))),
        end: shift.map(|it| it.span.end).filter(|end| *end < TIME_MAX).map(Timestamp::to_iso),
        is_own_shift: shift.is_some_and(|it| it.on_call.user == me),
        has_own_shifts: schedule.names(me, visit.now),
        chart: (schedule.cost(range) <= COST_MAX)
            .then(|| ShiftChart::new(visit, view, schedule, &resolved.shifts(range), range)),
    }
}

fn until(visit: &Visit, end: Timestamp) -> String {
    if end < TIME_MAX { format!("until {}", visit.time(end)) } else { "until further notice".to_owned() }
}

fn span_text(visit: &Visit, span: Span) -> String {
    let start = if span.start > visit.now { visit.time(span.start) } else { "now".to_owned() };
    format!("from {start} {}", until(visit, span.end))
}

/// Each a line, and one below it.
#[derive(Default)]
pub(super) struct OwnShifts {
    pub(super) now: Vec<(String, String)>,
    pub(super) next: Vec<(String, String)>,
}

pub(super) fn own_shifts(visit: &Visit, view: &View<'_>) -> OwnShifts {
    let (state, me, now) = (view.state, visit.user.id, visit.now);
    let (mut own, mut next) = (OwnShifts::default(), Vec::new());
    for schedule in
        state.schedules.referrers(me).filter(|schedule| schedule.names(me, now)).take(SCHEDULES_MAX)
    {
        let resolved = state.resolve_schedule(schedule);
        let present =
            resolved.shift(now).filter(|shift| shift.on_call.user == me).map(|shift| shift.span.end);
        if let Some(end) = present {
            let then = resolved.on_call(end).map_or("nobody".into(), |it| view.name(it.user));
            let then = if end < TIME_MAX { format!(", then {then}") } else { String::new() };
            own.now.push((schedule.name.to_string(), until(visit, end) + &then));
        }
        let ranges =
            [AHEAD, AHEAD / 12].map(|ahead| Span { start: present.unwrap_or(now), end: now.plus(ahead) });
        let range = ranges.into_iter().find(|range| !range.is_empty() && schedule.cost(*range) <= COST_MAX);
        let shifts = range
            .map(|range| join_by_user(&resolved.unclipped(resolved.shifts(range), range)))
            .unwrap_or_default();
        next.extend(
            shifts
                .into_iter()
                .find(|(_, user)| *user == me)
                .map(|(span, _)| (span, schedule.name.to_string())),
        );
    }
    // A level that names the user has no shifts.
    for policy in state.policies.referrers(me).filter(|_| !state.absences.is_absent(me, now)) {
        let level =
            policy.rules.iter().position(|rule| rule.targets.contains(&Target::User(me))).unwrap_or(0) + 1;
        own.now.push((policy.name.to_string(), format!("always, on level {level}")));
    }
    next.sort();
    own.now.truncate(LISTED_MAX);
    own.next = next.into_iter().take(LISTED_MAX).map(|(span, name)| (name, span_text(visit, span))).collect();
    own
}

pub(super) struct CoverRow {
    pub(super) number: u32,
    pub(super) who: String,
    pub(super) when: String,
    pub(super) is_own: bool,
}

/// The open requests by the reader, and to them.
pub(super) fn covers(visit: &Visit, view: &View<'_>) -> Vec<CoverRow> {
    let (me, requests) = (visit.user.id, view.state.cover_requests.values());
    let open = requests
        .filter(|it| it.status == CoverStatus::Open && (it.offer.user == me || it.offer.asked.contains(&me)));
    let rows = open.filter_map(|request| {
        let (offer, shifts) = (&request.offer, request.offer.remaining(view.state, visit.now));
        let whole = Span { start: shifts.first()?.start, end: shifts.last()?.end };
        let count = if shifts.len() > 1 { format!("{} shifts ", shifts.len()) } else { String::new() };
        let note = crate::incidents::timeline_text::after_colon(&offer.note);
        Some(CoverRow {
            number: request.number,
            who: format!("For {} in {}{note}", view.name(offer.user), view.name(offer.schedule)),
            when: count + &span_text(visit, whole),
            is_own: offer.user == me,
        })
    });
    rows.take(SCHEDULES_MAX).collect()
}

impl Fields {
    fn schedule(&self) -> Result<ScheduleId, Error> {
        self.schedule.ok_or_else(|| Error::invalid("the form names no schedule: load the page again"))
    }

    /// From the beginning of the first day to the end of the last, by the reader's clock.
    fn days(&self, visit: &Visit) -> Result<Span, Error> {
        let day =
            |text: &str| text.parse::<Date>().map_err(|_| Error::invalid("give the first and the last day"));
        let (first, after) = (day(&self.first)?, day(&self.last)?.saturating_add(1.day()));
        Ok(Span {
            start: visit.reader.zone.instant(first.into()),
            end: visit.reader.zone.instant(after.into()),
        })
    }
}

fn period(span: Span) -> Value {
    json!({"start": span.start.to_iso(), "end": span.end.to_iso()})
}

async fn take_over(visit: Visit, Form(form): Form<Fields>) -> Reply {
    let end = form
        .hours
        .map_or(form.until.clone(), |hours| visit.now.plus(Duration::from_hours(hours.into())).to_iso());
    let body = json!({"override": {"user": {"id": visit.user.id}, "start": visit.now.to_iso(), "end": end}});
    visit.send(Method::POST, &format!("/schedules/{}/overrides", form.schedule()?), &body).await?;
    Ok(visit.done(PATH, Done::TakenOver))
}

async fn ask_for_cover(visit: Visit, Form(form): Form<Fields>) -> Reply {
    let time = |text: &str| text.parse().map(|civil| visit.reader.zone.instant(civil));
    let within = match (time(&form.from), time(&form.until)) {
        (Ok(start), Ok(end)) => Some(period(Span { start, end })),
        _ if form.from.is_empty() && form.until.is_empty() => None,
        _ => return Err(Error::invalid("give both times, or neither for your whole turn")),
    };
    let body =
        json!({"cover_request": {"schedule": {"id": form.schedule()?}, "within": within, "note": form.note}});
    visit.send(Method::POST, "/cover_requests", &body).await?;
    Ok(visit.done(PATH, Done::CoverAsked))
}

/// Takes a colleague's shifts, or withdraws one's own request.
async fn answer_cover(visit: Visit, Path(number): Path<u32>, Form(form): Form<Fields>) -> Reply {
    let is_own = visit.cx.state.cover_requests.get(&number).is_some_and(|it| it.offer.user == visit.user.id);
    let (method, path, done) = match is_own {
        true => (Method::DELETE, format!("/cover_requests/{number}"), Done::Removed),
        false => (Method::POST, format!("/cover_requests/{number}/acceptance"), Done::Covered),
    };
    visit.send(method, &path, &json!({})).await?;
    Ok(visit.done(&form.back, done))
}

#[derive(Template)]
#[template(path = "app/away.html")]
struct Away {
    frame: Frame,
    form: Fields,
    when: String,
    /// Who stands in, and when.
    moves: Vec<(String, String)>,
    warnings: Vec<String>,
}

async fn preview_absence(visit: Visit, Query(form): Query<Fields>) -> Reply {
    let (span, path) = (form.days(&visit)?, format!("/users/{}/absences?dry_run=true", visit.user.id));
    let One::<Effect>(effect) = visit.ask(Method::POST, &path, &json!({"absence": period(span)})).await?;
    let moves = effect.moves.iter().map(|it| {
        let more = if it.more > 0 { format!(", and {} more", it.more) } else { String::new() };
        let when = format!("from {} until {}{more}", visit.time_of(&it.start), visit.time_of(&it.end));
        (format!("{} in {}", it.to.as_deref().unwrap_or("Nobody"), it.schedule), when)
    });
    let (frame, when) = (visit.frame(ON_CALL, ""), span_text(&visit, span));
    frame::show(&Away { frame, form, when, moves: moves.collect(), warnings: effect.warnings })
}

async fn go_away(visit: Visit, Form(form): Form<Fields>) -> Reply {
    let body = json!({"absence": period(form.days(&visit)?)});
    visit.send(Method::POST, &format!("/users/{}/absences", visit.user.id), &body).await?;
    Ok(visit.done(PATH, Done::Away))
}

async fn come_back(visit: Visit, Form(form): Form<Fields>) -> Reply {
    let path = format!(
        "/users/{}/absences{}",
        visit.user.id,
        query(&[("since", &form.from), ("until", &form.until)])
    );
    let One::<Effect>(effect) = visit.ask(Method::DELETE, &path, &json!({})).await?;
    if effect.unchanged {
        return Err(Error::conflict(effect.warnings.join("; ") + ": change it there"));
    }
    Ok(visit.done(PATH, Done::Removed))
}
