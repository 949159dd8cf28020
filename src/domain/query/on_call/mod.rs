//! Computes who is on call for each policy, level and schedule, at an instant or over a range.

mod all_absent;
pub mod cover;
pub mod handoff;
mod history;
pub(crate) mod level;
pub mod moved_shifts;
mod peers;
mod resolved_schedule;
mod targets;
#[cfg(test)]
pub(crate) mod tests;

pub use self::level::is_left_out;

pub use self::all_absent::LayerAbsence;
pub use self::history::PolicyLevels;
pub use self::resolved_schedule::ResolvedSchedule;

use std::cell::Cell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;

use crate::id::{PolicyId, ScheduleId, UserId};
use crate::on_call::policy::{DirectTarget, EscalationPolicy};
use crate::on_call::schedule::absence::Absences;
use crate::on_call::schedule::{Schedule, join_by_user};
use crate::span::Span;
use crate::state::State;

/// Maximum clock skew between the server that created a policy and the server that handles the query.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(5);

/// A query for on-call users. An empty list of users, policies or schedules does not restrict the result.
#[derive(Clone, PartialEq, Debug)]
pub struct OnCallQuery {
    pub users: Vec<UserId>,
    pub policies: Vec<PolicyId>,
    pub schedules: Vec<ScheduleId>,
    /// The time range. If the start and end are equal, the query is for that instant.
    pub range: Span,
    /// Return only the first entry for each policy, level and user.
    pub first_only: bool,
}

/// A user on call for a level of a policy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OnCallEntry {
    pub policy: PolicyId,
    /// The level number, starting at 1.
    pub level: u32,
    pub user: UserId,
    /// The schedule and the shift, or `None` if the user is a direct target and therefore always on call.
    pub shift: Option<(ScheduleId, Span)>,
}

/// Returns the matching on-call entries, ordered by policy (oldest first), then by level, then by start time.
pub fn on_call_entries(state: &State, query: &OnCallQuery) -> Vec<OnCallEntry> {
    iter_on_call(state, query, &mut ShiftCache::default(), &Cell::new(0)).collect()
}

/// Like [`on_call_entries`], but lazy, so that a caller can stop early. Each schedule is rendered once and cached
/// until it changes, regardless of how many levels use it or how many pages of entries are read.
///
/// Skips the first `skip` entries, and avoids computing them where possible. `skip` is decremented for each skipped
/// entry, so it stays above zero if there are too few entries.
pub fn iter_on_call<'a>(
    state: &'a State,
    query: &'a OnCallQuery,
    cache: &'a mut ShiftCache,
    skip: &'a Cell<usize>,
) -> impl Iterator<Item = OnCallEntry> + 'a {
    cache.prepare(state, query.range);
    let requested_policies: BTreeSet<PolicyId> = query.policies.iter().copied().collect();
    let schedules: BTreeSet<ScheduleId> = query.schedules.iter().copied().collect();
    let users: BTreeSet<UserId> = query.users.iter().copied().collect();
    // A schedule can put a user on call only if it includes that user, so other schedules need not be rendered.
    let user_schedules: BTreeSet<ScheduleId> =
        users.iter().flat_map(|user| state.schedules_of(*user, query.range.start)).collect();
    let policies = state
        .policies_during(query.range)
        .filter(move |levels| requested_policies.is_empty() || requested_policies.contains(&levels.id));
    let levels =
        policies.flat_map(|levels| (0..levels.level_count()).map(move |index| (levels.clone(), index)));
    let mut seen: BTreeSet<(PolicyId, u32, UserId)> = BTreeSet::new();
    // A range query still lists users who are on time off for part of the range.
    let skips_absent = query.range.is_empty() && !state.absences.is_empty();
    let is_unfiltered = users.is_empty() && schedules.is_empty() && !query.first_only && !skips_absent;
    levels.flat_map(move |(levels, index)| {
        let policy = levels.id;
        let level = u32::try_from(index + 1).unwrap_or(u32::MAX);
        let start = query.range.start;
        // A schedule's shifts can be backdated, but a direct target is not on call before its policy was created.
        let existed = levels.created_at().since(query.range.end) <= CLOCK_SKEW_MAX;
        let mut entries: Vec<OnCallEntry> = Vec::new();
        let to_skip = skip.get();
        if to_skip > 0 && is_unfiltered && levels.unchanged().is_some() {
            let count = |(_, target)| match target {
                DirectTarget::User(_) => usize::from(existed),
                DirectTarget::Schedule(id) => cache.shifts(state, id, query.range).count(),
            };
            let count: usize = levels.targets(index).map(count).sum();
            if count <= to_skip {
                skip.set(to_skip - count);
                return entries;
            }
        }
        let may_have_user = |id| users.is_empty() || user_schedules.contains(&id);
        for (applied, target) in levels.targets(index) {
            let make_entry = |user, shift| OnCallEntry { policy, level, user, shift };
            match target {
                DirectTarget::User(user) if schedules.is_empty() && existed => {
                    entries.push(make_entry(user, None))
                }
                DirectTarget::Schedule(id)
                    if (schedules.is_empty() || schedules.contains(&id)) && may_have_user(id) =>
                {
                    let shifts = cache.shifts(state, id, query.range);
                    let shifts = shifts.filter(|(span, _)| !span.intersection(applied).is_empty());
                    entries.extend(shifts.map(|(span, user)| make_entry(user, Some((id, span)))));
                }
                _ => {}
            }
        }
        entries.retain(|entry| users.is_empty() || users.contains(&entry.user));
        if let Some(policy) = levels.unchanged() {
            entries.retain(|entry| !skips_absent || !is_left_out(state, policy, entry.user, start));
        } else {
            // Several versions of the policy may have the same target, so remove duplicate entries. A user on time
            // off is skipped only if someone else is reachable, but past contact methods are not recorded. Assume
            // that someone else was reachable, and leave the absent user out.
            let mut listed = BTreeSet::new();
            entries.retain(|entry| listed.insert((entry.user, entry.shift)));
            entries.retain(|entry| {
                !skips_absent || entry.shift.is_some() || !state.absences.is_absent(entry.user, start)
            });
        }
        entries.sort_by_key(|entry| entry.shift.map(|(_, span)| span.start));
        entries.retain(|entry| !query.first_only || seen.insert((entry.policy, entry.level, entry.user)));
        let skipped = skip.get().min(entries.len());
        skip.set(skip.get() - skipped);
        entries.drain(..skipped);
        entries
    })
}

