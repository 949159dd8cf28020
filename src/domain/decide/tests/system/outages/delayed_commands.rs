//! Commands that the database stored just before it failed.

use super::Outage;
use crate::command::{IncidentChange, NewIncident, Operation, StatusChange};
use crate::decide::tests::incidents::commands::new_incident;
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

#[test]
fn page_that_both_sides_have_decided_leaves_one_incident() {
    for (status, expected) in [
        (None, "#1 level 1 x0, #101 in #1 x0"),
        (Some(StatusChange::Acknowledged), "#1 in #101 x0, #101 acknowledged x0"),
        (Some(StatusChange::Resolved), "#1 in #101 x0, #101 resolved x0"),
    ] {
        let mut outage = Outage::new();
        outage.run("cut a");
        let world = &mut outage.world;
        let new = NewIncident { incident_key: None, ..new_incident(world) };
        let page = world.command(Some("bob"), Operation::SendPage(Box::new(new)));
        let change = IncidentChange { status, ..IncidentChange::of(IncidentNumber::new(101)) };
        let response = world.command(Some("ann"), Operation::UpdateIncidents(vec![change]));
        world.decide(std::slice::from_ref(&page));
        outage.servers.get_mut("a").unwrap().decide(vec![page, response], world.now);

        outage.run("a recover");
        assert_eq!(outage.incidents(), expected);
        assert_eq!((outage.pages_in_recovery, outage.notices_in_recovery), (0, 0));
    }
}
