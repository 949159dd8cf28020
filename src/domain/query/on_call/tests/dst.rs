//! Tests every DST transition in every time zone over five years. Shifts must have no gaps or overlaps, and their
//! lengths must follow local time.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::TimeZoneDatabase;
use jiff::{SignedDuration, ToSpan as _};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::notation::{schedule, user};
use crate::id::{IdKey, LayerId};
use crate::on_call::schedule::absence::Absences;
use crate::on_call::schedule::{Layer, Restriction, Shift};
use crate::query::on_call::ResolvedSchedule;
use crate::span::Span;

const DAY: u64 = 24 * 60 * 60;

/// Returns every UTC offset transition with the name of its zone. If several zones have identical transitions, only
/// one of them is included.
fn changes() -> Vec<(String, Timestamp)> {
    let from: jiff::Timestamp = "2024-01-01T00:00Z".parse().unwrap();
    let until: jiff::Timestamp = "2029-01-01T00:00Z".parse().unwrap();
    let mut seen = BTreeSet::new();
    let mut changes = Vec::new();
    for name in TimeZoneDatabase::bundled().available() {
        let zone = TimeZoneDatabase::bundled().get(name.as_str()).unwrap();
        let offset = |at| zone.to_offset(at).seconds();
        let moved = |at: &jiff::Timestamp| offset(*at) != offset(*at - SignedDuration::from_millis(1));
        let all: Vec<_> = zone
            .following(from)
            .map(|change| change.timestamp())
            .take_while(|at| *at < until)
            .filter(moved)
            .collect();
        let kind: Vec<_> = all.iter().map(|at| (*at, offset(*at))).collect();
        if seen.insert(kind) {
            let at = |at: jiff::Timestamp| Timestamp::from_millis(at.as_millisecond());
            changes.extend(all.into_iter().map(|change| (name.to_string(), at(change))));
        }
    }
    changes
}

fn layer(rotation_virtual_start: Timestamp, turn: u64, restrictions: Vec<Restriction>) -> Layer {
    Layer {
        working_days: false,
        time_zone: None,
        id: LayerId::from(IdKey::new([3, 4]).object_id(0)),
        name: "layer".into(),
        start: Timestamp::EPOCH,
        end: None,
        users: ["ann", "bob", "cid"].map(user).to_vec(),
        rotation_virtual_start,
        turn: Duration::from_secs(turn),
        restrictions,
    }
}

fn render(zone: &str, layer: &Layer, range: Span) -> Vec<Shift> {
    let mut schedule = schedule(zone);
    let absences = Absences::default();
    schedule.layers.push(layer.clone());
    let rota = ResolvedSchedule::new(&schedule, &absences);
    let shifts = rota.shifts(range);
    assert_eq!(shifts, rota.layer_shifts(layer, range), "{zone}");
    // A query for an instant agrees with the rendered shifts, on both sides of each boundary.
    for shift in &shifts {
        for at in [shift.span.start, shift.span.end.minus(Duration::from_millis(1))] {
            assert_eq!(rota.on_call(at), Some(shift.on_call), "{zone} {at}");
        }
    }
    shifts
}

#[track_caller]
fn assert_covers(zone: &str, shifts: &[Shift], range: Span) {
    assert_eq!(shifts.first().map(|shift| shift.span.start), Some(range.start), "{zone}");
    assert_eq!(shifts.last().map(|shift| shift.span.end), Some(range.end), "{zone}");
    for pair in shifts.windows(2) {
        assert_eq!(pair[0].span.end, pair[1].span.start, "{zone}");
        assert_ne!(pair[0].on_call.user, pair[1].on_call.user, "{zone}");
    }
    assert!(shifts.iter().all(|shift| !shift.span.is_empty()), "{zone}");
}

/// Returns three times of day for a transition: one in or near the skipped or repeated hour, one at the transition
/// itself, and an unrelated one. `n` varies the times from one transition to the next.
fn times_of_day(zone: &Zone, change: Timestamp, n: usize) -> [DateTime; 3] {
    let shown = zone.civil(change);
    let before = zone.civil(change.minus(Duration::from_secs(1)));
    let skipped = if shown > before { before } else { shown };
    let minutes = i64::try_from(n * 37 % 120).unwrap();
    [
        skipped.saturating_add(minutes.minutes()).saturating_sub(2.days()),
        shown.saturating_sub(2.days()),
        shown.saturating_sub((2 * 24 * 60 + i64::try_from(n * 211 % 1440).unwrap()).minutes()),
    ]
}

