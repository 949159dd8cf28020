//! `/app/on_call`: who is on call now and in the coming weeks, with forms to take over, request cover and add time
//! off.

use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::{Path, Query};
use jiff::ToSpan as _;
use jiff::civil::Date;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_domain::access::Access::{Configure, ManageSelf, Observe, Respond};
use pd_domain::id::ScheduleId;
use pd_domain::on_call::schedule::{Schedule, TIME_MAX};
use pd_domain::query::access::authorization::authorize_shifts;
use pd_domain::span::Span;
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::param::{DRY_RUN, SINCE, UNTIL};
use pd_wire::rest::analysis::Period;
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::Absence;
use pd_wire::rest::overview::Overview;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::OverrideCreate;
use pd_wire::rest::shifts::{CoverCreate, Effect};
use serde::Deserialize;

use super::agenda::Agenda;
use super::calendar::{self, COST_MAX, Entries, Timeline};
use super::context::{AppContext, invalid_time};
use super::frame::{self, Frame, ON_CALL, Tab, query};
use super::outcome::Outcome;
use super::row::name_some;
use super::team_switcher::TeamSwitcher;

pub(crate) const PATH: &str = "/app/on_call";
/// Maximum number of schedules on the page. The others can be found by searching.
const SCHEDULES_MAX: usize = 20;
const LISTED_MAX: usize = 5;
/// Number of days that the user's agenda shows until it is expanded.
const OWN_DAYS: usize = 5;
/// Maximum number of changed shifts that a message lists.
const MOVES_MAX: usize = 2;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get(PATH, Observe, show)
        .post("/app/on_call/take_over", Respond, take_over)
        .post("/app/on_call/cover", Respond, request_cover)
        .post("/app/on_call/cover/{number}", Respond, accept_or_withdraw_cover)
        .get("/app/on_call/away", ManageSelf, preview_time_off)
        .post("/app/on_call/away", ManageSelf, create_time_off)
        .post("/app/on_call/back", ManageSelf, cancel_time_off)
}

/// The fields of all forms on this page.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    q: String,
    weeks: Option<u8>,
    schedule: Option<ScheduleId>,
    hours: Option<u16>,
    /// Times in the format of a browser's date and time input, or in ISO 8601.
    from: String,
    until: String,
    /// The first and last day, inclusive.
    first: String,
    last: String,
    note: String,
    back: String,
}

#[derive(Template)]
#[template(path = "on_call.html")]
struct OnCall {
    frame: Frame,
    switcher: TeamSwitcher,
    words: String,
    tabs: Vec<Tab>,
    shifts: OwnShifts,
    /// The user's agenda, or `None` if they have too many shifts to render.
    agenda: Option<Agenda>,
    may_invite: bool,
    schedules: Vec<ScheduleCard>,
    is_searchable: bool,
    covers: Vec<CoverRow>,
    /// The user's time off, as (description, start, end). The times are in ISO 8601.
    absences: Vec<(String, String, String)>,
    tomorrow: Date,
}

struct ScheduleCard {
    id: ScheduleId,
    name: String,
    /// Who is on call, and until when.
    now: Option<(String, String)>,
    /// The end of the current shift, in ISO 8601.
    end: Option<String>,
    is_own_shift: bool,
    has_own_shifts: bool,
    may_override: bool,
    /// The shift chart, or `None` if the schedule has too many shifts to render.
    chart: Option<(Timeline, Agenda)>,
}

async fn show(cx: AppContext, Query(params): Query<Fields>) -> ApiResult {
    let One(overview) = cx.call(endpoints::GET_OVERVIEW.call()).await?;
    let state = &cx.cx.state;
    let view = cx.cx.view()?;
    let zone = &cx.reader.zone;
    let me = cx.user.id;
    let today = zone.civil(cx.now).date();
    let weeks = params.weeks.unwrap_or(2).clamp(1, 4);
    let range = weeks_from_today(&cx, weeks);
    let all = state.schedules.by_name().filter_map(|id| state.schedules.get(&id));
    let mut all = Vec::from_iter(
        all.filter(|schedule| schedule.name.to_lowercase().contains(params.q.to_lowercase().trim())),
    );
    all.retain(|schedule| cx.is_in_team(Kind::Schedule, schedule.id));
    all.sort_by_cached_key(|schedule| !schedule.includes_user(me, cx.now));
    let link = |weeks: u8| query(&[("weeks", &weeks.to_string()), ("q", &params.q)]);
    let tab = |(count, label): (u8, &str)| Tab {
        href: format!("{PATH}{}", link(count)),
        label: label.to_owned(),
        is_current: count == weeks,
    };
    let absences = state.absences.of(me).iter().filter(|span| span.end > cx.now).take(LISTED_MAX);
    let own = Vec::from_iter(state.schedules.referrers(me).map(|schedule| &**schedule));
    let own_cost =
        own.iter().map(|schedule| view.state.render_cost(schedule.id, range)).fold(0, u64::saturating_add);
    let frame = cx.frame(ON_CALL, &link(weeks));
    frame::show(&OnCall {
        shifts: own_shifts(&cx, &overview),
        agenda: (own_cost <= COST_MAX).then(|| Agenda::own(&cx, &view, &own, range).folded_after(OWN_DAYS)),
        may_invite: cx.cx.access() >= Configure,
        switcher: cx.team_switcher(&frame),
        frame,
        tabs: [(1, "1 week"), (2, "2 weeks"), (4, "4 weeks")].map(tab).into(),
        schedules: all.iter().take(SCHEDULES_MAX).map(|schedule| card(&cx, &view, schedule, range)).collect(),
        is_searchable: state.schedules.len() > LISTED_MAX,
        covers: covers(&cx, &overview),
        absences: absences
            .map(|span| (span_text(&cx, *span), span.start.to_iso(), span.end.to_iso()))
            .collect(),
        tomorrow: today.saturating_add(1.day()),
        words: params.q,
    })
}

