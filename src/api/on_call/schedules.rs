//! `/schedules`

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::decide::preview_schedule as try_out;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::schedule::changes::{LayerFields, ScheduleChange};
use pd_domain::on_call::schedule::{Restriction, Schedule};
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, One, Paged};
use pd_wire::rest::schedule::{self as wire, LayerUpdate, ScheduleUpdate};
use pd_wire::rest::user::User;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{contains, id_of, ids_of, time_zone};
use crate::rest::listing::{Order, TeamFilter, list_page};
use crate::rest::query::Query;
use crate::rest::ranges::{check_cost, check_length, parse_time};
use crate::rest::resource::{Editable, Resource, create, delete, update};
use crate::routes::Routes;
use crate::view::{RenderOptions, View};

/// The length of the time range when a request gives only one of `since` and `until`.
const RANGE_DEFAULT: Duration = Duration::from_secs(14 * 24 * 60 * 60);
/// How far ahead to search for a user's next shift.
const NEXT_SHIFT_WITHIN: Duration = Duration::from_secs(180 * 24 * 60 * 60);

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_SCHEDULES, list)
        .add(endpoints::CREATE_SCHEDULE, create::<Schedule>)
        .add(endpoints::PREVIEW_SCHEDULE, preview)
        .add(endpoints::GET_SCHEDULE, get)
        .add(endpoints::UPDATE_SCHEDULE, update::<Schedule>)
        .add(endpoints::DELETE_SCHEDULE, delete::<Schedule>)
        .add(endpoints::LIST_SCHEDULE_USERS, users)
}

impl Resource for Schedule {
    type Shown = wire::Schedule;
    const DELETE: fn(ScheduleId) -> Operation = |id| Operation::DeleteSchedule { id };

    /// Renders the schedule from `since` to `until`.
    fn show(&self, view: &View<'_>) -> Result<wire::Schedule, Error> {
        Ok(view.schedule_rendered(self, &rendering(view.query, view.state, self)?))
    }
}

impl Editable for Schedule {
    type Body = ScheduleUpdate;

    fn edit(_: &RequestContext, old: Option<&Self>, body: ScheduleUpdate) -> Result<Operation, Error> {
        let change = Box::new(change(old, body)?);
        Ok(match old {
            Some(old) => Operation::UpdateSchedule { id: old.id, change },
            None => Operation::CreateSchedule(change),
        })
    }
}

fn rendering(query: &Query, state: &State, schedule: &Schedule) -> Result<RenderOptions, Error> {
    let range = range(query)?;
    check_cost(range.map_or(0, |range| state.render_cost(schedule.id, range)))?;
    Ok(RenderOptions {
        range,
        overflow: query.flag("overflow")? || range.is_some_and(is_instant),
        zone: query.zone()?.unwrap_or_else(|| Zone::named_or_utc(&schedule.time_zone)),
    })
}

/// Parses the `since` and `until` parameters. Returns `None` if neither is given.
fn range(query: &Query) -> Result<Option<Span>, Error> {
    let (start, end) = match (query.time("since")?, query.time("until")?) {
        (None, None) => return Ok(None),
        (Some(since), None) => (since, since.plus(RANGE_DEFAULT)),
        (None, Some(until)) => (until.minus(RANGE_DEFAULT), until),
        (Some(since), Some(until)) => (since, until),
    };
    check_range(Span { start, end }).map(Some)
}

/// Whether a range is a single point in time, at the one-second resolution of responses. A point-in-time query
/// returns the whole shift instead of clipping it to the range.
pub(crate) fn is_instant(range: Span) -> bool {
    range.start.whole_second() == range.end.whole_second()
}

/// Validates the length of a range. A zero-length range is valid, and is widened to one millisecond.
pub(crate) fn check_range(range: Span) -> Result<Span, Error> {
    check_length(range)?;
    let instant = range.start == range.end;
    Ok(if instant { Span { end: range.start.plus(Duration::from_millis(1)), ..range } } else { range })
}

