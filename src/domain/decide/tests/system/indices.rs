//! Tests that index lookups return the same results, in the same order, as a linear scan, and that they do no
//! unnecessary work.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use proptest::prelude::*;

use crate::command::desired::{Desired, DesiredLevel, DesiredPolicy, DesiredTarget, DesiredTeam};
use crate::command::{Operation, PolicyChange};
use crate::decide::tests::world::World;
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::id::{EscalationRuleId, IdKey, ObjectId, PolicyId, ScheduleId, TeamId, UserId};
use crate::object::{Object, Table, fold_name};
use crate::on_call::policy::{EscalationPolicy, EscalationRule, Strategy as Pages, Target};
use crate::on_call::schedule::Schedule;
use crate::on_call::schedule::absence::Absences;
use crate::query::on_call::tests::properties::{at, schedules};
use crate::query::on_call::{OnCallQuery, ShiftCache, iter_on_call, on_call_entries};
use crate::span::Span;
use crate::state::State;
use crate::user::team::{Member, Team, TeamRole};

fn object(n: u64) -> ObjectId {
    IdKey::new([7, 8]).object_id(n)
}

const NAMES: [&str; 5] = ["web", " Web", "db", "DB ", "ops"];

#[derive(Clone, Debug)]
enum Step {
    Put(u64, usize, Vec<u64>),
    Change(u64, usize, Vec<u64>),
    Remove(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let members = || prop::collection::vec(0..4u64, 0..4);
    prop_oneof![
        (0..6u64, 0..NAMES.len(), members()).prop_map(|(id, name, members)| Step::Put(id, name, members)),
        (0..6u64, 0..NAMES.len(), members()).prop_map(|(id, name, members)| Step::Change(id, name, members)),
        (0..6u64).prop_map(Step::Remove),
    ]
}

fn team(id: u64, name: usize, members: &[u64]) -> Team {
    let member = |n: &u64| Member { user: UserId::from(object(100 + n)), role: TeamRole::default() };
    Team {
        id: TeamId::from(object(id)),
        name: NAMES[name].into(),
        description: None,
        parent: None,
        default_role: TeamRole::Manager,
        members: members.iter().map(member).collect(),
        policies: Vec::new(),
        schedules: Vec::new(),
        created_at: Timestamp::from_millis(i64::try_from(id % 3).unwrap()),
        test_before_shift: None,
    }
}

proptest! {
    #[test]
    fn table_indices_match_linear_scan(steps in prop::collection::vec(step(), 0..30)) {
        let mut table: Table<Team> = Table::default();
        for step in steps {
            match step {
                Step::Put(id, name, members) => {
                    table.insert(Arc::new(team(id, name, &members)));
                }
                Step::Change(id, name, members) => {
                    table.change(&TeamId::from(object(id)), |existing| *existing = team(id, name, &members));
                }
                Step::Remove(id) => drop(table.remove(&TeamId::from(object(id)))),
            }
        }
        let all: Vec<&Arc<Team>> = table.values().collect();
        for name in NAMES {
            let scanned: Vec<_> = all.iter().filter(|entry| fold_name(&entry.name) == fold_name(name)).copied().collect();
            prop_assert_eq!(table.with_name(name).collect::<Vec<_>>(), scanned);
        }
        for user in (100..104).map(|n| UserId::from(object(n))) {
            let has_user = |entry: &&&Arc<Team>| entry.members.iter().any(|member| member.user == user);
            prop_assert_eq!(table.referrers(user).collect::<Vec<_>>(), all.iter().filter(has_user).copied().collect::<Vec<_>>());
        }
        let mut sorted = all.clone();
        sorted.sort_by_key(|entry| (fold_name(&entry.name), entry.id));
        prop_assert_eq!(table.by_name().collect::<Vec<_>>(), sorted.iter().map(|entry| entry.id).collect::<Vec<_>>());
        sorted.sort_by_key(|entry| (entry.created_at, entry.id));
        prop_assert_eq!(table.by_age().collect::<Vec<_>>(), sorted.iter().map(|entry| entry.id).collect::<Vec<_>>());
        // Regardless of how the table was built, it equals the table restored from a snapshot.
        prop_assert_eq!(all.iter().copied().cloned().collect::<Table<_>>(), table.clone());
    }

    /// Simulates a client that requests successive pages of results while the clock advances.
    #[test]
    fn cached_on_call_pagination_agrees_with_fresh_query(
        all in prop::collection::vec(schedules(), 1..4),
        from in 0..300u64,
        waits in prop::collection::vec(0..40u64, 1..6),
        hours in prop_oneof![Just(0), 1..200u64],
    ) {
        let state = on_call(all);
        let mut rendered = ShiftCache::default();
        let mut start = at(from);
        for wait in waits {
            start = start.plus(Duration::from_secs(wait * 900));
            let range = Span { start, end: if hours == 0 { start } else { at(from + hours).max(start) } };
            let query = everything(range);
            let fresh = on_call_entries(&state, &query);
            for offset in [0, 1, fresh.len() / 2, fresh.len(), fresh.len() + 3] {
                let skip = Cell::new(offset);
                let page: Vec<_> = iter_on_call(&state, &query, &mut rendered, &skip).collect();
                prop_assert_eq!(&page[..], &fresh[offset.min(fresh.len())..]);
                prop_assert_eq!(skip.get(), offset.saturating_sub(fresh.len()));
            }
        }
    }
}

fn everything(range: Span) -> OnCallQuery {
    OnCallQuery { users: Vec::new(), policies: Vec::new(), schedules: Vec::new(), range, first_only: false }
}

/// Returns a state with one policy for each schedule. The state's absences are taken from the last pair in `all`.
fn on_call(all: Vec<(Schedule, Absences)>) -> State {
    let mut state = State::default();
    for (n, (schedule, absences)) in (0..).zip(all) {
        let id = ScheduleId::from(object(n));
        state.schedules.insert(Arc::new(Schedule { id, ..schedule }));
        state.absences = absences;
        let rule = EscalationRule {
            id: EscalationRuleId::from(object(200 + n)),
            delay: Duration::from_secs(300),
            targets: vec![Target::Schedule(id), Target::Schedule(ScheduleId::from(object(0)))],
            strategy: Pages::AssignToEveryone,
            channels: Vec::new(),
        };
        let policy = EscalationPolicy {
            id: PolicyId::from(object(100 + n)),
            name: format!("policy {n}").into(),
            description: None,
            num_loops: 0,
            hand_off_always: false,
            rules: vec![rule],
            created_at: Timestamp::EPOCH,
        };
        state.policies.insert(Arc::new(policy));
    }
    state
}

#[test]
fn on_call_pagination_renders_each_schedule_once() {
    let schedule = Schedule {
        id: ScheduleId::from(object(0)),
        name: "primary".into(),
        description: None,
        time_zone: "Europe/Berlin".into(),
        layers: Vec::new(),
        overrides: Vec::new(),
        team_order: Vec::new(),
        created_at: Timestamp::EPOCH,
    };
    for count in [10, 100] {
        let state = on_call(vec![(schedule.clone(), Absences::default()); count]);
        let mut rendered = ShiftCache::default();
        for minute in 0..count as u64 {
            let range = Span { start: at(0).plus(Duration::from_secs(minute * 60)), end: at(500) };
            iter_on_call(&state, &everything(range), &mut rendered, &Cell::new(0)).for_each(drop);
        }
        assert_eq!(rendered.renders(), count);
    }
}

/// An object that counts how often its name is read.
#[derive(Clone, Debug)]
struct Counted(TeamId, String, Arc<AtomicUsize>);

impl Object for Counted {
    const KIND: Kind = Kind::Team;
    type Id = TeamId;

