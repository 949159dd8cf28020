//! The initial installation for every run. Its users, policies and services are created once, using the real domain
//! rules.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pd_base::ids::Ids as _;
use pd_base::time::Timestamp;
use pd_channels::{ContactAddress, check_address};
use pd_domain::access::actor::Actor;
use pd_domain::command::stored_object::StoredObject;
use pd_domain::command::{
    Bootstrap, Command, CommandOutput, CommandResult, EscalationRuleFields, NewContactMethod, NewIntegration,
    NewUser, NotificationRuleFields, Operation, PolicyChange, ServiceChange,
};
use pd_domain::decide::decide;
use pd_domain::decide::input::Input;
use pd_domain::event::EventAddress;
use pd_domain::event::expression::Condition;
use pd_domain::event::orchestration::{Orchestration, OrchestrationRule, RuleSet};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::rule::{Actions, Rule, RuleScope};
use pd_domain::fact::Fact;
use pd_domain::id::{ContactMethodId, IdKey, ObjectId, PolicyId, ServiceId, UserId};
use pd_domain::incident::event_type::EventType;
use pd_domain::notification::endpoint::Endpoint;
use pd_domain::notification::forward::{Forward, Receiver};
use pd_domain::notification::webhook::{Scope, WebhookSubscription};
use pd_domain::object::sealed::SealedKey;
use pd_domain::on_call::policy::{Strategy, Target};
use pd_domain::on_call::schedule::changes::{LayerFields, ScheduleChange};
use pd_domain::service::UrgencyRule;
use pd_domain::service::heartbeat::{HeartbeatChange, NewHeartbeat, Ping, PingKind};
use pd_domain::service::maintenance::WindowChange;
use pd_domain::state::State;
use pd_domain::user::team::{TeamChange, TeamRole};
use pd_domain::user::{Channel, Occasion, Role, Urgency};
use pd_pipeline::keyring::Keyring;
use pd_pipeline::stage::{Body, FORMAT};
use pd_store::journal::Entry;
use uuid::Uuid;

use super::plan::Mode;
use super::provider_outages::SERVICES;
use super::rng::Rng;

/// The start time of every run, 2026-01-01T00:00:00Z.
pub(super) const START: Timestamp = Timestamp::from_millis(1_767_225_600_000);

pub(super) struct Installation {
    /// The first entry of the incidents journal.
    pub(super) entry: Entry,
    /// The routing keys of the services' integrations.
    pub(super) keys: Vec<RoutingKey>,
}

/// The users who are paged and who reply by SMS in `Mode::Replies`. `BYSTANDER` gets only status updates.
pub(super) const PAGED: [&str; 3] = ["ann", "bob", "cyd"];
pub(super) const BYSTANDER: &str = "eve";

pub(super) fn keyring() -> Arc<Keyring> {
    static KEYRING: OnceLock<Arc<Keyring>> = OnceLock::new();
    Arc::clone(KEYRING.get_or_init(|| Arc::new(Keyring::new([7; 32]))))
}

/// Returns the installation for a mode. It is built on first use and then cached.
pub(super) fn installation(mode: Mode) -> &'static Installation {
    static BASIC: OnceLock<Installation> = OnceLock::new();
    static WITH_REPLIES: OnceLock<Installation> = OnceLock::new();
    static WITH_SCHEDULE: OnceLock<Installation> = OnceLock::new();
    static WITH_PAUSES: OnceLock<Installation> = OnceLock::new();
    static FIRST_FORMAT: OnceLock<Installation> = OnceLock::new();
    static SINGLE_CHANNELS: OnceLock<Installation> = OnceLock::new();
    match mode {
        Mode::Safety | Mode::Liveness | Mode::Overload | Mode::Outage => {
            BASIC.get_or_init(|| InstallationBuilder::new().with_services().build())
        }
        Mode::Sources => WITH_SCHEDULE.get_or_init(|| {
            let mut builder = InstallationBuilder::new().with_services();
            builder.add_schedule();
            builder.add_missed_heartbeats();
            builder.add_orchestration();
            builder.add_protected_team();
            builder.build()
        }),
        Mode::Holds => WITH_PAUSES.get_or_init(|| {
            let mut builder = InstallationBuilder::new().with_services();
            for operation in super::holds::setup(&builder.state) {
                builder.execute(operation);
            }
            builder.build()
        }),
        Mode::Upgrade => FIRST_FORMAT.get_or_init(|| {
            let mut builder = InstallationBuilder::new().with_services();
            builder
                .facts
                .retain(|fact| !matches!(fact, Fact::FormatEnabled { .. } | Fact::RequiresFormat8 {}));
            builder.build()
        }),
        Mode::Providers => SINGLE_CHANNELS.get_or_init(|| InstallationBuilder::new().with_single_channels()),
        Mode::Replies => WITH_REPLIES.get_or_init(|| InstallationBuilder::new().with_replies()),
    }
}

