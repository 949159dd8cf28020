//! Tests that no edit changes who was on call in the past, or which time zone they were in.

use std::time::Duration;

use proptest::prelude::*;

use crate::command::{EscalationRuleFields, Operation, PolicyChange, UserChange};
use crate::decide::tests::script::run;
use crate::decide::tests::world::{START, World, hours, layer, level};
use crate::evolve::snapshot::{records, restore};
use crate::format;
use crate::id::{ScheduleId, UserId};
use crate::on_call::history::HISTORY_KEPT_FOR;
use crate::on_call::policy::Target;
use crate::on_call::schedule::Shift;
use crate::on_call::schedule::changes::{CalendarChange, LayerFields, NewOverride, ScheduleChange};
use crate::on_call::schedule::rotation::RotationChange;
use crate::query::offboarding::duties;
use crate::query::on_call::{OnCallQuery, on_call_entries};
use crate::span::{Span, clip};
use crate::user::team::{Member, TeamChange, TeamRole};

const USERS: [&str; 4] = ["ann", "bob", "cid", "eve"];
const SCHEDULES: [&str; 2] = ["ops", "backup"];
const ZONES: [&str; 3] = ["UTC", "Asia/Tokyo", "America/New_York"];
const SETUP: &str =
    "schedule ops ann,bob,cid 24h; schedule backup bob,cid,eve 24h; team all ann,bob; away ann 20h 90h;
                     policy @ops 10m / @backup 10m / +all 10m";

/// Replaces the schedule's first layer in place, as Terraform and `pd apply` do.
fn set_layer(world: &World, id: ScheduleId, users: &[UserId], shift_length: Duration) -> Operation {
    let first = world.state.schedules.get(&id).and_then(|schedule| schedule.layers.first());
    let layers = Some(vec![LayerFields { id: first.map(|layer| layer.id), ..layer(users, shift_length) }]);
    Operation::UpdateSchedule { id, change: Box::new(ScheduleChange { layers, ..ScheduleChange::default() }) }
}

#[test]
fn layer_edit_affects_only_future_shifts() {
    let mut world = run("schedule ops ann,bob 10h; 35h").0;
    let id = world.schedule_id("ops");
    let users = ["ann", "bob", "cid"].map(|name| world.user(name));
    world.accepts(None, set_layer(&world, id, &users, Duration::from_hours(10)));
    assert_eq!(world.on_call("ops", &[0, 10, 20, 34, 35, 40, 50]), "ann bob ann bob ann bob cid");
    let [layer] = &world.state.schedules[&id].layers[..] else { panic!("expected one layer") };
    assert_eq!((layer.start, layer.end, &layer.users[..]), (START, None, &users[..]));
}

#[test]
fn expired_history_shows_nobody_on_call_rather_than_newer_rotation() {
    let mut world = run("schedule ops ann,bob 10h; schedule gone cid 10h; 35h").0;
    let id = world.schedule_id("ops");
    let gone = world.schedule_id("gone");
    let cid = world.user("cid");
    world.accepts(None, set_layer(&world, id, &[world.user("bob")], Duration::from_hours(10)));
    world.accepts(None, Operation::DeleteSchedule { id: gone });
    world.accepts(None, Operation::DeleteUser { id: cid });
    assert_eq!(world.state.user_name(cid).map(|name| &**name), Some("cid"));

    world.now = world.now.plus(HISTORY_KEPT_FOR);
    world.accepts(None, set_layer(&world, id, &[world.user("ann")], Duration::from_hours(10)));
    assert_eq!(world.on_call("ops", &[0, 34, 35]), "nobody nobody bob");
    assert!(world.state.resolve_schedule_by_id(gone).is_none() && world.state.user_name(cid).is_none());
    assert_eq!(restore(records(&world.state)), world.state);
}

#[test]
fn format_upgrade_does_not_change_who_covered_past_time_off() {
    let mut world = World::new();
    world.state.format = format::PREVIOUS;
    let [ann, bob, cid] = ["ann", "bob", "cid"].map(|name| world.user(name));
    let day = Duration::from_hours(24);
    let schedules = [
        world.schedule("ops", vec![layer(&[ann, bob, cid], day)]),
        world.schedule("backup", vec![layer(&[bob], day)]),
    ];
    world.accepts(None, set_levels(&world, schedules.map(Target::Schedule).to_vec()));
    world.accepts(None, Operation::GoAway { user: ann, span: hours(1, 9) });
    world.now = hours(0, 5).end;
    assert_eq!(world.on_call("ops", &[4, 6]), "bob bob");

    world.accepts(None, Operation::EnableFormat { format: format::NEWEST });
    assert_eq!(world.on_call("ops", &[4, 6]), "bob cid");
}

#[test]
fn identical_override_is_deduplicated_unless_superseded() {
    let count = |scenario: &str| {
        let world = run(&format!("schedule ops ann 10h; override ops bob 1h 5h; {scenario}")).0;
        world.state.schedules[&world.schedule_id("ops")].overrides.len()
    };
    assert_eq!(count("override ops bob 1h 5h"), 1);
    assert_eq!(count("2h set override ops bob 1h 5h"), 1);
    assert_eq!(count("override ops bob 1h 6h"), 2);
    assert_eq!(count("override ops cid 2h 3h; override ops bob 1h 5h"), 3);
}

fn set_levels(world: &World, targets: Vec<Target>) -> Operation {
    let rules =
        targets.into_iter().map(|target| EscalationRuleFields { targets: vec![target], ..level(10, &[]) });
    let change = PolicyChange { rules: Some(rules.collect()), ..PolicyChange::default() };
    Operation::UpdatePolicy { id: world.policy, change: Box::new(change) }
}

