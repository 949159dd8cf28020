//! Finds the shifts that changed hands between two states, and the users who are on call for too long as a result.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use crate::id::{ScheduleId, UserId};
use crate::object::Object as _;
use crate::on_call::schedule::Schedule;
use crate::on_call::schedule::moves::{Move, moves};
use crate::span::{Span, clip, merge_spans};
use crate::state::State;

const DAY: Duration = Duration::from_hours(24);
/// How far ahead to compare changed layers. The range is extended if necessary to cover two full rotations. A new
/// user joins at the end of the first rotation, so the other users' shifts do not move until the second.
const LAYERS_AHEAD: Duration = Duration::from_hours(28 * 24);
/// Upper limit on how far ahead schedules are compared.
const AHEAD_MAX: Duration = Duration::from_hours(366 * 24);
/// Maximum cost of one comparison, in the units of [`Schedule::cost`]. If the cost is higher, only the first day of
/// a change is compared.
const COST_MAX: u64 = 500_000;
/// The longest acceptable stretch on call: one week, plus an hour in case the clocks change.
const STRETCH_MAX: Duration = Duration::from_hours(7 * 24 + 1);

/// Returns the moves from `now` onward for each schedule that exists in both states, in chronological order.
pub fn moved_shifts(old: &State, new: &State, now: Timestamp) -> Vec<(ScheduleId, Vec<Move>)> {
    let mut budget = COST_MAX;
    let compare = |id: ScheduleId| {
        let before = old.schedules.get(&id)?;
        let after = new.schedules.get(&id)?;
        let mut ranges = changed_ranges((old, before), (new, after), now);
        let cost = ranges
            .iter()
            .map(|range| old.render_cost(id, *range).saturating_add(new.render_cost(id, *range)));
        match budget.checked_sub(cost.fold(0, u64::saturating_add)) {
            Some(rest) => budget = rest,
            None => {
                ranges =
                    Vec::from_iter(ranges.first().map(|range| Span { end: range.start.plus(DAY), ..*range }))
            }
        }
        let before = old.resolve_schedule(before);
        let after = new.resolve_schedule(after);
        let found =
            ranges.into_iter().flat_map(|range| moves(&before.shifts(range), &after.shifts(range), range));
        Some((id, Vec::from_iter(found))).filter(|(_, found)| !found.is_empty())
    };
    changed_schedules(old, new).into_iter().filter_map(compare).collect()
}

fn changed_schedules(old: &State, new: &State) -> BTreeSet<ScheduleId> {
    let mut found = BTreeSet::new();
    for (kind, id) in new.changed_objects(old) {
        if kind == Kind::Schedule {
            found.insert(ScheduleId::from(id));
        } else if kind == Kind::Calendar {
            let users = [old, new]
                .into_iter()
                .filter_map(|state| state.object(kind, id))
                .flat_map(|object| object.references());
            found.extend(users.flat_map(|user| new.schedules.referrers(user)).map(|schedule| schedule.id));
        } else if kind == Kind::Policy && !new.absences.is_empty() {
            // Editing a policy may change the peers of its schedules. Treating every target as a schedule is
            // harmless, because the other targets' IDs do not match any schedule.
            let targets = [old, new]
                .into_iter()
                .filter_map(|state| state.object(kind, id))
                .flat_map(|object| object.references());
            found.extend(targets.map(ScheduleId::from));
        }
    }
    new.add_peers(&mut found);
    found
}

/// Returns the time ranges in which the on-call user may have changed.
fn changed_ranges(
    (old, before): (&State, &Schedule),
    (new, after): (&State, &Schedule),
    now: Timestamp,
) -> Vec<Span> {
    let overrides = |schedule: &Schedule| {
        BTreeSet::from_iter(schedule.overrides.iter().map(|entry| (entry.span(), entry.id, entry.user)))
    };
    let mut ranges: Vec<Span> =
        overrides(before).symmetric_difference(&overrides(after)).map(|entry| entry.0).collect();
    for user in BTreeSet::from_iter(after.references()) {
        let [before, after] =
            [old, new].map(|state| BTreeSet::from_iter(state.absences.of(UserId::from(user))));
        ranges.extend(before.symmetric_difference(&after).copied());
    }
    if new.stand_ins_may_differ(old, after, now) {
        ranges.extend(
            after.layers.iter().flat_map(|layer| &layer.users).flat_map(|user| new.absences.of(*user)),
        );
    }
    if before.layers != after.layers || before.time_zone != after.time_zone {
        for layer in before.layers.iter().chain(&after.layers) {
            let rounds = layer.turn.saturating_mul(u32::try_from(2 * layer.users.len()).unwrap_or(u32::MAX));
            // Extend the range to the next handoff so that the last shift is not cut off.
            let zone = Zone::named_or_utc(layer.time_zone.as_ref().unwrap_or(&after.time_zone));
            let end =
                |start: Timestamp| layer.turn(&zone, start.plus(rounds.clamp(LAYERS_AHEAD, AHEAD_MAX))).0.end;
            let ahead = |start: Timestamp| Span { start, end: end(start) };
            ranges.extend(
                layer.end.filter(|end| *end > now).into_iter().chain([layer.start.max(now)]).map(ahead),
            );
        }
    }
    let ahead = Span { start: now, end: now.plus(AHEAD_MAX) };
    merge_spans(ranges.into_iter().filter_map(|range| clip(range, ahead)).collect())
}

/// Returns the users that these moves put on call for more than a week without a day off, with the span of each
/// stretch.
pub fn long_stretches(old: &State, new: &State, id: ScheduleId, moves: &[Move]) -> Vec<(UserId, Span)> {
    let Some((first, last)) = moves.first().zip(moves.last()) else { return Vec::new() };
    let range = Span { start: first.span.start.minus(LAYERS_AHEAD), end: last.span.end.plus(LAYERS_AHEAD) };
    let shifts = |state: &State| {
        let schedule = state.schedules.get(&id).filter(|_| state.render_cost(id, range) <= COST_MAX);
        schedule.map(|schedule| state.resolve_schedule(schedule).shifts(range)).unwrap_or_default()
    };
    let before = shifts(old);
    let after = shifts(new);
    let length = |span: &Span| span.end.since(span.start);
    let mut found = Vec::new();
    for user in BTreeSet::from_iter(moves.iter().filter_map(|change| change.to)) {
        let [usual, stretches] = [&before, &after].map(|shifts| {
            // Pad each shift by just under a day, so that shifts less than a day apart merge.
            let rest = DAY - Duration::from_secs(1);
            let own = shifts.iter().filter(|shift| shift.on_call.user == user);
            let joined =
                merge_spans(own.map(|shift| Span { end: shift.span.end.plus(rest), ..shift.span }).collect());
            Vec::from_iter(joined.into_iter().map(|span| Span { end: span.end.minus(rest), ..span }))
        });
        let limit = usual.iter().map(length).fold(STRETCH_MAX, Duration::max);
        // A run of days with only short shifts does not count as a long stretch.
        let is_heavy = |stretch: &Span| {
            let own = after.iter().filter(|shift| shift.on_call.user == user);
            let parts = own.filter_map(|shift| clip(shift.span, *stretch));
            parts.map(|part| length(&part)).sum::<Duration>() >= length(stretch) / 3
        };
        let too_long = stretches.into_iter().filter(|stretch| length(stretch) > limit && is_heavy(stretch));
        found.extend(too_long.map(|stretch| (user, stretch)));
    }
    found
}
