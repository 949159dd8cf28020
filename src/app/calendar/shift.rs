//! `/app/on_call/shift`: one shift or gap, with forms to override it, swap it, request cover or remove its override.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Form;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::text::some_of;
use pd_base::time::Timestamp;
use pd_domain::access::Access::{Observe, Respond};
use pd_domain::on_call::schedule::{OnCallSource, Override, Schedule, TIME_MAX, gaps, join_by_user};
use pd_domain::query::access::authorization::authorize_shifts;
use pd_domain::span::Span;
use pd_wire::endpoints;
use serde::Deserialize;

use super::{COST_MAX, swap};
use crate::context::AppContext;
use crate::frame::{self, Frame, ON_CALL, query};
use crate::on_call::span_text;
use crate::outcome::Outcome;
use crate::picker::{PEOPLE, Suggestions};

const PATH: &str = "/app/on_call/shift";
/// The length that the forms suggest for a gap or shift without an end.
const OPEN_ENDED_LENGTH: Duration = Duration::from_hours(7 * 24);
const NAMED_MAX: usize = 3;

pub(super) fn routes() -> Routes {
    Routes::default().get(PATH, Observe, show).post("/app/on_call/remove_override", Respond, remove_override)
}

pub(super) fn href(cx: &AppContext, schedule: &Schedule, at: Timestamp) -> String {
    format!("{}{PATH}{}", cx.browser.root(), shift_query(cx, schedule, at))
}

pub(super) fn shift_query(cx: &AppContext, schedule: &Schedule, at: Timestamp) -> String {
    query(&[("schedule", schedule.id.as_str()), ("zone", cx.reader.zone.name()), ("at", &at.to_iso_millis())])
}

/// Reads the schedule and the time from a [`shift_query`].
pub(super) fn selection(cx: &mut AppContext) -> Result<(Arc<Schedule>, Timestamp), Error> {
    cx.use_requested_zone()?;
    let schedule = cx.cx.object::<Schedule>(cx.cx.query.get("schedule").unwrap_or_default())?;
    let at = cx.cx.query.get("at").and_then(Timestamp::parse).unwrap_or(cx.now).clamp(cx.now, TIME_MAX);
    if cx.cx.state.render_cost(schedule.id, Span { start: at, end: at.plus(OPEN_ENDED_LENGTH) }) > COST_MAX {
        return Err(Error::invalid("this schedule has too many shifts to display"));
    }
    Ok((schedule, at))
}

#[derive(Template)]
#[template(path = "shift.html")]
struct ShiftPage {
    frame: Frame,
    schedule: Arc<Schedule>,
    calendar: String,
    query: String,
    who: Option<String>,
    when: String,
    /// The shift's start and end for a date and time field. The start is empty if it has passed.
    from: String,
    until: String,
    /// Like `from`, but the current time if the start has passed.
    cover_from: String,
    span: Span,
    /// The ID of the override that this shift is part of, and what removing it would do.
    from_override: Option<(String, Outcome)>,
    is_own: bool,
    may_change: bool,
    swaps: Vec<swap::Candidate>,
    people: Suggestions,
}

async fn show(mut cx: AppContext) -> ApiResult {
    let (schedule, at) = selection(&mut cx)?;
    let view = cx.cx.view()?;
    let resolved = view.state.resolve_schedule(&schedule);
    let week = Span { start: at, end: at.plus(OPEN_ENDED_LENGTH) };
    let shift = resolved.shift(at);
    let whole = match shift {
        Some(shift) => shift.span,
        None => gaps(&resolved.shifts(week), week).first().copied().unwrap_or(week),
    };
    let span = if whole.end < TIME_MAX { whole } else { week };
    let on_call = shift.map(|shift| shift.on_call);
    let is_own = on_call.is_some_and(|on_call| on_call.user == cx.user.id);
    let is_source =
        |entry: &&Override| on_call.is_some_and(|on_call| on_call.by == OnCallSource::Override(entry.id));
    let field = |at: Timestamp| cx.reader.zone.civil(at).strftime("%Y-%m-%dT%H:%M").to_string();
    frame::show(&ShiftPage {
        frame: cx.frame(ON_CALL, ""),
        calendar: super::path(&cx, &schedule, week),
        query: shift_query(&cx, &schedule, at),
        who: on_call.map(|on_call| cx.person(on_call.user)),
        when: span_text(&cx, whole),
        from: if span.start > cx.now { field(span.start) } else { String::new() },
        until: field(span.end),
        cover_from: field(span.start.max(cx.now)),
        span: Span { start: span.start.max(cx.now), ..span },
        from_override: schedule.overrides.iter().find(is_source).map(|entry| {
            let period = Outcome::new(format!("This removes it {}.", span_text(&cx, entry.span())));
            (entry.id.to_string(), without_override(&cx, &view, &schedule, entry, period))
        }),
        is_own,
        may_change: authorize_shifts(view.state, cx.cx.principal(), schedule.id, |_| is_own).is_ok(),
        swaps: shift.map(|shift| swap::candidates(&cx, &view, &schedule, shift)).unwrap_or_default(),
        people: PEOPLE.responders(&cx),
        schedule: Arc::clone(&schedule),
    })
}

#[derive(Deserialize)]
struct Removal {
    id: String,
}

async fn remove_override(mut cx: AppContext, Form(form): Form<Removal>) -> ApiResult {
    let (schedule, at) = selection(&mut cx)?;
    let removed = schedule.overrides.iter().find(|entry| entry.id.as_str() == form.id && entry.end > cx.now);
    let removed =
        removed.ok_or_else(|| Error::conflict("this override has already ended or been removed"))?;
    cx.send(endpoints::DELETE_OVERRIDE.call_at((schedule.id.as_str(), form.id.as_str()))).await?;
    let view = cx.cx.view()?;
    let outcome = without_override(&cx, &view, &schedule, removed, Outcome::new("Override removed."));
    Ok(cx.done(&super::path(&cx, &schedule, Span { start: at, ..removed.span() }), outcome))
}

/// Adds who is on call without this override to a message, and warns if nobody is.
fn without_override(
    cx: &AppContext,
    view: &View<'_>,
    schedule: &Schedule,
    removed: &Override,
    mut message: Outcome,
) -> Outcome {
    let freed = Span { start: removed.start.max(cx.now), end: removed.end };
    if view.state.render_cost(schedule.id, freed) > COST_MAX {
        return message;
    }
    let mut remaining = schedule.clone();
    remaining.overrides.retain(|entry| entry.id != removed.id);
    let shifts = view.state.resolve_schedule(&remaining).shifts(freed);
    let names = some_of(join_by_user(&shifts).into_iter().map(|(_, user)| cx.person(user)), NAMED_MAX);
    if !names.is_empty() {
        message = message.and(&format!("On call instead: {names}."));
    }
    match gaps(&shifts, freed).first() {
        Some(gap) => message.warn(&format!("Without it, nobody is on call {}.", span_text(cx, *gap))),
        None => message,
    }
}
