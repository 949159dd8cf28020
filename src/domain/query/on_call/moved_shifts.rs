//! Which shifts have changed hands between two states, and who has too much in a row because of it.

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
/// Changed layers are compared for this long, or for two rounds of their users if that is longer: who joins comes last in
/// the first, and moves the others only in the second.
const LAYERS_AHEAD: Duration = Duration::from_hours(28 * 24);
/// Nothing is compared further ahead.
const AHEAD_MAX: Duration = Duration::from_hours(366 * 24);
/// Maximum cost of one comparison, in the units of [`Schedule::cost`]; beyond it, only the first day of a change is compared.
const COST_MAX: u64 = 500_000;
/// More than this in a row is too much: a week, also when the clocks change in it.
const STRETCH_MAX: Duration = Duration::from_hours(7 * 24 + 1);

/// The moves from `now` on in each schedule that both states have, in order of time.
pub fn moved_shifts(old: &State, new: &State, now: Timestamp) -> Vec<(ScheduleId, Vec<Move>)> {
    let mut budget = COST_MAX;
    let compare = |id: ScheduleId| {
        let (before, after) = (old.schedules.get(&id)?, new.schedules.get(&id)?);
        let mut ranges = changed_ranges((old, before), (new, after), now);
        let cost = ranges
            .iter()
            .map(|range| old.render_cost(id, *range).saturating_add(new.render_cost(id, *range)));
        match budget.checked_sub(cost.fold(0, u64::saturating_add)) {
            Some(rest) => budget = rest,
            None => ranges = Vec::from_iter(ranges.first().map(|it| Span { end: it.start.plus(DAY), ..*it })),
        }
        let (before, after) = (old.resolve_schedule(before), new.resolve_schedule(after));
        let found = ranges.into_iter().flat_map(|it| moves(&before.shifts(it), &after.shifts(it), it));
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
            let users =
                [old, new].into_iter().filter_map(|it| it.object(kind, id)).flat_map(|it| it.references());
            found.extend(users.flat_map(|user| new.schedules.referrers(user)).map(|schedule| schedule.id));
        } else if kind == Kind::Policy && !new.absences.is_empty() {
            // Its schedules may have other peers now. The IDs of its other targets match no schedule.
            let targets =
                [old, new].into_iter().filter_map(|it| it.object(kind, id)).flat_map(|it| it.references());
            found.extend(targets.map(ScheduleId::from));
        }
    }
    new.add_peers(&mut found);
    found
}

/// When somebody else may be on call.
fn changed_ranges(
    (old, before): (&State, &Schedule),
    (new, after): (&State, &Schedule),
    now: Timestamp,
) -> Vec<Span> {
    let overrides =
        |it: &Schedule| BTreeSet::from_iter(it.overrides.iter().map(|it| (it.span(), it.id, it.user)));
    let mut ranges: Vec<Span> =
        overrides(before).symmetric_difference(&overrides(after)).map(|it| it.0).collect();
    for user in BTreeSet::from_iter(after.references()) {
        let [before, after] = [old, new].map(|it| BTreeSet::from_iter(it.absences.of(UserId::from(user))));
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
            // Up to a handoff, so that the last shift that is shown is a whole one.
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

/// Who is on call for more than a week without a free day because of these moves, and when.
pub fn long_stretches(old: &State, new: &State, id: ScheduleId, moves: &[Move]) -> Vec<(UserId, Span)> {
    let Some((first, last)) = moves.first().zip(moves.last()) else { return Vec::new() };
    let range = Span { start: first.span.start.minus(LAYERS_AHEAD), end: last.span.end.plus(LAYERS_AHEAD) };
    let shifts = |state: &State| {
        let schedule = state.schedules.get(&id).filter(|_| state.render_cost(id, range) <= COST_MAX);
        schedule.map(|schedule| state.resolve_schedule(schedule).shifts(range)).unwrap_or_default()
    };
    let (before, after) = (shifts(old), shifts(new));
    let length = |span: &Span| span.end.since(span.start);
    let mut found = Vec::new();
    for user in BTreeSet::from_iter(moves.iter().filter_map(|it| it.to)) {
        let [usual, stretches] = [&before, &after].map(|shifts| {
            // Shifts with less than a day between them touch once each is that much longer.
            let rest = DAY - Duration::from_secs(1);
            let own = shifts.iter().filter(|shift| shift.on_call.user == user);
            let joined = merge_spans(own.map(|it| Span { end: it.span.end.plus(rest), ..it.span }).collect());
            Vec::from_iter(joined.into_iter().map(|it| Span { end: it.end.minus(rest), ..it }))
        });
        let limit = usual.iter().map(length).fold(STRETCH_MAX, Duration::max);
        // A few short shifts each day are not a long stretch.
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
