//! Tests of repeats, resolving, escalation and assignment.

use std::time::Duration;

use crate::command::{Operation, ServiceChange};
use crate::decide::tests::script::{check, run};
use crate::event::EventAction;
use crate::fact::Fact;
use crate::incident::LogEntryKind;

#[test]
fn second_level_is_paged_unless_incident_is_acknowledged() {
    check(
        "0m trigger db; 40m",
        "0m: #1 opened, #1 level 1 ann, page ann
         30m: #1 level 2 bob, page bob",
    );
    check(
        "0m trigger db; 5m ann ack 1; 3h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged",
    );
    check(
        "0m trigger db; 5m ack db; 3h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged",
    );
}

#[test]
fn repeated_triggers_are_counted_without_paging() {
    check(
        "0m trigger db; 1m trigger db + trigger db + trigger db; 2m ann ack 1; 3m trigger db",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 repeated 3
         2m: #1 acknowledged
         3m: #1 repeated 1",
    );
    let (world, _) = run("0m trigger db; 1m trigger db + trigger db; 2m ann ack 1; 3m trigger db");
    let incident = world.state.incidents.values().next().unwrap();
    let repeats: Vec<_> = incident
        .timeline
        .iter()
        .filter_map(|entry| match entry.what {
            LogEntryKind::Repeated { count, .. } => Some(count),
            _ => None,
        })
        .collect();
    assert_eq!((repeats, incident.alerts[0].events), (vec![3], 4));
}

#[test]
fn trigger_after_resolve_opens_new_incident() {
    check(
        "0m trigger db; 1m resolve db; 2m trigger db",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 alert over, #1 resolved (AlertsResolved)
         2m: #2 opened, #2 level 1 ann, page ann",
    );
}

#[test]
fn no_one_is_paged_for_incident_opened_and_handled_in_one_batch() {
    check(
        "0m trigger db + trigger db + resolve db; 2h",
        "0m: #1 opened, #1 level 1 ann, #1 repeated 1, #1 alert over, #1 resolved (AlertsResolved)",
    );
    check("0m trigger db + ack db; 2h", "0m: #1 opened, #1 level 1 ann, #1 acknowledged");
}

#[test]
fn close_event_applies_to_late_trigger_only_if_gap_exceeds_clock_skew() {
    let late_trigger = |late: &str| format!("0m resolve db; 10s trigger db {late}; 1m");
    let assert_pages = |scenario: &str| {
        let description = run(scenario).1;
        assert!(description.lines().last().unwrap().ends_with("page ann"), "{scenario}: {description}");
    };
    // These triggers were accepted at most 2 seconds before the resolve. Clock skew could explain that gap, so they
    // still page.
    assert_pages(&late_trigger("late=11s door=2"));
    assert_pages(&late_trigger("late=12s door=2"));
    // Within one intake, the journal determines the order, regardless of timestamps.
    assert_pages(&late_trigger("late=13s"));
    check(
        &late_trigger("late=13s door=2"),
        "0m: close of db remembered
         10s: #1 opened, #1 alert over, #1 resolved (ResolvedEarlier)",
    );
    check(
        "0m ack db; 10s trigger db late=13s door=2; 3h",
        "0m: close of db remembered
         10s: #1 opened, #1 acknowledged",
    );
    // Close events are remembered for five minutes, so the resolve for `web` evicts the resolve for `db`.
    assert_pages("0m resolve db; 301s resolve web; 302s trigger db late=400s door=2");
}

#[test]
fn late_trigger_is_closed_by_resolve_that_was_processed_first() {
    let scenario = |late: &str| format!("0m trigger db; 5m resolve db; 6m trigger db {late}");
    let resolved = "0m: #1 opened, #1 level 1 ann, page ann
                5m: #1 alert over, #1 resolved (AlertsResolved)";
    check(
        &scenario("late=2m door=2"),
        &format!("{resolved}\n6m: #2 opened, #2 alert over, #2 resolved (ResolvedEarlier)"),
    );
    // The trigger pages if it was accepted after the resolve, or if the order is uncertain.
    for late in ["late=59s door=2", "late=62s door=2", "late=2m"] {
        check(&scenario(late), &format!("{resolved}\n6m: #2 opened, #2 level 1 ann, page ann"));
    }
    // A manual resolve does not apply to triggers that are read later.
    check(
        "0m trigger db; 5m ann resolve 1; 6m trigger db late=2m door=2",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 resolved (Requested)
         6m: #2 opened, #2 level 1 ann, page ann",
    );
}

