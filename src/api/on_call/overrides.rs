//! `/schedules/{id}/overrides`

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::access::Access::Configure;
use pd_domain::command::Operation;
use pd_domain::id::{OverrideId, UserId};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::on_call::schedule::changes::NewOverride;
use pd_domain::span::{Span, clip};
use pd_domain::user::User;
use pd_wire::endpoint::Ids;
use pd_wire::endpoints;
use pd_wire::rest::analysis::Period;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::schedule::{
    self as wire, OverrideCreate, OverrideOutcome, OverridesCreate, OverridesCreated,
};
use pd_wire::rest::shifts::Effect;

use super::schedules::{check_range, is_instant};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_in_path, id_of};
use crate::rest::ranges::{check_cost, parse_time};
use crate::routes::Routes;

/// Maximum number of overrides in one request.
const OVERRIDES_MAX: usize = 100;
/// How far ahead to search for a user's next shift.
pub(crate) const SHIFT_LOOKAHEAD: Duration = Duration::from_hours(90 * 24);

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_OVERRIDES, list)
        .add(endpoints::CREATE_OVERRIDES, create)
        .add(endpoints::SWAP_SHIFTS, swap)
        .add(endpoints::PREVIEW_OVERRIDES, preview)
        .add(endpoints::GET_NEXT_SHIFT, next_shift)
        .add(endpoints::DELETE_OVERRIDE, delete)
}

/// Lists the overrides between `since` and `until`, which are both required. Overrides are clipped to that range
/// unless `overflow` is set.
async fn list(cx: RequestContext, id: String) -> ApiResult<Many<wire::Override>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let required_time = |name: &str| {
        cx.query
            .time(name)?
            .ok_or_else(|| Error::invalid(format!("{name}: missing; both `since` and `until` are required")))
    };
    let range = check_range(Span { start: required_time("since")?, end: required_time("until")? })?;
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
            let clipped = clip(whole, range)?;
            Some((entry, if overflow { whole } else { clipped }))
        })
        .collect();
    found.sort_by_key(|(entry, _)| (entry.start, entry.id));
    Ok(Many(found.into_iter().map(|(entry, span)| view.override_entry(entry, span, &zone)).collect()))
}

/// Creates one or more overrides.
async fn create(
    mut cx: RequestContext,
    id: String,
    new: OverridesCreate,
) -> ApiResult<wire::OverridesCreated> {
    let schedule = cx.object::<Schedule>(&id)?;
    match new {
        OverridesCreate { one: Some(new), many: None } => {
            let created = create_one(&mut cx, &schedule, "override", &new).await?;
            Ok(OverridesCreated::One(Box::new(One(created))))
        }
        OverridesCreate { one: None, many: Some(new) } => create_many(cx, &schedule, &new).await,
        OverridesCreate { .. } => {
            Err(Error::invalid("request body: expected either `override` or a list of `overrides`"))
        }
    }
}

/// Creates several overrides. Each succeeds or fails independently, as in PagerDuty.
async fn create_many(
    mut cx: RequestContext,
    schedule: &Schedule,
    new: &[OverrideCreate],
) -> ApiResult<OverridesCreated> {
    if new.len() > OVERRIDES_MAX {
        let count = new.len();
        return Err(Error::invalid(format!(
            "overrides: got {count}, but at most {OVERRIDES_MAX} are allowed per request"
        )));
    }
    if cx.has_idempotency_key() && new.len() > 1 {
        return Err(Error::invalid("Idempotency-Key: cannot be used when creating multiple overrides"));
    }
    let mut outcomes = Vec::with_capacity(new.len());
    for (index, new) in new.iter().enumerate() {
        outcomes.push(match create_one(&mut cx, schedule, &format!("overrides[{index}]"), new).await {
            Ok(created) => OverrideOutcome { status: 201, made: Some(created), errors: None },
            Err(error) if error.is_invalid() => {
                let errors = error.into_errors();
                cx.note_partial_failure(format!(
                    "override {} would be rejected: {}",
                    index + 1,
                    errors.join("; ")
                ));
                OverrideOutcome { status: 400, made: None, errors: Some(errors) }
            }
            Err(error) => return Err(error),
        });
    }
    Ok(OverridesCreated::Many(outcomes))
}

