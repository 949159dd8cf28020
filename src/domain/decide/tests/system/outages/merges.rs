//! What the database has after each server has merged its work.

use super::*;

#[test]
fn recovery_pages_only_for_what_nobody_has_seen() {
    for (script, incidents, pages) in [
        ("cut; a trigger; a trigger", "#101 level 1 x2", 0),
        ("db trigger; cut; a timeout", "#1 level 2 x1", 0),
        ("cut; a trigger; a ack; a trigger", "#101 acknowledged x2", 0),
        ("cut; a trigger; a close", "#101 resolved x1", 0),
        ("cut; a trigger; a resolve; a trigger; a ack", "#101 resolved x1, #111 acknowledged x1", 0),
        ("db trigger; cut; a trigger; b trigger; db trigger", "#1 level 1 x4", 0),
        ("db trigger; cut; a ack; b timeout", "#1 acknowledged x1", 0),
        ("db trigger; cut; b ack; a timeout", "#1 acknowledged x1", 0),
        ("db trigger; cut; a close; b ack", "#1 resolved x1", 0),
        ("cut; a trigger; b trigger; b ack", "#101 in #102 x1, #102 acknowledged x1", 0),
        ("cut; a trigger; b trigger; a close", "#101 resolved x1, #102 resolved x1", 0),
        ("cut; a trigger; b resolve", "#101 resolved x1", 0),
        ("cut; a trigger; db resolve", "#101 resolved x1", 0),
        ("cut; a trigger; a close; b trigger", "#101 resolved x1, #102 level 1 x1", 0),
        ("db trigger; cut; a close; db trigger", "#1 level 1 x2", 1),
        ("cut; a trigger; b trigger; b ack; a escalate", "#101 level 2 x1, #102 in #101 x1", 0),
        ("db trigger; db ack; cut; a close; db trigger", "#1 level 1 x2", 1),
        ("db trigger; db ack; cut; a resolve; db trigger", "#1 level 1 x2", 1),
        ("db trigger; db ack; cut; db close; a trigger", "#1 resolved x1, #2 level 1 x1", 1),
        ("db trigger; cut; a snooze; b ack", "#1 snoozed x1", 0),
        ("db trigger; cut; b snooze; a ack", "#1 snoozed x1", 0),
        ("db trigger; cut; a snooze; b ack; a timeout", "#1 level 1 x1", 0),
        ("cut; a trigger; b trigger; a snooze; b ack", "#101 in #102 x1, #102 snoozed x1", 0),
        ("db trigger; cut; a close; a trigger; b close", "#1 resolved x1, #101 level 1 x1", 0),
        ("db trigger; cut; b close; b trigger; a close", "#1 resolved x1, #102 level 1 x1", 0),
        ("db trigger; cut; a resolve; a trigger; db close", "#1 resolved x1, #101 level 1 x1", 0),
        (
            "cut; a trigger; b trigger; a close; a trigger; b close",
            "#101 resolved x1, #102 resolved x1, #111 level 1 x1",
            0,
        ),
        (
            "cut; a trigger; b trigger; b close; b trigger; a close",
            "#101 resolved x1, #102 resolved x1, #112 level 1 x1",
            0,
        ),
        // The database keeps #101, and `b` keeps #102.
        (
            "cut; a trigger; b trigger; a tells db; b tells db; b timeout; a tells b",
            "#101 level 2 x1, #102 in #101 x1",
            1,
        ),
        (
            "db trigger; cut; a resolve; a trigger; b trigger; a tells b; b tells a",
            "#1 level 1 x2, #101 in #1 x1",
            0,
        ),
        ("db trigger; cut; a snooze; db timeout; db ack", "#1 acknowledged x1", 0),
        ("db trigger; cut; b trigger; c resolve; c tells a", "#1 resolved x2", 0),
        (
            "db trigger; cut; c resolve; c tells db; a close; b trigger; c tells b; b tells a",
            "#1 resolved x1, #2 level 1 x1",
            1,
        ),
        ("db trigger; cut; a resolve; db trigger; a resolve; b trigger", "#1 resolved x2, #2 level 1 x1", 2),
        (
            "cut; a trigger; b trigger; b ack; a ack; b tells a; b trigger; a tells b",
            "#101 acknowledged x2, #102 in #101 x1",
            0,
        ),
        ("db trigger; cut; b resolve; a trigger; c resolve; c tells b", "#1 resolved x2", 0),
        (
            "db trigger; cut; b resolve; a trigger; b trigger; b resolve; b tells db",
            "#1 resolved x1, #102 resolved x1",
            0,
        ),
        ("cut; a typo; a typo; a close", "#101 resolved x0", 0),
        ("db trigger; cut; a ack; a tells b; b undo", "#1 level 1 x1", 0),
    ] {
        let mut outage = Outage::new();
        outage.run(&format!("{script}; a recover; b recover"));
        assert_eq!((outage.incidents().as_str(), outage.pages_in_recovery), (incidents, pages), "{script}");
    }
}

#[test]
fn response_to_a_warning_does_not_silence_a_critical_alert() {
    for script in [
        "b trigger; a ack",
        "b trigger; a snooze",
        "a ack; b trigger",
        "b trigger; a warn; a ack",
        "b trigger; a raise; a lower; a ack",
    ] {
        for first in ["a", "b"] {
            let mut outage = Outage::new();
            outage.follow_severity();
            outage.subscribe(&["acknowledged", "unacknowledged"]);
            outage.run(&format!("db warn; cut; {script}; {first} recover; a recover; b recover"));
            let incident = &outage.world.state.incidents[&IncidentNumber::new(1)];
            let result = (&incident.status, incident.urgency, incident.alerts[0].severity());
            assert_eq!(result, (&Status::Triggered, Urgency::High, Severity::Critical), "{script}; {first}");
            assert_eq!(outage.events_in_recovery, [EventType::Unacknowledged], "{script}; {first}");
        }
    }
}

