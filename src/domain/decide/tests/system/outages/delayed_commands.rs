//! Commands that the database stored just before it failed.

use super::Outage;
use crate::command::{IncidentChange, Operation, StatusChange};
use crate::id::IncidentNumber;
use crate::incident::LogEntryKind;

const FIRST: IncidentNumber = IncidentNumber::new(1);

/// Decides the stored command after `b` has recovered, and before `a` has.
fn run(operation: Operation, during_outage: &str) -> Outage {
    let mut outage = Outage::new();
    outage.run("db trigger");
    let stored = outage.world.command(Some("ann"), operation);
    outage.run(&format!("cut; {during_outage}; b timeout; b recover"));
    outage.world.decide(&[stored]);
    outage.run("a recover");
    outage
}

#[test]
fn note_is_stored_once() {
    let outage = run(Operation::AddNote { incident: FIRST, content: "1".into() }, "a note");
    let timeline = &outage.world.state.incidents[&FIRST].timeline;
    assert_eq!(
        timeline.iter().filter(|entry| matches!(entry.what, LogEntryKind::Annotated { .. })).count(),
        1
    );
}

#[test]
fn resolve_does_not_close_a_later_trigger() {
    for (script, open) in [("a close", 0), ("a close; b trigger", 1)] {
        let resolve = IncidentChange { status: Some(StatusChange::Resolved), ..IncidentChange::of(FIRST) };
        let outage = run(Operation::UpdateIncidents(vec![resolve]), script);
        assert_eq!(outage.world.state.open_alerts.len(), open, "{script}");
    }
}
