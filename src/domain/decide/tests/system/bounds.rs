//! Tests that facts, timelines and batches stay bounded under load.

use std::time::Duration;

use crate::command::{Operation, StatusChange};
use crate::decide::tests::script::change;
use crate::decide::tests::world::World;
use crate::decide::{TIMERS_MAX, decide};
use crate::event::EventAction;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::LogEntryKind;

#[test]
fn duplicate_triggers_in_one_batch_produce_single_fact() {
    let mut world = World::new();
    let first = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[first]);
    let batch: Vec<_> =
        (0..1000).map(|_| world.event(EventAction::Trigger, "db", 1, Duration::ZERO)).collect();
    let facts = world.decide(&batch);
    assert!(matches!(facts[..], [Fact::AlertRepeated { count: 1000, .. }]), "{facts:?}");
}

#[test]
fn truncating_long_timeline_keeps_notes_at_their_original_index() {
    let mut world = World::new();
    let first = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[first]);
    let note = Operation::AddNote { incident: IncidentNumber::new(1), content: "keep me".into() };
    for _ in 0..70 {
        for status in [StatusChange::Acknowledged, StatusChange::Triggered] {
            let mut change = change(1);
            change.status = Some(status);
            world.submit(Some("ann"), Operation::UpdateIncidents(vec![change]));
        }
    }
    let written = world.submit(Some("ann"), note);
    let crate::command::CommandResult::Done(crate::command::CommandOutput::Note(_, index)) = written else {
        panic!("{written:?}");
    };
    for _ in 0..2_000 {
        for status in [StatusChange::Acknowledged, StatusChange::Triggered] {
            let mut change = change(1);
            change.status = Some(status);
            let input = world.command(Some("ann"), Operation::UpdateIncidents(vec![change]));
            world.state = decide(&world.state, &[input], world.now).state;
        }
    }
    let incident = &world.state.incidents[&IncidentNumber::new(1)];
    assert!(incident.timeline.len() <= crate::evolve::TIMELINE_MAX);
    let kept = incident.log_entry(index).map(|entry| &entry.what);
    assert_eq!(kept, Some(&LogEntryKind::Annotated { content: "keep me".into(), edited: None }));
    // The total counts two entries for opening the incident and entering the first level, three for each round of
    // acknowledging and unacknowledging, and one for the note.
    assert_eq!(incident.log_entries_total(), 2 + 3 * 2_070 + 1);
}

#[test]
fn simultaneous_timers_are_processed_in_bounded_batches() {
    let mut world = World::new();
    let batch: Vec<_> =
        (0..600).map(|n| world.event(EventAction::Trigger, &n.to_string(), 1, Duration::ZERO)).collect();
    world.decide(&batch);
    world.now = world.now.plus(Duration::from_secs(30 * 60));
    let mut parts = Vec::new();
    while world.state.next_due().is_some_and(|due| due <= world.now) {
        let facts = world.decide(&[]);
        parts.push(facts.iter().filter(|fact| matches!(fact, Fact::UserPaged(_))).count());
    }
    assert_eq!(parts, [TIMERS_MAX, TIMERS_MAX, 600 - 2 * TIMERS_MAX]);
}
