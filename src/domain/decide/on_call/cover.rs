//! Commands for cover requests.

use std::sync::Arc;
use std::time::Duration;

use super::overrides;
use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::UserId;
use crate::notification::notice::Notice;
use crate::on_call::cover::{CoverRequest, CoverStatus, Offer};
use crate::on_call::schedule::Schedule;
use crate::on_call::schedule::changes::NewOverride;
use crate::query::on_call::cover::{colleagues, may_respond};
use crate::span::{Span, clip, merge_spans};
use crate::user::User;

/// Maximum number of cover requests per user, counting both open and closed ones.
const REQUESTS_PER_USER_MAX: usize = 100;
const SHIFTS_MAX: usize = 100;
const RECIPIENTS_MAX: usize = 100;
const NOTE_MAX: usize = 500;
/// Maximum time span that the offered shifts may cover.
const LENGTH_MAX: Duration = Duration::from_hours(92 * 24);
/// How long a request is kept after its last shift, so that its link can still show the outcome.
const ENDED_KEPT_FOR: Duration = Duration::from_hours(7 * 24);

pub(crate) fn ask(draft: &mut Draft, requested: &Offer) -> Result<CommandOutput, Rejection> {
    let schedule = check::find::<Schedule>(draft, requested.schedule)?;
    let user = check::find::<User>(draft, requested.user)?;
    let times = merge_spans(requested.shifts.clone());
    if times.first().zip(times.last()).is_some_and(|(first, last)| last.end.since(first.start) > LENGTH_MAX) {
        return Err(check::invalid("a cover request cannot span more than three months"));
    }
    let shifts = Offer { shifts: times, ..requested.clone() }.remaining(&draft.state, draft.now);
    if shifts.is_empty() {
        return Err(check::invalid(format!(
            "{} is not on call for {} at that time",
            user.name, schedule.name
        )));
    }
    let mut asked = requested.asked.clone();
    if asked.is_empty() {
        let is_absent =
            |id: &UserId| draft.state.absences.of(*id).iter().any(|absence| overlaps(&shifts, *absence));
        asked.extend(colleagues(&draft.state, &schedule, draft.now).into_iter().filter(|id| !is_absent(id)));
    }
    asked.retain(|id| *id != user.id);
    asked.sort();
    asked.dedup();
    let offer = Offer { shifts, asked, ..requested.clone() };
    let number = draft.state.cover_requests.get_max().map_or(1, |(number, _)| number.saturating_add(1));
    remove_ended(draft);
    make_room(draft, user.id)?;
    check_offer(draft, &offer)?;
    for user in &offer.asked {
        page::notify(draft, *user, Notice::CoverAsked(number));
    }
    draft.emit(Fact::CoverRequestSet(Arc::new(CoverRequest {
        number,
        offer,
        created_at: draft.now,
        status: CoverStatus::Open,
    })));
    Ok(CommandOutput::Cover(number))
}

fn overlaps(shifts: &[Span], span: Span) -> bool {
    shifts.iter().any(|shift| clip(*shift, span).is_some())
}

fn remove_ended(draft: &mut Draft) {
    let cutoff = draft.now.minus(ENDED_KEPT_FOR);
    for (number, request) in &draft.state.cover_requests.clone() {
        if request.offer.shifts.iter().all(|shift| shift.end <= cutoff) {
            draft.emit(Fact::CoverRequestRemoved { number: *number });
        }
    }
}

/// Removes the user's oldest closed request if they have reached their quota.
fn make_room(draft: &mut Draft, user: UserId) -> Result<(), Rejection> {
    let own: Vec<_> =
        draft.state.cover_requests.values().filter(|request| request.offer.user == user).collect();
    if own.len() < REQUESTS_PER_USER_MAX {
        return Ok(());
    }
    let Some(number) =
        own.iter().find(|request| request.status != CoverStatus::Open).map(|request| request.number)
    else {
        let name = name(draft, user);
        return Err(check::invalid(format!(
            "{name} has {REQUESTS_PER_USER_MAX} open cover requests: withdraw some first"
        )));
    };
    draft.emit(Fact::CoverRequestRemoved { number });
    Ok(())
}

