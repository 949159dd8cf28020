//! Tests of how holds, groups, merges, maintenance windows, schedules and user actions interact.

use crate::decide::tests::script::{check, run};
use crate::evolve::snapshot;
use crate::id::IncidentNumber;

#[test]
fn merging_with_held_incident_never_silences_active_incident() {
    // Merging a held incident into one that is paging drops the hold.
    check(
        "rule flap if component == 'link' then pause 5m; 0m trigger a; 1m trigger b component=link; \
         2m ann merge 1 2; 7m; 8m resolve a; 9m resolve b",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #2 opened, #2 flap: paused 300s, #2 paused until 6m
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         8m: #1 alert over
         9m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    // An incident that is paging is not silenced by being merged into a paused or suppressed one.
    check(
        "rule flap if component == 'link' then pause 5m; 0m trigger a component=link; 1m trigger b; \
         2m ann merge 1 2; 7m",
        "0m: #1 opened, #1 flap: paused 300s, #1 paused until 5m
         1m: #2 opened, #2 level 1 ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 }), #1 released (Joined), \
         #1 level 1 ann, page ann",
    );
    check(
        "rule noise if severity == 'info' then suppress; 0m trigger a severity=info; 1m trigger b; \
         2m ann ack 2; 3m ann merge 1 2",
        "0m: #1 opened, #1 noise: suppressed, #1 suppressed
         1m: #2 opened, #2 level 1 ann, page ann
         2m: #2 acknowledged
         3m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 }), #1 released (Joined), \
         #1 level 1 ann, page ann",
    );
    // Merging two paused incidents keeps the pause that ends first.
    check(
        "auto-pause 5m; 0m trigger a; 3m trigger b; 4m ann merge 2 1; 9m",
        "0m: #1 opened, #1 paused until 5m
         3m: #2 opened, #2 paused until 8m
         4m: alerts of #1 go to #2, #1 resolved (Merged { into: #2 }), #2 paused until 5m
         5m: #2 released (StillFiring), #2 level 1 ann, page ann",
    );
    check(
        "auto-pause 5m; 0m trigger a; 3m trigger b; 4m ann merge 1 2; 9m",
        "0m: #1 opened, #1 paused until 5m
         3m: #2 opened, #2 paused until 8m
         4m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         5m: #1 released (StillFiring), #1 level 1 ann, page ann",
    );
    // An unacknowledged incident is not silenced by being merged into one that a maintenance window holds.
    check(
        "service db cid; window 10m 30m; global db if source == 'db' then route db; \
         11m trigger a; 12m trigger b source=db; 13m ann merge 1 2; 31m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #2 opened, #2 db: routed to db, #2 level 1 cid, page cid
         13m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 }), #1 released (Joined), \
         #1 level 1 ann, page ann",
    );
    // A window for the whole service keeps holding the target when an acknowledged incident is merged into it. A
    // window with a condition does not, if the merged alert does not match the condition.
    check(
        "service db cid; window 10m 30m; global db if source == 'db' then route db; \
         11m trigger a; 12m trigger b source=db; 13m cid ack 2; 14m ann merge 1 2; 31m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #2 opened, #2 db: routed to db, #2 level 1 cid, page cid
         13m: #2 acknowledged
         14m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    check(
        "window 10m 30m if source == 'x'; 11m trigger a source=x; 12m trigger b source=y; 13m ann merge 1 2; 31m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #2 opened, #2 level 1 ann, page ann
         13m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 }), #1 released (Joined), \
         #1 level 1 ann, page ann",
    );
}