/// Lists schedules. If `include[]` asks for layers or the final schedule, they are rendered from `since` to
/// `until`.
async fn list(cx: RequestContext) -> ApiResult<Paged<wire::Schedule>> {
    let query = cx.query.get("query").unwrap_or("");
    let teams = TeamFilter::parse(&cx.query, &cx.state)?;
    let filter = |schedule: &Schedule| teams.matches(schedule.id) && contains(&schedule.name, query);
    let order = Order::parse(&cx.query, Order::Name)?;
    let (schedules, page) = list_page(&cx.state.schedules, order, cx.query.page()?, Some(&filter));
    let view = cx.view()?;
    let layers = cx.query.includes("schedule_layers") || cx.query.includes("final_schedule");
    if let Some(range) = range(&cx.query)?.filter(|_| layers) {
        check_cost(schedules.iter().map(|schedule| cx.state.render_cost(schedule.id, range)).sum())?;
    }
    let shown = schedules
        .into_iter()
        .map(|schedule| if layers { schedule.show(&view) } else { Ok(view.schedule(schedule)) });
    Ok(Paged::new(shown.collect::<Result<_, Error>>()?, page))
}

/// Returns the schedule rendered from `since` to `until`, and optionally a user's next shift.
async fn get(cx: RequestContext, id: String) -> ApiResult<One<wire::Schedule>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let options = rendering(&cx.query, &cx.state, &schedule)?;
    let mut shown = cx.view()?.schedule_rendered(&schedule, &options);
    let user = cx.query.parse_all::<UserId>("include_next_oncall_for_user", "a user ID")?.pop();
    if let Some(user) = user {
        shown.next_oncall_for_user = next_shift(&cx, &schedule, user, &options).await?;
    }
    Ok(One(shown))
}

/// Returns the user's current or next shift.
async fn next_shift(
    cx: &RequestContext,
    schedule: &Schedule,
    user: UserId,
    options: &RenderOptions,
) -> Result<Option<wire::Entry>, Error> {
    let now = cx.deps().clock.now();
    for range in steps(Span { start: now, end: now.plus(NEXT_SHIFT_WITHIN) }) {
        tokio::task::yield_now().await;
        let resolved = cx.state.resolve_schedule(schedule);
        if let Some(first) = resolved.shifts(range).iter().find(|shift| shift.on_call.user == user) {
            let whole = resolved.shift(first.span.start);
            let view = cx.view()?;
            return Ok(whole.map(|shift| view.entry((shift.span.start, shift.span.end), user, &options.zone)));
        }
    }
    Ok(None)
}

/// Splits a range into chunks, so that a search can yield to other requests between them.
fn steps(range: Span) -> impl Iterator<Item = Span> {
    let starts = std::iter::successors(Some(range.start), |start| Some(start.plus(RANGE_DEFAULT)));
    starts
        .take_while(move |start| *start < range.end)
        .map(move |start| Span { start, end: start.plus(RANGE_DEFAULT).min(range.end) })
}

/// Renders a schedule without storing it. Given the ID of an existing schedule, previews a change to that schedule.
async fn preview(cx: RequestContext, One(new): One<ScheduleUpdate>) -> ApiResult<One<wire::Schedule>> {
    let known = new.id.as_deref().and_then(|id| cx.object::<Schedule>(id).ok());
    let mut new = change(known.as_deref(), new)?;
    if known.is_none() {
        new.name.get_or_insert_with(|| "Preview".into());
    }
    let now = cx.deps().clock.now();
    let result = try_out(&cx.state, known.map(|known| known.id), &new, now);
    let (state, schedule) = result.map_err(|rejection| Error::rejected(rejection, None))?;
    Ok(One(schedule.show(&View { state: &state, ..cx.view()? })?))
}

/// Lists the users who are on call between `since` and `until`, or right now if there is no range.
async fn users(cx: RequestContext, id: String) -> ApiResult<Many<User>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let resolve = || cx.state.resolve_schedule(&schedule);
    let mut user_ids = BTreeSet::new();
    match range(&cx.query)? {
        Some(range) => {
            for step in steps(range) {
                user_ids.extend(resolve().shifts(step).iter().map(|shift| shift.on_call.user));
                tokio::task::yield_now().await;
            }
        }
        None => user_ids.extend(resolve().on_call(cx.deps().clock.now()).map(|on_call| on_call.user)),
    }
    let view = cx.view()?;
    let known = user_ids.iter().filter_map(|id| cx.state.users.get(id));
    Ok(Many(known.map(|user| view.user(user)).collect()))
}