#[test]
fn late_resolve_does_not_close_refired_alert() {
    let scenario = |late: &str| format!("0m trigger db; 1m trigger db; 2m resolve db {late}");
    let opened = "0m: #1 opened, #1 level 1 ann, page ann\n1m: #1 repeated 1";
    let resolved = "2m: #1 alert over, #1 resolved (AlertsResolved)";
    // Another intake accepted the resolve before the second trigger, so the alert stays open.
    check(&scenario("late=61s door=2"), opened);
    check(&scenario("late=60s door=2"), &format!("{opened}\n{resolved}"));
    check(&scenario("late=59s door=2"), &format!("{opened}\n{resolved}"));
    // Within one intake, the journal determines the order, regardless of timestamps.
    check(&scenario("late=61s"), &format!("{opened}\n{resolved}"));
}

#[test]
fn late_trigger_does_not_move_last_trigger_time_backward() {
    // The second intake was unavailable for a while, so its events are read late. Both were accepted before the
    // trigger at `5m`.
    check(
        "0m trigger db; 5m trigger db; 6m trigger db late=3m door=2 + resolve db late=2m door=2",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 repeated 1
         6m: #1 repeated 1",
    );
}

#[test]
fn late_acknowledgment_does_not_apply_to_newer_incident() {
    let opened = "1m: #1 opened, #1 level 1 ann, page ann";
    check("1m trigger db; 2m ack db late=61s door=2", opened);
    check("1m trigger db; 2m ack db late=60s door=2", &format!("{opened}\n2m: #1 acknowledged"));
    check("1m trigger db; 2m ack db late=61s", &format!("{opened}\n2m: #1 acknowledged"));
}

#[test]
fn level_that_reaches_no_one_is_skipped_immediately() {
    check(
        "silent ann; 0m trigger db; 40m",
        "0m: #1 opened, #1 level 1 ann, #1 level 1: NoContactMethod, #1 level 2 bob, page bob
         30m: #1 last resort eve, #1 exhausted, page eve",
    );
    check(
        "policy nobody 30m / bob 30m; 0m trigger db; 1m page 1 reached; 40m",
        "0m: #1 opened, #1 level 1 nobody, #1 level 1: NobodyOnCall, #1 level 2 bob, page bob
         30m: #1 exhausted",
    );
    check(
        "0m trigger db; 1m page 1 failed; 2m page 2 reached; 40m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 level 1: EveryMessageFailed, #1 level 2 bob, page bob
         31m: #1 exhausted",
    );
    check(
        "policy ann,bob 30m / cid 30m; 0m trigger db; 1m page 1 failed; 2m page 2 failed",
        "0m: #1 opened, #1 level 1 ann+bob, page ann, page bob
         2m: #1 level 1: EveryMessageFailed, #1 level 2 cid, page cid",
    );
}

#[test]
fn last_resort_is_paged_once_when_nobody_is_reached() {
    check(
        "0m trigger db; 1m page 1 failed; 2m page 2 failed; 3m page 3 failed; 4m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 level 1: EveryMessageFailed, #1 level 2 bob, page bob
         2m: #1 level 2: EveryMessageFailed, #1 last resort eve, #1 exhausted, page eve
         3m: #1 level 0: EveryMessageFailed, pages of #1 called back, #1 level 1 ann, page ann",
    );
    // If no one can be reached, the failure is recorded and the escalation stops until it is retried.
    check(
        "silent ann; silent bob; silent eve; 0m trigger db",
        "0m: #1 opened, #1 level 1 ann, #1 level 1: NoContactMethod, #1 level 2 bob, \
         #1 level 2: NoContactMethod, #1 level 0: NoContactMethod, #1 exhausted, pages of #1 called back",
    );
    // The fallback user has already been paged without success, so they are not paged again as the last resort.
    check(
        "policy eve 5m; 0m trigger db; 1m page 1 failed; 2m",
        "0m: #1 opened, #1 level 1 eve, page eve
         1m: #1 level 1: EveryMessageFailed, #1 exhausted, pages of #1 called back
         65s: #1 level 1 eve, page eve",
    );
    // The page to the fallback user has an unknown outcome, so it is repeated once.
    check(
        "policy eve 5m; 0m trigger db; 1m page 1 unknown; 2m page 2 unknown; 3m",
        "0m: #1 opened, #1 level 1 eve, page eve
         1m: #1 level 1: EveryMessageFailed, #1 last resort eve, #1 exhausted, page eve (maybe again)
         2m: #1 level 0: EveryMessageFailed, pages of #1 called back, #1 level 1 eve, page eve (maybe again)",
    );
}

