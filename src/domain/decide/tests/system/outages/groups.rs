//! Groups whose alerts have reached different servers.

use std::time::Duration;

use super::Outage;
use crate::id::IncidentNumber;
use crate::incident::event_type::EventType;
use crate::notification::purpose::Purpose;

#[test]
fn group_continues_if_another_server_had_added_an_alert_before_it_closed() {
    for (script, incidents) in [
        ("db ack x; cut; b trigger y; a resolve x", "#1 acknowledged x1"),
        ("db snooze x; cut; b trigger y; a resolve x", "#1 snoozed x1"),
        ("cut; b trigger y; a ack x; a resolve x", "#1 acknowledged x1"),
        ("cut; b trigger y; a snooze x; b ack x; a resolve x", "#1 snoozed x1"),
        ("cut; b trigger y; a ack x; a undo; a resolve x", "#1 level 1 x1"),
        ("cut; b trigger y; a ack x; b escalate x; a resolve x", "#1 level 2 x1"),
        ("cut; b trigger y; c trigger z; c ack x; a resolve x; a tells b; c tells b", "#1 acknowledged x1"),
        ("cut; a ack x; db trigger y; c resolve x; c tells db; c tells a", "#1 acknowledged x1"),
        ("cut; b trigger y; b timeout; a resolve x", "#1 level 2 x1"),
        ("db ack x; cut; b trigger y; db resolve x", "#1 acknowledged x1"),
        ("db ack x; cut; b trigger y; a resolve x; b resolve y", "#1 resolved x1"),
        ("db ack x; cut; b trigger y; a resolve x; a resolve y", "#1 resolved x1"),
        ("db ack x; cut; a trigger y; b trigger y; a resolve x; a resolve y", "#1 resolved x1"),
        ("db ack x; cut; a trigger y; b trigger y; a tells b; b tells a; a close x", "#1 resolved x1"),
    ] {
        for ending in ["a recover", "b recover", "a tells b; b tells a", "b tells a; a tells b"] {
            let mut outage = Outage::new();
            outage.group_alerts();
            outage.run(&format!("db trigger x; {script}; {ending}; a recover; b recover"));
            let result = (outage.incidents(), outage.pages_in_recovery);
            assert_eq!(result, (incidents.to_owned(), 0), "{script}; {ending}");
        }
    }
}

#[test]
fn undone_acknowledgment_does_not_return_when_a_group_reopens() {
    for first in ["a", "b"] {
        let mut outage = Outage::new();
        outage.group_alerts();
        outage.run("db trigger x; db ack x; cut; b trigger y; a undo; a resolve x");
        outage.run(&format!("{first} recover; a recover; b recover"));
        assert_eq!(outage.incidents(), "#1 level 1 x1", "{first}");
    }
}

#[test]
fn alert_that_arrives_after_its_group_closed_pages() {
    for first in ["a", "b"] {
        let mut outage = Outage::new();
        outage.group_alerts();
        outage.run("db trigger x; db ack x; cut; a resolve x; b trigger y");
        outage.run(&format!("{first} recover; a recover; b recover"));
        assert_eq!(outage.pages_in_recovery, 1, "{first}: {}", outage.incidents());
    }
}

#[test]
fn assignee_and_subscribers_learn_that_a_group_is_acknowledged_again() {
    let mut outage = Outage::new();
    outage.group_alerts();
    outage.subscribe(&["acknowledged", "reopened", "resolved"]);
    outage.run("db trigger x; db ack x; cut; b trigger y; a resolve x; a recover; b recover");
    assert_eq!(outage.events_in_recovery, [EventType::Reopened, EventType::Acknowledged]);
    assert_eq!(outage.notices_in_recovery, 1);
}

#[test]
fn assignee_learns_of_a_reopening_that_was_merged_before_their_acknowledgment() {
    let mut outage = Outage::new();
    outage.group_alerts();
    outage.run("db trigger x; cut; b trigger y; c ack x; a resolve x; a recover; b recover; c recover");
    assert_eq!((outage.notices_in_recovery, outage.pages_in_recovery), (1, 0));
}

#[test]
fn group_that_both_sides_reopen_has_one_notice() {
    let mut outage = Outage::new();
    outage.group_alerts();
    outage.run("db trigger x; db ack x; cut; b trigger y; a resolve x");
    let closed = outage.servers["a"].state.copy_of(IncidentNumber::new(1)).unwrap();
    outage.run("b tells a");
    let now = outage.world.now.plus(Duration::from_secs(1));
    let reopened_by_b = outage.servers["b"].state.merge(&closed, now).changes.pop().unwrap();
    let merged = outage.servers["a"].state.merge(&reopened_by_b, now).state;
    let notices = merged.notify.pages.values().filter(|page| matches!(page.purpose, Purpose::Notice(_)));
    assert_eq!(notices.count(), 1);
}

#[test]
fn resolve_that_two_servers_overrule_has_one_notice() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut; a close; b trigger; b ack; b tells c; a tells b");
    let closed = outage.servers["a"].state.copy_of(IncidentNumber::new(1)).unwrap();
    let now = outage.world.now.plus(Duration::from_secs(1));
    let reopened_by_c = outage.servers["c"].state.merge(&closed, now).changes.pop().unwrap();
    let merged = outage.servers["b"].state.merge(&reopened_by_c, now).state;
    let notices = merged.notify.pages.values().filter(|page| matches!(page.purpose, Purpose::Notice(_)));
    assert_eq!(notices.count(), 1);
}

#[test]
fn trigger_is_not_lost_in_a_grouped_alert_that_another_server_has_moved() {
    let mut outage = Outage::new();
    outage.group_alerts();
    outage.run("db trigger x; cut; a trigger y; b resolve x; b trigger x; a tells b; a trigger x; b ack x");
    outage.run("b tells a; a resolve x; db trigger x; a tells b; a recover; b recover");
    assert_eq!(outage.world.state.open_alerts.len(), 2, "{}", outage.incidents());
}