struct InstallationBuilder {
    state: State,
    facts: Vec<Fact>,
    rng: Rng,
    keyring: Arc<Keyring>,
    keys: Vec<RoutingKey>,
    commands: u128,
}

impl InstallationBuilder {
    fn new() -> Self {
        Self {
            state: State::default(),
            facts: Vec::new(),
            rng: Rng::new(0),
            keyring: keyring(),
            keys: Vec::new(),
            commands: 0,
        }
    }

    /// Bootstraps the installation and returns its first user.
    fn bootstrap(&mut self) -> UserId {
        let key = self.keyring.new_user_key(&self.rng);
        let user = self.new_user(&key, "owner");
        let bootstrap = Bootstrap {
            id_key: IdKey::new([1, 2]),
            console: self.keyring.seal(&key, "console", &self.rng).expect("the key is our own"),
            user,
            routing_key: self.next_key(),
            token_sha256: "0".repeat(64).into(),
        };
        UserId::from(self.create(Operation::Bootstrap(Box::new(bootstrap))))
    }

    fn with_services(mut self) -> Self {
        let owner = self.bootstrap();
        let ann = self.user("ann", &[(Channel::Email, 0), (Channel::Webhook, 30)]);
        let bob = self.user("bob", &[(Channel::Webhook, 0)]);
        let cyd = self.user("cyd", &[(Channel::Email, 0)]);
        self.method(cyd, "cyd", Channel::Sms);
        let dan = self.user("dan", &[]);
        let eve = self.user("eve", &[(Channel::Email, 0), (Channel::Email, 20)]);
        let seconds = Duration::from_secs;
        let long = self.policy("long", 1, &[(60, &[ann]), (45, &[bob, cyd])]);
        self.service("shop", long, Some(seconds(100)), None);
        let short = self.policy("short", 0, &[(40, &[cyd]), (40, &[dan])]);
        self.service("mail", short, None, Some(seconds(200)));
        let gap = self.policy("gap", 2, &[(30, &[dan]), (50, &[eve, owner])]);
        self.service("wiki", gap, Some(seconds(60)), None);
        self
    }

    /// Puts the users of the `long` policy into a rotation, and makes that rotation the policy's first level. The
    /// first handoff is two minutes into the run.
    fn add_schedule(&mut self) {
        let policy = self.state.policies.values().find(|policy| &*policy.name == "long").unwrap().clone();
        let named = |name: &str| self.state.users.values().find(|user| *user.name == *name).unwrap().id;
        let layer = LayerFields {
            id: None,
            name: None,
            start: START,
            end: None,
            users: PAGED.map(named).to_vec(),
            rotation_virtual_start: START.minus(Duration::from_mins(13)),
            turn: Duration::from_mins(15),
            restrictions: Vec::new(),
            working_days: None,
            time_zone: None,
        };
        let name = Some("turns".into());
        let time_zone = Some("UTC".into());
        let new = ScheduleChange { name, time_zone, layers: Some(vec![layer]), ..ScheduleChange::default() };
        let schedule = self.create(Operation::CreateSchedule(Box::new(new)));
        let mut rules =
            Vec::from_iter(policy.rules.iter().map(|rule| level(rule.delay, rule.targets.clone())));
        rules[0].targets = vec![Target::Schedule(schedule.into())];
        let change = Box::new(PolicyChange { rules: Some(rules), ..PolicyChange::default() });
        self.execute(Operation::UpdatePolicy { id: policy.id, change });
    }

