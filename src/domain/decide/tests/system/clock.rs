//! Tests of how timers are corrected after the clock is set back.

use std::time::Duration;

use pd_base::time::Timestamp;

use crate::decide::input::Input;
use crate::decide::tests::script::run;
use crate::decide::tests::world::World;
use crate::decide::{decide_within, has_timers_to_correct};
use crate::evolve::snapshot;
use crate::system::budget::Budget;
use crate::system::clock_step::ClockStep;

/// Sets the clock back, and returns the input that a process submits when it detects the clock step.
fn set_back(world: &mut World, minutes: u64) -> Input {
    let back_by = Duration::from_mins(minutes);
    world.now = world.now.minus(back_by);
    Input::ClockSetBack(ClockStep { back_by, correct_until: Timestamp::EPOCH })
}

/// Returns the minutes remaining on each timer, earliest first.
fn remaining(world: &World) -> Vec<u64> {
    world.state.timers.iter().map(|(at, ..)| at.since(world.now).as_secs() / 60).collect()
}

#[test]
fn timer_keeps_remaining_time_when_clock_is_set_back_by_known_amount() {
    for (scenario, back_by) in [
        ("4h trigger db; 260m", 180),
        ("4h trigger db; 260m", 5),
        ("4h trigger db; 250m trigger web; 260m", 15),
        ("ack-timeout 10m; 4h trigger db; 241m ann ack 1; 245m", 1),
        ("4h trigger db; 241m ann snooze 1 2h; 5h", 180),
    ] {
        let mut world = run(scenario).0;
        let expected = remaining(&world);
        let step = set_back(&mut world, back_by);
        world.decide(&[step]);
        assert_eq!(remaining(&world), expected, "{scenario}");
        assert!(!has_timers_to_correct(&world.state, world.now), "{scenario}");
    }
}

#[test]
fn snooze_set_before_clock_jump_keeps_its_end_time() {
    let mut world = run("0m trigger db; 1m ann snooze 1 8h; 4h trigger db; 4h trigger web; 250m").0;
    let back_by = Duration::from_hours(3);
    world.now = world.now.minus(back_by);
    let correct_until = world.now.minus(Duration::from_mins(10));
    world.decide(&[Input::ClockSetBack(ClockStep { back_by, correct_until })]);
    assert_eq!(remaining(&world), [20, 411]);
}

#[test]
fn interrupted_clock_correction_still_moves_each_timer_exactly_once() {
    let mut world = run("4h trigger a; 241m trigger b; 242m trigger c; 243m trigger d; 250m").0;
    let mut batch = vec![set_back(&mut world, 5)];
    let budget = Budget { facts: 1, ..Budget::FULL };
    for _ in 0..4 {
        assert!(!batch.is_empty() || has_timers_to_correct(&world.state, world.now));
        let state = decide_within(&world.state, &std::mem::take(&mut batch), world.now, budget).state;
        world.state = snapshot::restore(snapshot::records(&state));
    }
    assert_eq!(remaining(&world), [20, 21, 22, 23]);
    assert!(!has_timers_to_correct(&world.state, world.now));
}

#[test]
fn unknown_clock_setback_is_estimated_from_latest_incident_change() {
    for (scenario, back_by, due_in) in [
        ("5h trigger db", 180, 30),
        ("5h trigger db", 10, 30),
        ("ack-timeout 10m; 4h trigger db; 241m ann ack 1", 180, 10),
        ("4h trigger db; 241m ann snooze 1 2h", 180, 120),
        // A later change, even to another incident, shows how much of a timer had elapsed.
        ("4h trigger db; 260m trigger db", 180, 10),
        ("4h trigger db; 265m trigger web", 180, 5),
        ("4h trigger db; 241m ann snooze 1 2h; 331m trigger db", 180, 30),
        // This snooze was set before the clock jumped ahead, so its end time is unchanged.
        ("0m trigger db; 1m ann snooze 1 8h; 4h trigger db", 180, 421),
    ] {
        let mut world = run(scenario).0;
        set_back(&mut world, back_by);
        assert!(has_timers_to_correct(&world.state, world.now), "{scenario}");
        world.decide(&[]);
        assert_eq!(remaining(&world)[0], due_in, "{scenario}");
        assert!(!has_timers_to_correct(&world.state, world.now), "{scenario}");
        assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state, "{scenario}");
    }
}

#[test]
fn heartbeat_deadline_is_corrected_only_if_certainly_wrong() {
    for (back_by, due_in) in [(180, 45), (10, 55)] {
        let mut world = run("heartbeat job 1h 5m; 4h ping job; 260m").0;
        let step = set_back(&mut world, back_by);
        world.decide(&[step]);
        let (due_at, _) = world.state.heartbeat_timers.get_min().unwrap();
        assert_eq!(due_at.since(world.now).as_secs() / 60, due_in, "{back_by} minutes");
    }
}

/// Sets the clock three hours ahead, runs one decision, and then sets the clock back.
fn jump_ahead_and_back(world: &mut World, is_measured: bool) {
    let back_by = Duration::from_hours(3);
    let correct_until = world.now;
    world.now = world.now.plus(back_by);
    world.decide(&[]);
    world.now = correct_until;
    let step = is_measured.then_some(Input::ClockSetBack(ClockStep { back_by, correct_until }));
    world.decide(step.as_slice());
}

#[test]
fn missed_heartbeat_still_pages_after_temporary_clock_jump() {
    for is_measured in [true, false] {
        let mut world = run("heartbeat job 10m 1m; 0m ping job; 1m").0;
        jump_ahead_and_back(&mut world, is_measured);
        world.wait_until(world.now.plus(Duration::from_secs(11 * 60 + 30)));
        assert_eq!(world.state.incidents.len(), 1, "measured: {is_measured}");
    }
}

#[test]
fn forward_clock_jump_does_not_auto_resolve_incidents() {
    let mut world = run("auto-resolve 1h; 0m trigger db; 1m").0;
    jump_ahead_and_back(&mut world, true);
    let is_open = |world: &World| world.state.incidents.values().all(|incident| incident.is_open());
    world.wait_until(world.now.plus(Duration::from_mins(59)));
    assert!(is_open(&world));
    world.wait_until(world.now.plus(Duration::from_mins(2)));
    assert!(!is_open(&world));
}

#[test]
fn second_clock_jump_also_extends_heartbeat_deadlines() {
    let mut world = run("heartbeat job 1m 5s; 0m ping job").0;
    jump_ahead_and_back(&mut world, true);
    world.now = world.now.plus(Duration::from_mins(10));
    world.decide(&[]);
    assert!(world.state.incidents.is_empty());
}
