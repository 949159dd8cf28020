//! Tests of commands and their results.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use crate::access::actor::{Actor, Agent};
use crate::command::{
    Command, CommandOutput, CommandResult, NewIncident, Operation, PolicyChange, Rejection, StatusChange,
};
use crate::decide::decide;
use crate::decide::input::{Input, Poison};
use crate::decide::tests::script::change;
use crate::decide::tests::world::{World, bootstrap, key, layer, level, new_user};
use crate::event::routing_key::RoutingKey;
use crate::event::{DedupKey, EventAction, EventAddress};
use crate::evolve::{CLOSES_MAX, COMMAND_RESULTS_KEPT_FOR, snapshot};
use crate::fact::Fact;
use crate::format;
use crate::id::{IncidentNumber, PolicyId, UserId};
use crate::incident::{LogEntryKind, Status};
use crate::state::State;
use crate::user::{Channel, Urgency};

/// Asserts that the operation is rejected with a message that contains the given text, and that it changes nothing.
#[track_caller]
pub(crate) fn assert_rejected(world: &mut World, operation: Operation, expected: &str) {
    let before = world.state.clone();
    let verdict = world.submit(Some("ann"), operation);
    let CommandResult::Rejected(rejection) = &verdict else {
        panic!("expected `{expected}`, but it was done: {verdict:?}")
    };
    assert!(rejection.to_string().contains(expected), "expected `{expected}`, not `{rejection}`");
    let unchanged = State {
        command_results: before.command_results.clone(),
        command_records: before.command_records.clone(),
        ..world.state.clone()
    };
    assert_eq!(unchanged, before, "a rejected command should not change the state");
}

#[track_caller]
pub(crate) fn assert_done(world: &mut World, operation: Operation) {
    let verdict = world.submit(Some("ann"), operation);
    assert_eq!(verdict, CommandResult::Done(CommandOutput::Changed));
}

pub(crate) fn new_incident(world: &World) -> NewIncident {
    NewIncident {
        title: "the lights are out".into(),
        service: world.service,
        urgency: None,
        priority: None,
        details: None,
        incident_key: Some(DedupKey::new("lights")),
        assignees: vec![],
        policy: None,
        conference_bridge: None,
    }
}

#[test]
fn bootstrap_creates_working_defaults_exactly_once() {
    let mut world = World::new();
    assert_rejected(&mut world, Operation::Bootstrap(Box::new(bootstrap())), "is already set up");
    let eve = world.user("eve");
    let user = &world.state.users[&eve];
    let channels: Vec<_> = user.contact_methods.iter().map(|method| method.channel).collect();
    assert_eq!((channels, user.notification_rules.len()), (vec![Channel::Console], 2));
    let (service, _) = world.state.routing_keys[&RoutingKey::from_random([1; 16])];
    let service = &world.state.services[&service];
    let policy = &world.state.policies[&service.escalation_policy];
    assert_eq!((&*service.name, &*policy.name, policy.rules.len()), ("default", "default", 2));
    assert_eq!(policy.rules[0].delay, Duration::from_secs(3600));
    assert_eq!(world.state.tokens.values().next().unwrap().user, Some(eve));
    let Input::Event(mut event) = world.event(EventAction::Trigger, "db", 1, Duration::ZERO) else {
        panic!()
    };
    event.routing_key = RoutingKey::from_random([1; 16]);
    let facts = world.decide(&[Input::Event(event)]);
    assert!(facts.iter().any(|fact| matches!(fact, Fact::UserPaged(paged) if paged.recipient == eve.into())));
}

#[test]
fn commands_are_rejected_before_bootstrap() {
    let mut world = World::new();
    world.state = State::default();
    assert_rejected(&mut world, Operation::CreateUser(Box::new(new_user("ann"))), "not been set up yet");
}

#[test]
fn retried_command_is_executed_only_once() {
    let mut world = World::new();
    let operation =
        Operation::CreateIncident(Box::new(NewIncident { incident_key: None, ..new_incident(&world) }));
    let actor = Actor::SERVER;
    let command = |id: u128, key: Option<&str>| {
        Input::Command(Box::new(Command {
            id: Uuid::from_u128(id),
            actor,
            accepted_at: world.now,
            idempotency_key: key.map(Into::into),
            operation: operation.clone(),
        }))
    };
    let inputs =
        [command(1001, None), command(1001, None), command(1002, Some("k")), command(1003, Some("k"))];
    world.decide(&inputs);
    assert_eq!(world.state.incidents_total, 2);
    let verdict = |id: u128| world.state.command_results[&Uuid::from_u128(id)].clone();
    assert_eq!(verdict(1002), CommandResult::Done(CommandOutput::Incident(IncidentNumber::new(2))));
    assert_eq!(verdict(1003), verdict(1002));
    assert!(world.decide(&[inputs[0].clone(), inputs[2].clone()]).is_empty());
    // After a day, the stored results are dropped as soon as another command is executed.
    world.wait_until(world.now.plus(COMMAND_RESULTS_KEPT_FOR + Duration::from_secs(1)));
    world.submit(None, Operation::UpdateIncidents(vec![]));
    assert_eq!((world.state.command_results.len(), world.state.idempotency_keys.len()), (1, 0));
}

