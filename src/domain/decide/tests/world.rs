//! A small installation for tests: users, a policy, a service and a clock.

use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::access::actor::Actor;
use crate::command::{
    Bootstrap, Command, CommandOutput, CommandResult, EscalationRuleFields, NewIntegration, NewUser,
    Operation, PolicyChange, ServiceChange,
};
use crate::decide::input::Input;
use crate::decide::{Decision, decide};
use crate::event::routing_key::RoutingKey;
use crate::event::{DedupKey, Event, EventAction, EventAddress, EventExcerpt, Severity};
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::id::{IdKey, ObjectId, PolicyId, ScheduleId, ServiceId, TeamId, UserId};
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;
use crate::object::sealed::{Sealed, SealedKey};
use crate::on_call::policy::{Strategy, Target};
use crate::on_call::schedule::changes::{LayerFields, ScheduleChange};
use crate::span::Span;
use crate::state::State;
use crate::user::Role;

/// 2026-01-01T00:00:00Z.
pub(crate) const START: Timestamp = Timestamp::from_millis(1_767_225_600_000);

pub(crate) struct World {
    pub(crate) state: State,
    pub(crate) now: Timestamp,
    /// User IDs by name. `eve` is the fallback user.
    pub(crate) users: Vec<(String, UserId)>,
    /// Schedule IDs by name. The schedule named `nobody` never has anyone on call.
    pub(crate) schedules: Vec<(String, ScheduleId)>,
    pub(crate) service: ServiceId,
    pub(crate) policy: PolicyId,
    /// Service IDs by name.
    pub(crate) services: Vec<(String, ServiceId)>,
    /// Every fact decided so far, with the time of its decision.
    pub(crate) log: Vec<(Timestamp, Fact)>,
    ids: u128,
    seq: u64,
}

pub(crate) fn key() -> RoutingKey {
    RoutingKey::from_random([7; 16])
}

/// Returns the span from `start` to `end`, both in hours after the start of the test.
pub(crate) fn hours(start: u64, end: u64) -> Span {
    Span { start: START.plus(Duration::from_hours(start)), end: START.plus(Duration::from_hours(end)) }
}

pub(crate) fn sealed(text: &str) -> Sealed {
    Sealed { text: text.into(), fingerprint: text.to_lowercase().into() }
}

pub(crate) fn new_user(name: &str) -> NewUser {
    NewUser {
        key: SealedKey::new("key"),
        name: name.into(),
        email: sealed(&format!("{name}@example.org")),
        role: Role::User,
        time_zone: "Europe/Berlin".into(),
        job_title: None,
        description: None,
        color: None,
    }
}

pub(crate) fn bootstrap() -> Bootstrap {
    Bootstrap {
        id_key: IdKey::new([1, 2]),
        user: new_user("eve"),
        console: sealed("console"),
        routing_key: RoutingKey::from_random([1; 16]),
        token_sha256: "ab".repeat(32).into(),
    }
}

pub(crate) fn level(minutes: u64, users: &[UserId]) -> EscalationRuleFields {
    EscalationRuleFields {
        id: None,
        delay: Duration::from_secs(60 * minutes),
        targets: users.iter().copied().map(Target::User).collect(),
        strategy: Strategy::AssignToEveryone,
        channels: Vec::new(),
    }
}

/// Returns a layer that rotates through `users`, beginning at the start of the test.
pub(crate) fn layer(users: &[UserId], shift_length: Duration) -> LayerFields {
    LayerFields {
        working_days: None,
        time_zone: None,
        id: None,
        name: Some("all".into()),
        start: START,
        end: None,
        users: users.to_vec(),
        rotation_virtual_start: START,
        turn: shift_length,
        restrictions: Vec::new(),
    }
}

