//! Who can cover a shift, and which offered shifts are still open.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use crate::access::Access;
use crate::id::UserId;
use crate::on_call::cover::Offer;
use crate::on_call::schedule::{Schedule, join_by_user};
use crate::span::{Span, clip};
use crate::state::State;

/// The members of the teams that own a schedule or a policy with it, and the users of its layers, as far as they may respond.
pub fn colleagues(state: &State, schedule: &Schedule, now: Timestamp) -> BTreeSet<UserId> {
    let policies = state.policies.referrers(schedule.id).map(|policy| policy.id.object_id());
    let teams = policies.chain([schedule.id.object_id()]).flat_map(|owned| state.teams.referrers(owned));
    let members =
        teams.flat_map(|team| &team.members).filter(|it| it.role != crate::user::team::TeamRole::Observer);
    members
        .map(|it| it.user)
        .chain(schedule.users_after(now))
        .filter(|user| may_respond(state, *user))
        .collect()
}

pub(crate) fn may_respond(state: &State, user: UserId) -> bool {
    state.users.get(&user).is_some_and(|user| user.role.access() >= Access::Respond)
}

impl Offer {
    /// What its user still has of these shifts: they may have begun, or gone to somebody else in another way.
    pub fn remaining(&self, state: &State, now: Timestamp) -> Vec<Span> {
        let Some(schedule) = state.schedules.get(&self.schedule) else { return Vec::new() };
        let (schedule, ahead) =
            (state.resolve_schedule(schedule), Span { start: now.whole_second(), ..Span::ALWAYS });
        let shifts = self
            .shifts
            .iter()
            .filter_map(|it| clip(*it, ahead))
            .flat_map(|it| join_by_user(&schedule.shifts(it)));
        shifts.filter(|(span, user)| *user == self.user && span.end > now).map(|(span, _)| span).collect()
    }
}