#[test]
fn time_zone_database_has_enough_transitions_for_dst_tests() {
    let changes = changes();
    assert!(changes.len() > 200, "{}", changes.len());
    let zones: BTreeSet<_> = changes.iter().map(|(zone, _)| zone).collect();
    assert!(zones.len() > 30, "{zones:?}");
}

#[test]
fn whole_day_shifts_follow_wall_clock_time() {
    for (n, (name, change)) in changes().into_iter().enumerate() {
        let zone = Zone::named(&name).unwrap();
        for (civil, days) in times_of_day(&zone, change, n).into_iter().zip([1, 1, [2, 7][n % 2]]) {
            let first = zone.instant(civil);
            let first_civil = zone.civil(first);
            let layer = layer(first, days * DAY, Vec::new());
            let reach = Duration::from_secs((days + 2) * DAY);
            let range = Span { start: change.minus(reach), end: change.plus(reach) };
            let shifts = render(&name, &layer, range);
            assert_covers(&name, &shifts, range);
            for shift in &shifts[1..] {
                let start = zone.civil(shift.span.start);
                // The handoff is at the configured time of day, or at the transition if the clock skips that time.
                if start.time() != first_civil.time() {
                    assert_eq!(shift.span.start, change, "{name} {start}");
                    let expected = start.date().to_datetime(first_civil.time());
                    let expected = if expected > start { expected.saturating_sub(1.day()) } else { expected };
                    assert!(zone.exact(expected).is_err(), "{name} {expected}");
                }
            }
            for shift in &shifts[1..shifts.len() - 1] {
                let start = zone.civil(shift.span.start);
                let end = zone.civil(shift.span.end);
                if start.time() == end.time() {
                    assert_eq!(end.date() - start.date(), i64::try_from(days).unwrap().days().fieldwise());
                }
            }
        }
    }
}

#[test]
fn partial_day_shifts_use_elapsed_time() {
    for (n, (name, change)) in changes().into_iter().enumerate().step_by(5) {
        let turn = [3600, 12 * 3600, 36 * 3600 + 60][n % 3];
        let layer = layer(change.minus(Duration::from_secs(n as u64 * 977)), turn, Vec::new());
        let reach = Duration::from_secs(3 * turn);
        let range = Span { start: change.minus(reach), end: change.plus(reach) };
        let shifts = render(&name, &layer, range);
        assert_covers(&name, &shifts, range);
        for shift in &shifts[1..shifts.len() - 1] {
            assert_eq!(shift.span.end.since(shift.span.start), Duration::from_secs(turn), "{name}");
        }
    }
}

#[test]
fn restrictions_follow_wall_clock() {
    for (n, (name, change)) in changes().into_iter().enumerate() {
        let zone = Zone::named(&name).unwrap();
        let near = u32::from(zone.civil(change).hour().unsigned_abs()) * 3600;
        let start = if n % 2 == 0 { (near + 86_400 - 1800) % 86_400 } else { (n as u32 * 4271) % 86_400 };
        let length = [1800, 8 * 3600, 20 * 3600][n % 3];
        let restriction = Restriction { day_of_week: None, start_seconds: start, duration_seconds: length };
        let layer = layer(Timestamp::EPOCH, 7 * DAY, vec![restriction]);
        let reach = Duration::from_secs(2 * DAY);
        let range = Span { start: change.minus(reach), end: change.plus(reach) };
        let shifts = render(&name, &layer, range);
        for pair in shifts.windows(2) {
            assert!(pair[0].span.end <= pair[1].span.start, "{name}");
        }
        // Away from the transition, the time of day alone determines whether the layer is active.
        for step in 0..96 {
            let at = range.start.plus(Duration::from_secs(step * 3600 + n as u64 % 3600));
            let since_change = at.as_millis().abs_diff(change.as_millis());
            if since_change < 4 * 3_600_000 {
                continue;
            }
            let time = zone.civil(at).time();
            let second = u32::from(time.hour().unsigned_abs()) * 3600
                + u32::from(time.minute().unsigned_abs()) * 60
                + u32::from(time.second().unsigned_abs());
            let inside = (second + 86_400 - start) % 86_400 < length;
            let is_covered = shifts.iter().any(|shift| shift.span.contains(at));
            assert_eq!(is_covered, inside, "{name} {at} {start}+{length}");
        }
    }
}