impl World {
    /// Creates an account that was set up by `eve` and also has the users `ann`, `bob` and `cid`. The service `web`
    /// pages `ann` and escalates to `bob` after 30 minutes.
    pub(crate) fn new() -> Self {
        let mut world = Self {
            state: State::default(),
            now: START.minus(Duration::from_secs(1)),
            users: Vec::new(),
            schedules: Vec::new(),
            service: "P000000".parse::<ServiceId>().unwrap(),
            policy: "P000000".parse::<PolicyId>().unwrap(),
            services: Vec::new(),
            log: Vec::new(),
            ids: 0,
            seq: 0,
        };
        let eve = UserId::from(world.create(Operation::Bootstrap(Box::new(bootstrap()))));
        world.users.push(("eve".to_owned(), eve));
        world.now = START;
        for name in ["ann", "bob", "cid"] {
            let id = UserId::from(world.create(Operation::CreateUser(Box::new(new_user(name)))));
            world.users.push((name.to_owned(), id));
        }
        let rules = vec![level(30, &[world.user("ann")]), level(30, &[world.user("bob")])];
        let change = PolicyChange { name: Some("two".into()), rules: Some(rules), ..PolicyChange::default() };
        world.policy = PolicyId::from(world.create(Operation::CreatePolicy(Box::new(change))));
        let change = ServiceChange {
            name: Some("web".into()),
            escalation_policy: Some(world.policy),
            ..ServiceChange::default()
        };
        world.service = ServiceId::from(world.create(Operation::CreateService(Box::new(change))));
        let integration = NewIntegration {
            setup: Default::default(),
            name: "events".into(),
            kind: "kind".into(),
            routing_key: key(),
            vendor: None,
        };
        let service = world.service;
        world.services.push(("web".to_owned(), service));
        world.create(Operation::CreateIntegration { service, integration: Box::new(integration) });
        world.schedule("nobody", Vec::new());
        world
    }

    /// Creates a schedule with these layers, in UTC.
    pub(crate) fn schedule(&mut self, name: &str, layers: Vec<LayerFields>) -> ScheduleId {
        let change = ScheduleChange {
            name: Some(name.into()),
            time_zone: Some("UTC".into()),
            layers: Some(layers),
            ..ScheduleChange::default()
        };
        let id = ScheduleId::from(self.create(Operation::CreateSchedule(Box::new(change))));
        self.schedules.push((name.to_owned(), id));
        id
    }

    pub(crate) fn schedule_id(&self, name: &str) -> ScheduleId {
        self.schedules
            .iter()
            .find(|(known, _)| known == name)
            .unwrap_or_else(|| panic!("no schedule {name}"))
            .1
    }

    pub(crate) fn team_id(&self, name: &str) -> TeamId {
        self.state.teams.with_name(name).next().unwrap_or_else(|| panic!("no team {name}")).id
    }

    pub(crate) fn user(&self, name: &str) -> UserId {
        self.users.iter().find(|(known, _)| known == name).unwrap_or_else(|| panic!("no user {name}")).1
    }

    pub(crate) fn name(&self, id: UserId) -> &str {
        self.users.iter().find(|(_, known)| *known == id).map_or("?", |(name, _)| name)
    }

    pub(crate) fn id(&mut self) -> Uuid {
        self.ids += 1;
        Uuid::from_u128(self.ids)
    }

    pub(crate) fn command(&mut self, user: Option<&str>, operation: Operation) -> Input {
        let actor = Actor { user: user.map(|name| self.user(name)), token: None };
        let id = self.id();
        Input::Command(Box::new(Command {
            id,
            actor,
            accepted_at: self.now,
            idempotency_key: None,
            operation,
        }))
    }

    pub(crate) fn event(
        &mut self,
        action: EventAction,
        dedup_key: &str,
        intake: u128,
        late: Duration,
    ) -> Input {
        self.seq += 1;
        let digest = EventExcerpt {
            summary: format!("{dedup_key} is broken").into(),
            source: "host".into(),
            severity: Severity::Critical,
            component: None,
            group: None,
            class: None,
        };
        Input::Event(Event {
            options: None,
            address: EventAddress { intake: Uuid::from_u128(intake), seq: self.seq, index: 0 },
            accepted_at: self.now.minus(late),
            sent_as: None,
            routing_key: key(),
            action,
            dedup_key: DedupKey::new(dedup_key),
            digest: (action == EventAction::Trigger).then_some(digest),
            assumptions: None,
            body: crate::event::RawBody::default(),
        })
    }

