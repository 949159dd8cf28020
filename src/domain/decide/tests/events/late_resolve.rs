//! Tests of resolves that waited in a client's queue while their alert was triggered again.

use std::sync::Arc;
use std::time::Duration;

use crate::command::{Operation, ServiceChange};
use crate::decide::input::Input;
use crate::decide::tests::script_steps::rule;
use crate::decide::tests::world::{START, World};
use crate::event::EventAction;
use crate::event::options::EventOptions;
use crate::event::rule::RuleScope;
use crate::evolve::snapshot;
use crate::service::Grouping;

const STEP: Duration = Duration::from_secs(10);

/// Runs the steps ten seconds apart, numbered from 1. `+` is a trigger, `-` a resolve and `a` an acknowledgment. A
/// number is the time at which the client created the event, counted in steps. `.` lets a step pass. A prefix such as
/// `x:` selects another dedup key.
fn run(world: &mut World, steps: &str) -> Vec<&'static str> {
    for step in steps.split(' ') {
        world.now = world.now.plus(STEP);
        let (key, step) = step.split_once(':').unwrap_or(("k", step));
        let (action, created) = match step.split_at(1) {
            ("+", created) => (EventAction::Trigger, created),
            ("-", created) => (EventAction::Resolve, created),
            ("a", created) => (EventAction::Acknowledge, created),
            _ => continue,
        };
        let Input::Event(mut event) = world.event(action, key, 1, Duration::ZERO) else { unreachable!() };
        let created_at = created.parse().ok().map(|steps| START.plus(STEP * steps));
        event.options = Some(Arc::new(EventOptions { created_at, ..EventOptions::default() }));
        world.decide(&[Input::Event(event)]);
        assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    }
    world.state.incidents.values().map(|incident| incident.status.as_str()).collect()
}

#[test]
fn late_resolve_closes_only_an_alert_without_a_newer_trigger() {
    for (steps, expected) in [
        ("+ . -2", "resolved"),
        ("+ . + -2", "triggered"),
        ("+ . +3 -2", "triggered"),
        (". + -1", "triggered"),
        ("+ . + -2 -", "resolved"),
        // The triggers were queued too.
        (". . +1 -2", "resolved"),
        (". . +2 -1", "triggered"),
        (". . + +1 -2", "triggered"),
        (". . +3 +1 -2", "triggered"),
        (". . +1 + -2", "triggered"),
        // The client's clock is far ahead.
        ("+999 . -2", "resolved"),
        ("+ . + -999", "resolved"),
    ] {
        assert_eq!(run(&mut World::new(), steps), [expected], "{steps}");
    }
}

#[test]
fn late_resolve_ends_an_acknowledgment_from_before_the_problem_returned() {
    for (steps, expected) in [
        ("+ a . + -3", "triggered"),
        // The responder has seen the new trigger.
        ("+ . + a -2", "acknowledged"),
        ("+ a . + -3 a -3", "acknowledged"),
        // The alert was opened after the resolve, so it has never recovered.
        (". + a + -1", "acknowledged"),
    ] {
        assert_eq!(run(&mut World::new(), steps), [expected], "{steps}");
    }
}

#[test]
fn late_resolve_pages_for_an_alert_that_would_have_opened_a_new_group() {
    for (steps, expected) in [
        ("+ a . x:+ -3", "triggered"),
        ("+ y:+ a . x:+ -4 y:-4", "triggered"),
        // The group has never been empty.
        ("+ y:+ a . x:+ -4", "acknowledged"),
        ("+ a x:+ . -4", "acknowledged"),
        ("+ a . . x:+3 -4", "acknowledged"),
        ("+ a . x:+ -", "acknowledged"),
        // The responder has seen the new alert.
        ("+ . x:+ a -2", "acknowledged"),
    ] {
        let mut world = World::new();
        let change = ServiceChange { grouping: Some(Some(Grouping::Time(None))), ..ServiceChange::default() };
        world.accepts(None, Operation::UpdateService { id: world.service, change: Box::new(change) });
        assert_eq!(run(&mut world, steps), [expected], "{steps}");
    }
}

#[test]
fn trigger_is_never_dropped_for_being_older_than_a_resolve() {
    assert_eq!(run(&mut World::new(), "+1 . . -3 +2"), ["resolved", "triggered"]);
}

#[test]
fn late_resolve_is_compared_with_the_alert_that_a_rule_selects() {
    for (steps, expected) in [("+ . +3 -2", "triggered"), (". . +1 -2", "resolved")] {
        let mut world = World::new();
        let shared = rule(&world, "shared then set dedup_key=shared");
        world.accepts(None, Operation::SetRules { scope: RuleScope::Global, rules: vec![shared] });
        assert_eq!(run(&mut world, steps), [expected], "{steps}");
    }
}

#[test]
fn trigger_that_is_read_out_of_order_still_counts() {
    let mut world = World::new();
    run(&mut world, ". . . +1");
    let from_slow_intake = world.event(EventAction::Trigger, "k", 2, STEP);
    world.decide(&[from_slow_intake]);
    assert_eq!(run(&mut world, "-2"), ["triggered"]);
}
