//! Tests of undoing the creation or deletion of an override: who is on call afterward, and when the undo is
//! rejected.

use std::time::Duration;

use pd_base::time::Timestamp;
use proptest::prelude::*;

use crate::command::{CommandOutput, CommandResult, Operation};
use crate::decide::tests::script::{check, run, since_start};
use crate::decide::tests::world::{START, World, layer};
use crate::evolve::snapshot::{records, restore};
use crate::id::{OverrideId, ScheduleId};
use crate::on_call::schedule::changes::NewOverride;
use crate::on_call::schedule::{Override, Schedule, join_by_user};
use crate::span::Span;
use crate::state::State;

/// Describes who is on call between the minutes `from` and `until`, as in `0m ann, 10m cid, 20m ann`.
fn on_call(world: &World, state: &State, from: u64, until: u64) -> String {
    let at = |minutes: u64| START.plus(Duration::from_secs(60 * minutes));
    let schedule = &state.schedules[&world.schedule_id("ops")];
    let shifts = state.resolve_schedule(schedule).shifts(Span { start: at(from), end: at(until) });
    let describe_shift =
        |(span, user): &(Span, _)| format!("{} {}", since_start(span.start), world.name(*user));
    join_by_user(&shifts).iter().map(describe_shift).collect::<Vec<_>>().join(", ")
}

#[track_caller]
fn check_on_call(scenario: &str, expected: &str) {
    let (world, description) = run(&format!("schedule ops ann 10h; {scenario}"));
    assert_eq!(on_call(&world, &world.state, 0, 60), expected, "{scenario}\n{description}");
}

#[test]
fn undoing_creation_removes_only_future_part_of_override() {
    check_on_call("1m ann cover ops cid 5m 30m", "0m ann, 5m cid, 30m ann");
    check_on_call("1m ann cover ops cid 5m 30m; 2m ann undo", "0m ann");
    check_on_call("1m ann cover ops cid 5m 30m; 8m ann undo", "0m ann, 5m cid, 8m ann");
    check_on_call("1m ann cover ops cid 1m 30m; 1m ann undo", "0m ann");
    // The earlier, overlapping override takes effect again.
    check_on_call(
        "1m bob cover ops bob 10m 20m; 2m ann cover ops cid 5m 30m; 3m ann undo",
        "0m ann, 10m bob, 20m ann",
    );
    // Overrides that other users created later are not affected.
    check_on_call(
        "1m ann cover ops cid 5m 30m; 2m bob cover ops bob 10m 20m; 3m ann undo",
        "0m ann, 10m bob, 20m ann",
    );
}

#[test]
fn undoing_deletion_restores_only_future_part_of_override() {
    let created = "1m bob cover ops cid 5m 30m";
    check_on_call(&format!("{created}; 2m ann uncover ops 1"), "0m ann");
    check_on_call(&format!("{created}; 2m ann uncover ops 1; 3m ann undo"), "0m ann, 5m cid, 30m ann");
    check_on_call(&format!("{created}; 2m ann uncover ops 1; 9m ann undo"), "0m ann, 9m cid, 30m ann");
    check_on_call(&format!("{created}; 10m ann uncover ops 1"), "0m ann, 5m cid, 10m ann");
    check_on_call(
        &format!("{created}; 10m ann uncover ops 1; 12m ann undo"),
        "0m ann, 5m cid, 10m ann, 12m cid, 30m ann",
    );
    check_on_call(&format!("{created}; 10m ann uncover ops 1; 10m ann undo"), "0m ann, 5m cid, 30m ann");
    // The later of two overlapping overrides still takes precedence.
    let two = "1m bob cover ops cid 10m 40m; 2m bob cover ops bob 20m 30m";
    let both = "0m ann, 10m cid, 20m bob, 30m cid, 40m ann";
    check_on_call(&format!("{two}; 3m ann uncover ops 1; 4m ann undo"), both);
    check_on_call(&format!("{two}; 3m ann uncover ops 2; 4m ann undo"), both);
    check_on_call(
        &format!("{two}; 15m ann uncover ops 1; 16m ann undo"),
        "0m ann, 10m cid, 15m ann, 16m cid, 20m bob, 30m cid, 40m ann",
    );
    // Overrides that were created at the same instant also keep their order.
    check_on_call(
        "1m bob cover ops cid 10m 40m + bob cover ops bob 20m 30m; 3m ann uncover ops 1; 4m ann undo",
        both,
    );
}