#[test]
fn undo_puts_previously_held_incident_back_on_hold() {
    check(
        "auto-pause 5m; 0m trigger a; 1m ann ack 1; 2m ann undo; 6m",
        "0m: #1 opened, #1 paused until 5m
         1m: #1 acknowledged
         2m: #1 as before
         5m: #1 released (StillFiring), #1 level 1 ann, page ann",
    );
    // The pause expired before the undo, so the incident pages immediately.
    check(
        "auto-pause 5m; 0m trigger a; 4m ann snooze 1 1h; 8m ann undo",
        "0m: #1 opened, #1 paused until 5m
         4m: #1 acknowledged, #1 snoozed until 64m
         8m: #1 as before, #1 released (StillFiring), #1 level 1 ann, page ann",
    );
    check(
        "window 10m 30m; 11m trigger a; 12m ann assign 1 cid; 13m ann undo; 31m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #1 assigned to cid, page cid
         13m: #1 as before
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    // The maintenance window was ended or replaced by another one before the undo.
    check(
        "window 10m 30m; 11m trigger a; 12m ann ack 1; 13m set end-window; 14m ann undo",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #1 acknowledged
         14m: #1 as before, #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    check(
        "window 10m 30m; 11m trigger a; 12m ann ack 1; 13m set end-window; 13m set window 13m 50m; 14m ann undo; 51m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #1 acknowledged
         14m: #1 as before, #1 in maintenance until 50m
         50m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
}

#[test]
fn undoing_merge_puts_previously_held_incidents_back_on_hold() {
    // After the undo, the merge's source incident is paused again.
    check(
        "rule flap if component == 'link' then pause 5m; 0m trigger a; 0m page 1 reached; \
         1m trigger b component=link; 2m ann merge 1 2; 3m ann undo; 7m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #2 opened, #2 flap: paused 300s, #2 paused until 6m
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         3m: alerts go back from #1 to #2, #2 as before
         6m: #2 released (StillFiring), #2 level 1 ann, page ann",
    );
    // After the undo, the target incident is suppressed again, and the source incident continues to escalate.
    check(
        "rule noise if severity == 'info' then suppress; 0m trigger a severity=info; 1m trigger b; \
         1m page 1 reached; 2m ann merge 1 2; 3m ann undo; 32m",
        "0m: #1 opened, #1 noise: suppressed, #1 suppressed
         1m: #2 opened, #2 level 1 ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 }), #1 released (Joined), \
         #1 level 1 ann, page ann
         3m: alerts go back from #1 to #2, #2 as before, #1 as before
         31m: #2 level 2 bob, page bob",
    );
    // Another user acknowledged the target incident before the undo, so it stays acknowledged.
    check(
        "rule noise if severity == 'info' then suppress; 0m trigger a severity=info; 1m trigger b; \
         1m page 1 reached; 2m ann merge 1 2; 3m bob ack 1; 4m ann undo",
        "0m: #1 opened, #1 noise: suppressed, #1 suppressed
         1m: #2 opened, #2 level 1 ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 }), #1 released (Joined), \
         #1 level 1 ann, page ann
         3m: #1 acknowledged
         4m: alerts go back from #1 to #2, #2 as before",
    );
}

#[test]
fn alert_group_follows_its_alerts_through_merge_and_undo() {
    let start = "group all source 1h; 0m trigger a source=s; 1m trigger b source=t; 2m trigger c source=t; ";
    let merged = "0m: #1 opened, #1 level 1 ann, page ann
                1m: #2 opened, #2 level 1 ann, page ann
                2m: c joined #2
                3m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })";
    check(
        &format!("{start} 3m ann merge 1 2; 4m trigger d source=t; 5m resolve b; 6m trigger e source=s"),
        &format!("{merged}\n4m: d joined #1\n5m: #1 alert over\n6m: e joined #1"),
    );
    // Alerts that joined the target in the meantime stay there. Later alerts join the restored incident.
    check(
        &format!(
            "{start} 3m ann merge 1 2; 4m trigger d source=t; 5m ann undo; 6m trigger e source=t; 7m resolve d"
        ),
        &format!(
            "{merged}\n4m: d joined #1\n5m: alerts go back from #1 to #2, #2 as before, page ann\n6m: e joined #2
             7m: #1 alert over"
        ),
    );
    let (world, _) = run(&format!("{start} 3m ann merge 1 2; 4m ann undo"));
    let group =
        |number| world.state.incidents[&IncidentNumber::new(number)].group.as_ref().unwrap().keys.len();
    assert_eq!((group(1), group(2), world.state.groups.len()), (1, 1, 2));
    // Each service has its own groups, so a group does not move to a target incident on another service.
    check(
        "service db cid; group time; global db if source == 'db' then route db; \
         0m trigger a source=db; 1m trigger b; 2m ann merge 1 2; 3m trigger c",
        "0m: #1 opened, #1 db: routed to db, #1 level 1 cid, page cid
         1m: #2 opened, #2 level 1 ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         3m: #3 opened, #3 level 1 ann, page ann",
    );
    // Once a group's time window has passed, its key belongs only to the next incident, even after restoring a
    // snapshot.
    let (world, _) = run("group time 5m; 0m trigger a; 6m trigger b; 7m ann resolve 2");
    assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    assert!(world.state.groups.is_empty());
}

