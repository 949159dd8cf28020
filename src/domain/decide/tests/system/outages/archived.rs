//! A server that is still cut off when the database archives its incidents.

use std::sync::Arc;

use super::Outage;
use crate::decide::outage::{ArchivedIncidents, Change};
use crate::evolve::evolve;
use crate::fact::Fact;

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
