//! Tests for simulating who would be paged, when and how.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::analysis::simulation::{SimulatedStep, SimulationEnd, simulate};
use crate::decide::input::Input;
use crate::decide::tests::script::{duration, run, since_start};
use crate::decide::tests::world::{START, World};
use crate::event::EventAction;
use crate::notify::state::State;
use crate::user::Channel;

/// Simulates a trigger that occurs `at` after the start, and compares the resulting messages and their times with
/// `expected`.
#[track_caller]
fn check_with_channels(story: &str, at: &str, channels: &[Channel], expected: &str, end: SimulationEnd) {
    let (world, _) = run(story);
    check_in((world, &State::default()), at, channels, expected, end);
}

#[track_caller]
fn check_in(
    (mut world, notify): (World, &State),
    at: &str,
    channels: &[Channel],
    expected: &str,
    end: SimulationEnd,
) {
    let before = world.state.clone();
    let Input::Event(mut event) = world.event(EventAction::Trigger, "db", 1, Duration::ZERO) else {
        unreachable!()
    };
    event.accepted_at = START.plus(duration(at).unwrap());
    let channels: BTreeSet<Channel> = channels.iter().copied().collect();
    let simulation = simulate((&world.state, notify), &event, world.now, &channels, &|| true).unwrap();
    let actual: Vec<String> = simulation
        .plan
        .iter()
        .filter_map(|planned| match planned {
            SimulatedStep::Message(message) => {
                let level = message.level.map_or("-".to_owned(), |(level, round)| format!("{level}.{round}"));
                let note = if message.sent { "" } else { " in vain" };
                let note = if message.held_back { " with others" } else { note };
                let at = since_start(message.at);
                let name = world.name(message.user);
                Some(format!("{at} {name} {:?} {level}{note}", message.channel))
            }
            SimulatedStep::Entry(_) => None,
        })
        .collect();
    let expected: Vec<&str> = expected.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    assert_eq!(
        (actual, simulation.end),
        (expected.into_iter().map(str::to_owned).collect(), end),
        "{:#?}",
        simulation.plan
    );
    assert_eq!(world.state, before, "a simulation should not change the state");
}

#[track_caller]
fn check(story: &str, at: &str, expected: &str, end: SimulationEnd) {
    check_with_channels(story, at, Channel::ALL, expected, end);
}

#[test]
fn escalates_through_all_levels_until_exhausted() {
    check(
        "policy ann 5m / bob,cid 10m",
        "0m",
        // Simultaneous messages are ordered by contact method ID.
        "0m ann Email 1.0\n5m cid Email 2.0\n5m bob Email 2.0",
        SimulationEnd::Exhausted,
    );
    check(
        "policy ann 5m / bob 5m x1",
        "0m",
        "0m ann Email 1.0\n5m bob Email 2.0\n10m ann Email 1.1\n15m bob Email 2.1",
        SimulationEnd::Exhausted,
    );
    check("silent ann; policy ann 5m / bob 10m", "0m", "0m bob Email 2.0", SimulationEnd::Exhausted);
}

#[test]
fn undeliverable_message_causes_immediate_escalation() {
    check_with_channels(
        "policy ann 5m / bob 5m",
        "0m",
        &[Channel::Console],
        "0m ann Email 1.0 in vain
         0m bob Email 2.0 in vain
         0m eve Console -",
        SimulationEnd::Exhausted,
    );
}

#[test]
fn simulation_applies_schedules_and_maintenance_windows_at_requested_time() {
    let story = "schedule ops ann,bob 1h; policy @ops 30m; window 90m 100m";
    check(story, "10m", "10m ann Email 1.0", SimulationEnd::Exhausted);
    check(story, "70m", "70m bob Email 1.0", SimulationEnd::Exhausted);
    check(story, "95m", "100m bob Email 1.0", SimulationEnd::Exhausted);
}

#[test]
fn suppressed_dropped_or_duplicate_event_causes_no_extra_pages() {
    check("rule noise then suppress", "0m", "", SimulationEnd::Over);
    check("rule noise then drop", "0m", "", SimulationEnd::Over);
    // The incident is already open, so only the rest of its escalation follows.
    check(
        "policy ann 30m / bob 30m; 0m trigger db; 1m",
        "10m",
        "30m bob Email 2.0",
        SimulationEnd::Exhausted,
    );
    check("rule flap then pause 5m; policy ann 30m", "1m", "6m ann Email 1.0", SimulationEnd::Exhausted);
}

#[test]
fn recent_message_to_user_delays_simulated_page() {
    let (world, _) = run("policy ann 5m; 0m trigger web; 10s");
    let notify = super::explanations::notify_state(&world);
    check_in(
        (world, &notify),
        "10s",
        Channel::ALL,
        "30s ann Email 1.0 with others",
        SimulationEnd::Exhausted,
    );
}