#[test]
fn manual_incidents_are_validated_and_deduplicated() {
    let mut world = World::new();
    let new = new_incident(&world);
    for (title, expected) in
        [(" ", "title cannot be empty"), (&*"x".repeat(1025), "title is too long: 1025 characters")]
    {
        let new = NewIncident { title: title.into(), ..new.clone() };
        assert_rejected(&mut world, Operation::CreateIncident(Box::new(new)), expected);
    }
    let unknown_user = "PZZZZZZ".parse::<UserId>().unwrap();
    let assigned = NewIncident { assignees: vec![unknown_user], ..new.clone() };
    assert_rejected(&mut world, Operation::CreateIncident(Box::new(assigned)), "no user with ID PZZZZZZ");
    let both = NewIncident { assignees: vec![world.user("bob")], policy: Some(world.policy), ..new.clone() };
    assert_rejected(&mut world, Operation::CreateIncident(Box::new(both)), "an escalation policy, not both");
    let first = world.submit(None, Operation::CreateIncident(Box::new(new.clone())));
    assert_eq!(first, CommandResult::Done(CommandOutput::Incident(IncidentNumber::new(1))));
    assert_rejected(
        &mut world,
        Operation::CreateIncident(Box::new(new.clone())),
        "Open incident with matching dedup key already exists on this service: incident #1",
    );
    let mut resolve = change(1);
    resolve.status = Some(StatusChange::Resolved);
    resolve.resolution = Some("a fuse".into());
    assert_done(&mut world, Operation::UpdateIncidents(vec![resolve.clone()]));
    let timeline = &world.state.incidents[&IncidentNumber::new(1)].timeline;
    assert!(
        timeline
            .iter()
            .any(|entry| entry.what == LogEntryKind::Annotated { content: "a fuse".into(), edited: None })
    );
    // Resolving an incident twice is not an error, but any other change to a resolved incident is.
    let again = world.submit(Some("ann"), Operation::UpdateIncidents(vec![resolve]));
    assert_eq!(again, CommandResult::Done(CommandOutput::Unchanged));
    let mut title = change(1);
    title.title = Some("too late".into());
    assert_rejected(&mut world, Operation::UpdateIncidents(vec![title]), "incident #1 is already resolved");
    let second = world.submit(None, Operation::CreateIncident(Box::new(new)));
    assert_eq!(second, CommandResult::Done(CommandOutput::Incident(IncidentNumber::new(2))));
}

#[test]
fn bulk_update_is_atomic() {
    let mut world = World::new();
    for _ in 0..2 {
        let new = NewIncident { incident_key: None, ..new_incident(&world) };
        world.submit(None, Operation::CreateIncident(Box::new(new)));
    }
    let mut first = change(1);
    first.status = Some(StatusChange::Resolved);
    let mut missing = change(9);
    missing.status = Some(StatusChange::Resolved);
    assert_rejected(
        &mut world,
        Operation::UpdateIncidents(vec![first.clone(), missing]),
        "incident 9 not found",
    );
    let mut level = change(2);
    level.escalation_level = Some(3);
    assert_rejected(&mut world, Operation::UpdateIncidents(vec![first.clone(), level]), "has levels 1 to 2");
    let mut nobody = change(2);
    nobody.assignees = Some(vec![]);
    assert_rejected(
        &mut world,
        Operation::UpdateIncidents(vec![first.clone(), nobody]),
        "assignments cannot be empty",
    );
    let mut second = change(2);
    second.urgency = Some(Urgency::Low);
    second.title = Some("dim\nlights".into());
    assert_done(&mut world, Operation::UpdateIncidents(vec![first, second.clone()]));
    let incident = &world.state.incidents[&IncidentNumber::new(2)];
    assert_eq!((&*incident.title, incident.urgency), ("dim lights", Urgency::Low));
    let again = world.submit(None, Operation::UpdateIncidents(vec![second]));
    assert_eq!(again, CommandResult::Done(CommandOutput::Unchanged));
}