pub(crate) fn weeks_from_today(cx: &AppContext, weeks: u8) -> Span {
    let zone = &cx.reader.zone;
    let today = zone.civil(cx.now).date();
    let end = today.saturating_add(i64::from(weeks).weeks());
    calendar::between(zone, today, end)
}

fn card(cx: &AppContext, view: &View<'_>, schedule: &Schedule, range: Span) -> ScheduleCard {
    let resolved = view.state.resolve_schedule(schedule);
    let me = cx.user.id;
    let shift = resolved.shift(cx.now);
    ScheduleCard {
        id: schedule.id,
        name: schedule.name.to_string(),
        now: shift.map(|shift| (cx.person(shift.on_call.user), until(cx, shift.span.end))),
        end: shift.map(|shift| shift.span.end).filter(|end| *end < TIME_MAX).map(Timestamp::to_iso),
        is_own_shift: shift.is_some_and(|shift| shift.on_call.user == me),
        has_own_shifts: schedule.includes_user(me, cx.now),
        may_override: authorize_shifts(view.state, cx.cx.principal(), schedule.id, |_| false).is_ok(),
        chart: Entries::new(cx, schedule, range).map(|entries| {
            (Timeline::compact(&entries), Agenda::for_schedule(cx, view, schedule, range).folded_after(0))
        }),
    }
}

pub(crate) fn until(cx: &AppContext, end: Timestamp) -> String {
    if end < TIME_MAX { format!("until {}", cx.time(end)) } else { "until further notice".to_owned() }
}

pub(crate) fn span_text(cx: &AppContext, span: Span) -> String {
    let zone = &cx.reader.zone;
    if span.end < TIME_MAX && (span.start > cx.now || zone.is_whole_days(span.start, span.end)) {
        return zone.format_range(span.start, span.end, cx.now);
    }
    let start = if span.start <= cx.now { "now".to_owned() } else { zone.format_dated(span.start, cx.now) };
    format!("from {start} {}", until(cx, span.end))
}

/// The user's current and upcoming shifts, each as (title, subtitle).
#[derive(Default)]
pub(crate) struct OwnShifts {
    pub(crate) now: Vec<(String, String)>,
    pub(crate) next: Vec<(String, String)>,
    /// The status to show if `now` is empty, such as `Off call; next Mon 09:00`.
    pub(crate) off_call: String,
    pub(crate) backup: Vec<String>,
}

pub(crate) fn own_shifts(cx: &AppContext, overview: &Overview) -> OwnShifts {
    let mut own = OwnShifts::default();
    for shift in &overview.current_shifts {
        let mut text = until(cx, parse_span(&shift.start, shift.end.as_deref()).end);
        if shift.end.is_some() {
            // Include the time zone, because the device's zone may differ from the one in the user's profile.
            text += &format!(" ({})", cx.reader.zone.label(cx.now));
            text += &format!(", then {}", shift.next_user.as_ref().map_or("nobody", |user| user.name()));
        }
        own.now.push((shift.schedule.name().to_owned(), text));
    }
    for direct in &overview.direct_levels {
        let policy = direct.escalation_policy.name();
        if direct.is_backup() {
            own.backup.push(format!("Backup at level {} of {policy}", direct.level));
        } else {
            own.now.push((policy.to_owned(), "at all times, at level 1".to_owned()));
        }
    }
    own.now.truncate(LISTED_MAX);
    own.backup.truncate(LISTED_MAX);
    own.off_call = match overview.next_shifts.first().and_then(|shift| Timestamp::parse(&shift.start)) {
        Some(start) => format!("Off call; next {}", cx.reader.zone.format_upcoming(start, cx.now)),
        None => "Off call".to_owned(),
    };
    for shift in overview.next_shifts.iter().take(LISTED_MAX) {
        let span = parse_span(&shift.start, shift.end.as_deref());
        own.next.push((shift.schedule.name().to_owned(), span_text(cx, span)));
    }
    own
}

