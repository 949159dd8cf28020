//! Who is on call by which policy, level and schedule, at an instant or over a range.

use std::cell::Cell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;

use super::decide::is_left_out;
use super::state::State;
use crate::id::{PolicyId, ScheduleId, UserId};
use crate::policy::Target;
use crate::schedule::absence::Absences;
use crate::schedule::{Schedule, Span, join_by_user};

/// A query for on-call users. An empty list matches everything.
#[derive(Clone, PartialEq, Debug)]
pub struct OnCallQuery {
    pub users: Vec<UserId>,
    pub policies: Vec<PolicyId>,
    pub schedules: Vec<ScheduleId>,
    /// Start and end may be equal, which means that instant.
    pub range: Span,
    /// Return only the first entry for each policy, level and user.
    pub first_only: bool,
}

/// A user on call for a level of a policy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OnCallEntry {
    pub policy: PolicyId,
    /// From 1.
    pub level: u32,
    pub user: UserId,
    /// The schedule and the shift; `None`: the user is a direct target, always on call.
    pub shift: Option<(ScheduleId, Span)>,
}

/// On-call entries: oldest policy first, then by level, then by start.
pub fn on_call_entries(state: &State, wanted: &OnCallQuery) -> Vec<OnCallEntry> {
    iter_on_call(state, wanted, &mut ShiftCache::default(), &Cell::new(0)).collect()
}

/// Like [`on_call_entries`], but lazy, so that a caller can stop early. Every schedule is rendered once until it
/// changes, however many levels use it and however many pages of entries are read. Omits the first `skip` entries,
/// without computing them where possible; `skip` then holds how many of them did not exist.
pub fn iter_on_call<'a>(
    state: &'a State,
    wanted: &'a OnCallQuery,
    rendered: &'a mut ShiftCache,
    skip: &'a Cell<usize>,
) -> impl Iterator<Item = OnCallEntry> + 'a {
    rendered.prepare(state, wanted.range);
    let asked: BTreeSet<PolicyId> = wanted.policies.iter().copied().collect();
    let schedules: BTreeSet<ScheduleId> = wanted.schedules.iter().copied().collect();
    let users: BTreeSet<UserId> = wanted.users.iter().copied().collect();
    // Only schedules that name a user can put them on call; the others need not be rendered.
    let theirs = users.iter().flat_map(|user| state.schedules.referrers(*user)).map(|schedule| schedule.id);
    let theirs: BTreeSet<ScheduleId> = theirs.collect();
    let policies = state.policies.by_age().filter(move |id| asked.is_empty() || asked.contains(id));
    let policies = policies.filter_map(|id| state.policies.get(&id));
    let levels =
        policies.flat_map(|policy| (1u32..).zip(&policy.rules).map(|(level, rule)| (policy.id, level, rule)));
    let mut seen: BTreeSet<(PolicyId, u32, UserId)> = BTreeSet::new();
    // Over a range, users are listed who are away for a part of it.
    let leaves_out = wanted.range.is_empty() && !state.absences.is_empty();
    let all = users.is_empty() && schedules.is_empty() && !wanted.first_only && !leaves_out;
    levels.flat_map(move |(policy, level, rule)| {
        let mut here: Vec<OnCallEntry> = Vec::new();
        let left = skip.get();
        if left > 0 && all {
            let count = |target: &Target| match target {
                Target::User(_) => 1,
                Target::Schedule(id) => rendered.shifts(state, *id, wanted.range).count(),
            };
            let count: usize = rule.targets.iter().map(count).sum();
            if count <= left {
                skip.set(left - count);
                return here;
            }
        }
        for target in &rule.targets {
            let serving = |user, shift| OnCallEntry { policy, level, user, shift };
            match target {
                Target::User(user) if schedules.is_empty() => here.push(serving(*user, None)),
                Target::Schedule(id)
                    if (schedules.is_empty() || schedules.contains(id))
                        && (users.is_empty() || theirs.contains(id)) =>
                {
                    let shifts = rendered.shifts(state, *id, wanted.range);
                    here.extend(shifts.map(|(span, user)| serving(user, Some((*id, span)))));
                }
                _ => {}
            }
        }
        here.retain(|it| users.is_empty() || users.contains(&it.user));
        if let Some(policy) = state.policies.get(&policy).filter(|_| leaves_out) {
            here.retain(|it| !is_left_out(state, policy, it.user, wanted.range.start));
        }
        here.sort_by_key(|it| it.shift.map(|(_, span)| span.start));
        here.retain(|it| !wanted.first_only || seen.insert((it.policy, it.level, it.user)));
        let left = skip.get().min(here.len());
        skip.set(skip.get() - left);
        here.drain(..left);
        here
    })
}

