//! Tests of replies to messages, and of reports that messages were not delivered.

use std::time::Duration;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, CommandResult, Operation, StatusChange};
use crate::decide::tests::incidents::commands::assert_rejected;
use crate::decide::tests::script::{change, check, run};
use crate::decide::tests::world::World;
use crate::id::{ContactMethodId, IncidentNumber};
use crate::incident::{Incident, LogEntryKind, NotifyOutcome, Status};
use crate::user::ContactHealth;

fn method_of(world: &World, name: &str) -> ContactMethodId {
    world.state.users[&world.user(name)].contact_methods[0].id
}

fn acknowledge(numbers: &[u64]) -> Operation {
    let acknowledged = |number: &u64| {
        let mut change = change(*number);
        change.status = Some(StatusChange::Acknowledged);
        change
    };
    Operation::UpdateIncidents(numbers.iter().map(acknowledged).collect())
}

fn reply(world: &World, name: &str, incidents: &[u64], operation: Operation) -> Operation {
    let incidents = incidents.iter().copied().map(IncidentNumber::new).collect();
    Operation::Answer { contact_method: method_of(world, name), incidents, operations: vec![operation] }
}

fn incident(world: &World, number: u64) -> &Incident {
    &world.state.incidents[&IncidentNumber::new(number)]
}

#[test]
fn action_taken_by_reply_is_attributed_to_its_author() {
    let (mut world, _) = run("0m trigger db; 0m trigger web; 1m ann ack 2");
    let request = reply(&world, "ann", &[1, 2], acknowledge(&[1, 2]));
    assert_eq!(world.submit(Some("ann"), request.clone()), CommandResult::Done(CommandOutput::Changed));
    assert_eq!(world.submit(Some("ann"), request), CommandResult::Done(CommandOutput::Unchanged));
    let ann = world.user("ann");
    let last = incident(&world, 1).timeline.last().unwrap();
    assert_eq!(last.agent, Agent::User(ann));
    assert!(matches!(last.what, LogEntryKind::Answered { .. }), "{last:?}");
    // The second incident was already acknowledged, so no reply is logged on it.
    let is_reply = |entry: &&crate::incident::LogEntry| matches!(entry.what, LogEntryKind::Answered { .. });
    assert_eq!(incident(&world, 2).timeline.iter().filter(is_reply).count(), 0);
    // A reply can be undone like any other action.
    assert!(matches!(
        world.submit(Some("ann"), Operation::Undo),
        CommandResult::Done(CommandOutput::Undone(_))
    ));
    assert_eq!(incident(&world, 1).status, Status::Triggered);
}

#[test]
fn reply_is_rejected_for_wrong_contact_method_or_unrelated_incident() {
    let (mut world, _) = run("0m trigger db; 0m trigger web");
    let from_bob = reply(&world, "bob", &[1], acknowledge(&[1]));
    assert_rejected(&mut world, from_bob, "contact method");
    for operation in [
        acknowledge(&[2]),
        Operation::Snooze {
            incidents: vec![IncidentNumber::new(2)],
            duration: Duration::from_secs(60),
            if_open: true,
        },
        Operation::AddNote { incident: IncidentNumber::new(2), content: "x".into() },
        Operation::DeleteService { id: world.service },
        reply(&world, "ann", &[1], acknowledge(&[1])),
    ] {
        let request = reply(&world, "ann", &[1], operation);
        assert_rejected(&mut world, request, "this reply does not apply");
    }
}

#[test]
fn undelivered_message_counts_as_not_sent() {
    check(
        "policy ann 30m / bob 30m; 0m trigger db; 1m page 1 reached; 2m undelivered 1; 2m undelivered 1; \
         3m page 1 failed; 4m page 2 reached",
        "0m: #1 opened, #1 level 1 ann, page ann
         2m: #1 did not reach ann
         3m: #1 level 1: EveryMessageFailed, #1 level 2 bob, page bob",
    );
    // The incident does not escalate, because another contact method reached the user in the meantime.
    check(
        "policy ann 30m / bob 30m; 0m trigger db; 1m page 1 reached; 2m undelivered 1; 3m page 1 reached; 29m",
        "0m: #1 opened, #1 level 1 ann, page ann
         2m: #1 did not reach ann",
    );
    // The incident does not escalate, because the other user on the same level was reached.
    check(
        "policy ann,cid 30m / bob 30m; 0m trigger db; 1m page 1 reached; 1m page 2 reached; 2m undelivered 1; \
         3m page 1 failed",
        "0m: #1 opened, #1 level 1 ann+cid, page ann, page cid
         2m: #1 did not reach ann",
    );
    // The first level's page is reported as undelivered after it was accepted, and the second level's page fails.
    check(
        "policy ann 5m / bob 5m; 0m trigger db; 1m page 1 reached; 4m undelivered 1; 6m page 2 failed",
        "0m: #1 opened, #1 level 1 ann, page ann
         4m: #1 did not reach ann
         5m: #1 level 2 bob, page bob
         6m: #1 level 2: EveryMessageFailed, #1 last resort eve, #1 exhausted, page eve",
    );
    // The escalation has already ended when the delivery failure is reported, so the last resort is not paged until
    // then.
    check(
        "policy ann 5m; 0m trigger db; 1m page 1 reached; 6m undelivered 1; 7m page 1 failed; 8m page 2 failed",
        "0m: #1 opened, #1 level 1 ann, page ann
         5m: #1 exhausted
         6m: #1 did not reach ann
         7m: #1 level 1: EveryMessageFailed, #1 last resort eve, page eve
         8m: #1 level 0: EveryMessageFailed, pages of #1 called back, #1 level 1 ann, page ann",
    );
}

#[test]
fn delivery_failure_after_acknowledgment_is_only_logged() {
    let (world, description) = run("0m trigger db; 1m page 1 reached; 2m ann ack 1; 3m undelivered 1");
    assert!(!description.contains("did not reach"), "{description}");
    let last = incident(&world, 1).timeline.last().unwrap();
    let is_undelivered =
        matches!(last.what, LogEntryKind::Notified { outcome: NotifyOutcome::Undelivered { .. }, .. });
    assert!(is_undelivered, "{last:?}");
}

#[test]
fn contact_method_records_latest_delivery_outcomes() {
    let health = |world: &World| {
        let ContactHealth { sent_at, failed_at, failure, .. } =
            world.state.users[&world.user("ann")].contact_methods[0].health.clone();
        (sent_at.is_some(), failed_at.is_some(), failure.as_deref().map(str::to_owned))
    };
    let (world, _) = run("0m trigger db; 1m page 1 reached");
    assert_eq!(health(&world), (true, false, None));
    let (world, _) = run("0m trigger db; 1m page 1 reached; 2m undelivered 1");
    assert_eq!(health(&world), (true, true, Some("no such number".to_owned())));
}
