//! Measures how long it takes to compute who is on call, with 1,000 users, 200 schedules, and 500 services with one
//! policy each.
//!
//! `cargo bench --bench oncall` prints one result per line, each the median of several runs. The installation is a
//! typical one: half of the schedules have a daytime layer on top of a rotation for nights and weekends, every
//! tenth schedule has overrides, and a tenth of the users have time off. Each query is measured twice: on a new
//! installation, and after three years of weekly edits to every schedule.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::hint::black_box;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::{
    Bootstrap, Command, CommandOutput, CommandResult, EscalationRuleFields, NewUser, Operation, PolicyChange,
    ServiceChange,
};
use pd_domain::decide::decide;
use pd_domain::decide::input::Input;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::{IdKey, ObjectId, PolicyId, ScheduleId, UserId};
use pd_domain::object::sealed::{Sealed, SealedKey};
use pd_domain::on_call::policy::{Strategy, Target};
use pd_domain::on_call::schedule::Restriction;
use pd_domain::on_call::schedule::changes::{CalendarChange, LayerFields, NewOverride, ScheduleChange};
use pd_domain::query::on_call::{OnCallQuery, on_call_entries};
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_domain::user::Role;
use uuid::Uuid;

/// 2026-03-01T00:00:00Z.
const START: Timestamp = Timestamp::from_millis(1_772_323_200_000);
const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
const EDITED_WEEKS: u32 = 156;
const RUNS: usize = 21;
const ZONES: [&str; 5] =
    ["Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Sydney", "America/Santiago"];

struct Installation {
    state: State,
    command_count: u128,
    now: Timestamp,
}

fn main() {
    let [fresh, edited] = [0, EDITED_WEEKS].map(Installation::after_weekly_edits);
    let users = fresh.users.len();
    let schedules = fresh.schedules.len();
    let services = fresh.services.len();
    println!("users, schedules, services: {users}, {schedules}, {services}");
    let now = START.plus(10 * DAY + HOUR);
    let everything = OnCallQuery {
        users: Vec::new(),
        policies: Vec::new(),
        schedules: Vec::new(),
        range: Span { start: now, end: now },
        first_only: false,
    };
    let one_user = vec![*fresh.users.keys().nth(500).unwrap()];
    for (name, query) in [
        ("on call now (aim: under 50 ms)", everything.clone()),
        ("on call now, one user", OnCallQuery { users: one_user, ..everything.clone() }),
        (
            "on call for two weeks",
            OnCallQuery { range: Span { start: now, end: now.plus(14 * DAY) }, ..everything },
        ),
    ] {
        compare(name, [&fresh, &edited], |state| on_call_entries(state, &query).len());
    }
    let range = Span { start: now, end: now.plus(90 * DAY) };
    compare("all schedules rendered for 90 days", [&fresh, &edited], |state| {
        state.schedules.values().map(|schedule| state.resolve_schedule(schedule).shifts(range).len()).sum()
    });
}