#[test]
fn undo_is_rejected_after_later_changes_or_expiry() {
    let assert_rejected = |scenario: &str, expected: &str| {
        let (_, description) = run(&format!("schedule ops ann 10h; {scenario}"));
        let last = description.lines().last().unwrap();
        assert!(last.contains("rejected") && last.contains(expected), "{scenario}: {last}");
    };
    let created = "1m ann cover ops cid 5m 30m";
    let deleted = "1m bob cover ops cid 5m 30m; 2m ann uncover ops 1";
    assert_rejected(
        &format!("{created}; 2m bob uncover ops 1; 3m ann undo"),
        "the override has since been changed or deleted",
    );
    assert_rejected(
        &format!("{created}; 7m bob uncover ops 1; 8m ann undo"),
        "the override has since been changed or deleted",
    );
    assert_rejected(
        &format!("{created}; 12m ann undo"),
        "to create an override at 2026-01-01T00:01:00Z, but actions can only be undone within 10",
    );
    assert_rejected("1m ann cover ops cid 2m 3m; 3m ann undo", "the override has already ended");
    assert_rejected(
        "1m ann cover ops cid 2m 4m; 2m ann uncover ops 1; 4m ann undo",
        "would have ended by now",
    );
    let other = "3m bob cover ops bob 20m 40m; 4m ann undo";
    assert_rejected(&format!("{deleted}; {other}"), "another override has since been created for that time");
    assert_rejected(&format!("{deleted}; 3m bob undo"), "the override has since been changed or deleted");
    assert_rejected(&format!("{deleted}; 3m ann undo; 4m ann undo"), "nothing to undo");
    // A later override for a different time span does not prevent the undo.
    check_on_call(
        &format!("{deleted}; 3m bob cover ops bob 30m 40m; 4m ann undo"),
        "0m ann, 5m cid, 30m bob, 40m ann",
    );
    let mut world = run(&format!("schedule ops ann 10h; {created}")).0;
    world.submit(None, Operation::DeleteSchedule { id: world.schedule_id("ops") });
    let CommandResult::Rejected(rejection) = world.submit(Some("ann"), Operation::Undo) else { panic!() };
    assert!(rejection.to_string().contains("the schedule was deleted"), "{rejection}");
}

#[test]
fn undo_reverts_most_recent_override_or_incident_action() {
    check(
        "schedule ops ann 10h; 0m trigger db; 1m ann ack 1; 2m ann cover ops cid 5m 30m; 3m ann undo; 4m ann undo",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         4m: rejected: nothing to undo: no recent action was found, or it has already been undone",
    );
    check(
        "schedule ops ann 10h; 0m trigger db; 2m ann cover ops cid 5m 30m; 3m ann ack 1; 4m ann undo",
        "0m: #1 opened, #1 level 1 ann, page ann
         3m: #1 acknowledged
         4m: #1 as before, page ann",
    );
    // As with incidents, an action without a user is not remembered for undo.
    let (world, _) = run("schedule ops ann 10h; override ops cid 5m 30m");
    assert!(world.state.last_actions.is_empty());
}

#[test]
fn undo_reevaluates_handover_of_acknowledged_incidents() {
    check(
        "schedule ops ann 10h; policy @ops 30m / eve 30m; hand-over; 0m trigger db; 1m ann ack 1; \
         2m bob cover ops cid 2m 50m; 3m cid ack 1; 4m bob undo; 5m",
        "0m: #1 opened, #1 level 1 ann (ann by ops), page ann, handoff to ann
         1m: #1 acknowledged
         2m: shift from ann, shift to cid, #1 triggered again, #1 level 1 cid (cid by override of ops), page cid, handoff to cid
         3m: #1 acknowledged
         4m: shift to ann, shift from cid, #1 triggered again, #1 level 1 ann (ann by ops), page ann, handoff to ann",
    );
    check(
        "schedule ops ann 10h; policy @ops 30m / eve 30m; hand-over; override ops cid 0m 50m; 0m trigger db; \
         1m cid ack 1; 2m bob uncover ops 1; 3m ann ack 1; 4m bob undo; 5m",
        "0m: #1 opened, #1 level 1 cid (cid by override of ops), page cid, handoff to cid
         1m: #1 acknowledged
         2m: shift to ann, shift from cid, #1 triggered again, #1 level 1 ann (ann by ops), page ann, handoff to ann
         3m: #1 acknowledged
         4m: shift from ann, shift to cid, #1 triggered again, #1 level 1 cid (cid by override of ops), page cid, handoff to cid",
    );
}

