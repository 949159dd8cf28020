//! `/cover_requests`, a `pd` extension to PagerDuty's API.

use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_domain::access::Access::Configure;
use pd_domain::command::{CommandOutput, Operation};
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::cover::{CoverRequest, CoverStatus, Offer};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::span::Span;
use pd_wire::endpoints;
use pd_wire::rest::analysis::Period;
use pd_wire::rest::envelope::{One, Paged};
use pd_wire::rest::shifts::{Cover, CoverCreate, Effect};

use super::overrides::remaining_shift;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_in_path, id_of, ids_of};
use crate::rest::listing::TeamFilter;
use crate::rest::ranges::{check_cost, parse_time};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_COVER_REQUESTS, list)
        .add(endpoints::REQUEST_COVER, create)
        .add(endpoints::ACCEPT_COVER, accept)
        .add(endpoints::WITHDRAW_COVER, withdraw)
}

/// Lists cover requests, newest first.
async fn list(cx: RequestContext) -> ApiResult<Paged<Cover>> {
    let teams = TeamFilter::parse(&cx.query, &cx.state)?;
    let requests = cx.state.cover_requests.values().rev();
    let requests = requests.filter(|request| {
        teams.is_affected_by(&cx.state, Kind::Schedule, request.offer.schedule.object_id())
    });
    let (found, page) = cx.query.page()?.take_page(requests);
    Ok(Paged::new(found.into_iter().map(|request| show(&cx, request)).collect::<Result<_, _>>()?, page))
}

/// Creates a cover request. With `dry_run`, responds with the request that would have been created.
async fn create(mut cx: RequestContext, One(new): One<CoverCreate>) -> ApiResult<One<Cover>> {
    let schedule: ScheduleId = id_of("cover_request.schedule", &new.schedule)?;
    let schedule = cx.object::<Schedule>(schedule.as_str())?;
    let user = new.user.map(|user| id_of("cover_request.user", &user)).transpose()?.or(cx.actor()?.user);
    let user = user.ok_or_else(|| {
        Error::invalid("cover_request.user: required because the token does not belong to a user")
    })?;
    require_own(&cx, schedule.id, user)?;
    let shifts = match new.within {
        Some(Period { start, end }) => {
            let time =
                |text| parse_time(&Zone::named_or_utc(&schedule.time_zone), "cover_request.within", text);
            let span = Span { start: time(&start)?, end: time(&end)? };
            check_cost(cx.state.render_cost(schedule.id, span)).map(|()| vec![span])?
        }
        None => whole_shift(&cx, &schedule, user)?,
    };
    let asked = ids_of("cover_request.ask", new.ask.iter())?;
    let operation = Operation::AskForCover(Box::new(Offer {
        schedule: schedule.id,
        user,
        shifts,
        asked,
        note: new.note.into(),
    }));
    let request = if cx.query.flag("dry_run")? {
        cx.dry_run(operation)?.1.cover_requests.get_max().map(|(_, request)| request.clone())
    } else if let CommandOutput::Cover(number) = cx.submit(operation, None).await? {
        cx.state.cover_requests.get(&number).cloned()
    } else {
        None
    };
    Ok(One(show(
        &cx,
        &*request.ok_or_else(|| Error::internal("creating a cover request returned an unexpected result"))?,
    )?))
}

async fn accept(mut cx: RequestContext, id: String) -> ApiResult<One<Effect>> {
    let number = find(&cx, &id)?.number;
    Ok(One(cx.change_shifts(Operation::AcceptCover { number }).await?.0))
}

async fn withdraw(mut cx: RequestContext, id: String) -> ApiResult<One<Cover>> {
    let request = find(&cx, &id)?;
    let number = require_own(&cx, request.offer.schedule, request.offer.user).map(|()| request.number)?;
    cx.submit(Operation::WithdrawCover { number }, Some(&id)).await?;
    Ok(One(show(&cx, find(&cx, &id)?)?))
}

fn whole_shift(cx: &RequestContext, schedule: &Schedule, user: UserId) -> Result<Vec<Span>, Error> {
    let shifts = remaining_shift(cx, schedule, user, None)?;
    let on_call = cx.state.resolve_schedule(schedule).on_call(cx.deps().clock.now());
    // This is the case for the only user in a rotation.
    if shifts.is_empty() && on_call.is_some_and(|on_call| on_call.user == user) {
        return Err(Error::invalid(format!(
            "the shift in {} never ends; give the dates to cover",
            schedule.name
        )));
    }
    Ok(shifts)
}

fn require_own(cx: &RequestContext, schedule: ScheduleId, owner: UserId) -> Result<(), Error> {
    if cx.token.user == Some(owner) {
        return Ok(());
    }
    let teams = cx.state.protected(cx.state.affected_teams(Kind::Schedule, schedule.object_id()));
    if cx.access() >= Configure || !teams.is_empty() {
        return cx.authorize(Configure, &teams, "create or withdraw cover requests for other users");
    }
    Err(Error::denied("only managers can create or withdraw cover requests for other users"))
}

fn find<'a>(cx: &'a RequestContext, id: &str) -> Result<&'a CoverRequest, Error> {
    let number: u32 = id_in_path("cover request", id)?;
    cx.state
        .cover_requests
        .get(&number)
        .map(|request| &**request)
        .ok_or_else(|| Error::unknown_id("cover request", id))
}

pub(super) fn show(cx: &RequestContext, request: &CoverRequest) -> Result<Cover, Error> {
    let view = cx.view()?;
    let offer = &request.offer;
    let zone = cx
        .state
        .schedules
        .get(&offer.schedule)
        .map_or_else(Zone::utc, |schedule| Zone::named_or_utc(&schedule.time_zone));
    let has_shifts = || !offer.remaining(&cx.state, cx.deps().clock.now()).is_empty();
    let (status, taken_by) = match request.status {
        CoverStatus::Open if !has_shifts() => ("over", None),
        CoverStatus::Open => ("open", None),
        CoverStatus::Taken(user) => ("taken", Some(view.reference(user))),
        CoverStatus::Withdrawn => ("withdrawn", None),
    };
    let unreachable_users =
        if status == "open" { view.notice_recipients(&offer.asked).unreachable_users } else { Vec::new() };
    Ok(Cover {
        id: request.number.to_string(),
        schedule: view.reference(offer.schedule),
        user: view.reference(offer.user),
        shifts: offer
            .shifts
            .iter()
            .map(|shift| Period { start: zone.to_iso(shift.start), end: zone.to_iso(shift.end) })
            .collect(),
        note: offer.note.to_string(),
        asked: offer.asked.iter().map(|user| view.reference(*user)).collect(),
        unreachable_users,
        status: status.to_owned(),
        on_call_again: taken_by.is_some() && has_shifts(),
        taken_by,
    })
}