    /// Adds an orchestration with a rule that matches every simulated event. The catch-all rule suppresses alerts,
    /// so an event that wrongly falls through to it shows up as a missing page.
    fn add_orchestration(&mut self) {
        let id =
            self.state.services.values().find(|service| &*service.name == "shop").expect("it was added").id;
        let conditions = vec!["event.summary exists".into()];
        let rule = OrchestrationRule::translate(("start", 0), None, conditions, Actions::default())
            .expect("it is valid PCL");
        let orchestration = Orchestration {
            sets: vec![RuleSet { id: "start".into(), rules: vec![rule] }],
            catch_all: Actions { suppress: true, ..Actions::default() },
        };
        let change =
            ServiceChange { orchestration: Some(Arc::new(orchestration)), ..ServiceChange::default() };
        self.execute(Operation::UpdateService { id, change: Box::new(change) });
    }

    /// Protects the service `wiki`, and adds a global rule and a global window that would otherwise hold all of its
    /// pages. The users that it pages are not members of its team.
    fn add_protected_team(&mut self) {
        let policy = self.state.policies.with_name("gap").next().expect("it was added").id;
        self.create(Operation::CreateTeam(Box::new(TeamChange {
            name: Some("wiki".into()),
            default_role: Some(TeamRole::Observer),
            policy: Some((policy, true)),
            ..TeamChange::default()
        })));
        let condition = Some(Condition::new("service == 'wiki'"));
        let rule = Rule {
            name: "quiet".into(),
            condition: condition.clone(),
            actions: Actions { suppress: true, ..Actions::default() },
            disabled: false,
            stop: false,
            shadow: false,
            include_protected_teams: false,
        };
        self.execute(Operation::SetRules { scope: RuleScope::Global, rules: vec![rule] });
        let end = Some(START.plus(Duration::from_hours(24)));
        self.create(Operation::CreateWindow(Box::new(WindowChange {
            condition: Some(condition),
            end,
            ..WindowChange::default()
        })));
    }

    /// Adds heartbeats that were last pinged at the start of the run. Their deadlines are spread over the run.
    fn add_missed_heartbeats(&mut self) {
        let service =
            self.state.services.values().find(|service| &*service.name == "mail").expect("it was added").id;
        for minutes in 1..=4 {
            let fields = HeartbeatChange {
                name: Some(format!("job {minutes}").into()),
                period: Some(Duration::from_mins(minutes)),
                grace: Some(Duration::from_secs(20)),
                ..HeartbeatChange::default()
            };
            let key = RoutingKey::from_random([minutes.to_le_bytes()[0]; 16]);
            self.execute(Operation::CreateHeartbeat(Box::new(NewHeartbeat { key, service, fields })));
            let address = EventAddress { intake: Uuid::nil(), seq: minutes, index: 0 };
            let ping = Ping { address, at: START, key, kind: PingKind::Success, detail: None };
            let decision = decide(&self.state, &[Input::Ping(ping)], START);
            self.state = decision.state;
            self.facts.extend(decision.facts);
        }
    }

    /// Builds an installation in which each user has one channel. The policies have long delays and no repeats, so
    /// only delivery failures cause escalation.
    fn with_single_channels(mut self) -> Installation {
        self.bootstrap();
        let users = [("ann", Channel::Email), ("bob", Channel::Webhook), ("cyd", Channel::Sms)]
            .map(|(name, channel)| (channel, [self.user_without_email(name, &[(channel, 0)])]));
        for (name, channels) in SERVICES {
            let level =
                |channel: &Channel| (1_800, &users.iter().find(|(own, _)| own == channel).unwrap().1[..]);
            let levels: Vec<_> = channels.iter().map(level).collect();
            let policy = self.policy(name, 0, &levels);
            self.service(name, policy, None, None);
        }
        self.build()
    }