fn change(old: Option<&Schedule>, update: ScheduleUpdate) -> Result<ScheduleChange, Error> {
    let zone_name = update.time_zone.as_deref().or(old.map(|old| &*old.time_zone)).unwrap_or("UTC");
    let zone = Zone::named_or_utc(&time_zone("schedule.time_zone", zone_name)?);
    let layers = update.schedule_layers.map(|layers| {
        let layers = layers.into_iter().enumerate();
        layers
            .map(|(n, layer_update)| layer(&zone, &format!("schedule.schedule_layers[{n}]"), layer_update))
            .collect()
    });
    Ok(ScheduleChange {
        name: update.name.map(Into::into),
        description: update.description.map(|text| text.map(Into::into)),
        time_zone: update.time_zone.map(|_| zone.name().into()),
        layers: layers.transpose()?,
        teams: update.teams.map(|teams| ids_of("schedule.teams", teams.iter())).transpose()?,
    })
}

fn layer(zone: &Zone, path: &str, layer: LayerUpdate) -> Result<LayerFields, Error> {
    let named = |name: String| time_zone(&format!("{path}.time_zone"), &name);
    let layer_zone = layer.time_zone.map(|name| name.map(named).transpose()).transpose()?;
    let zone = &layer_zone.clone().flatten().map_or_else(|| zone.clone(), |name| Zone::named_or_utc(&name));
    let users = layer.users.iter().enumerate();
    let start = parse_time(zone, &format!("{path}.start"), &layer.start)?;
    let first = layer.rotation_virtual_start.as_deref();
    let first = first.map(|text| parse_time(zone, &format!("{path}.rotation_virtual_start"), text));
    let restrictions = layer.restrictions.unwrap_or_default();
    let restrictions = restrictions.iter().enumerate();
    Ok(LayerFields {
        // If the ID does not belong to one of this schedule's layers, it is ignored when the change is applied.
        id: layer.id.as_deref().and_then(|id| id.parse().ok()),
        name: layer.name.map(Into::into),
        start,
        end: layer.end.as_deref().map(|text| parse_time(zone, &format!("{path}.end"), text)).transpose()?,
        users: users
            .map(|(n, member)| id_of(&format!("{path}.users[{n}].user"), &member.user))
            .collect::<Result<_, _>>()?,
        rotation_virtual_start: first.transpose()?.unwrap_or(start),
        working_days: layer.working_days,
        time_zone: layer_zone,
        turn: Duration::from_secs(layer.rotation_turn_length_seconds),
        restrictions: restrictions
            .map(|(n, input)| restriction(&format!("{path}.restrictions[{n}]"), input))
            .collect::<Result<_, _>>()?,
    })
}

fn restriction(path: &str, restriction: &wire::Restriction) -> Result<Restriction, Error> {
    let text = &restriction.start_time_of_day;
    let invalid = || {
        Error::invalid(format!(
            "{path}.start_time_of_day: `{text}` is not a valid time; expected a value like 09:00:00"
        ))
    };
    let time: jiff::civil::Time = text.parse().map_err(|_| invalid())?;
    let day_of_week = match (restriction.kind.as_str(), restriction.start_day_of_week) {
        ("daily_restriction", _) => None,
        ("weekly_restriction", Some(day)) => Some(day),
        ("weekly_restriction", None) => {
            return Err(Error::invalid(format!("{path}.start_day_of_week: required (1 is Monday)")));
        }
        (other, _) => {
            return Err(Error::invalid(format!(
                "{path}.type: `{other}` is not one of daily_restriction, weekly_restriction"
            )));
        }
    };
    let part = |number: i8| u32::from(number.unsigned_abs());
    Ok(Restriction {
        day_of_week,
        start_seconds: part(time.hour()) * 3600 + part(time.minute()) * 60 + part(time.second()),
        duration_seconds: restriction.duration_seconds,
    })
}
