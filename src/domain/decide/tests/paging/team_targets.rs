//! Tests of teams as targets of escalation levels.

use std::time::Duration;

use super::policy_edits::paged;
use crate::command::{Operation, UserChange};
use crate::decide::decide_within;
use crate::decide::tests::script::run;
use crate::decide::tests::world::{World, new_user};
use crate::event::EventAction;
use crate::id::UserId;
use crate::on_call::duty::Duty;
use crate::query::offboarding::duties;
use crate::system::budget::Budget;
use crate::user::Role;
use crate::user::team::{Member, TeamChange, TeamRole};

/// Maximum size, in bytes, of a journal entry that the stores accept.
const ENTRY_BYTES_MAX: usize = 1 << 20;

#[test]
fn team_target_is_expanded_to_current_members_when_paged() {
    let two_levels = "team ops ann,bob; policy ann 10m / +ops 10m";
    for (scenario, expected) in [
        (format!("{two_levels}; 0m trigger db"), "ann ann bob"),
        (format!("{two_levels}; 0m trigger db; 5m set team ops bob,cid"), "ann bob cid"),
        (format!("{two_levels}; away bob 0m 1h; 0m trigger db"), "ann ann"),
        ("team ops ann,~bob,cid; policy +ops 10m; 0m trigger db".to_owned(), "ann cid"),
        (
            "team ops ann,bob; team db bob,cid; policy +ops,+db,ann 10m; 0m trigger db".to_owned(),
            "bob cid ann",
        ),
        ("team ops; policy +ops 10h / cid 10m; 0m trigger db; 1m cid ack 1".to_owned(), "cid"),
        (
            "team ops ann,bob; policy rr:+ops,bob 10m; 0m trigger a; 1m trigger b; 2m trigger c".to_owned(),
            "ann bob ann",
        ),
    ] {
        assert_eq!(paged(&scenario).join(" "), expected, "{scenario}");
    }
}

#[test]
fn team_member_with_observer_account_role_can_respond_to_page() {
    let mut world = run("team ops ann,bob; policy +ops 10m").0;
    let [ann, bob] = ["ann", "bob"].map(|name| world.user(name));
    let change = Box::new(UserChange { role: Some(Role::Observer), ..UserChange::default() });
    world.accepts(None, Operation::UpdateUser { id: ann, change });
    let trigger = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[trigger]);

    let incident = world.state.incidents.values().next().unwrap();
    assert_eq!(Vec::from_iter(incident.escalation.pages.iter().map(|page| page.user)), [ann, bob]);
    assert!(crate::query::replies::authorize_reply(&world.state, &world.state.users[&ann], incident).is_ok());

    world.state.format = crate::format::FORMAT_7;
    assert_eq!(Vec::from_iter(world.state.team_responders(world.team_id("ops"))), [bob]);
}

#[test]
fn team_targeted_by_policy_cannot_be_deleted_or_emptied() {
    let mut world = run("team ops ann,bob; policy +ops 10m").0;
    let [ann, bob, cid] = ["ann", "bob", "cid"].map(|name| world.user(name));
    world.rejects(
        None,
        Operation::DeleteTeam { id: world.team_id("ops") },
        "escalation policy `two` pages it",
    );
    world.accepts(None, Operation::Offboard { user: ann, successors: Vec::new() });

    let [duty @ Duty::Level(..)] = duties(&world.state, bob, world.now)[..] else {
        panic!("expected one level")
    };
    world.rejects(
        None,
        Operation::Offboard { user: bob, successors: vec![(duty, None)] },
        "specify a successor",
    );
    world.accepts(None, Operation::Offboard { user: bob, successors: vec![(duty, Some(cid))] });
    assert_eq!(world.state.permanent_levels(cid).count(), 1);
}

fn join(world: &mut World, number: usize) -> Operation {
    let user =
        UserId::from(world.create(Operation::CreateUser(Box::new(new_user(&format!("user{number}"))))));
    let change =
        TeamChange { join: Some(Member { user, role: TeamRole::Responder }), ..TeamChange::default() };
    Operation::UpdateTeam { id: world.team_id("ops"), change: Box::new(change) }
}

#[test]
fn mass_escalation_to_largest_team_fits_journal_entry_limit() {
    let mut world = run("team ops; policy ann 10m / +ops 10h").0;
    for number in 0..100 {
        let operation = join(&mut world, number);
        world.accepts(None, operation);
    }
    let operation = join(&mut world, 100);
    world.rejects(None, operation, "would page 101 people at once (maximum 100)");

    let events = (0..50).map(|key| world.event(EventAction::Trigger, &key.to_string(), 1, Duration::ZERO));
    let events = Vec::from_iter(events);
    world.decide(&events);
    world.now = world.now.plus(Duration::from_mins(10));
    while world.state.next_due().is_some_and(|due| due <= world.now) {
        let decision = decide_within(&world.state, &[], world.now, Budget { facts: 256, ..Budget::FULL });
        let size = serde_json::to_vec(&decision.facts).unwrap().len();
        assert!(size < ENTRY_BYTES_MAX / 2, "{size} bytes");
        world.state = decision.state;
    }
    assert!(world.state.incidents.values().all(|incident| incident.escalation.pages.len() == 100));
}