    fn with_replies(mut self) -> Installation {
        self.bootstrap();
        let ann = self.user_without_email(PAGED[0], &[(Channel::Sms, 0), (Channel::Telegram, 50)]);
        let bob = self.user_without_email(PAGED[1], &[(Channel::Telegram, 0)]);
        let cyd = self.user_without_email(PAGED[2], &[(Channel::Sms, 0)]);
        let dan = self.user("dan", &[]);
        self.user_without_email(BYSTANDER, &[(Channel::Sms, 0)]);
        let seconds = Duration::from_secs;
        let alone = self.policy("alone", 0, &[(60, &[cyd])]);
        self.service("wiki", alone, Some(seconds(60)), None);
        let short = self.policy("short", 0, &[(40, &[bob]), (40, &[dan, ann])]);
        self.service("mail", short, None, Some(seconds(200)));
        let long = self.policy("long", 1, &[(60, &[ann]), (45, &[bob, cyd])]);
        let service = self.service("shop", long, Some(seconds(100)), None);
        // The first service pages only the console. Replace its routing key with the key of the service that
        // forwards events.
        self.keys[0] = self.keys[self.keys.len() - 1];
        let id = ObjectId::FIRST;
        let created_at = START;
        // Add only one forwarding destination. With several, their delivery rounds would be woken in an order that
        // the seed does not control.
        let endpoint = self.endpoint("https://old.example.org/events");
        let forward = Forward { id, name: "old".into(), service, to: Receiver::Url, endpoint, created_at };
        self.execute(Operation::Save { id: None, object: forward.stored() });
        let subscription = WebhookSubscription {
            id,
            description: "all".into(),
            events: [EventType::Triggered, EventType::Acknowledged, EventType::Resolved]
                .map(|event_type| event_type.name().into())
                .into(),
            scope: Scope::Account,
            endpoint: self.endpoint("https://hooks.example.org/all"),
            created_at,
        };
        self.execute(Operation::Save { id: None, object: Box::new(StoredObject::Webhook(subscription)) });
        self.build()
    }

    fn build(self) -> Installation {
        let body = Body { cursors: Vec::new(), dropped: Vec::new(), facts: self.facts };
        let entry = Entry {
            id: self.rng.uuid(START),
            writer: Uuid::nil(),
            at: START,
            format: FORMAT,
            body: body.encode(),
        };
        Installation { entry, keys: self.keys }
    }

    fn create(&mut self, operation: Operation) -> ObjectId {
        match self.execute(operation) {
            CommandOutput::Object(object) => object,
            other => panic!("nothing was created: {other:?}"),
        }
    }

    fn execute(&mut self, operation: Operation) -> CommandOutput {
        self.commands += 1;
        let id = Uuid::from_u128(self.commands);
        let actor = Actor { user: None, token: None };
        let command = Command { id, actor, accepted_at: START, idempotency_key: None, operation };
        let decision = decide(&self.state, &[Input::Command(Box::new(command))], START);
        self.state = decision.state;
        self.facts.extend(decision.facts);
        match &self.state.command_results[&id] {
            CommandResult::Done(output) => output.clone(),
            other => panic!("the installation is not valid: {other:?}"),
        }
    }

    fn new_user(&self, key: &SealedKey, name: &str) -> NewUser {
        NewUser {
            email: self
                .keyring
                .seal(key, &format!("{name}@example.org"), &self.rng)
                .expect("the key is our own"),
            key: key.clone(),
            name: name.into(),
            role: Role::User,
            time_zone: "UTC".into(),
            job_title: None,
            description: None,
            color: None,
        }
    }