/// Rendered shifts, reused by later queries.
#[derive(Clone, Debug, Default)]
pub struct ShiftCache {
    /// The longest range queried so far; empty for an instant.
    range: Option<Span>,
    /// The schedules at that time, to detect changes.
    known_schedules: OrdMap<ScheduleId, Arc<Schedule>>,
    absences: Absences,
    cached: BTreeMap<ScheduleId, CachedShifts>,
    renders: usize,
}

#[derive(Clone, Debug)]
struct CachedShifts {
    schedule: Arc<Schedule>,
    /// Starts of ranges that these shifts answer, once ended shifts are left out.
    valid_starts: Span,
    shifts: Vec<(Span, UserId)>,
}

impl ShiftCache {
    /// Whether the cache may serve this range: it is either for instants or for ranges with the same end.
    pub fn may_serve(&self, range: Span) -> bool {
        self.range.is_some_and(|known| {
            known.is_empty() == range.is_empty() && (range.is_empty() || known.end == range.end)
        })
    }

    /// Whether an earlier query covered this range, and no schedule has changed since.
    pub fn covers(&self, state: &State, range: Span) -> bool {
        let longer = |known: Span| range.is_empty() || known.start <= range.start;
        self.may_serve(range)
            && self.range.is_some_and(longer)
            && self.known_schedules.ptr_eq(&state.schedules)
    }

    pub fn shift_count(&self) -> usize {
        self.cached.values().map(|shifts| shifts.shifts.len()).sum()
    }

    /// How often a schedule was rendered.
    #[cfg(test)]
    pub(crate) fn renders(&self) -> usize {
        self.renders
    }

    /// Drops shifts that are outdated or do not fit the range.
    fn prepare(&mut self, state: &State, range: Span) {
        if !self.may_serve(range) || !self.absences.ptr_eq(&state.absences) {
            self.cached.clear();
            self.absences = state.absences.clone();
            self.range = None;
        }
        if !self.known_schedules.ptr_eq(&state.schedules) {
            let stays = |id: &ScheduleId, shifts: &mut CachedShifts| {
                state.schedules.get(id).is_some_and(|it| Arc::ptr_eq(it, &shifts.schedule))
            };
            self.cached.retain(stays);
            self.known_schedules = (*state.schedules).clone();
        }
        let start = self.range.map_or(range.start, |known| known.start.min(range.start));
        self.range = Some(if range.is_empty() { range } else { Span { start, end: range.end } });
    }

    /// The shifts that overlap the range, not clipped to it.
    fn shifts(
        &mut self,
        state: &State,
        id: ScheduleId,
        range: Span,
    ) -> impl Iterator<Item = (Span, UserId)> + use<'_> {
        let known = match self.cached.entry(id) {
            Entry::Occupied(known) if known.get().valid_starts.contains(range.start) => {
                Some(known.into_mut())
            }
            other => state.schedules.get(&id).map(|schedule| {
                self.renders += 1;
                other.insert_entry(CachedShifts::new(state, schedule, range)).into_mut()
            }),
        };
        let all = known.into_iter().flat_map(|shifts| &shifts.shifts).copied();
        all.filter(move |(span, _)| span.end > range.start)
    }
}

impl CachedShifts {
    fn new(state: &State, schedule: &Arc<Schedule>, range: Span) -> Self {
        let rota = state.resolve_schedule(schedule);
        let (holds, all) = if range.is_empty() {
            let shift = rota.shift(range.start).map(|shift| (shift.span, shift.on_call.user));
            (rota.unchanged(range.start), shift.into_iter().collect())
        } else {
            (range, join_by_user(&rota.unclipped(rota.shifts(range), range)))
        };
        Self { schedule: Arc::clone(schedule), valid_starts: holds, shifts: all }
    }
}