/// Random inputs from which one edit is built.
#[derive(Clone, Debug)]
struct Edit {
    kind: usize,
    minutes_later: u64,
    users: Vec<&'static str>,
    choice: usize,
    /// The start and end, in hours after the start of the test. The span is often in the past by the time the edit
    /// is applied.
    span: (u64, u64),
}

fn any_edit() -> impl Strategy<Value = Edit> {
    let users = proptest::sample::subsequence(&USERS[..], 1..=4).prop_shuffle();
    (0..13_usize, prop_oneof![Just(0), 0..2_000_u64], users, 0..60_usize, (0..300_u64, 1..100_u64)).prop_map(
        |(kind, minutes_later, users, choice, (start, length))| Edit {
            kind,
            minutes_later,
            users,
            choice,
            span: (start, start + length),
        },
    )
}

/// Builds the operation for an edit. Many of these operations are rejected, and a rejected one must not change the
/// past either.
fn operation(world: &World, edit: &Edit) -> Option<Operation> {
    let state = &world.state;
    let users = Vec::from_iter(edit.users.iter().map(|name| world.user(name)));
    let user = users[0];
    let schedule = world.schedule_id(SCHEDULES[edit.choice % 2]);
    let span = hours(edit.span.0, edit.span.1);
    let zone = Some(ZONES[edit.choice % 3].into());
    let calendar = CalendarChange {
        name: Some("leave".into()),
        users: Some(users.clone()),
        absences: Some(vec![span]),
        ..CalendarChange::default()
    };
    Some(match edit.kind {
        0 => set_layer(world, schedule, &users, Duration::from_hours([7, 24, 48][edit.choice % 3])),
        1 => {
            let change = Box::new(ScheduleChange { time_zone: zone, ..ScheduleChange::default() });
            Operation::UpdateSchedule { id: schedule, change }
        }
        2 => {
            let layers = vec![state.schedules.get(&schedule)?.layers.last()?.id];
            Operation::ChangeRotation {
                schedule,
                layers,
                change: RotationChange { order: users, ..RotationChange::default() },
            }
        }
        3 => Operation::CreateOverride {
            schedule,
            new: NewOverride { user, start: span.start, end: span.end },
        },
        4 => Operation::DeleteOverride { schedule, id: state.schedules.get(&schedule)?.overrides.last()?.id },
        5 => Operation::CreateCalendar(Box::new(calendar)),
        6 => Operation::UpdateCalendar { id: *state.calendars.keys().next()?, change: Box::new(calendar) },
        7 => Operation::DeleteCalendar { id: *state.calendars.keys().next()? },
        8 => Operation::UpdateUser {
            id: user,
            change: Box::new(UserChange { time_zone: zone, ..UserChange::default() }),
        },
        9 => {
            let successors =
                duties(state, user, world.now).into_iter().map(|duty| (duty, Some(world.user("eve"))));
            Operation::Offboard { user, successors: successors.collect() }
        }
        10 => set_levels(
            world,
            vec![Target::Schedule(schedule), Target::User(user), Target::Team(world.team_id("all"))],
        ),
        11 => {
            let change = TeamChange {
                join: Some(Member { user, role: TeamRole::Responder }),
                ..TeamChange::default()
            };
            Operation::UpdateTeam { id: world.team_id("all"), change: Box::new(change) }
        }
        _ => Operation::DeleteSchedule { id: schedule },
    })
}

/// A snapshot of all the historical data that reports and on-call queries depend on.
#[derive(PartialEq, Debug)]
struct Past {
    shifts: Vec<Vec<Shift>>,
    on_call_by_level: Vec<(u32, UserId, Option<Span>)>,
    names_and_zones: Vec<(String, Vec<String>)>,
}

fn past(world: &World, range: Span) -> Past {
    let state = &world.state;
    let shifts = |name| state.resolve_schedule_by_id(world.schedule_id(name)).unwrap().shifts(range);
    let query = OnCallQuery {
        users: Vec::new(),
        policies: vec![world.policy],
        schedules: Vec::new(),
        range,
        first_only: false,
    };
    let entries = on_call_entries(state, &query).into_iter();
    let mut on_call_by_level = Vec::from_iter(
        entries.map(|entry| (entry.level, entry.user, entry.shift.and_then(|(_, span)| clip(span, range)))),
    );
    on_call_by_level.sort();
    on_call_by_level.dedup();
    let name_and_zones = |name| {
        let times = std::iter::successors(Some(range.start), |at| Some(at.plus(Duration::from_hours(5))));
        let zones = times
            .take_while(|at| *at < range.end)
            .map(|at| state.user_zone_at(world.user(name), at).name().to_owned());
        (state.user_name(world.user(name)).unwrap().to_string(), zones.collect())
    };
    Past {
        shifts: SCHEDULES.map(shifts).into(),
        on_call_by_level,
        names_and_zones: USERS.map(name_and_zones).into(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: proptest::test_runner::RngSeed::Fixed(49),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn edits_never_change_on_call_history(edits in proptest::collection::vec(any_edit(), 1..16)) {
        let mut world = run(&format!("{SETUP}; 30h")).0;
        let mut seen = Vec::new();
        for edit in &edits {
            world.wait_until(world.now.plus(Duration::from_mins(edit.minutes_later)));
            let range = Span { start: START, end: world.now };
            seen.push((range, past(&world, range)));
            if let Some(operation) = operation(&world, edit) {
                world.submit(None, operation);
            }
        }
        for (range, expected) in &seen {
            prop_assert_eq!(&past(&world, *range), expected);
        }
        prop_assert_eq!(restore(records(&world.state)), world.state);
    }
}
