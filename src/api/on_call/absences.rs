//! `/absences`, a `pd` extension that manages users' time off.

use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::on_call::schedule::join_by_user;
use pd_domain::span::{Span, clip};
use pd_domain::state::State;
use pd_domain::user::User;
use pd_wire::endpoints;
use pd_wire::rest::envelope::{One, Paged};
use pd_wire::rest::feed::Absence;
use pd_wire::rest::shifts::{Effect, TimeAway};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::ranges::{check_cost, check_length, parse_time};
use crate::routes::Routes;

/// How far ahead absences are listed.
const AHEAD: Duration = Duration::from_hours(366 * 24);

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_TIME_OFF, list)
        .add(endpoints::ADD_TIME_OFF, add_time_off)
        .add(endpoints::CANCEL_TIME_OFF, cancel_time_off)
}

/// Lists current and future time off, earliest first.
async fn list(cx: RequestContext) -> ApiResult<Paged<TimeAway>> {
    let view = cx.view()?;
    let now = cx.deps().clock.now();
    let all = cx
        .state
        .users
        .values()
        .flat_map(|user| cx.state.absences.of(user.id).iter().map(move |span| (*span, user)));
    let mut all: Vec<_> = all.filter(|(span, _)| span.end > now && span.start < now.plus(AHEAD)).collect();
    all.sort_by_key(|(span, _)| *span);
    let (found, page) = cx.query.page()?.take_page(all);
    let entries = found.into_iter().map(|(span, user)| {
        let zone = Zone::named_or_utc(&user.time_zone);
        TimeAway { user: view.reference(user.id), start: zone.to_iso(span.start), end: zone.to_iso(span.end) }
    });
    Ok(Paged::new(entries.collect(), page))
}

async fn add_time_off(mut cx: RequestContext, id: String, One(new): One<Absence>) -> ApiResult<One<Effect>> {
    let user = cx.object::<User>(&id)?;
    let zone = Zone::named_or_utc(&user.time_zone);
    let span = Span {
        start: parse_time(&zone, "absence.start", &new.start)?,
        end: parse_time(&zone, "absence.end", &new.end)?,
    };
    check_length(span)?;
    for schedule in cx.state.schedules.referrers(user.id) {
        check_cost(cx.state.render_cost(schedule.id, span))?;
    }
    let (mut effect, after) = cx.change_shifts(Operation::GoAway { user: user.id, span }).await?;
    let remaining = clip(span, Span { start: cx.deps().clock.now(), ..Span::ALWAYS });
    effect.warnings.extend(remaining.into_iter().flat_map(|span| remaining_shifts(&after, &user, span)));
    Ok(One(effect))
}

/// Cancels the user's time off from `since` to `until`, or all remaining time off if they are omitted.
async fn cancel_time_off(mut cx: RequestContext, id: String) -> ApiResult<One<Effect>> {
    let user = cx.object::<User>(&id)?;
    let start = cx.query.time("since")?;
    let end = cx.query.time("until")?;
    let span = Span {
        start: start.unwrap_or(cx.deps().clock.now()),
        end: end.unwrap_or(pd_domain::on_call::schedule::TIME_MAX),
    };
    if span.is_empty() {
        return Err(Error::invalid("until: must be after `since`"));
    }
    let (mut effect, after) = cx.change_shifts(Operation::ComeBack { user: user.id, span }).await?;
    let is_in_span = |absence: &Span| clip(*absence, span).is_some();
    for calendar in after
        .calendars
        .referrers(user.id)
        .filter(|calendar| calendar.absences_of(user.id).any(|span| is_in_span(&span)))
    {
        effect.warnings.push(format!("{} still has time off from calendar {}", user.name, calendar.name));
    }
    Ok(One(effect))
}

/// Returns a warning for each schedule in which the user still has an uncovered shift during their time off. Only
/// the first such shift is reported.
fn remaining_shifts(state: &State, user: &User, time_off: Span) -> Vec<String> {
    let zone = Zone::named_or_utc(&user.time_zone);
    let warnings = state.schedules.referrers(user.id).filter_map(|schedule| {
        let shifts = join_by_user(&state.resolve_schedule(schedule).shifts(time_off));
        let (span, _) = shifts.into_iter().find(|(_, on_call)| *on_call == user.id)?;
        Some(format!(
            "nobody is covering for {} in {} from {}; use `pd cover ask` or `pd override create` to arrange cover",
            user.name,
            schedule.name,
            zone.format_with_zone(span.start)
        ))
    });
    warnings.collect()
}