#[test]
fn undoing_merge_is_rejected_if_dedup_key_is_taken() {
    check(
        "heartbeat job 10m 5m; 0m ping job; 1m ping job fail; 2m trigger a; 3m ann merge 2 1; \
         4m ping job fail; 5m ann undo",
        "1m: #1 opened, #1 level 1 ann, page ann
         2m: #2 opened, #2 level 1 ann, page ann
         3m: alerts of #1 go to #2, #1 resolved (Merged { into: #2 })
         4m: #3 opened, #3 level 1 ann, page ann
         5m: rejected: nothing was undone: incident #3 now has the same dedup key as incident #1",
    );
}

#[test]
fn joining_a_group_never_extends_a_hold() {
    // No rule pauses the joining alert, so the incident is released.
    check(
        "group time; rule flap if component == 'link' then pause 5m; 0m trigger a component=link; 1m trigger b; 6m",
        "0m: #1 opened, #1 flap: paused 300s, #1 paused until 5m
         1m: b joined #1, #1 released (Joined), #1 level 1 ann, page ann",
    );
    // A joining alert with a shorter pause shortens the hold, but one with a longer pause does not extend it.
    check(
        "group time; rule one if component == 'x' then pause 9m; rule two if component == 'y' then pause 3m; \
         0m trigger a component=x; 1m trigger b component=y; 2m trigger c component=x; 5m",
        "0m: #1 opened, #1 one: paused 540s, #1 paused until 9m
         1m: b joined #1, #1 two: paused 180s, #1 paused until 4m
         2m: c joined #1, #1 one: paused 540s
         4m: #1 released (StillFiring), #1 level 1 ann, page ann",
    );
    // The maintenance window does not cover alert `c`, so the incident is released when that alert joins.
    check(
        "group time; window 10m 30m if source == 'x'; 11m trigger a source=x; 12m trigger b source=x; \
         13m trigger c source=y",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: b joined #1
         13m: c joined #1, #1 released (Joined), #1 level 1 ann, page ann",
    );
    // If one of several alerts is resolved, the others stay paused. Resolving the last one resolves the incident.
    check(
        "group time; auto-pause 5m; 0m trigger a; 1m trigger b; 2m resolve a; 5m; 6m resolve b",
        "0m: #1 opened, #1 paused until 5m
         1m: b joined #1
         2m: #1 alert over
         5m: #1 released (StillFiring), #1 level 1 ann, page ann
         6m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    check(
        "group time; auto-pause 5m; 0m trigger a; 1m trigger b; 2m resolve a + resolve b; 6m trigger a",
        "0m: #1 opened, #1 paused until 5m
         1m: b joined #1
         2m: #1 alert over, #1 alert over, #1 resolved (AlertsResolved)
         6m: #2 opened, #2 paused until 11m",
    );
}

#[test]
fn maintenance_holds_only_incidents_opened_during_window() {
    // An incident that was snoozed before the window pages again when the snooze expires.
    check(
        "window 10m 30m; 0m trigger a; 1m ann snooze 1 14m; 40m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged, #1 snoozed until 15m
         15m: #1 triggered again, #1 level 1 ann, page ann",
    );
    // An incident that was snoozed during the window also pages again when the snooze expires.
    check(
        "window 10m 30m; 11m trigger a; 12m ann snooze 1 28m; 41m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #1 acknowledged, #1 snoozed until 40m
         40m: #1 triggered again, #1 level 1 ann, page ann",
    );
    // An incident that is reopened during the window is held.
    check(
        "reopen 30m; window 10m 30m; 0m trigger a; 5m resolve a; 15m trigger a; 31m",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 alert over, #1 resolved (AlertsResolved)
         15m: #1 reopened, #1 in maintenance until 30m
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    // A window that is moved to another service releases the incidents that it held.
    check(
        "service db cid; window 10m 30m; 11m trigger a; 12m set window-for db; 13m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    // A merge during the window resolves the source. The target pages when the window ends.
    check(
        "window 10m 30m; 11m trigger a; 12m trigger b; 13m ann merge 1 2; 14m resolve a; 31m",
        "11m: #1 opened, #1 in maintenance until 30m
         12m: #2 opened, #2 in maintenance until 30m
         13m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         14m: #1 alert over
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
}

#[test]
fn maintenance_window_holds_alert_only_while_its_events_match_condition() {
    for (condition, repeat, pages) in [
        ("severity == 'warning'", "severity=critical stage=test", true),
        ("custom_details.stage == 'test'", "severity=critical stage=test", false),
        ("custom_details.stage == 'test'", "severity=warning stage=prod", true),
    ] {
        let (_, description) = run(&format!(
            "window 10m 30m if {condition}; 11m trigger a severity=warning stage=test; 12m trigger a {repeat}; 13m"
        ));
        assert!(description.contains("11m: #1 opened, #1 in maintenance until 30m"), "{description}");
        let has_paged = description.contains("#1 released (NotCovered), #1 level 1 ann, page ann");
        assert_eq!(has_paged, pages, "{description}");
    }
}

#[test]
fn snooze_covers_all_alerts_of_flapping_incident() {
    let start = "group all source 1m; 0m trigger a source=s + trigger b source=s; 1m ann snooze 1 8h";
    for (setup, steps, pages) in [
        ("reopen 1h;", "5m resolve a + resolve b; 10m trigger a source=s + trigger b source=s", false),
        ("reopen 1h;", "5m resolve b; 10m trigger b source=s", false),
        ("reopen 1h;", "5m resolve b; 2h trigger b source=s", true),
        ("reopen 1h;", "10m trigger c source=s", true),
        ("", "5m resolve b; 10m trigger b source=s", true),
    ] {
        let (world, description) = run(&format!("{setup} {start}; {steps}"));
        assert_eq!(
            description.contains("#2 opened, #2 level 1 ann, page ann"),
            pages,
            "{steps}: {description}"
        );
        assert!(world.state.incidents[&IncidentNumber::new(1)].snoozed, "{steps}: {description}");
        assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    }
}

#[test]
fn maintenance_window_holds_incident_for_missed_heartbeat() {
    // The heartbeat recovers before the window ends, so no one is paged.
    check(
        "heartbeat job 10m 5m; window 10m 40m; 0m ping job; 20m ping job; 25m",
        "925s: heartbeat missed, #1 opened, #1 in maintenance until 40m
         20m: #1 resolved (HeartbeatReturned)",
    );
    // An acknowledged incident is still resolved when the heartbeat recovers.
    check(
        "heartbeat job 10m 5m; window 10m 40m; 0m ping job; 16m ann ack 1; 20m ping job; 21m",
        "925s: heartbeat missed, #1 opened, #1 in maintenance until 40m
         16m: #1 acknowledged
         20m: #1 resolved (HeartbeatReturned)",
    );
    // A window's condition can match the heartbeat's name.
    check(
        "heartbeat job 10m 5m; window 10m 40m if source == 'job'; 0m ping job; 16m; 41m",
        "925s: heartbeat missed, #1 opened, #1 in maintenance until 40m
         40m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    // A service's auto-pause also applies to its heartbeats.
    check(
        "auto-pause 5m; heartbeat job 10m 5m; 0m ping job; 22m",
        "925s: heartbeat missed, #1 opened, #1 paused until 1225s
         1225s: #1 released (StillFiring), #1 level 1 ann, page ann",
    );
}

#[test]
fn schedule_change_during_escalation_applies_from_next_level() {
    // Pages that were already sent are unaffected. The new rotation applies from the next level on.
    check(
        "schedule ops ann,bob 1h; policy @ops 10m / @ops 10m x1; 0m trigger a; 5m set turns ops cid 1h; 25m",
        "0m: #1 opened, #1 level 1 ann (ann by ops), page ann, handoff to ann
         5m: shift from ann, shift to cid, shift from bob, handoff to cid
         10m: #1 level 2 cid (cid by ops), page cid
         20m: #1 level 1 round 1 cid (cid by ops), page cid",
    );
    check(
        "schedule ops ann,bob 1h; policy @ops 10m / @ops 10m; 0m trigger a; 5m set override ops cid 5m 12m; 11m",
        "0m: #1 opened, #1 level 1 ann (ann by ops), page ann, handoff to ann
         5m: shift from ann, shift to cid, handoff to cid
         10m: #1 level 2 cid (cid by override of ops), page cid",
    );
    // When a hold is released, the user who is on call at that time is paged.
    check(
        "schedule ops ann,bob 1h; policy @ops 10m / eve 10m; auto-pause 5m; 0m trigger a; \
         1m set override ops cid 1m 12m; 6m",
        "0m: #1 opened, #1 paused until 5m, handoff to ann
         1m: shift from ann, shift to cid, handoff to cid
         5m: #1 released (StillFiring), #1 level 1 cid (cid by override of ops), page cid",
    );
}

#[test]
fn acknowledged_incident_is_handed_over_on_schedule_change() {
    // An override that starts now causes an immediate handover, and a future override causes a handover when it
    // starts. An override for the current assignee causes no handover.
    let start = "schedule ops ann,bob 1h; policy @ops 30m; hand-over; 0m trigger a; 1m ann ack 1; ";
    let acknowledged =
        "0m: #1 opened, #1 level 1 ann (ann by ops), page ann, handoff to ann\n1m: #1 acknowledged\n";
    let handed_over = |to: &str| format!("#1 triggered again, #1 level 1 {to}, page {}", &to[..3]);
    let to_cid = handed_over("cid (cid by override of ops)");
    let to_bob = handed_over("bob (bob by ops)");
    let to_stand_in = handed_over("bob (bob by ops for ann)");
    for (change, expected) in [
        ("override ops cid 5m 20m; 6m", format!("shift from ann, shift to cid, {to_cid}, handoff to cid")),
        (
            "override ops cid 10m 20m; 11m",
            format!("shift from ann, shift to cid\n10m: {to_cid}, handoff to cid"),
        ),
        (
            "override ops ann 50m 70m; 61m; 71m",
            format!("shift from bob, shift to ann\n70m: {to_bob}, handoff to bob"),
        ),
        (
            "turns ops bob,ann 2h; 6m",
            format!("shift to bob, shift from ann, shift from bob, shift to ann, {to_bob}, handoff to bob"),
        ),
        (
            "turns ops ann,bob 2h; 90m; 121m",
            format!(
                "shift from bob, shift to ann, shift to bob, shift from ann\n120m: {to_bob}, handoff to bob"
            ),
        ),
        ("away ann 5m 20m; 6m", format!("shift to bob, shift from ann, {to_stand_in}, handoff to bob")),
        ("policy cid 30m; 6m", handed_over("cid")),
    ] {
        check(&format!("{start} 5m set {change}"), &format!("{acknowledged}5m: {expected}"));
    }
    // A change to an unrelated schedule causes no handover. Neither does a change to the service's own schedule
    // while the service has handovers disabled.
    check(&format!("schedule web ann 1h; {start} 5m set override web cid 5m 20m; 6m"), acknowledged);
    check(
        "schedule ops ann,bob 1h; policy @ops 30m; 0m trigger a; 1m ann ack 1; 5m set override ops cid 5m 20m; \
         6m set hand-over; 7m",
        &format!("{acknowledged}5m: shift from ann, shift to cid, handoff to cid\n6m: {to_cid}"),
    );
    // Manually assigned incidents are not handed over.
    check(
        &format!("{start} 2m ann assign 1 ann; 3m ann ack 1; 5m set override ops cid 5m 20m; 6m"),
        &format!(
            "{acknowledged}2m: #1 triggered again, #1 assigned to ann, page ann
             3m: #1 acknowledged
             5m: shift from ann, shift to cid, handoff to cid"
        ),
    );
}

#[test]
fn round_robin_over_schedules_respects_overrides() {
    // The round robin alternates between schedules, regardless of who covers the shift.
    check(
        "schedule ops ann 10h; schedule web bob 10h; override ops cid 1m 3m; policy rr:@ops,@web 30m / eve 30m; \
         0m trigger a; 1m trigger b; 2m trigger c; 3m trigger d; 4m trigger e",
        "0m: #1 opened, #1 level 1 ann (ann by ops), page ann, handoff to bob, handoff to ann
         1m: handoff to cid, #2 opened, #2 level 1 bob (bob by web), page bob
         2m: #3 opened, #3 level 1 cid (cid by override of ops), page cid
         3m: handoff to ann, #4 opened, #4 level 1 bob (bob by web), page bob
         4m: #5 opened, #5 level 1 ann (ann by ops), page ann",
    );
    // Responders keep their incidents while they are on call, even if it is another target's turn in the round
    // robin.
    check(
        "schedule ops ann 10h; schedule web bob 10h; policy rr:@ops,@web 30m / eve 30m; hand-over; \
         0m trigger a; 1m ann ack 1; 2m set override web cid 2m 20m; 3m set override ops cid 3m 20m; 4m",
        "0m: #1 opened, #1 level 1 ann (ann by ops), page ann, handoff to bob, handoff to ann
         1m: #1 acknowledged
         2m: shift from bob, shift to cid, handoff to cid
         3m: shift from ann, shift to cid, #1 triggered again, #1 level 1 cid (cid by override of web), page cid, handoff to cid",
    );
}