#[test]
fn escalation_round_that_reaches_nobody_repeats_after_last_level_delay() {
    // The last resort is paged in every round that reaches no one, until someone acknowledges.
    check(
        "policy ann 5m / nobody 10m x1; silent ann; 0m trigger db; 1m page 1 reached; 9h",
        "0m: #1 opened, #1 level 1 ann, #1 level 1: NoContactMethod, #1 level 2 nobody, \
         #1 level 2: NobodyOnCall, #1 last resort eve, page eve
         10m: #1 level 1 round 1 ann, #1 level 1: NoContactMethod, #1 level 2 round 1 nobody, \
         #1 level 2: NobodyOnCall, #1 last resort eve, #1 exhausted, page eve",
    );
    // The last resort is paged even if an earlier round reached someone.
    check(
        "policy ann 5m x1; 0m trigger db; 1m page 1 reached; 6m page 2 failed; 9h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 level 1 round 1 ann, page ann
         6m: #1 level 1: EveryMessageFailed, #1 last resort eve, #1 exhausted, page eve",
    );
    // If no one has been reached at all, the escalation is retried without waiting for the next round.
    check(
        "policy eve 5m x1; 0m trigger db; 1m page 1 failed; 2m page 2 reached; 9h",
        "0m: #1 opened, #1 level 1 eve, page eve
         1m: #1 level 1: EveryMessageFailed, pages of #1 called back, #1 level 1 eve, page eve
         6m: #1 level 1 round 1 eve, page eve
         11m: #1 exhausted",
    );
}

#[test]
fn page_with_unknown_outcome_is_retried_once_as_possible_duplicate() {
    check(
        "policy eve 5m / eve 5m; 0m trigger db; 1m page 1 unknown; 2m page 2 unknown",
        "0m: #1 opened, #1 level 1 eve, page eve
         1m: #1 level 1: EveryMessageFailed, #1 level 2 eve, page eve (maybe again)
         2m: #1 level 2: EveryMessageFailed, #1 exhausted, pages of #1 called back",
    );
}

#[test]
fn long_overdue_timers_fire_only_once() {
    let (mut world, _) = run("auto-resolve 5h; policy ann 5m / bob 5m x9; 0m trigger db");
    world.now = world.now.plus(Duration::from_secs(4 * 3600));
    let paged = |facts: &[Fact]| facts.iter().filter(|fact| matches!(fact, Fact::UserPaged(_))).count();
    assert_eq!(paged(&world.decide(&[])), 1);
    assert_eq!(world.state.next_due(), Some(world.now.plus(Duration::from_secs(300))));
    world.now = world.now.plus(Duration::from_secs(4 * 3600));
    assert_eq!(paged(&world.decide(&[])), 1, "the overdue auto-resolve timeout should restart");
    world.wait_until(world.now.plus(Duration::from_hours(5)));
    assert_eq!(world.state.next_due(), None);
}