#[test]
fn trigger_is_not_lost_in_a_duplicate_that_the_database_has_resolved() {
    for exchange in ["a tells b", "b tells db; a tells b"] {
        let mut outage = Outage::new();
        outage.run(&format!(
            "cut; a trigger; db trigger; db close; b trigger; {exchange}; a recover; b recover"
        ));
        assert_eq!(outage.world.state.open_alerts.len(), 1, "{exchange}: {}", outage.incidents());
    }
}

#[test]
fn resolve_of_an_archived_duplicate_still_counts() {
    let mut outage = Outage::new();
    outage.run("cut; db trigger; a trigger; db close");
    let state = &mut outage.world.state;
    let archived = Incident::clone(&state.incidents[&IncidentNumber::new(1)]);
    evolve(state, &Fact::IncidentArchived { number: archived.number, revision: archived.revision });
    let change = outage.servers["a"].state.copy_of(IncidentNumber::new(101)).unwrap();
    *state = merge(state, &change, &[archived], outage.world.now).state;
    assert_eq!(outage.incidents(), "#101 resolved x1");
}

#[test]
fn acknowledgment_of_a_critical_alert_survives_an_urgency_change_on_another_server() {
    for (script, urgency) in [
        ("db warn; cut; a trigger; a ack; b trigger", Urgency::High),
        ("db trigger; cut; a ack; b lower", Urgency::Low),
    ] {
        for first in ["a", "b"] {
            let mut outage = Outage::new();
            outage.follow_severity();
            outage.run(&format!("{script}; {first} recover; a recover; b recover"));
            let incident = &outage.world.state.incidents[&IncidentNumber::new(1)];
            assert_eq!(
                (&incident.status, incident.urgency),
                (&Status::Acknowledged, urgency),
                "{script}; {first}"
            );
        }
    }
}

#[test]
fn delayed_reservation_does_not_release_the_numbers_used_meanwhile() {
    let mut outage = Outage::new();
    outage.run("cut; a trigger x; b trigger y; a recover");
    outage.world.accepts(None, Operation::ReserveNumbers { node: "b".into(), highest: Some(0) });
    outage.run("db trigger z; db ack z; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1, #104 acknowledged x1");
}

#[test]
fn duplicate_that_both_sides_merge_is_logged_once() {
    let mut outage = Outage::new();
    outage.run("cut; a trigger; b trigger; a tells db; b tells db; a tells b; b recover; a recover");
    let entries = outage.world.state.incidents.values().flat_map(|incident| &incident.timeline);
    let merges = entries.filter(|entry| {
        matches!(entry.what, LogEntryKind::MergedFrom { .. } | LogEntryKind::Resolved { .. })
    });
    assert_eq!(merges.count(), 2, "expected one entry in each incident");
}

#[test]
fn subscribers_get_the_status_again_if_their_last_event_was_overruled() {
    for (script, expected) in [
        ("a close; b ack", &[EventType::Resolved][..]),
        ("b ack; a timeout", &[EventType::Acknowledged]),
        // Nothing is delivered in these tests, so the acknowledgment could still arrive last.
        ("a ack; b close", &[EventType::Resolved]),
        ("a ack; a close", &[]),
    ] {
        let mut outage = Outage::new();
        outage.subscribe(&["acknowledged", "resolved"]);
        outage.run(&format!("db trigger; cut; {script}; a recover; b recover"));
        assert_eq!(outage.events_in_recovery, expected, "{script}");
    }
}

#[test]
fn webhook_event_finds_its_note_after_timelines_are_merged() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut; a note; b note");
    let number = IncidentNumber::new(1);
    let local = Arc::clone(&outage.servers["b"].state.incidents.incidents[&number]);
    let (entry, note) = local.log_entries().last().unwrap();
    let event = IncidentEvent { what: EventType::Annotated, entry, part: 0, at: Some(note.at) };
    outage.run("a recover; b recover");
    assert_eq!(event.find_entry(&outage.world.state.incidents[&number]), Some((entry + 1, note)));
}

#[test]
fn normal_numbering_skips_the_numbers_of_a_server_that_is_still_cut_off() {
    let mut outage = Outage::new();
    outage.run("cut; a trigger x; b trigger y; a recover; db trigger z; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1, #104 level 1 x1");
    assert_eq!(outage.world.state.incidents_opened(), 3);
}

#[test]
fn configuration_cannot_change_without_the_database() {
    let world = World::new();
    let rejection = check_operation(&world.state, None, &Operation::DeleteService { id: world.service });
    assert!(rejection.unwrap_err().contains("the database is unavailable"));
}

#[test]
fn replayed_resolve_from_an_ordered_source_leaves_the_next_incident_open() {
    let mut outage = Outage::new();
    outage.is_source_ordered = true;
    outage.run("cut; a trigger; a resolve; a trigger; a recover");
    assert_eq!(
        (outage.incidents().as_str(), outage.pages_in_recovery),
        ("#101 resolved x1, #111 level 1 x1", 0)
    );
}

#[test]
fn events_stored_before_the_outage_leave_the_next_incident_triggered() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut");
    let world = &mut outage.world;
    let stored = [EventAction::Acknowledge, EventAction::Resolve, EventAction::Trigger]
        .map(|action| world.event(action, "disk", LIVE_INTAKE, Duration::ZERO));
    for change in outage.servers["a"].state.decide(&stored, &[], world.now, true).changes {
        world.state = merge(&world.state, &change, &[], world.now).state;
    }
    world.decide(&stored);
    assert_eq!(outage.incidents(), "#1 resolved x1, #101 level 1 x1");
}