    fn id(&self) -> TeamId {
        self.0
    }

    fn name(&self) -> &str {
        self.2.fetch_add(1, Ordering::Relaxed);
        &self.1
    }

    fn created_at(&self) -> Timestamp {
        Timestamp::EPOCH
    }

    fn references(&self) -> Vec<ObjectId> {
        vec![object(0)]
    }
}

#[test]
fn indexed_lookups_do_not_scan_the_table() {
    let name_reads = Arc::new(AtomicUsize::new(0));
    let mut table: Table<Counted> = Table::default();
    for n in 0..1_000 {
        table.insert(Arc::new(Counted(TeamId::from(object(n)), format!("name {n}"), name_reads.clone())));
    }
    assert_eq!(name_reads.swap(0, Ordering::Relaxed), 1_000, "each insert should read exactly one name");
    assert_eq!(table.with_name(" NAME 77").count(), 1);
    assert_eq!(table.referrers(object(0)).take(5).count(), 5);
    assert_eq!(name_reads.swap(0, Ordering::Relaxed), 0);
}

/// Applying a file that assigns 100 policies to a team records the updated team once, not once per policy.
#[test]
fn team_changes_are_recorded_once_per_command() {
    let mut world = World::new();
    let email = world.state.users[&world.user("ann")].email.fingerprint.clone();
    let team = DesiredTeam {
        name: "web".into(),
        default_role: None,
        description: None,
        members: None,
        test_before_shift: None,
    };
    let policy = |n: usize| {
        Desired::Policy(Box::new(DesiredPolicy {
            name: format!("policy {n}").into(),
            change: PolicyChange::default(),
            levels: vec![DesiredLevel {
                delay: Duration::from_secs(300),
                targets: vec![DesiredTarget::User(email.clone())],
                strategy: Pages::AssignToEveryone,
                channels: Vec::new(),
            }],
            teams: Some(vec!["web".into()]),
        }))
    };
    let desired = std::iter::once(Desired::Team(Box::new(team))).chain((0..100).map(policy)).collect();
    let command = world.command(None, Operation::Configure(desired));
    let before = world.state.clone();
    let facts = world.decide(&[command]);
    let is_team_fact = |fact: &&Fact| match fact {
        Fact::TeamSet(_) => true,
        Fact::Audited(change) => &*change.kind == "team",
        _ => false,
    };
    assert_eq!(facts.iter().filter(is_team_fact).count(), 2);
    assert_eq!(world.state.teams.values().next().unwrap().policies.len(), 100);
    let mut replayed = before;
    facts.iter().for_each(|fact| evolve(&mut replayed, fact));
    assert_eq!(replayed, world.state);
}