/// Parses times from the REST API. A span without an end lasts forever.
pub(crate) fn parse_span(start: &str, end: Option<&str>) -> Span {
    Span {
        start: Timestamp::parse(start).unwrap_or(Timestamp::EPOCH),
        end: end.map_or(TIME_MAX, |end| Timestamp::parse(end).unwrap_or(TIME_MAX)),
    }
}

pub(crate) struct CoverRow {
    pub(crate) number: String,
    pub(crate) who: String,
    pub(crate) when: String,
    pub(crate) is_own: bool,
}

/// Returns the open cover requests that the user has sent or received.
pub(crate) fn covers(cx: &AppContext, overview: &Overview) -> Vec<CoverRow> {
    let rows = overview.cover_requests.iter().filter_map(|request| {
        let shifts = &request.shifts;
        let whole = parse_span(&shifts.first()?.start, Some(&shifts.last()?.end));
        let count = if shifts.len() > 1 { format!("{} shifts, ", shifts.len()) } else { String::new() };
        let note = pd_api::view::timeline_text::after_colon(&request.note);
        Some(CoverRow {
            number: request.id.clone(),
            who: format!("Cover for {} ({}){note}", request.user.name(), request.schedule.name()),
            when: count + &span_text(cx, whole),
            is_own: request.user.id == cx.user.id.as_str(),
        })
    });
    rows.collect()
}

/// Adds a sentence to the outcome that says who now covers each reassigned shift. Warns about shifts that nobody
/// covers.
fn report_moves(cx: &AppContext, mut outcome: Outcome, effect: &Effect) -> Outcome {
    let mut covered = Vec::new();
    let mut gaps = Vec::new();
    for change in &effect.moves {
        let when = span_text(cx, parse_span(&change.start, Some(&change.end)));
        let more = if change.more > 0 {
            format!(" (and {})", count_of(change.more, "later shift"))
        } else {
            String::new()
        };
        match &change.to {
            Some(user) => covered.push(format!("{user} for {} {when}{more}", change.schedule)),
            None => gaps.push(format!("{} {when}{more}", change.schedule)),
        }
    }
    if effect.moves.is_empty() {
        outcome = outcome.and("No shifts changed.");
    }
    if !covered.is_empty() {
        outcome = outcome.and(&format!("On call: {}.", name_some(&covered, MOVES_MAX)));
    }
    if !gaps.is_empty() {
        outcome = outcome.warn(&format!("Nobody is on call for {}.", name_some(&gaps, MOVES_MAX)));
    }
    for warning in &effect.warnings {
        outcome = outcome.warn(&format!("{warning}."));
    }
    outcome
}

impl Fields {
    fn schedule(&self) -> Result<ScheduleId, Error> {
        self.schedule.ok_or_else(|| Error::invalid("the form is missing a schedule; reload the page"))
    }

    /// Returns the span from the start of the first day to the end of the last, in the user's time zone.
    fn days(&self, cx: &AppContext) -> Result<Span, Error> {
        if self.first.is_empty() || self.last.is_empty() {
            return Err(Error::invalid("enter the first and last day"));
        }
        let parser = cx.time_parser();
        let typed = format!("{}..{}", self.first, self.last);
        match parser.range(&typed) {
            Ok((start, end)) => Ok(Span { start, end }),
            Err(_) if parser.reversed_range(&typed).is_some() => {
                Err(Error::invalid("the last day cannot be before the first day"))
            }
            Err(error) => Err(invalid_time(error)),
        }
    }
}

async fn take_over(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let end = form
        .hours
        .map_or(form.until.clone(), |hours| cx.now.plus(Duration::from_hours(hours.into())).to_iso());
    let new = OverrideCreate { start: cx.now.to_iso(), end, user: cx.user_reference() };
    let outcome = super::overrides::create(&cx, form.schedule()?, new).await?;
    Ok(cx.done(PATH, outcome))
}