#[test]
fn policy_repeats_configured_number_of_times() {
    // The round is repeated because the first level reached someone, even though nobody is on call for the second
    // level.
    check(
        "policy ann 5m / nobody 5m x1; 0m trigger db; 1m page 1 reached; 9h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 level 2 nobody, #1 level 2: NobodyOnCall, #1 level 1 round 1 ann, page ann
         10m: #1 level 2 round 1 nobody, #1 level 2: NobodyOnCall, #1 exhausted",
    );
    check(
        "policy ann 5m / bob 10m x1; 0m trigger db; 1m page 1 reached; 9h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 level 2 bob, page bob
         15m: #1 level 1 round 1 ann, page ann
         20m: #1 level 2 round 1 bob, page bob
         30m: #1 exhausted",
    );
    // After a message with an unknown outcome, the next page to the same user is marked as a possible duplicate.
    check(
        "policy ann 5m / bob 10m x1; 0m trigger db; 1m page 1 unknown; 2m page 2 reached; 12m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 level 1: EveryMessageFailed, #1 level 2 bob, page bob
         11m: #1 level 1 round 1 ann, page ann (maybe again)",
    );
}

#[test]
fn acknowledgment_can_time_out_or_be_withdrawn() {
    check(
        "ack-timeout 10m; 0m trigger db; 31m bob ack 1; 3h",
        "0m: #1 opened, #1 level 1 ann, page ann
         30m: #1 level 2 bob, page bob
         31m: #1 acknowledged
         41m: #1 triggered again, #1 level 2 bob, page bob
         71m: #1 last resort eve, #1 exhausted, page eve",
    );
    check(
        "0m trigger db; 1m ann ack 1; 2m ann ack 1; 3m bob ack 1; 4m ann unack 1; 5m ann resolve 1; 9h",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         3m: #1 acknowledged
         4m: #1 triggered again, #1 level 1 ann, page ann
         5m: #1 resolved (Requested)",
    );
}

#[test]
fn open_incident_auto_resolves_after_timeout() {
    check(
        "auto-resolve 40m; 0m trigger db; 1h trigger db",
        "0m: #1 opened, #1 level 1 ann, page ann
         30m: #1 level 2 bob, page bob
         40m: #1 resolved (AutoResolveTimeout)
         60m: #2 opened, #2 level 1 ann, page ann",
    );
}

#[test]
fn users_can_reassign_and_escalate_manually() {
    check(
        "0m trigger db; 1m ann assign 1 cid,bob,cid; 3h",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 assigned to cid+bob, page cid, page bob",
    );
    // If none of the assignees can be reached, the escalation policy takes over.
    check(
        "silent cid; 0m trigger db; 1m ann assign 1 cid; 2m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 assigned to cid, #1 level 0: NoContactMethod, #1 level 1 ann, page ann",
    );
    check(
        "0m trigger db; 1m ann assign 1 cid; 2m page 2 failed",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 assigned to cid, page cid
         2m: #1 level 0: EveryMessageFailed, #1 level 1 ann, page ann",
    );
    check(
        "0m trigger db; 1m ann ack 1; 2m ann level 1 2; 3m ann level 1 3; 4m ann level 1 4; 40m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         2m: #1 triggered again, #1 level 2 bob, page bob
         3m: rejected: incident #1 is already at the last level of escalation policy `two`; \
         escalate to level 1 to start over
         4m: rejected: invalid escalation_level 4: escalation policy `two` has levels 1 to 2
         32m: #1 last resort eve, #1 exhausted, page eve",
    );
    check(
        "ack-timeout 5m; 0m trigger db + ann assign 1 cid; 1m",
        "0m: #1 opened, #1 level 1 ann, #1 assigned to cid, page cid",
    );
}

#[test]
fn disabled_service_opens_no_incidents() {
    check("disabled; 0m trigger db; 1m resolve db", "");
    let (mut world, _) = run("0m trigger db; 1m trigger web");
    let change = ServiceChange { disabled: Some(true), ..ServiceChange::default() };
    world.submit(None, Operation::UpdateService { id: world.service, change: Box::new(change) });
    let batch = [
        world.event(EventAction::Resolve, "db", 1, Duration::ZERO),
        world.event(EventAction::Resolve, "db", 1, Duration::ZERO),
        world.event(EventAction::Trigger, "db", 1, Duration::ZERO),
        world.event(EventAction::Trigger, "web", 1, Duration::ZERO),
    ];
    world.decide(&batch);
    let state = &world.state;
    // Only the resolve for the open alert is remembered.
    assert_eq!((state.incidents_total, state.open_alerts.len(), state.recent_closes.len()), (2, 1, 1));
}
