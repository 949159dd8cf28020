//! Tests of event ordering supplied by alert sources, titles that follow an alert's state, and the recording of
//! events that have no effect.

use std::sync::Arc;
use std::time::Duration;

use crate::command::Operation;
use crate::decide::input::Input;
use crate::decide::tests::script_steps::rule;
use crate::decide::tests::world::{START, World};
use crate::event::options::{EventOptions, Ignored};
use crate::event::rule::RuleScope;
use crate::event::source_order::SourceOrder;
use crate::event::unapplied::{Reason, UNAPPLIED_MAX};
use crate::event::{EventAction, EventExcerpt, Severity};
use crate::evolve::snapshot;

fn with_options(input: Input, event_options: EventOptions) -> Input {
    let Input::Event(mut event) = input else { unreachable!() };
    event.options = Some(Arc::new(event_options));
    Input::Event(event)
}

/// Parses a step into an event. `+` is a trigger and `-` is a resolve. The suffix is the source order: `p1` and
/// `p1..2` are periods, `c1` is a change time, and `n1` is a sequence number. Times are in minutes, counted from
/// one hour before the start.
fn event(world: &mut World, step: &str, intake: u128, late: Duration) -> Input {
    let number = |text: &str| text.parse::<u64>().unwrap();
    let time =
        |text: &str| START.minus(Duration::from_secs(3600)).plus(Duration::from_secs(60 * number(text)));
    let order = match step[1..].split_at_checked(1) {
        Some(("p", period)) => {
            let (start, end) =
                period.split_once("..").map_or((period, None), |(start, end)| (start, Some(end)));
            Some(SourceOrder::Period { start: time(start), end: end.map(time) })
        }
        Some(("c", at)) => Some(SourceOrder::Changed(time(at))),
        Some((_, run)) => Some(SourceOrder::Numbered(number(run), 1)),
        None => None,
    };
    let action = if step.starts_with('+') { EventAction::Trigger } else { EventAction::Resolve };
    with_options(world.event(action, "k", intake, late), EventOptions { order, ..EventOptions::default() })
}

/// Returns, for each incident, whether it is open.
fn open(world: &World) -> Vec<bool> {
    world.state.incidents.values().map(|incident| incident.is_open()).collect()
}

#[test]
fn source_order_discards_only_clearly_stale_events() {
    for (scenario, expected) in [
        ("+p1 -p1..2 +p3 -p1..2", &[false, true][..]),
        ("+p3 -p1", &[true]),
        ("+p1 +p2 -p1..2", &[true]),
        ("+p1 -p1..2 +p3 -p3..4 +p1", &[false, false]),
        ("-p3..4 +p1", &[]),
        ("-p3..4 11m +p1", &[true]),
        // Two instances of the alert source saw the alert start at different times.
        ("+p2 -p1..3", &[false]),
        ("+p1 -p1..3 +p2", &[false, true]),
        // The source resolved the alert only because it lost track of it. The alert was still firing, so the same
        // period triggers again.
        ("+p1 -p1..2 +p1", &[false, true]),
        ("+p1 -p1 1m +p1", &[false, true]),
        ("-p1..2 +p1", &[true]),
        ("+p1 -p1..2 1m +p1 -p1..3", &[false, false]),
        ("+p1 -p1..2 1m +p1 -p1..2", &[false, true]),
        ("+p1 -p1..2 1m +p1 +p1 -p1..2 -p1..3", &[false, false]),
        ("+n42 -n41", &[true]),
        ("+n42 +n40 -n41", &[true]),
        ("+n42 20000m -n41", &[true]),
        ("+n42 -n41 -n43", &[false]),
        ("-n42 600m +n41", &[]),
        ("-n42 1500m +n41", &[true]),
        ("+c1 -c2 +c1", &[false]),
        ("+c3 -c2", &[true]),
        ("+c1 -c1 +c1", &[false, true]),
        ("-c9 61m +c1", &[true]),
        // The source's clock is far ahead.
        ("+c1 -c999 +c2", &[false, true]),
        // One of the events has no order, or a different kind of order.
        ("+c3 -", &[false]),
        ("-c3 +", &[true]),
        ("-c3 +n1", &[true]),
    ] {
        let mut world = World::new();
        for step in scenario.split(' ') {
            if let Some(minutes) = step.strip_suffix('m') {
                world.now = world.now.plus(Duration::from_secs(60 * minutes.parse::<u64>().unwrap()));
                continue;
            }
            let event = event(&mut world, step, 1, Duration::ZERO);
            world.decide(&[event]);
            let restored = snapshot::restore(snapshot::records(&world.state));
            assert_eq!(restored, world.state);
        }
        assert_eq!(open(&world), expected, "{scenario}");
    }
}

