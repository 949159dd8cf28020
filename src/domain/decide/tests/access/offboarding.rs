//! Tests of offboarding users and changing rotations.

use crate::command::Operation;
use crate::decide::tests::script::run;
use crate::decide::tests::world::World;
use crate::incident::Status;
use crate::notification::notice::Notice;
use crate::on_call::schedule::rotation::RotationChange;
use crate::query::offboarding::duties;

fn world_with_rotation(scenario: &str) -> World {
    let mut world = run(&format!("schedule ops ann,bob,cid 10h; {scenario}")).0;
    world.take_notices();
    world
}

fn offboard(world: &World, name: &str, successor: Option<&str>) -> Operation {
    let user = world.user(name);
    let successor = successor.map(|name| world.user(name));
    let successors =
        duties(&world.state, user, world.now).into_iter().map(|duty| (duty, successor)).collect();
    Operation::Offboard { user, successors }
}

#[test]
fn offboarding_does_not_disturb_another_users_current_shift() {
    for (offboarded, successor, expected) in [
        ("ann", None, "bob cid bob cid"),
        ("cid", None, "bob ann bob ann"),
        ("bob", None, "cid ann cid ann"),
        ("ann", Some("eve"), "bob cid eve bob"),
    ] {
        let mut world = world_with_rotation("policy @ops 30m; 42h");
        world.accepts(Some("eve"), offboard(&world, offboarded, successor));
        assert_eq!(world.on_call("ops", &[42, 50, 60, 70]), expected, "{offboarded}");
        assert!(!world.state.users.contains_key(&world.user(offboarded)));
    }
}

#[test]
fn rotation_change_preserves_past_shifts() {
    let mut world = world_with_rotation("policy @ops 30m; 42h");
    let schedule = world.schedule_id("ops");
    let layers = vec![world.state.schedules[&schedule].layers[0].id];
    let change = RotationChange { add: vec![world.user("eve")], ..RotationChange::default() };
    world.accepts(None, Operation::ChangeRotation { schedule, layers, change });
    assert_eq!(
        world.on_call("ops", &[0, 10, 20, 30, 41, 42, 50, 60, 70]),
        "ann bob cid ann bob bob cid ann eve"
    );
}

fn assignees(world: &World) -> String {
    let incident = world.state.incidents.values().next().unwrap();
    Vec::from_iter(incident.assignments.iter().map(|assignment| world.name(assignment.user))).join(" ")
}

#[test]
fn offboarding_sole_assignee_retriggers_incident() {
    for (successor, paged) in [(None, "bob"), (Some("cid"), "cid")] {
        let mut world = world_with_rotation("policy @ops 30m; 1h trigger db; 61m ann ack 1");
        world.accepts(Some("eve"), offboard(&world, "ann", successor));
        let incident = world.state.incidents.values().next().unwrap();
        assert_eq!(incident.status, Status::Triggered);
        assert_eq!(assignees(&world), paged);
    }
}

#[test]
fn incident_keeps_escalating_after_successor_takes_over() {
    let mut world = world_with_rotation("policy ann,bob 30m / eve 30m; 1h trigger db");
    world.accepts(Some("eve"), offboard(&world, "ann", Some("cid")));
    assert_eq!(assignees(&world), "cid bob");
    world.wait_until(world.now.plus(std::time::Duration::from_mins(31)));
    assert_eq!(assignees(&world), "eve");
}

#[test]
fn offboarding_hands_over_incident_assigned_through_team() {
    for (successor, assigned) in [(None, "bob"), (Some("cid"), "bob cid")] {
        let mut world =
            world_with_rotation("team dba ann,bob; policy +dba 30m; 1h trigger db; 61m ann ack 1");
        world.accepts(Some("eve"), offboard(&world, "ann", successor));
        assert_eq!(assignees(&world), assigned);
    }
}

#[test]
fn offboarding_sole_target_of_level_requires_successor() {
    let mut world = world_with_rotation("policy ann 30m / ann,cid 30m; override ops ann 12h 14h");
    world.rejects(
        Some("eve"),
        offboard(&world, "ann", None),
        "ann has on-call duties that nobody else covers",
    );
    world.rejects(Some("eve"), offboard(&world, "ann", Some("ann")), "must be a different user");
    world.accepts(Some("eve"), offboard(&world, "ann", Some("cid")));
    assert!(world.state.policies[&world.policy].rules.iter().all(|rule| rule.targets.len() == 1));
    assert!(world.take_notices().contains(&("cid".to_owned(), Notice::TookOverLevel(world.policy))));
    assert_eq!(world.on_call("ops", &[13]), "cid");
}

#[test]
fn stale_offboarding_plan_is_rejected() {
    let mut world = world_with_rotation("policy @ops 30m");
    let plan = offboard(&world, "ann", None);
    let event = world.event(crate::event::EventAction::Trigger, "db", 1, std::time::Duration::ZERO);
    world.decide(&[event]);
    world.rejects(Some("eve"), plan, "have changed in the meantime");
    assert_eq!(world.on_call("ops", &[0]), "ann");
}
