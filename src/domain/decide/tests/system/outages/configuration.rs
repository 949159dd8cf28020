//! A server that is cut off while the configuration changes.

use std::sync::Arc;
use std::time::Duration;

use super::Outage;
use crate::command::{Operation, ServiceChange};
use crate::decide::outage::{LocalState, Revision, SyncPoint};
use crate::decide::tests::script_steps::set_up;
use crate::event::rule::RuleScope;
use crate::evolve::snapshot;
use crate::service::heartbeat::{Health, HeartbeatChange};

#[test]
fn servers_agree_on_the_later_configuration() {
    let mut outage = Outage::new();
    outage.change_service(ServiceChange { disabled: Some(true), ..ServiceChange::default() });
    outage.run("cut a");
    outage.change_service(ServiceChange { disabled: Some(false), ..ServiceChange::default() });
    outage.run("cut b; a tells b; b tells a; a tells b; a trigger x; b trigger y; a recover; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1");
}

#[test]
fn saved_configuration_wins_over_a_slightly_older_state() {
    let mut outage = Outage::new();
    outage.change_service(ServiceChange { disabled: Some(true), ..ServiceChange::default() });
    outage.run("cut a");
    outage.change_service(ServiceChange { disabled: Some(false), ..ServiceChange::default() });
    outage.run("cut b");
    let saved = snapshot::restore(snapshot::configuration_records(&outage.world.state));
    let synced = SyncPoint { revision: Revision::of(&saved), at: outage.world.now, ..SyncPoint::default() };
    let restarted = LocalState::new(Arc::new(saved), Arc::default(), synced);
    outage.servers.get_mut("b").unwrap().state = restarted.detach("b", synced.at, 2 << 20);
    outage.run("a tells b; b tells a; a trigger x; b trigger y; a recover; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1");
}

#[test]
fn server_stops_paging_for_a_service_that_was_deleted() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut a");
    outage.world.accepts(None, Operation::DeleteService { id: outage.world.service });
    outage.run("cut b; b tells a");
    assert!(outage.servers["a"].state.incidents.incidents.is_empty());
}

#[test]
fn held_alert_pages_if_its_window_was_ended_meanwhile() {
    for is_ended in [false, true] {
        let mut outage = Outage::new();
        set_up(&mut outage.world, "window", "1s 120m");
        outage.run("cut a; a trigger");
        if is_ended {
            set_up(&mut outage.world, "end-window", "");
        }
        outage.run("a recover");
        assert_eq!(outage.pages_in_recovery, usize::from(is_ended));
    }
}

#[test]
fn quiet_alert_pages_if_its_rule_was_removed_meanwhile() {
    for action in ["suppress", "pause 60m", "severity info"] {
        for is_removed in [false, true] {
            let mut outage = Outage::new();
            outage.follow_severity();
            set_up(&mut outage.world, "global", &format!("quiet then {action}"));
            outage.run("cut a");
            if is_removed {
                outage
                    .world
                    .accepts(None, Operation::SetRules { scope: RuleScope::Global, rules: Vec::new() });
            }
            outage.run("a trigger; a recover");
            assert_eq!(outage.pages_in_recovery, usize::from(is_removed), "{action}");
        }
    }
}

#[test]
fn repeat_of_a_paused_alert_pages_if_its_rule_was_removed_meanwhile() {
    for is_removed in [false, true] {
        let mut outage = Outage::new();
        set_up(&mut outage.world, "global", "quiet then pause 60m");
        outage.run("db trigger; cut a");
        if is_removed {
            outage.world.accepts(None, Operation::SetRules { scope: RuleScope::Global, rules: Vec::new() });
        }
        outage.run("a trigger; a recover");
        assert_eq!(outage.pages_in_recovery, usize::from(is_removed));
    }
}

#[test]
fn incident_of_a_deleted_heartbeat_is_resolved() {
    for (is_deleted, expected) in [(false, "#101 level 1 x0"), (true, "#101 resolved x0")] {
        let mut outage = Outage::new();
        set_up(&mut outage.world, "heartbeat", "backup 60m 5m");
        outage.run("cut a");
        let world = &mut outage.world;
        if is_deleted {
            let id = *world.state.heartbeats.keys().next().unwrap();
            world.accepts(None, Operation::DeleteHeartbeat { id });
        }
        outage.run("a fail backup; a recover");
        assert_eq!(outage.incidents(), expected);
    }
}