fn check_offer(draft: &Draft, offer: &Offer) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    let requests = &draft.state.cover_requests;
    errors.text("note", &offer.note, NOTE_MAX);
    errors.unless(offer.shifts.len() <= SHIFTS_MAX, || {
        format!("a cover request cannot include more than {SHIFTS_MAX} shifts")
    });
    errors.unless((1..=RECIPIENTS_MAX).contains(&offer.asked.len()), || {
        format!(
            "{} colleagues are available at that time, but a cover request needs 1 to {RECIPIENTS_MAX} recipients: choose who to ask",
            offer.asked.len()
        )
    });
    for user in &offer.asked {
        errors.unless(may_respond(&draft.state, *user), || {
            format!("{} does not have permission to act on incidents", name(draft, *user))
        });
    }
    let conflicts = |other: &Offer| {
        (other.schedule, other.user) == (offer.schedule, offer.user)
            && other.shifts.iter().any(|shift| overlaps(&offer.shifts, *shift))
    };
    if let Some(open) =
        requests.values().find(|request| request.status == CoverStatus::Open && conflicts(&request.offer))
    {
        errors.add(format!("cover request {} already includes that time: withdraw it first", open.number));
    }
    errors.into_invalid()
}

/// Accepts a cover request. Creating the overrides notifies the requester, so no separate notice is needed.
pub(crate) fn accept(draft: &mut Draft, by: Agent, number: u32) -> Result<CommandOutput, Rejection> {
    let user = check::requester(by, "take a shift")?;
    let request = find(draft, number)?;
    if request.status == CoverStatus::Taken(user) {
        return Ok(CommandOutput::Unchanged);
    }
    check_open(draft, &request)?;
    let offer = &request.offer;
    let mut errors = Errors::default();
    let shifts = offer.remaining(&draft.state, draft.now);
    errors.unless(user != offer.user, || {
        "these are your own shifts: withdraw the request to keep them".to_owned()
    });
    errors.unless(may_respond(&draft.state, user), || {
        "your role does not allow you to act on incidents".to_owned()
    });
    errors.unless(!shifts.is_empty(), || {
        format!("{} no longer has any of these shifts", name(draft, offer.user))
    });
    errors.into_invalid()?;
    for Span { start, end } in shifts {
        overrides::create(draft, offer.schedule, &NewOverride { user, start, end })?;
    }
    set_status(draft, &request, CoverStatus::Taken(user))
}

pub(crate) fn withdraw(draft: &mut Draft, number: u32) -> Result<CommandOutput, Rejection> {
    let request = find(draft, number)?;
    if request.status == CoverStatus::Withdrawn {
        return Ok(CommandOutput::Unchanged);
    }
    check_open(draft, &request)?;
    set_status(draft, &request, CoverStatus::Withdrawn)
}

fn find(draft: &Draft, number: u32) -> Result<Arc<CoverRequest>, Rejection> {
    draft.state.cover_requests.get(&number).cloned().ok_or_else(|| check::not_found("cover request", number))
}

fn check_open(draft: &Draft, request: &CoverRequest) -> Result<(), Rejection> {
    match request.status {
        CoverStatus::Open => Ok(()),
        CoverStatus::Taken(user) => {
            Err(check::invalid(format!("{} has already taken these shifts", name(draft, user))))
        }
        CoverStatus::Withdrawn => Err(check::invalid("the request was withdrawn")),
    }
}

fn set_status(
    draft: &mut Draft,
    request: &CoverRequest,
    status: CoverStatus,
) -> Result<CommandOutput, Rejection> {
    draft.emit(Fact::CoverRequestSet(Arc::new(CoverRequest { status, ..request.clone() })));
    Ok(CommandOutput::Changed)
}

fn name(draft: &Draft, user: UserId) -> Arc<str> {
    draft.state.users.get(&user).map_or_else(|| user.as_str().into(), |user| user.name.clone())
}