/// Rendered shifts, reused by later queries.
#[derive(Clone, Debug, Default)]
pub struct ShiftCache {
    /// The longest range queried so far. A zero-length span means that the cache serves point-in-time queries.
    range: Option<Span>,
    /// The schedules as of the last query, used to detect changes.
    known_schedules: OrdMap<ScheduleId, Arc<Schedule>>,
    known_policies: OrdMap<PolicyId, Arc<EscalationPolicy>>,
    absences: Absences,
    cached: BTreeMap<ScheduleId, CachedShifts>,
    renders: usize,
}

#[derive(Clone, Debug)]
struct CachedShifts {
    /// `None` if the schedule was deleted.
    schedule: Option<Arc<Schedule>>,
    /// Whether the schedule has stand-ins. If so, its shifts also depend on policies and other schedules.
    has_stand_ins: bool,
    /// A query that starts within this span can reuse the cached shifts, after filtering out the shifts that have
    /// already ended.
    valid_starts: Span,
    shifts: Vec<(Span, UserId)>,
}

impl ShiftCache {
    /// Whether the cache can serve a query for this range. A cache serves either point-in-time queries, or range
    /// queries that all have the same end time.
    pub fn may_serve(&self, range: Span) -> bool {
        self.range.is_some_and(|cached| {
            cached.is_empty() == range.is_empty() && (range.is_empty() || cached.end == range.end)
        })
    }

    /// Whether an earlier query covered this range, and no schedule has changed since.
    pub fn covers(&self, state: &State, range: Span) -> bool {
        let includes_start = |cached: Span| range.is_empty() || cached.start <= range.start;
        self.may_serve(range)
            && self.range.is_some_and(includes_start)
            && self.known_schedules.ptr_eq(&state.schedules)
    }

    pub fn shift_count(&self) -> usize {
        self.cached.values().map(|shifts| shifts.shifts.len()).sum()
    }

    /// Returns the number of times that a schedule has been rendered.
    #[cfg(test)]
    pub(crate) fn renders(&self) -> usize {
        self.renders
    }

    /// Evicts cached shifts that are stale or cannot be reused for `range`.
    fn prepare(&mut self, state: &State, range: Span) {
        if !self.may_serve(range) || !self.absences.ptr_eq(&state.absences) {
            self.cached.clear();
            self.absences = state.absences.clone();
            self.range = None;
        }
        if !self.known_schedules.ptr_eq(&state.schedules) || !self.known_policies.ptr_eq(&state.policies) {
            let is_still_valid = |id: &ScheduleId, shifts: &mut CachedShifts| {
                let versions = state.schedules.get(id).zip(shifts.schedule.as_ref());
                !shifts.has_stand_ins
                    && versions.is_some_and(|(current, cached)| Arc::ptr_eq(current, cached))
            };
            self.cached.retain(is_still_valid);
            self.known_schedules = (*state.schedules).clone();
            self.known_policies = (*state.policies).clone();
        }
        let start = self.range.map_or(range.start, |cached| cached.start.min(range.start));
        self.range = Some(if range.is_empty() { range } else { Span { start, end: range.end } });
    }

    /// Returns the shifts that overlap the range, without clipping them to it.
    fn shifts(
        &mut self,
        state: &State,
        id: ScheduleId,
        range: Span,
    ) -> impl Iterator<Item = (Span, UserId)> + use<'_> {
        let cached = match self.cached.entry(id) {
            Entry::Occupied(entry) if entry.get().valid_starts.contains(range.start) => {
                Some(entry.into_mut())
            }
            other => CachedShifts::new(state, id, range).map(|shifts| {
                self.renders += 1;
                other.insert_entry(shifts).into_mut()
            }),
        };
        let all = cached.into_iter().flat_map(|shifts| &shifts.shifts).copied();
        all.filter(move |(span, _)| span.end > range.start)
    }
}

impl CachedShifts {
    fn new(state: &State, id: ScheduleId, range: Span) -> Option<Self> {
        let rota = state.resolve_schedule_by_id(id)?;
        let (valid_starts, all) = if range.is_empty() {
            let shift = rota.shift(range.start).map(|shift| (shift.span, shift.on_call.user));
            (rota.unchanged(range.start), shift.into_iter().collect())
        } else {
            (range, join_by_user(&rota.unclipped(rota.shifts(range), range)))
        };
        let schedule = state.schedules.get(&id).cloned();
        let has_stand_ins =
            schedule.as_ref().is_some_and(|schedule| schedule.has_absences(&state.absences, Span::ALWAYS));
        Some(Self { schedule, has_stand_ins, valid_starts, shifts: all })
    }
}
