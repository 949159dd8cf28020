//! When a level of a policy is sure to reach someone, and why not at other times.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{ScheduleId, TeamId, UserId};
use crate::on_call::policy::{DirectTarget, EscalationRule, Strategy, Target};
use crate::on_call::schedule::join_by_user;
use crate::query::on_call::LayerAbsence;
use crate::query::reachability::Reachability;
use crate::span::{Span, intersects, merge_spans, minus};
use crate::state::State;

/// The final schedules, each rendered once over a range.
#[derive(Clone, PartialEq, Debug)]
pub struct RenderedSchedules {
    range: Span,
    rendered: BTreeMap<ScheduleId, Vec<(Span, UserId)>>,
    /// When all users of a layer are absent.
    absent: BTreeMap<ScheduleId, Vec<LayerAbsence>>,
}

impl RenderedSchedules {
    pub fn new(range: Span) -> Self {
        Self { range, rendered: BTreeMap::new(), absent: BTreeMap::new() }
    }

    pub fn range(&self) -> Span {
        self.range
    }

    /// Renders a schedule. This takes most of the time, so callers may stop between two.
    pub fn render(&mut self, state: &State, id: ScheduleId) {
        if let Some(schedule) = state.schedules.get(&id) {
            let rota = state.resolve_schedule(schedule);
            self.rendered.insert(id, join_by_user(&rota.shifts(self.range)));
            self.absent.insert(id, rota.all_absent(self.range));
        }
    }

    /// When all users of a layer are absent, by schedule.
    pub(super) fn absent(&self) -> impl Iterator<Item = (ScheduleId, &[LayerAbsence])> {
        self.absent.iter().map(|(id, all)| (*id, all.as_slice()))
    }

    /// When a user who exists is on call in a schedule.
    pub(super) fn staffed(&self, state: &State, id: ScheduleId) -> Vec<Span> {
        self.spans_of(&[DirectTarget::Schedule(id)], |user| state.users.contains_key(&user))
    }

    /// When these targets lead to a user that `like` accepts.
    fn spans_of(&self, targets: &[DirectTarget], like: impl Fn(UserId) -> bool) -> Vec<Span> {
        let mut spans = Vec::new();
        for target in targets {
            match target {
                DirectTarget::User(user) if like(*user) => spans.push(self.range),
                DirectTarget::User(_) => {}
                DirectTarget::Schedule(id) => {
                    let shifts = self.rendered.get(id).into_iter().flatten();
                    spans.extend(shifts.filter(|(_, user)| like(*user)).map(|(span, _)| *span));
                }
            }
        }
        merge_spans(spans)
    }

    /// All users who are on call by these targets at some time.
    pub(super) fn users(&self, targets: &[DirectTarget]) -> BTreeSet<UserId> {
        let mut users = BTreeSet::new();
        for target in targets {
            match target {
                DirectTarget::User(user) => _ = users.insert(*user),
                DirectTarget::Schedule(id) => {
                    users.extend(self.rendered.get(id).into_iter().flatten().map(|(_, user)| *user));
                }
            }
        }
        users
    }
}

/// Why a level reaches nobody.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum UnreachableCause {
    /// Nobody is on call in this schedule.
    NobodyOnCall(ScheduleId),
    /// This user is on call, but cannot be reached.
    Unreachable(UserId),
    /// This team has no responders.
    EmptyTeam(TeamId),
    /// This user was deleted.
    Removed(UserId),
}

/// When the level is sure to reach someone. In a round robin it is unknown whose turn it is, so everybody whose turn it
/// might be must be reachable; users without any contact method are skipped.
pub(super) fn covered(
    state: &State,
    shifts: &RenderedSchedules,
    rule: &EscalationRule,
    reaches: &BTreeMap<UserId, Reachability>,
) -> Vec<Span> {
    let targets: Vec<_> = state.direct_targets(rule).collect();
    let good = shifts.spans_of(&targets, |user| reaches.get(&user).is_some_and(Reachability::is_reachable));
    if rule.strategy == Strategy::AssignToEveryone {
        return good;
    }
    let deceptive = |user: UserId| matches!(reaches.get(&user), Some(Reachability::NoProvider(_)));
    minus(&good, &shifts.spans_of(&targets, deceptive))
}

/// Why a level reaches nobody in these spans.
pub(super) fn causes(
    state: &State,
    shifts: &RenderedSchedules,
    rule: &EscalationRule,
    reaches: &BTreeMap<UserId, Reachability>,
    spans: &[Span],
) -> Vec<UnreachableCause> {
    let mut found = BTreeSet::new();
    let bad = |user: UserId| match reaches.get(&user) {
        None => Some(UnreachableCause::Removed(user)),
        Some(reach) => (!reach.is_reachable()).then_some(UnreachableCause::Unreachable(user)),
    };
    for target in &rule.targets {
        if let Target::Team(id) = target
            && state.team_responders(*id).next().is_none()
        {
            found.insert(UnreachableCause::EmptyTeam(*id));
        }
    }
    for target in state.direct_targets(rule) {
        match &target {
            DirectTarget::User(user) => found.extend(bad(*user)),
            DirectTarget::Schedule(id) => {
                let served = shifts.rendered.get(id).map(Vec::as_slice).unwrap_or_default();
                let all = merge_spans(served.iter().map(|(span, _)| *span).collect());
                if intersects(&minus(&[shifts.range], &all), spans) {
                    found.insert(UnreachableCause::NobodyOnCall(*id));
                }
                let then = served.iter().filter(|(span, _)| intersects(&[*span], spans));
                found.extend(then.filter_map(|(_, user)| bad(*user)));
            }
        }
    }
    found.into_iter().collect()
}