    /// Decides a batch at the current time, and checks that replaying the facts produces the same state.
    pub(crate) fn decide(&mut self, batch: &[Input]) -> Vec<Fact> {
        let Decision { facts, state } = decide(&self.state, batch, self.now);
        let mut replayed = self.state.clone();
        for fact in &facts {
            evolve(&mut replayed, fact);
        }
        assert_eq!(replayed, state, "replaying the facts should reproduce the decided state");
        self.state = state;
        self.log.extend(facts.iter().map(|fact| (self.now, fact.clone())));
        facts
    }

    /// Executes an operation and returns its result.
    pub(crate) fn submit(&mut self, user: Option<&str>, operation: Operation) -> CommandResult {
        let input = self.command(user, operation);
        let Input::Command(command) = &input else { unreachable!() };
        let id = command.id;
        self.decide(&[input]);
        self.state.command_results[&id].clone()
    }

    /// Executes an operation that creates an object, and returns the object's ID.
    pub(crate) fn create(&mut self, operation: Operation) -> ObjectId {
        match self.submit(None, operation) {
            CommandResult::Done(CommandOutput::Object(id)) => id,
            other => panic!("{other:?}"),
        }
    }

    /// Advances the clock, processing each timer at its due time.
    pub(crate) fn wait_until(&mut self, deadline: Timestamp) -> Vec<(Timestamp, Fact)> {
        let mut all = Vec::new();
        while let Some(due) = self.state.next_due().filter(|due| *due <= deadline) {
            self.now = self.now.max(due);
            let at = self.now;
            all.extend(self.decide(&[]).into_iter().map(|fact| (at, fact)));
        }
        self.now = self.now.max(deadline);
        all
    }

    /// Executes an operation that must succeed.
    #[track_caller]
    pub(crate) fn accepts(&mut self, user: Option<&str>, operation: Operation) {
        let result = self.submit(user, operation);
        assert!(matches!(result, CommandResult::Done(_)), "{result:?}");
    }

    /// Executes an operation that must be rejected with a message that contains `reason`.
    #[track_caller]
    pub(crate) fn rejects(&mut self, user: Option<&str>, operation: Operation, reason: &str) {
        let result = self.submit(user, operation);
        assert!(
            matches!(&result, CommandResult::Rejected(why) if why.to_string().contains(reason)),
            "{result:?}"
        );
    }

    /// Returns the name of the schedule's on-call user at each of the given hours after the start.
    pub(crate) fn on_call(&self, schedule: &str, hours: &[u64]) -> String {
        let schedule = self.state.resolve_schedule(&self.state.schedules[&self.schedule_id(schedule)]);
        let at = |hour: &u64| schedule.on_call(START.plus(Duration::from_hours(*hour)));
        Vec::from_iter(hours.iter().map(|hour| at(hour).map_or("nobody", |on_call| self.name(on_call.user))))
            .join(" ")
    }

    /// Drains the log, and returns the notices in it with their recipients' names.
    pub(crate) fn take_notices(&mut self) -> Vec<(String, Notice)> {
        let notice = |(_, fact)| match fact {
            Fact::UserPaged(paged) => match paged.purpose {
                Purpose::Notice(notice) => Some((paged.recipient.assume_user(), notice)),
                _ => None,
            },
            _ => None,
        };
        let notices = std::mem::take(&mut self.log).into_iter().filter_map(notice);
        notices.map(|(user, notice)| (self.name(user).to_owned(), notice)).collect()
    }

    pub(crate) fn drop_contacts(&mut self, name: &str) {
        let user = self.user(name);
        let methods: Vec<_> =
            self.state.users[&user].contact_methods.iter().map(|method| method.id).collect();
        for id in methods {
            self.submit(None, Operation::DeleteContactMethod { user, id });
        }
    }
}
