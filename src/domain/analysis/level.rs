//! Computes when a policy level is certain to reach someone, and why it may fail to reach anyone at other times.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{ScheduleId, TeamId, UserId};
use crate::on_call::policy::{DirectTarget, EscalationRule, Strategy, Target};
use crate::on_call::schedule::{Shift, join_by_user};
use crate::query::on_call::LayerAbsence;
use crate::query::reachability::Reachability;
use crate::span::{Span, intersects, merge_spans, minus};
use crate::state::State;

/// The final shifts of each schedule, rendered once over a range.
#[derive(Clone, PartialEq, Debug)]
pub struct RenderedSchedules {
    range: Span,
    shifts: BTreeMap<ScheduleId, Vec<Shift>>,
    /// The same shifts, with each user's consecutive ones joined.
    rendered: BTreeMap<ScheduleId, Vec<(Span, UserId)>>,
    /// For each schedule, the periods in which all users of a layer are absent.
    absent: BTreeMap<ScheduleId, Vec<LayerAbsence>>,
}

impl RenderedSchedules {
    pub fn new(range: Span) -> Self {
        Self { range, shifts: BTreeMap::new(), rendered: BTreeMap::new(), absent: BTreeMap::new() }
    }

    pub fn range(&self) -> Span {
        self.range
    }

    /// Renders one schedule. This is the slowest part of a check, so callers can stop between schedules.
    pub fn render(&mut self, state: &State, id: ScheduleId) {
        if let Some(schedule) = state.schedules.get(&id) {
            let resolved = state.resolve_schedule(schedule);
            let shifts = resolved.shifts(self.range);
            self.rendered.insert(id, join_by_user(&shifts));
            self.shifts.insert(id, shifts);
            self.absent.insert(id, resolved.all_absent(self.range));
        }
    }

    pub(super) fn of(&self, id: ScheduleId) -> &[Shift] {
        self.shifts.get(&id).map_or(&[], Vec::as_slice)
    }

    /// Returns, for each schedule, the periods in which all users of a layer are absent.
    pub(super) fn absent(&self) -> impl Iterator<Item = (ScheduleId, &[LayerAbsence])> {
        self.absent.iter().map(|(id, all)| (*id, all.as_slice()))
    }

    /// Returns the spans in which an existing user is on call in the schedule.
    pub(super) fn staffed(&self, state: &State, id: ScheduleId) -> Vec<Span> {
        self.spans_of(&[DirectTarget::Schedule(id)], |user| state.users.contains_key(&user))
    }

    /// Returns the spans in which `targets` resolve to a user for whom `predicate` is true.
    fn spans_of(&self, targets: &[DirectTarget], predicate: impl Fn(UserId) -> bool) -> Vec<Span> {
        let mut spans = Vec::new();
        for target in targets {
            match target {
                DirectTarget::User(user) if predicate(*user) => spans.push(self.range),
                DirectTarget::User(_) => {}
                DirectTarget::Schedule(id) => {
                    let shifts = self.rendered.get(id).into_iter().flatten();
                    spans.extend(shifts.filter(|(_, user)| predicate(*user)).map(|(span, _)| *span));
                }
            }
        }
        merge_spans(spans)
    }

    /// Returns every user that `targets` resolves to at any time in the range.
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

/// Why a level reaches no one.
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

/// Returns the spans in which the level is certain to reach someone.
///
/// A round robin may select any of its users, so all of them must be reachable. Users without any contact method
/// are the exception, because the round robin skips them.
pub(super) fn covered(
    state: &State,
    shifts: &RenderedSchedules,
    rule: &EscalationRule,
    reaches: &BTreeMap<UserId, Reachability>,
) -> Vec<Span> {
    let targets: Vec<_> = state.direct_targets(rule).collect();
    let reachable =
        shifts.spans_of(&targets, |user| reaches.get(&user).is_some_and(Reachability::is_reachable));
    if rule.strategy == Strategy::AssignToEveryone {
        return reachable;
    }
    let lacks_provider = |user: UserId| matches!(reaches.get(&user), Some(Reachability::NoProvider(_)));
    minus(&reachable, &shifts.spans_of(&targets, lacks_provider))
}

/// Returns the reasons why a level reaches no one during `spans`.
pub(super) fn causes(
    state: &State,
    shifts: &RenderedSchedules,
    rule: &EscalationRule,
    reaches: &BTreeMap<UserId, Reachability>,
    spans: &[Span],
) -> Vec<UnreachableCause> {
    let mut found = BTreeSet::new();
    let cause_for = |user: UserId| match reaches.get(&user) {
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
            DirectTarget::User(user) => found.extend(cause_for(*user)),
            DirectTarget::Schedule(id) => {
                let schedule_shifts = shifts.rendered.get(id).map(Vec::as_slice).unwrap_or_default();
                let staffed = merge_spans(schedule_shifts.iter().map(|(span, _)| *span).collect());
                if intersects(&minus(&[shifts.range], &staffed), spans) {
                    found.insert(UnreachableCause::NobodyOnCall(*id));
                }
                let overlapping = schedule_shifts.iter().filter(|(span, _)| intersects(&[*span], spans));
                found.extend(overlapping.filter_map(|(_, user)| cause_for(*user)));
            }
        }
    }
    found.into_iter().collect()
}