#[test]
fn source_order_takes_precedence_over_intake_clocks() {
    // The second event is read a minute after another intake accepted it.
    for (first, second, expected) in
        [("-n1", "+n2", true), ("-", "+", false), ("+n1", "-n2", false), ("+", "-", true)]
    {
        let mut world = World::new();
        let batch = [
            event(&mut world, first, 1, Duration::ZERO),
            event(&mut world, second, 2, Duration::from_secs(60)),
        ];
        world.decide(&batch);
        assert_eq!(open(&world), [expected], "{first} {second}");
    }
}

#[test]
fn trigger_read_after_its_own_resolve_opens_no_incident() {
    let mut world = World::new();
    let batch = [
        event(&mut world, "-p1..2", 1, Duration::ZERO),
        event(&mut world, "+p1", 2, Duration::from_secs(60)),
    ];
    world.decide(&batch);
    assert!(world.state.incidents.is_empty());
}

#[test]
fn incident_title_follows_alert_until_user_renames_it() {
    let mut world = World::new();
    let send = |world: &mut World, summary: &str, severity, run: Option<u64>| {
        let Input::Event(mut event) = world.event(EventAction::Trigger, "k", 1, Duration::ZERO) else {
            unreachable!()
        };
        event.digest =
            event.digest.map(|excerpt| EventExcerpt { summary: summary.into(), severity, ..excerpt });
        let order = run.map(|run| SourceOrder::Numbered(run, 1));
        let event_options = EventOptions { order, updates_title: order.is_some(), ..EventOptions::default() };
        world.decide(&[with_options(Input::Event(event), event_options)]);
        world.state.incidents.values().next().unwrap().title.to_string()
    };
    for (summary, severity, run, title) in [
        ("[Warn] CPU", Severity::Warning, None, "[Warn] CPU"),
        ("[Warn] CPU at 81", Severity::Warning, None, "[Warn] CPU"),
        ("[Critical] CPU", Severity::Critical, None, "[Critical] CPU"),
        ("ends in 7 days", Severity::Warning, Some(2), "ends in 7 days"),
        ("ends in 14 days", Severity::Warning, Some(1), "ends in 7 days"),
    ] {
        assert_eq!(send(&mut world, summary, severity, run), title);
    }
    let number = *world.state.incidents.keys().next().unwrap();
    let by = crate::access::actor::Agent::User(world.user("ann"));
    let renamed = crate::fact::Fact::TitleChanged { number, by, title: "renew it".into(), at: world.now };
    crate::evolve::evolve(&mut world.state, &renamed);
    assert_eq!(send(&mut world, "ends in 1 day", Severity::Warning, Some(3)), "renew it");
}

#[test]
fn unapplied_events_are_recorded_up_to_limit_per_kind() {
    let mut world = World::new();
    let rules = vec![rule(&world, "noise if dedup_key == 'noise' then drop")];
    world.submit(None, Operation::SetRules { scope: RuleScope::Global, rules });
    let ignored = Some(Ignored { about: "Watchdog".into(), why: "it always fires".into() });
    let resolve = |world: &mut World| world.event(EventAction::Resolve, "gone", 1, Duration::ZERO);
    let mut batch = vec![
        with_options(resolve(&mut world), EventOptions { ignored, ..EventOptions::default() }),
        with_options(resolve(&mut world), EventOptions { is_implied: true, ..EventOptions::default() }),
        event(&mut world, "-n2", 1, Duration::ZERO),
        event(&mut world, "+n1", 1, Duration::ZERO),
    ];
    batch.extend(
        (0..UNAPPLIED_MAX + 7).map(|_| world.event(EventAction::Trigger, "noise", 1, Duration::ZERO)),
    );
    world.decide(&batch);
    let one_more = world.event(EventAction::Trigger, "noise", 1, Duration::ZERO);
    world.decide(&[one_more]);

    let state = snapshot::restore(snapshot::records(&world.state));
    let (dropped, others): (Vec<_>, Vec<_>) =
        state.unapplied.iter().partition(|record| matches!(record.reason, Reason::Dropped(_)));
    assert_eq!((dropped.len(), dropped.iter().map(|record| record.more).sum::<u64>()), (UNAPPLIED_MAX, 7));
    let others: Vec<_> =
        others.iter().map(|record| (record.summary.as_deref(), record.reason.clone())).collect();
    assert_eq!(
        others,
        [
            (Some("Watchdog"), Reason::Ignored("it always fires".into())),
            (None, Reason::NoOpenAlert),
            (Some("k is broken"), Reason::Outdated),
        ]
    );
    assert!(state.incidents.is_empty());
}
