//! `/schedules/{id}/overrides`

use std::time::Duration;

use axum::extract::Path;
use http::StatusCode;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::access::Access::{Configure, Observe, Respond};
use pd_domain::command::Operation;
use pd_domain::id::{OverrideId, UserId};
use pd_domain::schedule::changes::NewOverride;
use pd_domain::schedule::{Schedule, Span, clip};
use pd_domain::user::User;
use pd_wire::rest::analysis::Period;
use pd_wire::rest::envelope::One;
use pd_wire::rest::schedule as wire;
use pd_wire::rest::schedule::{OverrideCreate, OverrideOutcome, OverridesCreate};

use super::schedules::{check_cost, check_range, is_instant, parse_time};
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::{id_in_path, id_of};
use crate::rest::reply;
use crate::routes::Routes;

/// Maximum number of overrides in one request.
const OVERRIDES_MAX: usize = 100;
/// How far ahead a turn is searched.
pub(crate) const TURN_WITHIN: Duration = Duration::from_hours(90 * 24);

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/schedules/{id}/overrides", Observe, list)
        .post("/schedules/{id}/overrides", Respond, create)
        // Additions of `pd`.
        .post("/schedules/{id}/swaps", Respond, swap)
        .get("/schedules/{id}/turn", Observe, turn)
        .computes()
        .delete("/schedules/{id}/overrides/{override_id}", Respond, delete)
}

/// Those in the range, which is required; they are cut to it unless `overflow`.
async fn list(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let schedule = cx.object::<Schedule>(&id)?;
    let needed = |name: &str| {
        cx.query.time(name)?.ok_or_else(|| Error::invalid(format!("{name}: missing, give since and until")))
    };
    let range = check_range(Span { start: needed("since")?, end: needed("until")? })?;
    let overflow = cx.query.flag("overflow")? || is_instant(range);
    let editable = cx.query.flag("editable")?;
    let zone = cx.query.zone()?.unwrap_or_else(|| Zone::named_or_utc(&schedule.time_zone));
    let now = cx.deps().clock.now();
    let view = cx.view()?;
    let mut found: Vec<_> = schedule
        .overrides
        .iter()
        .filter(|entry| !editable || entry.end > now)
        .filter_map(|entry| {
            let whole = Span { start: entry.start, end: entry.end };
            let cut = clip(whole, range)?;
            Some((entry, if overflow { whole } else { cut }))
        })
        .collect();
    found.sort_by_key(|(entry, _)| (entry.start, entry.id));
    reply::many(found.into_iter().map(|(entry, span)| view.override_entry(entry, span, &zone)).collect())
}

/// Creates one, or several.
async fn create(mut cx: RequestContext, Path(id): Path<String>, Body(new): Body<OverridesCreate>) -> Reply {
    let schedule = cx.object::<Schedule>(&id)?;
    match new {
        OverridesCreate { one: Some(new), many: None } => {
            reply::created(create_one(&mut cx, &schedule, "override", &new).await?)
        }
        OverridesCreate { one: None, many: Some(new) } => create_many(cx, &schedule, &new).await,
        OverridesCreate { .. } => {
            Err(Error::invalid("the body: give either `override` or a list of `overrides`"))
        }
    }
}

/// Each override succeeds or fails by itself, as in PagerDuty.
async fn create_many(mut cx: RequestContext, schedule: &Schedule, new: &[OverrideCreate]) -> Reply {
    if new.len() > OVERRIDES_MAX {
        let given = new.len();
        return Err(Error::invalid(format!(
            "overrides: {given} at once, at most {OVERRIDES_MAX} are allowed"
        )));
    }
    if cx.has_idempotency_key() && new.len() > 1 {
        return Err(Error::invalid("Idempotency-Key: one key stands for one override, not for several"));
    }
    let mut outcomes = Vec::with_capacity(new.len());
    for (index, new) in new.iter().enumerate() {
        outcomes.push(match create_one(&mut cx, schedule, &format!("overrides[{index}]"), new).await {
            Ok(made) => OverrideOutcome { status: 201, made: Some(made), errors: None },
            Err(error) if error.is_invalid() => {
                OverrideOutcome { status: 400, made: None, errors: Some(error.into_errors()) }
            }
            Err(error) => return Err(error),
        });
    }
    Ok(reply::json(StatusCode::CREATED, &outcomes))
}