/// Times `run` on both states and prints the comparison. `run` returns the number of entries that it found.
fn compare(name: &str, states: [&State; 2], run: impl Fn(&State) -> usize) {
    let [fresh, edited] = states.map(|state| millis(timed(|| _ = black_box(run(state)))));
    let [found, found_after] = states.map(&run);
    println!(
        "{name}: {fresh:.3} ms, {found} found; after edits {edited:.3} ms, {found_after} found; ratio {:.2}",
        edited / fresh
    );
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

/// Returns the median time of several runs.
fn timed(mut run: impl FnMut()) -> Duration {
    let clock = SystemClock::new();
    let mut took: Vec<_> = (0..RUNS)
        .map(|_| {
            let began = clock.monotonic();
            run();
            clock.monotonic().saturating_sub(began)
        })
        .collect();
    took.sort_unstable();
    took[RUNS / 2]
}

fn sealed(text: &str) -> Sealed {
    Sealed { text: text.into(), fingerprint: text.into() }
}

fn user(n: usize) -> NewUser {
    NewUser {
        key: SealedKey::new("key"),
        name: format!("user {n}").into(),
        email: sealed(&format!("user{n}@example.org")),
        role: Role::User,
        time_zone: "UTC".into(),
        job_title: None,
        description: None,
        color: None,
    }
}

impl Installation {
    fn after_weekly_edits(weeks: u32) -> State {
        let mut installation =
            Self { state: State::default(), command_count: 0, now: START.minus(7 * DAY * weeks) };
        installation.build(weeks);
        installation.state
    }

    fn execute(&mut self, operation: Operation) -> CommandResult {
        self.command_count += 1;
        let id = Uuid::from_u128(self.command_count);
        let actor = Actor { user: None, token: None };
        let command = Command { id, actor, accepted_at: self.now, idempotency_key: None, operation };
        self.state = decide(&self.state, &[Input::Command(Box::new(command))], self.now).state;
        self.state.command_results[&id].clone()
    }

    /// Reverses the user order of the schedule's first layer, updating the layer in place as Terraform would. An
    /// even number of edits restores the original order.
    fn edit(&mut self, id: ScheduleId) {
        let layer = self.state.schedules[&id].layers[0].clone();
        let fields = LayerFields {
            id: Some(layer.id),
            name: None,
            start: layer.start,
            end: None,
            users: layer.users.into_iter().rev().collect(),
            rotation_virtual_start: layer.rotation_virtual_start,
            turn: layer.turn,
            restrictions: Vec::new(),
            working_days: None,
            time_zone: None,
        };
        let change = Box::new(ScheduleChange { layers: Some(vec![fields]), ..ScheduleChange::default() });
        assert_eq!(
            self.execute(Operation::UpdateSchedule { id, change }),
            CommandResult::Done(CommandOutput::Changed)
        );
    }

    fn submit(&mut self, operation: Operation) -> ObjectId {
        match self.execute(operation) {
            CommandResult::Done(CommandOutput::Object(object)) => object,
            other => panic!("{other:?}"),
        }
    }

    fn build(&mut self, edited_weeks: u32) {
        self.submit(Operation::Bootstrap(Box::new(Bootstrap {
            id_key: IdKey::new([1, 2]),
            user: user(0),
            console: sealed("console"),
            routing_key: RoutingKey::from_random([1; 16]),
            token_sha256: "ab".repeat(32).into(),
        })));
        let users: Vec<_> =
            (1..1_000).map(|n| UserId::from(self.submit(Operation::CreateUser(Box::new(user(n)))))).collect();
        for (n, absent) in users.iter().enumerate().step_by(10) {
            let start = START.plus(DAY * u32::try_from(n % 30).unwrap());
            self.submit(Operation::CreateCalendar(Box::new(CalendarChange {
                url: None,
                filter: None,
                user_absences: Vec::new(),
                name: Some("leave".into()),
                users: Some(vec![*absent]),
                absences: Some(vec![Span { start, end: start.plus(7 * DAY) }]),
            })));
        }
        let schedules: Vec<_> = (0..200).map(|n| self.schedule(n, &users)).collect();
        for n in 0..500 {
            self.policy(n, &users, &schedules);
        }
        for _ in 0..edited_weeks {
            self.now = self.now.plus(7 * DAY);
            schedules.iter().for_each(|id| self.edit(*id));
        }
    }

    fn schedule(&mut self, n: usize, users: &[UserId]) -> ScheduleId {
        let members =
            |from: usize, count: usize| (0..count).map(|k| users[(from + k) % users.len()]).collect();
        let start = self.now.minus(30 * DAY);
        let layer = |users, turn, restrictions| LayerFields {
            working_days: None,
            time_zone: None,
            id: None,
            name: None,
            start,
            end: None,
            users,
            rotation_virtual_start: START.minus(30 * DAY).plus(9 * HOUR),
            turn,
            restrictions,
        };
        let mut layers = vec![layer(members(n * 5, 6), 7 * DAY, Vec::new())];
        if n.is_multiple_of(2) {
            let day =
                |day| Restriction { day_of_week: Some(day), start_seconds: 32_400, duration_seconds: 28_800 };
            layers.push(layer(members(n * 5 + 2, 5), DAY, (1..=5).map(day).collect()));
        }
        let schedule = ScheduleId::from(self.submit(Operation::CreateSchedule(Box::new(ScheduleChange {
            name: Some(format!("schedule {n}").into()),
            time_zone: Some(ZONES[n % ZONES.len()].into()),
            layers: Some(layers),
            ..ScheduleChange::default()
        }))));
        for k in (0..20_u32).filter(|_| n.is_multiple_of(10)) {
            let start = START.plus(2 * DAY * k + HOUR);
            let new = NewOverride { user: users[n], start, end: start.plus(5 * HOUR) };
            self.submit(Operation::CreateOverride { schedule, new });
        }
        schedule
    }

    fn policy(&mut self, n: usize, users: &[UserId], schedules: &[ScheduleId]) {
        let level = |targets| EscalationRuleFields {
            id: None,
            delay: Duration::from_secs(900),
            targets,
            strategy: Strategy::AssignToEveryone,
            channels: Vec::new(),
        };
        let schedule = |k: usize| Target::Schedule(schedules[(n + k) % schedules.len()]);
        let rules = vec![
            level(vec![schedule(0)]),
            level(vec![schedule(1), schedule(50)]),
            level(vec![Target::User(users[n])]),
        ];
        let policy = PolicyId::from(self.submit(Operation::CreatePolicy(Box::new(PolicyChange {
            name: Some(format!("policy {n}").into()),
            rules: Some(rules),
            ..PolicyChange::default()
        }))));
        self.submit(Operation::CreateService(Box::new(ServiceChange {
            name: Some(format!("service {n}").into()),
            escalation_policy: Some(policy),
            ..ServiceChange::default()
        })));
    }
}