#[test]
fn override_deletion_can_be_undone_after_snapshot_restore() {
    let (mut world, _) = run("schedule ops ann 10h; 1m bob cover ops cid 5m 30m; 10m ann uncover ops 1; 12m");
    assert_eq!(restore(records(&world.state)), world.state);
    world.state = restore(records(&world.state));
    let recorded = world.state.audit_total;
    let CommandResult::Done(CommandOutput::Undone(undone)) = world.submit(Some("ann"), Operation::Undo)
    else {
        panic!()
    };
    let (schedule, entry) = undone.cover.clone().unwrap();
    assert_eq!(
        (schedule, world.name(entry.user), undone.what.as_str()),
        (world.schedule_id("ops"), "cid", "delete_override")
    );
    let change = world.state.audit.iter().next_back().unwrap();
    assert_eq!((world.state.audit_total, &*change.kind, change.fields.len()), (recorded + 1, "schedule", 1));
    assert_eq!(restore(records(&world.state)), world.state);
}

/// A random step, which either creates or deletes an override. The fields are the minutes to wait, the override to
/// create (start minute, length in minutes, and user), and the index of the override to delete. The index is used
/// only if there is no override to create.
type RandomStep = (u64, Option<(u64, u64, u8)>, u8);

fn steps() -> impl Strategy<Value = Vec<RandomStep>> {
    let created = proptest::option::of((0..60u64, 1..40u64, 0..3u8));
    proptest::collection::vec((0..3u64, created, any::<u8>()), 0..8)
}

fn operation(world: &World, (_, created, index): RandomStep) -> Option<Operation> {
    let schedule: ScheduleId = world.schedule_id("ops");
    let current: &Schedule = &world.state.schedules[&schedule];
    if let Some((start, length, user)) = created {
        let start: Timestamp = START.plus(Duration::from_secs(60 * start));
        let user = world.user(["ann", "bob", "cid"][usize::from(user)]);
        let end = start.plus(Duration::from_secs(60 * length));
        return Some(Operation::CreateOverride { schedule, new: NewOverride { user, start, end } });
    }
    let all: &[Override] = &current.overrides;
    let id: OverrideId = all.get(usize::from(index) % all.len().max(1))?.id;
    Some(Operation::DeleteOverride { schedule, id })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn undo_restores_future_shifts_without_changing_past_ones(
        steps in steps(),
        last in (0..3u64, proptest::option::of((0..60u64, 1..40u64, 0..3u8)), any::<u8>()),
        pause in 0..9u64,
    ) {
        let mut world = World::new();
        let ann = world.user("ann");
        world.schedule("ops", vec![layer(&[ann], Duration::from_secs(36_000))]);
        for step in steps {
            world.now = world.now.plus(Duration::from_secs(60 * step.0));
            if let Some(action) = operation(&world, step) {
                world.submit(Some("bob"), action);
            }
        }
        let before = world.state.clone();
        let Some(action) = operation(&world, last) else { return Ok(()) };
        let CommandResult::Done(done) = world.submit(Some("ann"), action) else { return Ok(()) };
        prop_assert!(matches!(done, CommandOutput::Object(_) | CommandOutput::Changed), "{:?}", done);
        let acted = world.state.clone();
        let end = acted.last_actions[&ann].cover.as_ref().unwrap().entry.end;
        world.now = world.now.plus(Duration::from_secs(60 * pause));
        let verdict = world.submit(Some("ann"), Operation::Undo);
        let minute = world.now.since(START).as_secs() / 60;
        if end <= world.now {
            prop_assert!(matches!(verdict, CommandResult::Rejected(_)), "{:?}", verdict);
            return Ok(());
        }
        prop_assert!(matches!(verdict, CommandResult::Done(CommandOutput::Undone(_))), "{:?}", verdict);
        let served = |state: &State| on_call(&world, state, 0, minute);
        let upcoming = |state: &State| on_call(&world, state, minute, 200);
        prop_assert_eq!(upcoming(&world.state), upcoming(&before));
        prop_assert_eq!(served(&world.state), served(&acted));
        prop_assert_eq!(restore(records(&world.state)), world.state.clone());
        if pause == 0 {
            let all = |state: &State| {
                let mut all = state.schedules[&world.schedule_id("ops")].overrides.clone();
                all.sort_by_key(|entry| (entry.created_at, entry.id));
                all
            };
            prop_assert_eq!(all(&world.state), all(&before));
        }
    }
}