    /// Creates a user with one contact method per notification rule. Each rule is a channel and a delay in seconds.
    fn user(&mut self, name: &str, rules: &[(Channel, u64)]) -> UserId {
        let key = self.keyring.new_user_key(&self.rng);
        let new = self.new_user(&key, name);
        let user = UserId::from(self.create(Operation::CreateUser(Box::new(new))));
        for (n, (channel, after)) in rules.iter().enumerate() {
            let contact_method = self.method(user, &format!("{name}{n}"), *channel);
            for urgency in [Urgency::High, Urgency::Low] {
                let rule = NotificationRuleFields {
                    urgency,
                    delay: Duration::from_secs(*after),
                    contact_method,
                    on: Occasion::Page,
                };
                self.create(Operation::CreateNotificationRule { user, rule });
            }
        }
        user
    }

    /// Creates a user who has only the contact methods for these rules, without the default email address.
    fn user_without_email(&mut self, name: &str, rules: &[(Channel, u64)]) -> UserId {
        let user = self.user(name, rules);
        let id = self.state.users[&user].contact_methods[0].id;
        self.execute(Operation::DeleteContactMethod { user, id });
        user
    }

    fn endpoint(&self, url: &str) -> Endpoint {
        let key = self.keyring.new_user_key(&self.rng);
        let address = self.keyring.seal(&key, url, &self.rng).expect("the key is our own");
        let headers = Vec::new();
        Endpoint {
            key,
            address,
            headers,
            secret: None,
            active: true,
            failures: 0,
            disabled_until: None,
            pings: 0,
        }
    }

    fn method(&mut self, user: UserId, name: &str, channel: Channel) -> ContactMethodId {
        let key = self.state.users[&user].key.clone();
        let address = match channel {
            Channel::Webhook => format!("https://{name}.example.org/hook"),
            Channel::Email => format!("{name}@pager.example.org"),
            Channel::Telegram => format!("1234567{}", self.commands),
            _ => format!("+1415555{:04}", self.commands),
        };
        let ContactAddress { address, country_code, .. } =
            check_address(channel, &address, None).expect("it is valid");
        let method = NewContactMethod {
            channel,
            label: name.into(),
            address: self.keyring.seal(&key, &address, &self.rng).expect("the key is our own"),
            country_code,
            send_short_email: false,
            secret: None,
        };
        ContactMethodId::from(self.create(Operation::CreateContactMethod { user, method: Box::new(method) }))
    }

    fn policy(&mut self, name: &str, loops: u8, levels: &[(u64, &[UserId])]) -> PolicyId {
        let level = |(after, users): &(u64, &[UserId])| {
            level(Duration::from_secs(*after), users.iter().copied().map(Target::User).collect())
        };
        PolicyId::from(self.create(Operation::CreatePolicy(Box::new(PolicyChange {
            name: Some(name.into()),
            num_loops: Some(loops),
            rules: Some(levels.iter().map(level).collect()),
            ..PolicyChange::default()
        }))))
    }

    fn service(
        &mut self,
        name: &str,
        policy: PolicyId,
        ack_timeout: Option<Duration>,
        auto_resolve_timeout: Option<Duration>,
    ) -> ServiceId {
        let service = ServiceId::from(self.create(Operation::CreateService(Box::new(ServiceChange {
            name: Some(name.into()),
            escalation_policy: Some(policy),
            urgency_rule: Some(UrgencyRule::Constant(Urgency::High)),
            acknowledgement_timeout: Some(ack_timeout),
            auto_resolve_timeout: Some(auto_resolve_timeout),
            ..ServiceChange::default()
        }))));
        let integration = NewIntegration {
            name: "monitoring".into(),
            kind: "events_api_v2_inbound_integration".into(),
            routing_key: self.next_key(),
            vendor: None,
            setup: Default::default(),
        };
        self.create(Operation::CreateIntegration { service, integration: Box::new(integration) });
        service
    }

    fn next_key(&mut self) -> RoutingKey {
        let mut random = [0; 16];
        self.rng.fill(&mut random);
        let key = RoutingKey::from_random(random);
        self.keys.push(key);
        key
    }
}

fn level(delay: Duration, targets: Vec<Target>) -> EscalationRuleFields {
    EscalationRuleFields {
        id: None,
        delay,
        targets,
        strategy: Strategy::AssignToEveryone,
        channels: Vec::new(),
    }
}