#[test]
fn missed_heartbeat_is_checked_against_its_current_settings() {
    let paused = HeartbeatChange { paused: Some(true), ..HeartbeatChange::default() };
    let hourly = HeartbeatChange { period: Some(Duration::from_hours(1)), ..HeartbeatChange::default() };
    for (change, step, incidents, health) in [
        (&HeartbeatChange::default(), "a wait", "#101 level 1 x0", Health::Missed),
        (&paused, "a wait", "#101 resolved x0", Health::New),
        (&hourly, "a wait", "#101 resolved x0", Health::Up),
        (&hourly, "a ping backup", "#101 resolved x0", Health::Up),
        (&hourly, "a fail backup", "#101 level 1 x0", Health::Missed),
    ] {
        let mut outage = Outage::new();
        set_up(&mut outage.world, "heartbeat", "backup 1m 5s");
        outage.run("db ping backup; cut a");
        let id = *outage.world.state.heartbeats.keys().next().unwrap();
        outage.world.accepts(None, Operation::UpdateHeartbeat { id, change: Box::new(change.clone()) });
        outage.run(&format!("{step}; {}a recover", "a wait; ".repeat(10)));
        let beat = &outage.world.state.heartbeats[&id].beat;
        assert_eq!((outage.incidents().as_str(), beat.health), (incidents, health), "{change:?}, {step}");
        assert_eq!(beat.due_at > Some(outage.world.now), health == Health::Up, "{change:?}, {step}");
    }
}

#[test]
fn missed_heartbeat_pages_again_after_a_resolve_during_an_outage() {
    let wait = "db wait; ".repeat(10);
    for script in [
        format!("db ping backup; {wait}cut a; a close; a recover"),
        format!("db ping backup; cut a; {}a close; a recover", "a wait; ".repeat(10)),
    ] {
        let mut outage = Outage::new();
        set_up(&mut outage.world, "heartbeat", "backup 1m 5s");
        outage.run(&script);
        assert!(outage.world.state.open_keys.is_empty(), "{script}");
        outage.run(&format!("{wait}db wait"));
        assert_eq!(outage.world.state.open_keys.len(), 1, "{script}");
    }
}

#[test]
fn late_start_does_not_resolve_a_missed_heartbeat() {
    let mut outage = Outage::new();
    set_up(&mut outage.world, "heartbeat", "backup 1m 5s");
    let id = *outage.world.state.heartbeats.keys().next().unwrap();
    let change =
        HeartbeatChange { max_runtime: Some(Some(Duration::from_hours(1))), ..HeartbeatChange::default() };
    outage.world.accepts(None, Operation::UpdateHeartbeat { id, change: Box::new(change) });

    outage.run(&format!("db ping backup; cut a; {}a start backup; a recover", "a wait; ".repeat(10)));
    assert_eq!(outage.incidents(), "#101 level 1 x0");
    outage.run("db ping backup");
    assert_eq!(outage.incidents(), "#101 resolved x0");
}

#[test]
fn replay_uses_the_settings_from_when_the_event_arrived() {
    let set_silence = |outage: &mut Outage, kind: &str, is_on: bool| match (kind, is_on) {
        ("disable", _) => {
            outage.change_service(ServiceChange { disabled: Some(is_on), ..ServiceChange::default() })
        }
        (action, true) => set_up(&mut outage.world, "global", &format!("quiet then {action}")),
        (_, false) => {
            outage.world.accepts(None, Operation::SetRules { scope: RuleScope::Global, rules: Vec::new() })
        }
    };
    for kind in ["disable", "drop", "suppress"] {
        for was_silenced in [false, true] {
            let mut outage = Outage::new();
            set_silence(&mut outage, kind, was_silenced);
            outage.run("cut a; a trigger; db timeout");
            // The server has crashed before processing the event.
            outage.servers.get_mut("a").unwrap().changes.clear();
            set_silence(&mut outage, kind, !was_silenced);
            outage.run("a recover");
            assert_eq!(outage.pages_in_recovery, usize::from(!was_silenced), "{kind}");
        }
    }
}