async fn create_one(
    cx: &mut RequestContext,
    schedule: &Schedule,
    path: &str,
    new: &OverrideCreate,
) -> Result<wire::Override, Error> {
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let new = parse(&zone, path, new)?;
    let ask = if cx.query.flag("imported")? && cx.access() >= Configure {
        Operation::ImportOverride { schedule: schedule.id, new }
    } else {
        Operation::CreateOverride { schedule: schedule.id, new }
    };
    let id = cx.submit_new(ask, None, "override").await?;
    let schedule = cx.object::<Schedule>(&schedule.id.to_string())?;
    let made = schedule.overrides.iter().find(|entry| entry.id == OverrideId::from(id));
    let made = made.ok_or_else(|| Error::unknown_id("override", id.as_str()))?;
    Ok(cx.view()?.override_entry(made, Span { start: made.start, end: made.end }, &zone))
}

/// 204; one that has begun is ended: 200 with the shortened override
async fn delete(mut cx: RequestContext, Path((id, entry)): Path<(String, String)>) -> Reply {
    let schedule = cx.object::<Schedule>(&id)?;
    let key: OverrideId = id_in_path("override", &entry)?;
    cx.submit(Operation::DeleteOverride { schedule: schedule.id, id: key }, Some(&entry)).await?;
    let schedule = cx.object::<Schedule>(&id)?;
    let zone = Zone::named_or_utc(&schedule.time_zone);
    match schedule.overrides.iter().find(|entry| entry.id == key) {
        None => reply::no_content(),
        Some(left) => {
            let shown = cx.view()?.override_entry(left, Span { start: left.start, end: left.end }, &zone);
            Ok(reply::json(StatusCode::OK, &One(shown)))
        }
    }
}

fn parse(zone: &Zone, path: &str, new: &OverrideCreate) -> Result<NewOverride, Error> {
    Ok(NewOverride {
        user: id_of(&format!("{path}.user"), &new.user)?,
        start: parse_time(zone, &format!("{path}.start"), &new.start)?,
        end: parse_time(zone, &format!("{path}.end"), &new.end)?,
    })
}

/// Creates all overrides, or none.
async fn swap(mut cx: RequestContext, Path(id): Path<String>, Body(new): Body<OverridesCreate>) -> Reply {
    let schedule = cx.object::<Schedule>(&id)?;
    let Some(all) = new.many.filter(|all| (2..=OVERRIDES_MAX).contains(&all.len())) else {
        return Err(Error::invalid(format!("overrides: expected 2 to {OVERRIDES_MAX}")));
    };
    let (zone, schedule) = (Zone::named_or_utc(&schedule.time_zone), schedule.id);
    let all = all.iter().enumerate().map(|(index, new)| parse(&zone, &format!("overrides[{index}]"), new));
    let operation = match all.collect::<Result<Vec<_>, _>>()?.try_into() {
        Ok(overrides) => Operation::SwapShifts { schedule, overrides },
        Err(overrides) => Operation::SwapTurns { schedule, overrides },
    };
    cx.submit(operation, None).await?;
    reply::no_content()
}

/// What is still to come of the turn of the user `user_id` at the time `at`, or of their next.
async fn turn(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let schedule = cx.object::<Schedule>(&id)?;
    let user = cx.object::<User>(cx.query.get("user_id").unwrap_or_default())?;
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let period = |span: Span| Period { start: zone.to_iso(span.start), end: zone.to_iso(span.end) };
    reply::many(
        remaining_turn(&cx, &schedule, user.id, cx.query.time("at")?)?.into_iter().map(period).collect(),
    )
}

pub(crate) fn remaining_turn(
    cx: &RequestContext,
    schedule: &Schedule,
    user: UserId,
    at: Option<Timestamp>,
) -> Result<Vec<Span>, Error> {
    let ahead = Span { start: cx.deps().clock.now().whole_second(), ..Span::ALWAYS };
    let start = ahead.start.max(at.unwrap_or(ahead.start));
    let range = Span { start, end: start.plus(TURN_WITHIN) };
    check_cost(schedule.cost(range))?;
    let turn = cx.state.resolve_schedule(schedule).turn_of(user, range);
    Ok(turn.into_iter().filter_map(|span| clip(span, ahead)).collect())
}
