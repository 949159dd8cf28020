//! Tests of undoing a user's last action.

use crate::command::{CommandResult, Operation};
use crate::decide::tests::script::{check, run};
use crate::id::IncidentNumber;
use crate::incident::responder::ResponderReply;

#[test]
fn undoing_acknowledgment_resumes_escalation() {
    check(
        "0m trigger db; 1m page 1 reached; 5m ann ack 1; 10m ann undo; 40m",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged
         10m: #1 as before
         30m: #1 level 2 bob, page bob",
    );
    // Messages that the acknowledgment canceled are planned again.
    check(
        "0m trigger db; 5m ann ack 1; 6m ann undo; 7m page 2 failed",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged
         6m: #1 as before, page ann
         7m: #1 level 1: EveryMessageFailed, #1 level 2 bob, page bob",
    );
    // If the level's delay has passed in the meantime, the incident escalates immediately.
    check(
        "0m trigger db; 1m page 1 reached; 25m ann ack 1; 34m ann undo",
        "0m: #1 opened, #1 level 1 ann, page ann
         25m: #1 acknowledged
         34m: #1 as before, #1 level 2 bob, page bob",
    );
}

#[test]
fn undoing_acknowledgment_withdraws_implied_responder_reply() {
    let reply = |scenario: &str| run(scenario).0.state.incidents[&IncidentNumber::new(1)].responders[0].reply;
    assert_eq!(reply("0m trigger db; 1m ann ask 1 bob; 2m bob ack 1"), ResponderReply::Joined);
    assert_eq!(reply("0m trigger db; 1m ann ask 1 bob; 2m bob ack 1; 3m bob undo"), ResponderReply::Pending);
    // Another user's reply is not affected.
    assert_eq!(
        reply("0m trigger db; 1m ann ask 1 bob; 2m ann ack 1; 3m bob join 1; 4m ann undo"),
        ResponderReply::Joined
    );
}

#[test]
fn undo_escalates_incident_if_assignee_cannot_be_paged_again() {
    let (mut world, _) = run("0m trigger db; 5m ann ack 1");
    world.drop_contacts("ann");
    world.submit(Some("ann"), Operation::Undo);
    let incident = &world.state.incidents[&IncidentNumber::new(1)];
    assert_eq!((incident.escalation.level, incident.assignments[0].user), (2, world.user("bob")));
}

#[test]
fn undoing_assignment_restores_previous_assignee() {
    check(
        "0m trigger db; 1m page 1 reached; 5m ann assign 1 cid; 6m ann undo; 40m",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 assigned to cid, page cid
         6m: #1 as before
         30m: #1 level 2 bob, page bob",
    );
    let (world, _) = run("0m trigger db; 5m ann assign 1 cid; 6m ann undo");
    assert_eq!(world.state.incidents[&IncidentNumber::new(1)].assignments[0].user, world.user("ann"));
}

#[test]
fn undoing_snooze_restores_previous_acknowledgment() {
    check(
        "ack-timeout 1h; 0m trigger db; 5m ann ack 1; 6m ann snooze 1 5h; 7m ann undo; 70m",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 acknowledged
         6m: #1 snoozed until 306m
         7m: #1 as before
         65m: #1 triggered again, #1 level 1 ann, page ann",
    );
}

#[test]
fn undoing_merge_moves_alerts_back_without_resetting_their_state() {
    check(
        "0m trigger a + trigger b; 1m page 1 reached + page 2 reached; 2m ann merge 1 2; 3m trigger b; \
         4m ann undo; 5m trigger b; 6m resolve b",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         3m: #1 repeated 1
         4m: alerts go back from #1 to #2, #2 as before
         5m: #2 repeated 1
         6m: #2 alert over, #2 resolved (AlertsResolved)",
    );
    let (world, _) =
        run("0m trigger a + trigger b; 1m ann merge 1 2; 3m trigger b; 4m ann undo; 5m trigger b");
    let incident = &world.state.incidents[&IncidentNumber::new(2)];
    assert_eq!((incident.alerts.len(), incident.alerts[0].events), (1, 3));
    // The source incident stays resolved if its alerts were resolved before the undo. Likewise, the target incident
    // is resolved if it is left with only resolved alerts.
    check(
        "0m trigger a + trigger b; 2m ann merge 1 2; 3m resolve b; 4m ann undo",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         3m: #1 alert over
         4m: alerts go back from #1 to #2, #2 as before, #2 resolved (AlertsResolved)",
    );
    check(
        "0m trigger a + trigger b; 2m ann merge 1 2; 3m resolve a; 4m ann undo",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         2m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         3m: #1 alert over
         4m: alerts go back from #1 to #2, #1 resolved (AlertsResolved), #2 as before, page ann",
    );
}

#[test]
fn undo_does_not_revert_later_changes() {
    check(
        "0m trigger db; 1m ann ack 1; 2m bob ack 1; 3m ann undo",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         2m: #1 acknowledged
         3m: rejected: nothing was undone: bob has since acted on incident #1",
    );
    check(
        "ack-timeout 2m; 0m trigger db; 1m ann ack 1; 3m; 4m ann undo",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         3m: #1 triggered again, #1 level 1 ann, page ann
         4m: rejected: nothing was undone: incident #1 has changed since then",
    );
    check(
        "0m trigger a + trigger b; 1m ann merge 1 2; 2m bob resolve 1; 3m ann undo",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         1m: alerts of #2 go to #1, #2 resolved (Merged { into: #1 })
         2m: #1 resolved (Requested)
         3m: rejected: nothing was undone: incident #2 was merged into #1, which is no longer open",
    );
    // If the action affected several incidents, it is undone for those where an undo is still possible.
    check(
        "0m trigger a + trigger b; 1m ann snooze 1,2 1h; 2m bob resolve 2; 3m ann undo",
        "0m: #1 opened, #1 level 1 ann, #2 opened, #2 level 1 ann, page ann, page ann
         1m: #1 acknowledged, #1 snoozed until 61m, #2 acknowledged, #2 snoozed until 61m
         2m: #2 resolved (Requested)
         3m: #1 as before, page ann, left [#2]",
    );
}

#[test]
fn user_can_undo_only_their_latest_action() {
    let assert_rejected = |scenario: &str, expected: &str| {
        let (_, description) = run(scenario);
        let last = description.lines().last().unwrap();
        assert!(last.contains("rejected") && last.contains(expected), "{scenario}: {last}");
    };
    assert_rejected("0m trigger db; 1m ann undo", "nothing to undo");
    assert_rejected("0m trigger db; 1m ann ack 1; 2m bob undo", "nothing to undo");
    assert_rejected("0m trigger db; 1m ann ack 1; 2m ann undo; 3m ann undo", "nothing to undo");
    assert_rejected("0m trigger db; 1m ann ack 1; 12m ann undo", "only be undone within 10 minutes");
    let resolved = "0m trigger a + trigger b; 1m ann ack 1; 2m ann resolve 2; 3m ann undo";
    assert_rejected(resolved, "to resolve, which cannot be undone");
    assert_rejected(
        "0m trigger db; 1m ann ack 1; 2m ann unack 1; 3m ann undo",
        "to unacknowledge, which cannot",
    );
    let (mut world, _) = run("0m trigger db");
    let CommandResult::Rejected(rejection) = world.submit(None, Operation::Undo) else { panic!() };
    assert!(rejection.to_string().contains("only a user can undo"), "{rejection}");
}
