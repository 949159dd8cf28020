//! Properties that hold for any schedule.

use std::time::Duration;

use pd_base::time::Timestamp;
use proptest::prelude::*;

use super::notation::{NAMES, schedule, user};
use crate::id::{IdKey, LayerId, OverrideId};
use crate::on_call::schedule::absence::Absences;
use crate::on_call::schedule::{
    Layer, OnCallSource, Override, Restriction, Schedule, gaps, join_by_user, percentage,
};
use crate::query::on_call::ResolvedSchedule;
use crate::span::Span;

/// 2026-03-20T00:00:00Z, shortly before the clocks change in Europe.
const START: Timestamp = Timestamp::from_millis(1_773_964_800_000);
const HOUR: u64 = 3600;

pub(crate) fn at(hours: u64) -> Timestamp {
    START.plus(Duration::from_secs(hours * HOUR))
}

fn layers() -> impl Strategy<Value = Vec<Layer>> {
    let restriction = (prop::option::of(1..8u8), 0..86_400u32, 1..86_400u32).prop_map(
        |(day_of_week, start_seconds, duration_seconds)| Restriction {
            day_of_week,
            start_seconds,
            duration_seconds,
        },
    );
    let turn = prop_oneof![Just(HOUR), Just(8 * HOUR), Just(24 * HOUR), Just(48 * HOUR), Just(5000)];
    let layer = (
        prop::collection::vec(0..5usize, 1..4),
        turn,
        0..400u64,
        prop::option::of(1..400u64),
        0..400u64,
        prop::collection::vec(restriction, 0..3),
    );
    prop::collection::vec(layer, 0..4).prop_map(|layers| {
        let make_layer = |(n, (users, turn, start, length, first, restrictions)): (u64, _)| {
            let users: Vec<usize> = users;
            let length: Option<u64> = length;
            Layer {
                working_days: turn % (24 * HOUR) == 0 && n == 1,
                time_zone: (n == 2).then(|| "Australia/Lord_Howe".into()),
                id: LayerId::from(IdKey::new([3, 4]).object_id(n)),
                name: "layer".into(),
                start: at(start),
                end: length.map(|length| at(start + length)),
                users: users.into_iter().map(|n| user(NAMES[n])).collect(),
                rotation_virtual_start: at(first),
                turn: Duration::from_secs(turn),
                restrictions,
            }
        };
        (0..).zip(layers).map(make_layer).collect()
    })
}

