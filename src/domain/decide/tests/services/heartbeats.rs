//! Tests of heartbeats.

use std::time::Duration;

use crate::command::{CommandResult, Operation, Rejection, ServiceChange};
use crate::decide::decide;
use crate::decide::tests::script::{check, run};
use crate::decide::tests::script_steps::{assert_rejected, key_of};
use crate::evolve::snapshot;
use crate::id::HeartbeatId;
use crate::service::cron::Cron;
use crate::service::heartbeat::{Heartbeat, HeartbeatChange, NewHeartbeat};

#[test]
fn missed_heartbeat_keeps_incident_open_until_next_ping() {
    // A heartbeat has no deadline until its first ping.
    check("heartbeat job 60s 10s; 2h", "");
    check(
        "heartbeat job 10m 5m; 0m ping job; 10m ping job; 30m; 31m ping job",
        "1525s: heartbeat missed, #1 opened, #1 level 1 ann, page ann
         31m: #1 resolved (HeartbeatReturned)",
    );
    check(
        "heartbeat job 10m 5m; 0m ping job; 1m ping job exit=3; 2m ping job exit=4; 3m ping job exit=0",
        "1m: #1 opened, #1 level 1 ann, page ann
         3m: #1 resolved (HeartbeatReturned)",
    );
    check(
        "heartbeat job 1h 5m 2m; 0m ping job start; 1m ping job; 30m ping job start; 35m; 36m ping job",
        "32m: heartbeat missed, #1 opened, #1 level 1 ann, page ann
         36m: #1 resolved (HeartbeatReturned)",
    );
    check(
        "heartbeat job 10m 5m; window 20m 40m; 0m ping job; 50m",
        "925s: heartbeat missed, #1 opened, #1 level 1 ann, page ann
         2725s: #1 level 2 bob, page bob",
    );
    check(
        "heartbeat job 10m 5m; window 10m 40m; 0m ping job; 41m",
        "925s: heartbeat missed, #1 opened, #1 in maintenance until 40m
         40m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
}

#[test]
fn heartbeat_that_is_still_missing_pages_again_after_its_incident_is_resolved() {
    let opened = "925s: heartbeat missed, #1 opened, #1 level 1 ann, page ann";
    let resolved = "20m: #1 resolved (Requested), heartbeat waited for until 2125s";
    check(
        "heartbeat job 10m 5m; 0m ping job; 20m ann resolve 1; 40m",
        &format!("{opened}\n{resolved}\n2125s: heartbeat missed, #2 opened, #2 level 1 ann, page ann"),
    );
    check(
        "heartbeat job 10m 5m; 0m ping job; 20m ann resolve 1; 30m ping job; 40m",
        &format!("{opened}\n{resolved}"),
    );
}

#[test]
fn missed_heartbeat_stays_quiet_while_the_incident_that_it_was_merged_into_is_open() {
    let merged = "heartbeat job 10m 5m; 0m ping job; 16m trigger a; 17m ann merge 2 1; 18m ann ack 2";
    for (steps, incidents) in [("3h", 2), ("3h ann resolve 2; 195m", 2), ("3h ann resolve 2; 196m", 3)] {
        let (world, _) = run(&format!("{merged}; {steps}"));
        assert_eq!(world.state.incidents.len(), incidents, "{steps}");
    }
}

#[test]
fn heartbeat_that_went_missing_while_its_service_was_disabled_pages_once_it_is_enabled() {
    let (mut world, _) = run("heartbeat job 10m 5m; disabled; 0m ping job; 1h");
    assert!(world.state.incidents.is_empty());
    let change = Box::new(ServiceChange { disabled: Some(false), ..ServiceChange::default() });
    world.accepts(None, Operation::UpdateService { id: world.service, change });
    let next_check = world.state.next_due().unwrap();
    assert!(next_check <= world.now.plus(Duration::from_mins(16)));
    assert_eq!(decide(&world.state, &[], next_check).state.open_keys.len(), 1);
}

#[test]
fn longer_period_applies_to_a_missed_heartbeat_whose_incident_was_resolved() {
    let (mut world, _) = run("heartbeat job 10m 5m; 0m ping job; 20m ann resolve 1");
    let id = *world.state.heartbeats.keys().next().unwrap();
    let day = Duration::from_hours(24);
    let change = Box::new(HeartbeatChange { period: Some(day), ..HeartbeatChange::default() });
    world.accepts(None, Operation::UpdateHeartbeat { id, change });
    assert!(world.state.heartbeats[&id].beat.due_at > Some(world.now.plus(day)));
}

#[test]
fn job_that_keeps_starting_without_finishing_exceeds_its_maximum_runtime() {
    check(
        "heartbeat job 1h 5m 5m; 0m ping job start; 2m ping job start; 4m ping job start; 6m",
        "5m: heartbeat missed, #1 opened, #1 level 1 ann, page ann",
    );
    check("heartbeat job 1h 5m 5m; 0m ping job start; 3m ping job; 4m ping job start; 8m", "");
}

#[test]
fn undo_reopens_a_heartbeat_incident_only_if_the_job_is_still_missing() {
    let merged = "heartbeat job 10m 5m; 0m ping job; 16m trigger a; 17m ann merge 2 1";
    for (steps, is_open) in [("19m ann undo", true), ("18m ping job; 19m ann undo", false)] {
        let (world, _) = run(&format!("{merged}; {steps}"));
        assert_eq!(!world.state.open_keys.is_empty(), is_open, "{steps}");
    }
}

#[test]
fn server_stall_extends_heartbeat_deadlines_that_fall_within_it() {
    // `pd` was stalled from minute 1 to minute 60, so the missing pings do not show that the jobs failed.
    check(
        "heartbeat job 10m 5m; heartbeat other 20m 5m; 0m ping job + ping other; 60m asleep; 61m ping job; 80m; 90m",
        "60m: outage noticed, heartbeat waited for until 4525s, heartbeat waited for until 5127s
         4585s: heartbeat missed, #1 opened, #1 level 1 ann, page ann
         5127s: heartbeat missed, #2 opened, #2 level 1 ann, page ann",
    );
}

#[test]
fn deadline_is_extended_only_if_ping_may_have_been_lost() {
    let missed_at = |time: &str| format!("{time}: heartbeat missed, #1 opened, #1 level 1 ann, page ann");
    // The ping is expected at 60m, and the deadline is at 3925s.
    for (steps, expected) in [
        // Another server starts while the first keeps running, so there is no outage and the deadline is not
        // extended.
        ("60m restart; 70m", missed_at("3925s")),
        ("3920s restart; 70m", missed_at("3935s")),
        // A server in a crash loop delays the check by 45 seconds at most.
        (
            "3920s restart; 3934s restart; 3948s restart; 3962s restart; 3976s restart; 3990s restart; 70m",
            missed_at("4000s"),
        ),
        // The outage ends long before the ping is expected, so the deadline is not extended.
        ("30m restart + outage 10m; 70m", missed_at("3925s")),
        (
            "61m restart + outage 2m; 130m",
            format!("3925s: heartbeat waited for until 7585s\n{}", missed_at("7585s")),
        ),
        // The deadline is still extended if the server reports the outage just after the deadline has passed.
        ("3920s restart; 3930s outage 10m; 70m", "3935s: heartbeat waited for until 7855s".to_owned()),
        (
            "3950s asleep; 3955s outage 10m; 70m",
            "3950s: outage noticed\n3965s: heartbeat waited for until 7880s".to_owned(),
        ),
        // Brief outages that coincide with every ping extend the deadline only once, but a long outage extends it
        // every time.
        (
            "61m outage 5s; 121m outage 5s; 130m",
            format!("3925s: heartbeat waited for until 7585s\n{}", missed_at("7585s")),
        ),
        (
            "61m outage 5s; 123m outage 6m; 130m",
            "3925s: heartbeat waited for until 7585s\n7585s: heartbeat waited for until 11305s".to_owned(),
        ),
        ("60m rejected job; 130m", format!("60m: heartbeat waited for until 7525s\n{}", missed_at("7525s"))),
    ] {
        check(&format!("heartbeat job 1h 5m; 0m ping job; {steps}"), &expected);
    }
}

#[test]
fn delayed_ping_uses_its_original_timestamp() {
    // After a spooled ping, the next deadline is measured from when the ping was created. A spooled ping is ignored
    // if a newer ping has already arrived.
    check(
        "heartbeat job 10m 5m; 0m ping job; 10m ping job; 20m ping job late=15m; 26m",
        "1525s: heartbeat missed, #1 opened, #1 level 1 ann, page ann",
    );
    check(
        "heartbeat job 10m 5m; 0m ping job; 16m; 20m ping job late=19m",
        "925s: heartbeat missed, #1 opened, #1 level 1 ann, page ann
         20m: heartbeat missed",
    );
}

#[test]
fn heartbeat_with_an_unreadable_cron_expression_is_due_after_its_grace_period() {
    let (world, _) = run("heartbeat job 10m 5m");
    let mut heartbeat = Heartbeat::clone(world.state.heartbeats.values().next().unwrap());
    heartbeat.cron = Some(Cron { expression: "unreadable".into(), time_zone: "UTC".into() });
    let pinged_at = heartbeat.created_at;
    assert!(heartbeat.due_after(pinged_at) <= pinged_at.plus(Duration::from_mins(6)));
}

#[test]
fn heartbeat_can_be_paused_resumed_and_deleted() {
    let (mut world, _) = run("heartbeat job 10m 5m; 0m ping job; 16m");
    let id: HeartbeatId = *world.state.heartbeats.keys().next().unwrap();
    assert_eq!(world.state.open_keys.len(), 1);
    let pause = |paused| Box::new(HeartbeatChange { paused: Some(paused), ..HeartbeatChange::default() });
    world.submit(None, Operation::UpdateHeartbeat { id, change: pause(true) });
    assert!(world.state.open_keys.is_empty() && world.state.heartbeat_timers.is_empty());
    world.submit(None, Operation::UpdateHeartbeat { id, change: pause(false) });
    assert_eq!(world.state.heartbeat_timers.len(), 1);
    let verdict = world.submit(None, Operation::DeleteService { id: world.service });
    assert!(matches!(&verdict, CommandResult::Rejected(Rejection::InUse { .. })), "{verdict:?}");
    assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    world.submit(None, Operation::DeleteHeartbeat { id });
    assert!(world.state.heartbeats.is_empty() && world.state.heartbeat_keys.is_empty());
    assert!(world.state.heartbeat_timers.is_empty());
    for (change, expected) in [
        (HeartbeatChange { name: None, ..HeartbeatChange::default() }, "name cannot be empty"),
        (HeartbeatChange { name: Some("a".into()), ..HeartbeatChange::default() }, "period cannot be empty"),
        (
            HeartbeatChange {
                name: Some("a".into()),
                period: Some(Duration::from_secs(1)),
                ..HeartbeatChange::default()
            },
            "period must be between 10 seconds and 366 days (got 1 second)",
        ),
    ] {
        let new = NewHeartbeat { key: key_of("x"), service: world.service, fields: change };
        assert_rejected(&mut world, Operation::CreateHeartbeat(Box::new(new)), expected);
    }
}
