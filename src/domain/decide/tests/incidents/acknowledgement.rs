//! Tests of snoozes, reminders, handovers, merges, reopening and support hours.

use std::time::Duration;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, CommandResult, Operation, PolicyChange};
use crate::decide::tests::script::{check, run};
use crate::decide::tests::world::{START, World, level};
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::LogEntryKind;
use crate::incident::event_type::{EventType, IncidentEvent};

#[test]
fn snoozed_incident_pages_again_when_snooze_expires() {
    check(
        "0m trigger db; 5m ann snooze 1 1h; 40m; 2h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged, #1 snoozed until 65m
         65m: #1 triggered again, #1 level 1 ann, page ann
         95m: #1 level 2 bob, page bob",
    );
    // Snoozing again moves the deadline, but another user's acknowledgment does not. A resolve cancels the snooze.
    check(
        "ack-timeout 10m; 0m trigger db; 1m ann snooze 1 1h; 2m ann snooze 1 2h; 3m bob ack 1; 4m ack db; 100m; \
         101m resolve db; 4h",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged, #1 snoozed until 61m
         2m: #1 snoozed until 122m
         3m: #1 acknowledged
         4m: #1 acknowledged
         101m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    // If the incident was assigned manually, its assignee is paged when the snooze expires.
    check(
        "0m trigger db; 1m ann assign 1 cid; 2m cid snooze 1 10m; 1h",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 assigned to cid, page cid
         2m: #1 acknowledged, #1 snoozed until 12m
         12m: #1 triggered again, page cid",
    );
    check(
        "0m trigger db; 1m ann snooze 1 8s; 2m ann resolve 1; 3m ann snooze 1 1h; 4m ann snooze 1 0s; \
         5m ann snooze 1 169h",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged, #1 snoozed until 68s
         68s: #1 triggered again, #1 level 1 ann, page ann
         2m: #1 resolved (Requested)
         3m: rejected: incident #1 is already resolved
         4m: rejected: duration must be between 1 and 604800 seconds, or one week (got 0)
         5m: rejected: duration must be between 1 and 604800 seconds, or one week (got 608400)",
    );
}

#[test]
fn snooze_persists_while_alert_flaps() {
    check(
        "reopen 1h; 0m trigger db; 1m ann snooze 1 1h; 5m resolve db; 10m trigger db; 15m resolve db; 20m trigger db; 62m",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged, #1 snoozed until 61m
         5m: #1 alert over, #1 resolved (AlertsResolved)
         10m: #1 reopened, #1 still snoozed until 61m
         15m: #1 alert over, #1 resolved (AlertsResolved)
         20m: #1 reopened, #1 still snoozed until 61m
         61m: #1 triggered again, #1 level 1 ann, page ann",
    );
}

#[test]
fn resumed_snooze_keeps_original_assignee_and_acknowledgment() {
    for (steps, assignee) in [("35m", "bob"), ("35m ann assign 1 cid", "cid")] {
        let scenario = format!(
            "reopen 1h; 0m trigger db; {steps}; 40m ann snooze 1 1h; 45m resolve db; 50m trigger db; 55m resolve db; 60m trigger db"
        );
        let (world, _) = run(&scenario);
        let incident = &world.state.incidents[&IncidentNumber::new(1)];
        let ann = Agent::User(world.user("ann"));
        let assignees: Vec<_> =
            incident.assignments.iter().map(|assignment| world.name(assignment.user)).collect();
        assert_eq!(assignees, [assignee]);
        let acknowledged: Vec<_> = incident
            .acknowledgements
            .iter()
            .map(|acknowledgement| (acknowledgement.by, acknowledgement.at))
            .collect();
        assert_eq!(acknowledged, [(ann, START.plus(Duration::from_mins(40)))]);
        let until = START.plus(Duration::from_mins(100));
        assert_eq!(
            incident.timeline.last().unwrap().what,
            LogEntryKind::Snoozed { until, resumed_for: Some(ann) }
        );
        // Resuming the snooze adds no acknowledgment to the incident events that analytics and webhooks share.
        let events = IncidentEvent::since(None, incident);
        assert_eq!(events.iter().filter(|event| event.what == EventType::Acknowledged).count(), 1);

        let (_, description) = run(&format!("{scenario}; 101m"));
        let last = description.lines().last().unwrap();
        assert!(last.starts_with("100m: ") && last.ends_with(&format!("page {assignee}")), "{description}");
    }
}

#[test]
fn snooze_that_has_ended_does_not_silence_reopened_incident() {
    for steps in [
        "1m ann snooze 1 5m; 5m resolve db",
        "1m ann snooze 1 1h; 5m ann resolve 1",
        "1m ann snooze 1 1h; 2m ann assign 1 cid; 5m resolve db",
    ] {
        let (_, description) = run(&format!("reopen 1h; 0m trigger db; {steps}; 10m trigger db"));
        assert!(description.contains("10m: #1 reopened, #1 level 1 ann, page ann"), "{steps}: {description}");
    }
}

#[test]
fn bulk_snooze_is_atomic() {
    check(
        "0m trigger a + trigger b; 1m resolve b; 2m ann snooze 1,2 1h; 3m ann snooze 1 1h",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         1m: #2 alert over, #2 resolved (AlertsResolved)
         2m: rejected: incident #2 is already resolved
         3m: #1 acknowledged, #1 snoozed until 63m",
    );
    let (mut world, _) = run("0m trigger a + trigger b; 1m resolve b");
    let incidents = vec![IncidentNumber::new(1), IncidentNumber::new(2)];
    let operation = Operation::Snooze { incidents, duration: Duration::from_secs(60), if_open: true };
    assert_eq!(world.submit(Some("ann"), operation), CommandResult::Done(CommandOutput::Changed));
    assert!(world.state.incidents[&IncidentNumber::new(1)].snoozed);
}

#[test]
fn acknowledgers_are_reminded_until_incident_is_resolved() {
    check(
        "reminders 20m; 0m trigger db; 5m ann ack 1; 50m; 51m bob ack 1; 75m; 80m ann resolve 1; 3h",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged
         25m: remind ann
         45m: remind ann
         51m: #1 acknowledged
         71m: remind ann, remind bob
         80m: #1 resolved (Requested)",
    );
    // If the alert source acknowledged the incident, the assignees are reminded. No reminders are sent during a
    // snooze.
    check(
        "reminders 20m; 0m trigger db; 5m ack db; 30m; 31m ann snooze 1 1h; 90m; 91m ann unack 1; 100m",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged
         25m: remind ann
         31m: #1 acknowledged, #1 snoozed until 91m
         91m: #1 triggered again, #1 level 1 ann, page ann",
    );
}

#[test]
fn acknowledgment_timeout_retriggers_incident_even_with_reminders_enabled() {
    check(
        "ack-timeout 30m; reminders 20m; 0m trigger db; 5m ann ack 1; 70m",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged
         25m: remind ann
         35m: #1 triggered again, #1 level 1 ann, page ann
         65m: #1 level 2 bob, page bob",
    );
}

/// Returns who is paged at the end of a shift. Test users are always on call, so the end of the shift is simulated.
fn at_the_end_of_a_shift(scenario: &str, acknowledger: &str, next_on_call: &str) -> (String, World) {
    let (mut world, _) = run(scenario);
    let rules = vec![level(30, &[world.user(next_on_call)]), level(30, &[world.user("eve")])];
    let change = PolicyChange { rules: Some(rules), ..PolicyChange::default() };
    world.submit(None, Operation::UpdatePolicy { id: world.policy, change: Box::new(change) });
    let number = IncidentNumber::new(1);
    let by = Agent::User(world.user(acknowledger));
    let end = START.plus(Duration::from_secs(1200));
    let acknowledged = Fact::IncidentAcknowledged {
        number,
        by,
        at: world.now,
        unacknowledge_at: None,
        remind_at: None,
        hand_over_at: Some(end),
    };
    evolve(&mut world.state, &acknowledged);
    let facts = world.wait_until(end);
    let paged = facts.iter().filter_map(|(_, fact)| match fact {
        Fact::UserPaged(paged) => Some(world.name(paged.recipient.assume_user()).to_owned()),
        _ => None,
    });
    (paged.collect::<Vec<_>>().join(","), world)
}

#[test]
fn shift_end_hands_over_incident_only_when_assignee_goes_off_call() {
    let handed_over = |scenario: &str, acknowledger: &str, next_on_call: &str| {
        at_the_end_of_a_shift(scenario, acknowledger, next_on_call).0
    };
    assert_eq!(handed_over("hand-over; 0m trigger db; 5m", "ann", "bob"), "bob");
    // There is no handover if ann also has the next shift, if the service has handovers disabled, or if cid was
    // assigned manually.
    assert_eq!(handed_over("hand-over; 0m trigger db; 5m", "ann", "ann"), "");
    assert_eq!(handed_over("0m trigger db; 5m", "ann", "bob"), "");
    assert_eq!(handed_over("hand-over; 0m trigger db; 4m ann assign 1 cid; 5m", "cid", "bob"), "");
    let (_, world) = at_the_end_of_a_shift("hand-over; 0m trigger db; 5m", "ann", "bob");
    let incident = &world.state.incidents[&IncidentNumber::new(1)];
    assert_eq!(incident.assignments[0].user, world.user("bob"));
    assert_eq!(incident.status.as_str(), "triggered");
}

#[test]
fn acknowledged_incident_is_handed_to_next_on_call_user() {
    check(
        "schedule ops ann,bob 1h; policy @ops 30m; hand-over; 50m trigger db; 55m ann ack 1; 61m",
        "50m: #1 opened, #1 level 1 ann (ann by ops), page ann
         55m: #1 acknowledged
         60m: #1 triggered again, #1 level 1 bob (bob by ops), page bob, handoff to bob",
    );
}

#[test]
fn merge_moves_alerts_from_source_to_target_incident() {
    check(
        "0m trigger a; 1m trigger b; 2m ann merge 1 2; 3m trigger b; 4m resolve b; 5m resolve a; 6m trigger b",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #2 opened, #2 level 1 ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         3m: #1 repeated 1
         4m: #1 alert over
         5m: #1 alert over, #1 resolved (AlertsResolved)
         6m: #3 opened, #3 level 1 ann, page ann",
    );
    check(
        "0m trigger a + trigger b + trigger c; 1m ann merge 1 1; 2m ann merge 1 2; 3m ann merge 1 2; \
         4m ann merge 3 2; 5m ann merge 2 3; 6m ann merge 1 9; 7m resolve c; 8m ann merge 1 3",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, #3 opened, #3 level 1 ann, page ann, page ann, page ann
         1m: rejected: cannot merge incident #1 into itself
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         4m: rejected: incident #2 has already been merged into incident #1
         5m: rejected: incident #2 is already resolved
         6m: rejected: incident 9 not found
         7m: #3 alert over, #3 resolved (AlertsResolved)
         8m: rejected: incident #3 is already resolved",
    );
}

#[test]
fn trigger_within_reopen_window_reopens_incident() {
    check(
        "reopen 10m; 0m trigger db; 5m resolve db; 15m trigger db; 20m ann resolve 1; 31m trigger db",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 alert over, #1 resolved (AlertsResolved)
         15m: #1 reopened, #1 level 1 ann, page ann
         20m: #1 resolved (Requested)
         31m: #2 opened, #2 level 1 ann, page ann",
    );
    // A merged alert reopens the incident that it was merged into. That incident's other alerts stay resolved.
    check(
        "reopen 10m; 0m trigger a + trigger b; 1m ann merge 1 2; 2m ann resolve 1; 3m trigger b; 4m resolve b; 5m resolve a",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         1m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         2m: #1 resolved (Requested)
         3m: #1 reopened, #1 level 1 ann, page ann
         4m: #1 alert over, #1 resolved (AlertsResolved)
         5m: close of a remembered",
    );
}

#[test]
fn urgency_follows_support_hours() {
    // The scenario begins at 01:00 Berlin time, seven hours before support hours start.
    check(
        "hours 8 17; policy ann 20h; 0m trigger db; 7h; 8h trigger other; 17h trigger third",
        "0m: #1 opened, #1 level 1 ann, page ann (low)
         420m: #1 is high, pages of #1 called back, page ann
         480m: #2 opened, #2 level 1 ann, page ann
         1020m: #3 opened, #3 level 1 ann, page ann (low)",
    );
    // Raising the urgency of an acknowledged incident pages no one.
    check(
        "hours 8 17; policy ann 20h; 0m trigger db; 1m ann ack 1; 7h",
        "0m: #1 opened, #1 level 1 ann, page ann (low)
         1m: #1 acknowledged
         420m: #1 is high",
    );
    check(
        "0m trigger db; 1m ann urgency 1 low; 2m ann urgency 1 high; 3m ann urgency 1 high",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 is low
         2m: #1 is high, pages of #1 called back, page ann",
    );
}
