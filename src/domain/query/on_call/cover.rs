//! Determines who can cover a shift, and which offered shifts are still available.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use crate::access::Access;
use crate::id::{ScheduleId, UserId};
use crate::on_call::cover::{CoverRequest, CoverStatus, Offer};
use crate::on_call::schedule::{Schedule, join_by_user};
use crate::query::access::authorization::Principal;
use crate::span::{Span, clip};
use crate::state::State;

/// Returns the users who could cover a shift: the users in the schedule's layers, and the members of teams that own
/// the schedule or a policy that uses it. Only users with permission to respond are included.
pub fn colleagues(state: &State, schedule: &Schedule, now: Timestamp) -> BTreeSet<UserId> {
    let policies = state.policies.referrers(schedule.id).map(|policy| policy.id.object_id());
    let teams = policies.chain([schedule.id.object_id()]).flat_map(|owned| state.teams.referrers(owned));
    let members = teams
        .flat_map(|team| &team.members)
        .filter(|member| member.role != crate::user::team::TeamRole::Observer);
    members
        .map(|member| member.user)
        .chain(schedule.users_after(now))
        .filter(|user| may_respond(state, *user))
        .collect()
}

/// Whether the user is a responder in the account or in a protected team.
pub fn may_respond(state: &State, user: UserId) -> bool {
    state
        .users
        .get(&user)
        .is_some_and(|user| Principal::of_user(user).highest_access(state) >= Access::Respond)
}

/// Returns the schedule's cover requests that a colleague has accepted.
pub fn accepted_requests(state: &State, schedule: ScheduleId) -> impl Iterator<Item = &CoverRequest> {
    state.cover_requests.values().map(|request| &**request).filter(move |request| {
        request.offer.schedule == schedule && matches!(request.status, CoverStatus::Taken(_))
    })
}

impl Offer {
    /// Whether this is `user`'s offer and includes any part of `span`.
    pub fn includes(&self, user: UserId, span: Span) -> bool {
        self.user == user && self.shifts.iter().any(|shift| clip(*shift, span).is_some())
    }

    /// Returns the parts of the offered shifts that the user still holds. Shifts may have started or been
    /// reassigned since the offer.
    pub fn remaining(&self, state: &State, now: Timestamp) -> Vec<Span> {
        let Some(schedule) = state.schedules.get(&self.schedule) else { return Vec::new() };
        let schedule = state.resolve_schedule(schedule);
        let ahead = Span { start: now.whole_second(), ..Span::ALWAYS };
        let shifts = self
            .shifts
            .iter()
            .filter_map(|span| clip(*span, ahead))
            .flat_map(|span| join_by_user(&schedule.shifts(span)));
        shifts.filter(|(span, user)| *user == self.user && span.end > now).map(|(span, _)| span).collect()
    }
}