pub(crate) fn schedules() -> impl Strategy<Value = (Schedule, Absences)> {
    let zone = prop_oneof![Just("Europe/Berlin"), Just("America/New_York"), Just("Australia/Lord_Howe")];
    let overrides = prop::collection::vec((0..5usize, 0..500u64, 1..60u64), 0..4);
    let absences = prop::collection::vec((0..5usize, 0..500u64, 1..60u64), 0..4);
    (zone, layers(), overrides, absences).prop_map(|(zone, layers, overrides, time_off)| {
        let mut schedule = schedule(zone);
        schedule.layers = layers;
        schedule.overrides = (0..)
            .zip(overrides)
            .map(|(n, (who, start, length))| Override {
                id: OverrideId::from(IdKey::new([5, 6]).object_id(n)),
                user: user(NAMES[who]),
                start: at(start),
                end: at(start + length),
                created_at: START,
            })
            .collect();
        let mut absences = Absences::default();
        for (who, start, length) in time_off {
            let mut spans = absences.of(user(NAMES[who])).to_vec();
            spans.push(Span { start: at(start), end: at(start + length) });
            absences.set(user(NAMES[who]), spans);
        }
        (schedule, absences)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    #[test]
    fn rendered_shifts_agree_with_point_in_time_lookups((schedule, absences) in schedules(), from in 0..300u64, hours in 1..200u64) {
        let rota = ResolvedSchedule::new(&schedule, &absences);
        let range = Span { start: at(from), end: at(from + hours) };
        let shifts = rota.shifts(range);
        let empty = gaps(&shifts, range);
        // Shifts and gaps fill the range and do not overlap.
        let mut all: Vec<Span> = shifts.iter().map(|shift| shift.span).chain(empty.iter().copied()).collect();
        all.sort_unstable();
        let mut next = range.start;
        for span in &all {
            prop_assert_eq!(span.start, next);
            prop_assert!(span.end > span.start);
            next = span.end;
        }
        prop_assert_eq!(next, range.end);
        let missing: Duration = empty.iter().map(|gap| gap.end.since(gap.start)).sum();
        let expected = 100.0 - missing.as_secs_f64() / (hours * HOUR) as f64 * 100.0;
        prop_assert!((percentage(&shifts, range) - expected).abs() < 1e-6);
        prop_assert!(join_by_user(&shifts).windows(2).all(|pair| pair[0].1 != pair[1].1 || pair[0].0.end < pair[1].0.start));

        let layers: Vec<_> = schedule.layers.iter().map(|layer| (layer, rota.layer_shifts(layer, range))).collect();
        let overrides = rota.override_shifts(range);
        for step in 0..hours * 4 {
            let at = range.start.plus(Duration::from_secs(step * 900));
            let served = rota.on_call(at);
            let shown = shifts.iter().find(|shift| shift.span.contains(at)).map(|shift| shift.on_call);
            prop_assert_eq!(served, shown);
            // An override takes precedence, followed by the highest layer with an available user. An absent user is
            // on call only as a last resort.
            let overriding = overrides.iter().find(|shift| shift.span.contains(at)).map(|shift| shift.on_call);
            let serving = layers.iter().rev().find_map(|(_, shifts)| {
                shifts.iter().find(|shift| shift.span.contains(at)).map(|shift| shift.on_call)
            });
            match overriding.or(serving) {
                Some(expected) => prop_assert_eq!(served, Some(expected)),
                None => prop_assert!(served.is_none_or(|on_call| on_call.although_absent)),
            }
            if let Some(on_call) = served {
                let is_absent = absences.around(on_call.user, at).0;
                let by_layer = matches!(on_call.by, OnCallSource::Layer(_));
                prop_assert_eq!(on_call.although_absent, is_absent && by_layer);
            }
        }
    }

    #[test]
    fn shift_lookup_returns_unclipped_start_and_end((schedule, absences) in schedules(), hour in 0..400u64) {
        let rota = ResolvedSchedule::new(&schedule, &absences);
        if let Some(shift) = rota.shift(at(hour)) {
            prop_assert!(shift.span.contains(at(hour)));
            let same = |at| rota.on_call(at).is_some_and(|other| other.user == shift.on_call.user);
            prop_assert!(same(shift.span.start));
            // The search for a shift's start and end gives up after a fixed number of pieces. That limit is never
            // reached within 20 days, so check only boundaries within that distance.
            let near = |other: Timestamp| other.as_millis().abs_diff(at(hour).as_millis()) < 20 * 24 * 3_600_000;
            prop_assert!(!near(shift.span.start) || !same(shift.span.start.minus(Duration::from_millis(1))));
            if near(shift.span.end) {
                prop_assert!(same(shift.span.end.minus(Duration::from_millis(1))));
                prop_assert!(!same(shift.span.end));
            }
            let range = Span { start: at(hour), end: at(hour + 1) };
            let whole = rota.unclipped(rota.shifts(range), range);
            prop_assert_eq!(whole[0].span.start, shift.span.start);
        }
    }
}

proptest! {
    #[test]
    fn rotation_change_keeps_current_user_on_call(
        (mut schedule, _) in schedules(),
        hour in 0..600u64,
        [add, remove] in prop::array::uniform2(prop::sample::subsequence(NAMES.map(user).to_vec(), 0..3)),
    ) {
        let (absences, now) = (Absences::default(), at(hour));
        schedule.layers.truncate(1);
        schedule.overrides.clear();
        let on_call = |schedule: &Schedule| ResolvedSchedule::new(schedule, &absences).on_call(now).map(|current| current.user);
        if let Some(before) = on_call(&schedule).filter(|user| !remove.contains(user)) {
            let change = crate::on_call::schedule::rotation::RotationChange { order: Vec::new(), add, remove, from: None };
            let zone = pd_base::zone::Zone::named_or_utc(&schedule.time_zone);
            schedule.layers[0].users = schedule.layers[0].users_after(&change, &zone, now);
            prop_assert_eq!(on_call(&schedule), Some(before));
        }
    }
}
