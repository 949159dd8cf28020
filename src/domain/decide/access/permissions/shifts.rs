//! Permissions for overrides, cover and time off. People who are on call for a team that they do not belong to can
//! still hand over their own shifts.

use std::time::Duration;

use pd_base::time::Timestamp;

use super::require;
use crate::access::Access;
use crate::command::{Operation, Rejection};
use crate::id::{ScheduleId, UserId};
use crate::on_call::cover::Offer;
use crate::on_call::schedule::Schedule;
use crate::on_call::schedule::changes::NewOverride;
use crate::query::access::authorization::{Principal, authorize, authorize_shifts};
use crate::span::{Span, minus};
use crate::state::State;

/// The longest override that can count as handing over one's own shift. It bounds the cost of finding out.
const OWN_SHIFT_MAX: Duration = Duration::from_hours(92 * 24);

/// Whether the operation changes schedules in a way that needs no manager.
pub(super) fn changes_only_shifts(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::CreateOverride { .. }
            | Operation::DeleteOverride { .. }
            | Operation::SwapShifts { .. }
            | Operation::SwapTurns { .. }
            | Operation::AcceptCover { .. }
            | Operation::GoAway { .. }
            | Operation::ComeBack { .. }
            // This reverts only the user's own action, which was permitted.
            | Operation::Undo
    )
}

pub(super) fn check(
    state: &State,
    principal: Principal,
    operation: &Operation,
    now: Timestamp,
) -> Result<(), Rejection> {
    let caller = Caller { state, principal, now };
    match operation {
        Operation::CreateOverride { schedule, new } => {
            caller.check_schedule(*schedule, |schedule, user| caller.is_own_shift(schedule, user, new))
        }
        Operation::DeleteOverride { schedule, id } => caller.check_schedule(*schedule, |schedule, user| {
            schedule.overrides.iter().any(|entry| entry.id == *id && entry.user == user)
        }),
        Operation::SwapShifts { schedule, overrides } => caller.check_swap(*schedule, overrides),
        Operation::SwapTurns { schedule, overrides } => caller.check_swap(*schedule, overrides),
        Operation::LeaveHandoffNote { schedule, .. } => {
            caller.check_schedule(*schedule, |schedule, user| caller.has_shifts(schedule, user))
        }
        Operation::AskForCover(offer) => caller.check_offer(offer),
        Operation::WithdrawCover { number } => {
            state.cover_requests.get(number).map_or(Ok(()), |request| caller.check_offer(&request.offer))
        }
        Operation::AcceptCover { number } => {
            let Some(request) = state.cover_requests.get(number) else { return Ok(()) };
            caller.check_schedule(request.offer.schedule, |schedule, user| {
                request.offer.asked.contains(&user) || caller.has_shifts(schedule, user)
            })
        }
        Operation::GoAway { user, .. } | Operation::ComeBack { user, .. } => {
            check_time_off(state, principal, *user)
        }
        _ => Ok(()),
    }
}

/// Time off takes a user out of every rotation, so each protected team that pages them must allow the change.
pub(super) fn check_time_off(state: &State, principal: Principal, user: UserId) -> Result<(), Rejection> {
    if principal.user == Some(user) {
        return Ok(());
    }
    let name = state.user_name(user).map_or("this user", |name| name);
    let action = format!("change time off for {name}, who can do so themselves");
    let teams = state.teams_paging(user);
    require(state, principal, &action, |caller| authorize(state, caller, Access::Configure, &teams))
}

struct Caller<'a> {
    state: &'a State,
    principal: Principal,
    now: Timestamp,
}

impl Caller<'_> {
    fn check_schedule(
        &self,
        id: ScheduleId,
        is_own_change: impl Fn(&Schedule, UserId) -> bool,
    ) -> Result<(), Rejection> {
        let Some(schedule) = self.state.schedules.get(&id) else { return Ok(()) };
        require(self.state, self.principal, &format!("change shifts in `{}`", schedule.name), |caller| {
            // Finding out whose shift it is can be expensive, so it is not done for everyone who might help.
            authorize_shifts(self.state, caller, id, |user| {
                caller == self.principal && is_own_change(schedule, user)
            })
        })
    }

    fn check_offer(&self, offer: &Offer) -> Result<(), Rejection> {
        self.check_schedule(offer.schedule, |_, user| offer.user == user)
    }

    fn check_swap(&self, id: ScheduleId, overrides: &[NewOverride]) -> Result<(), Rejection> {
        self.check_schedule(id, |schedule, user| {
            let given: Vec<_> = overrides.iter().filter(|new| new.user != user).collect();
            // A swap takes a shift without asking. Covering one evening must not let a guest choose any other.
            let mut layers =
                schedule.layers.iter().filter(|layer| layer.end.is_none_or(|end| end > self.now));
            layers.any(|layer| layer.users.contains(&user))
                && !given.is_empty()
                && given.iter().all(|new| self.is_own_shift(schedule, user, new))
        })
    }

    /// Whether `user` is on call for the whole time that the override takes effect.
    fn is_own_shift(&self, schedule: &Schedule, user: UserId, new: &NewOverride) -> bool {
        let span = Span { start: new.start.max(self.now), end: new.end };
        if span.is_empty() || span.end.since(span.start) > OWN_SHIFT_MAX {
            return false;
        }
        let shifts = self.state.resolve_schedule(schedule).shifts(span);
        let own: Vec<Span> =
            shifts.iter().filter(|shift| shift.on_call.user == user).map(|shift| shift.span).collect();
        minus(&[span], &own).is_empty()
    }

    fn has_shifts(&self, schedule: &Schedule, user: UserId) -> bool {
        schedule.users_after(self.now).any(|other| other == user)
    }
}
