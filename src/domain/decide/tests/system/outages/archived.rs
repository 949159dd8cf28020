//! A server that is still cut off when the database archives its incidents.

use std::sync::Arc;

use super::Outage;
use crate::decide::outage::{ArchivedIncidents, Change, merge};
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::Incident;

/// Archives every resolved incident, and returns what a peer would then report.
fn archive(outage: &mut Outage) -> Change {
    let state = &mut outage.world.state;
    for incident in state.incidents.clone().values() {
        evolve(state, &Fact::IncidentArchived { number: incident.number, revision: incident.revision });
    }
    Change::Archived(Arc::new(ArchivedIncidents::of(state, outage.world.now)))
}

#[test]
fn server_drops_only_the_incidents_that_were_archived() {
    for (before_archiving, afterward, expected) in [
        ("db trigger; cut; db close", "a ack", ""),
        ("cut; a trigger; a tells db; db close", "a ack", ""),
        ("db trigger; cut", "a ack", "#1 acknowledged"),
        ("cut; a trigger; b trigger other; b recover", "a ack", "#101 acknowledged"),
        ("db trigger; db ack; cut; db close", "a trigger", "#101 triggered"),
        ("db trigger; db ack; cut; db close; a trigger", "a note", "#101 triggered"),
    ] {
        let mut outage = Outage::new();
        outage.run(before_archiving);
        let archived = archive(&mut outage);
        outage.run(afterward);
        let server = &outage.servers["a"];
        let mut state = server.state.merge(&archived, outage.world.now).state;
        // A peer that is just as outdated sends the old copies back.
        for change in server.changes.values() {
            state = state.merge(change, outage.world.now).state;
        }
        let incidents = state.incidents.incidents.values();
        let listed: String =
            incidents.map(|incident| format!("#{} {}", incident.number, incident.status.as_str())).collect();
        assert_eq!(listed, expected, "{before_archiving}; {afterward}");
    }
}

#[test]
fn late_note_supersedes_the_archived_version_and_adds_no_incident() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut; a note; db close; b trigger other; b recover");
    let number = IncidentNumber::new(1);
    let archived = [Incident::clone(&outage.world.state.incidents[&number])];
    archive(&mut outage);
    let change = outage.servers["a"].state.copy_of(number).unwrap();
    let merged = merge(&outage.world.state, &change, &archived, outage.world.now).state;
    assert!(merged.incidents[&number].revision > archived[0].revision);
    assert_eq!(merged.incidents_total - merged.outages.skipped_numbers, 2);
}