async fn request_cover(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    cx.use_requested_zone()?;
    let within = match (form.from.as_str(), form.until.as_str()) {
        ("", "") => None,
        (from, until) if !from.is_empty() && !until.is_empty() => {
            let start = cx.time_parser().start(from).map_err(invalid_time)?;
            let end = cx.time_parser().end(until, start).map_err(invalid_time)?;
            if end <= start {
                return Err(Error::invalid("the end must be after the start"));
            }
            Some(Period { start: start.to_iso(), end: end.to_iso() })
        }
        _ => return Err(Error::invalid("enter both times, or leave both empty to cover your whole shift")),
    };
    let schedule = ReferenceInput::new(Kind::Schedule, form.schedule()?.as_str());
    let request = CoverCreate { schedule, user: None, within, ask: Vec::new(), note: form.note };
    let One(cover) = cx.call(endpoints::REQUEST_COVER.send(One(request))).await?;
    let candidates = Vec::from_iter(cover.notified_users().map(|user| user.name().to_owned()));
    let unreachable = Vec::from_iter(cover.unreachable_users.iter().map(|user| user.name().to_owned()));
    let mut outcome = Outcome::new(format!("Cover requested for {}.", count_of(cover.shifts.len(), "shift")));
    if cover.asked.is_empty() {
        outcome = outcome.warn("Nobody was available to ask.");
    } else if candidates.is_empty() {
        outcome = outcome.warn("Nobody was notified.");
    } else {
        outcome = outcome.and(&format!("Asking {}.", name_some(&candidates, LISTED_MAX)));
    }
    if !unreachable.is_empty() {
        outcome = outcome.warn(&format!(
            "Cannot notify {}: they need a low-urgency notification rule that this server can send to, or an admin \
             must configure the missing provider.",
            name_some(&unreachable, LISTED_MAX)
        ));
    }
    if let Some((first, last)) = cover.shifts.first().zip(cover.shifts.last()) {
        let when = span_text(&cx, parse_span(&first.start, Some(&last.end)));
        outcome = outcome.and(&format!("Period: {when} ({}).", cx.reader.zone.name()));
    }
    Ok(cx.done(PATH, outcome.and("You stay on call until someone accepts.")))
}

/// Accepts a colleague's cover request, or withdraws the user's own.
async fn accept_or_withdraw_cover(
    cx: AppContext,
    Path(number): Path<u32>,
    Form(form): Form<Fields>,
) -> ApiResult {
    let is_own =
        cx.cx.state.cover_requests.get(&number).is_some_and(|request| request.offer.user == cx.user.id);
    if is_own {
        let One(cover) = cx.call(endpoints::WITHDRAW_COVER.call_at(&number.to_string())).await?;
        let text = format!("Withdrew your cover request for {}.", cover.schedule.name());
        return Ok(cx.done(&form.back, Outcome::new(text)));
    }
    let One(effect) = cx.call(endpoints::ACCEPT_COVER.call_at(&number.to_string())).await?;
    Ok(cx.done(&form.back, report_moves(&cx, Outcome::new("Cover request accepted."), &effect)))
}

#[derive(Template)]
#[template(path = "away.html")]
struct TimeOffPreview {
    frame: Frame,
    form: Fields,
    when: String,
    /// Who covers each affected shift, and when.
    moves: Vec<(String, String)>,
    warnings: Vec<String>,
}

fn time_off_call(cx: &AppContext, span: Span) -> Call<One<Effect>> {
    let absence = Absence { start: span.start.to_iso(), end: span.end.to_iso() };
    endpoints::ADD_TIME_OFF.send_to(cx.user.id.as_str(), One(absence))
}

async fn preview_time_off(cx: AppContext, Query(form): Query<Fields>) -> ApiResult {
    let span = form.days(&cx)?;
    let One(effect) = cx.call(time_off_call(&cx, span).with(DRY_RUN, true)).await?;
    let moves = effect.moves.iter().map(|change| {
        let more = if change.more > 0 { format!(", and {} more", change.more) } else { String::new() };
        let when = span_text(&cx, parse_span(&change.start, Some(&change.end))) + &more;
        (format!("{} in {}", change.to.as_deref().unwrap_or("Nobody"), change.schedule), when)
    });
    let frame = cx.frame(ON_CALL, "");
    let when = span_text(&cx, span);
    frame::show(&TimeOffPreview { frame, form, when, moves: moves.collect(), warnings: effect.warnings })
}

async fn create_time_off(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let One(effect) = cx.call(time_off_call(&cx, form.days(&cx)?)).await?;
    let text = if effect.unchanged { "You already have that time off." } else { "Time off added." };
    Ok(cx.done(PATH, report_moves(&cx, Outcome::new(text), &effect)))
}

async fn cancel_time_off(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let cancel = endpoints::CANCEL_TIME_OFF.call_at(cx.user.id.as_str());
    let One(effect) = cx.call(cancel.with(SINCE, form.from).with(UNTIL, form.until)).await?;
    if effect.unchanged {
        return Err(Error::conflict(effect.warnings.join("; ") + "; remove the time off in that calendar"));
    }
    Ok(cx.done(PATH, report_moves(&cx, Outcome::new("Time off canceled."), &effect)))
}