#[test]
fn changing_policy_restarts_escalation_at_first_level() {
    let mut world = World::new();
    let other = PolicyChange {
        name: Some("other".into()),
        rules: Some(vec![level(5, &[world.user("cid")])]),
        ..PolicyChange::default()
    };
    let policy = PolicyId::from(world.create(Operation::CreatePolicy(Box::new(other))));
    let trigger = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[trigger]);
    let mut policy_change = change(1);
    policy_change.policy = Some(policy);
    let input = world.command(Some("ann"), Operation::UpdateIncidents(vec![policy_change]));
    let facts = world.decide(&[input]);
    let cid = world.user("cid");
    assert!(
        facts.iter().any(|fact| matches!(fact, Fact::UserPaged(paged) if paged.recipient == cid.into())),
        "{facts:?}"
    );
    assert_eq!(world.state.incidents[&IncidentNumber::new(1)].policy, policy);
    assert_rejected(&mut world, Operation::DeletePolicy { id: policy }, "open incident #1 uses it");
}

#[test]
fn note_and_alert_commands_take_effect_only_when_valid() {
    let mut world = World::new();
    let trigger = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[trigger]);
    let number = IncidentNumber::new(1);
    let note = |content: &str| Operation::AddNote { incident: number, content: content.into() };
    assert_rejected(&mut world, note(""), "content cannot be empty");
    // The note is timeline entry 2, because entries 0 and 1 record that the incident opened and entered its first
    // level.
    assert_eq!(world.submit(Some("ann"), note("hm")), CommandResult::Done(CommandOutput::Note(number, 2)));
    let entry = world.state.incidents[&number].log_entry(2).unwrap();
    assert_eq!(entry.agent, Agent::User(world.user("ann")));
    let alerts = |alerts: &[u32]| Operation::ResolveAlerts { incident: number, alerts: alerts.to_vec() };
    assert_rejected(&mut world, alerts(&[0, 1]), "alert 1 of incident #1 not found");
    assert_done(&mut world, alerts(&[0, 0]));
    assert!(matches!(world.state.incidents[&number].status, Status::Resolved { .. }));
    // Resolved incidents accept notes.
    assert!(matches!(
        world.submit(Some("ann"), note("a fuse")),
        CommandResult::Done(CommandOutput::Note(..))
    ));
}

#[test]
fn someone_is_paged_when_poison_input_is_quarantined() {
    let mut world = World::new();
    let poison = |command: Option<u128>, routing_key| {
        Input::Poison(Poison {
            address: EventAddress { intake: Uuid::from_u128(1), seq: 7, index: 3 },
            command_id: command.map(Uuid::from_u128),
            routing_key,
            reason: "it broke".into(),
            trigger: None,
            needs_last_resort: false,
        })
    };
    let paged = |facts: &[Fact]| {
        let user = |fact: &Fact| match fact {
            Fact::UserPaged(paged) => Some(paged.recipient.assume_user()),
            _ => None,
        };
        facts.iter().filter_map(user).collect::<Vec<_>>()
    };
    let facts = world.decide(&[poison(None, Some(key())), poison(None, Some(key()))]);
    assert_eq!(paged(&facts), [world.user("ann")]);
    let facts = world.decide(&[poison(Some(500), None)]);
    assert_eq!(paged(&facts), [world.user("eve")]);
    let verdict = &world.state.command_results[&Uuid::from_u128(500)];
    assert!(matches!(verdict, CommandResult::Rejected(Rejection::Quarantined { .. })));
    assert_eq!(
        (world.state.quarantine.len(), world.state.quarantined_total, world.state.incidents_total),
        (3, 3, 2)
    );
}

#[test]
fn event_with_unknown_routing_key_is_quarantined() {
    let mut world = World::new();
    let Input::Event(mut event) = world.event(EventAction::Trigger, "db", 1, Duration::ZERO) else {
        panic!()
    };
    event.routing_key = RoutingKey::from_random([3; 16]);
    world.decide(&[Input::Event(event)]);
    assert_eq!(&*world.state.quarantine[0].reason, "integration not found for routing key 0303…");
}

