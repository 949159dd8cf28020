//! Requests for cover: a user offers shifts to colleagues, and the first who accepts has them.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::access::Access;
use super::id::{ScheduleId, UserId};
use super::incidents::state::State;
use super::schedule::{Schedule, Span, clip, join_by_user};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CoverRequest {
    /// 1, 2, 3, … in the order in which they were made.
    pub number: u32,
    #[serde(flatten)]
    pub offer: Offer,
    pub created_at: Timestamp,
    pub status: CoverStatus,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Offer {
    pub schedule: ScheduleId,
    /// Whose shifts they are.
    pub user: UserId,
    /// In order. In a command, the times within which that user's shifts are offered.
    pub shifts: Vec<Span>,
    /// Who gets a message. In a command, none means the team.
    pub asked: Vec<UserId>,
    /// May be empty.
    pub note: Arc<str>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CoverStatus {
    Open,
    Taken(UserId),
    Withdrawn,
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

/// The members of the teams that own a schedule or a policy with it, and the users of its layers, as far as they may respond.
pub fn colleagues(state: &State, schedule: &Schedule, now: Timestamp) -> BTreeSet<UserId> {
    let policies = state.policies.referrers(schedule.id).map(|policy| policy.id.object_id());
    let teams = policies.chain([schedule.id.object_id()]).flat_map(|owned| state.teams.referrers(owned));
    let members =
        teams.flat_map(|team| &team.members).filter(|it| it.role != crate::team::TeamRole::Observer);
    members
        .map(|it| it.user)
        .chain(schedule.users_after(now))
        .filter(|user| may_respond(state, *user))
        .collect()
}

pub(crate) fn may_respond(state: &State, user: UserId) -> bool {
    state.users.get(&user).is_some_and(|user| user.role.access() >= Access::Respond)
}