async fn create_one(
    cx: &mut RequestContext,
    schedule: &Schedule,
    path: &str,
    new: &OverrideCreate,
) -> Result<wire::Override, Error> {
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let new = parse(&zone, path, new)?;
    let operation = if cx.query.flag("imported")? && cx.access() >= Configure {
        Operation::ImportOverride { schedule: schedule.id, new }
    } else {
        Operation::CreateOverride { schedule: schedule.id, new }
    };
    let id = cx.submit_new(operation, None, "override").await?;
    let schedule = cx.object::<Schedule>(&schedule.id.to_string())?;
    let created = schedule.overrides.iter().find(|entry| entry.id == OverrideId::from(id));
    let created = created.ok_or_else(|| Error::unknown_id("override", id.as_str()))?;
    Ok(cx.view()?.override_entry(created, Span { start: created.start, end: created.end }, &zone))
}

/// Deletes an override and responds with 204. An override that has already started is ended instead, and the
/// response is 200 with the shortened override.
async fn delete(mut cx: RequestContext, (id, entry): Ids) -> ApiResult<Option<One<wire::Override>>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let key: OverrideId = id_in_path("override", &entry)?;
    cx.submit(Operation::DeleteOverride { schedule: schedule.id, id: key }, Some(&entry)).await?;
    let schedule = cx.object::<Schedule>(&id)?;
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let Some(shortened) = schedule.overrides.iter().find(|entry| entry.id == key) else { return Ok(None) };
    Ok(Some(One(cx.view()?.override_entry(
        shortened,
        Span { start: shortened.start, end: shortened.end },
        &zone,
    ))))
}

fn parse(zone: &Zone, path: &str, new: &OverrideCreate) -> Result<NewOverride, Error> {
    Ok(NewOverride {
        user: id_of(&format!("{path}.user"), &new.user)?,
        start: parse_time(zone, &format!("{path}.start"), &new.start)?,
        end: parse_time(zone, &format!("{path}.end"), &new.end)?,
    })
}

/// Creates the overrides atomically.
async fn swap(mut cx: RequestContext, id: String, new: OverridesCreate) -> ApiResult<()> {
    let operation = swap_operation(&*cx.object::<Schedule>(&id)?, new)?;
    cx.submit(operation, None).await?;
    Ok(())
}

/// Previews the effect of a single `override`, or of a shift swap made up of several `overrides`.
async fn preview(cx: RequestContext, id: String, new: OverridesCreate) -> ApiResult<One<Effect>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let operation = match &new.one {
        Some(one) => {
            let new = parse(&Zone::named_or_utc(&schedule.time_zone), "override", one)?;
            Operation::CreateOverride { schedule: schedule.id, new }
        }
        None => swap_operation(&schedule, new)?,
    };
    Ok(One(cx.dry_run(operation)?.0))
}

fn swap_operation(schedule: &Schedule, new: OverridesCreate) -> Result<Operation, Error> {
    let Some(all) = new.many.filter(|all| (2..=OVERRIDES_MAX).contains(&all.len())) else {
        return Err(Error::invalid(format!("overrides: expected 2 to {OVERRIDES_MAX} items")));
    };
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let schedule = schedule.id;
    let all = all.iter().enumerate().map(|(index, new)| parse(&zone, &format!("overrides[{index}]"), new));
    Ok(match all.collect::<Result<Vec<_>, _>>()?.try_into() {
        Ok(overrides) => Operation::SwapShifts { schedule, overrides },
        Err(overrides) => Operation::SwapTurns { schedule, overrides },
    })
}

/// Returns the rest of the shift that `user_id` is on at time `at`. If the user is not on call then, returns their
/// next shift.
async fn next_shift(cx: RequestContext, id: String) -> ApiResult<Many<Period>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let user =
        cx.object::<User>(cx.query.get("user_id").ok_or_else(|| Error::invalid("user_id: required"))?)?;
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let period = |span: Span| Period { start: zone.to_iso(span.start), end: zone.to_iso(span.end) };
    Ok(Many(
        remaining_shift(&cx, &schedule, user.id, cx.query.time("at")?)?.into_iter().map(period).collect(),
    ))
}

pub(crate) fn remaining_shift(
    cx: &RequestContext,
    schedule: &Schedule,
    user: UserId,
    at: Option<Timestamp>,
) -> Result<Vec<Span>, Error> {
    let now = cx.deps().clock.now();
    let future = Span { start: now.whole_second(), ..Span::ALWAYS };
    // Search from the exact time, or an override that was removed within this second would be found.
    let start = now.max(at.unwrap_or(now));
    let range = Span { start, end: start.plus(SHIFT_LOOKAHEAD) };
    check_cost(cx.state.render_cost(schedule.id, range))?;
    let turn = cx.state.resolve_schedule(schedule).turn_of(user, range);
    Ok(turn.into_iter().filter_map(|span| clip(span, future)).collect())
}