#[test]
fn page_ids_are_not_reused_after_restoring_a_backup_twice() {
    let mut ids = Vec::new();
    for restored_after in [None, Some(Duration::from_secs(60)), Some(Duration::from_secs(61))] {
        let mut world = World::new();
        if let Some(elapsed) = restored_after {
            world.now = world.now.plus(elapsed);
            world.decide(&[Input::Restored]);
        }
        let trigger = world.event(EventAction::Trigger, "a", 1, Duration::ZERO);
        ids.extend(world.decide(&[trigger]).iter().filter_map(|fact| match fact {
            Fact::UserPaged(paged) => Some(paged.page),
            _ => None,
        }));
    }
    assert_eq!(ids.iter().map(|id| id.n()).collect::<Vec<_>>(), [1, 1, 1]);
    assert!(ids.is_sorted_by(|earlier, later| earlier.epoch() < later.epoch()), "{ids:?}");
}

#[test]
fn object_ids_are_not_reused_after_restoring_a_backup_twice() {
    let mut ids = BTreeSet::new();
    for restored_after_minutes in [&[][..], &[1], &[2], &[1, 2], &[1, 3]] {
        let mut world = World::new();
        let backed_up_at = world.now;
        for minutes in restored_after_minutes {
            world.now = backed_up_at.plus(Duration::from_secs(minutes * 60));
            world.decide(&[Input::Restored]);
        }
        let users = [world.user("ann")];
        for name in ["primary", "backup"] {
            let id = world.schedule(name, vec![layer(&users, Duration::from_secs(86_400))]);
            assert!(ids.insert(id), "{name} reused {id} after restores at {restored_after_minutes:?}");
        }
    }
}

#[test]
fn storage_format_can_only_move_forward() {
    let mut world = World::new();
    let records = |state: &State| serde_json::to_string(&snapshot::records(state).next()).unwrap();
    assert_eq!(world.state.format, format::NEWEST, "a new installation should use the newest format");
    world.state.format = format::PREVIOUS;
    world.log.clear();
    let newest = format::NEWEST;
    assert_rejected(&mut world, Operation::EnableFormat { format: newest + 1 }, "formats up to");
    for (format, expected) in [
        (1, CommandOutput::Unchanged),
        (format::FORMAT_7, CommandOutput::Changed),
        (newest, CommandOutput::Changed),
        (newest, CommandOutput::Unchanged),
        (1, CommandOutput::Unchanged),
    ] {
        assert_eq!(
            world.submit(None, Operation::EnableFormat { format }),
            CommandResult::Done(expected),
            "{format}"
        );
    }
    assert_eq!(world.state.format, newest);
    let fences = world.log.iter().filter(|(_, fact)| *fact == Fact::RequiresFormat8 {});
    assert_eq!(fences.count(), 1, "the upgrade should record exactly one fact that stops older releases");
    assert!(snapshot::records(&world.state).any(|record| record == snapshot::Record::RequiresFormat8 {}));
    assert_eq!(records(&world.state), format!(r#"{{"Format":{newest}}}"#));
    assert_eq!(snapshot::restore(snapshot::records(&world.state)).format, newest);
}

#[test]
fn legacy_format_is_upgraded_before_first_event_is_processed() {
    for legacy in 0..format::PREVIOUS {
        let mut world = World::new();
        world.state.format = legacy;
        let event = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
        let facts = world.decide(&[event]);
        assert_eq!(facts[0], Fact::FormatEnabled { format: format::PREVIOUS, at: world.now });
        assert_eq!(world.state.open_alerts.len(), 1);
        assert_eq!(
            world.decide(&[]),
            [],
            "the newest format should not be enabled until `pd store upgrade` is run"
        );
    }
}

#[test]
fn incident_is_evicted_only_after_its_latest_revision_is_archived() {
    let mut world = World::new();
    let batch = [EventAction::Trigger, EventAction::Resolve]
        .map(|action| world.event(action, "db", 1, Duration::ZERO));
    world.decide(&batch);
    let number = IncidentNumber::new(1);
    let revision = world.state.incidents[&number].revision;
    assert!(world.decide(&[Input::Archived { number, revision: revision - 1 }]).is_empty());
    world.submit(None, Operation::AddNote { incident: number, content: "late".into() });
    assert!(world.decide(&[Input::Archived { number, revision }]).is_empty());
    world.decide(&[Input::Archived { number, revision: revision + 1 }]);
    assert!(world.state.incidents.is_empty() && world.state.to_archive.is_empty());
}

#[test]
fn number_of_remembered_close_events_is_bounded() {
    let mut world = World::new();
    let batch: Vec<_> = (0..CLOSES_MAX + 10)
        .map(|n| world.event(EventAction::Resolve, &n.to_string(), 1, Duration::ZERO))
        .collect();
    let state = decide(&world.state, &batch, world.now).state;
    assert_eq!((state.recent_closes.len(), state.recent_close_order.len()), (CLOSES_MAX, CLOSES_MAX));
}
