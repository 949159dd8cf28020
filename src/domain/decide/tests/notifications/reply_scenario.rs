//! Runs a scripted exchange of pages and replies through both stages.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::command::{
    CommandOutput, CommandResult, NewContactMethod, NotificationRuleFields, Operation, UserChange,
};
use crate::decide::input::Input;
use crate::decide::tests::world::{World, layer, sealed};
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::id::{ContactMethodId, IncidentNumber};
use crate::incident::Status;
use crate::notification::reply::{
    Author, Confirmation, Effect, Listed, Reply, ReplyContent, ReplyGrant, ReplyRejection, ReplyResult,
};
use crate::notify;
use crate::notify::decide::decide;
use crate::notify::input::{AttemptOutcome, Input as NotifyInput};
use crate::notify::state::State;
use crate::on_call::cover::Offer;
use crate::span::Span;
use crate::system::activity::{Activity, Disruption, DisruptionKind};
use crate::system::clock_step::ClockStep;
use crate::system::outage::Reservation;
use crate::user::consent::Address;
use crate::user::{Channel, Occasion, Role, Urgency};

/// A running scenario. `ann` and `cid` are notified by SMS, and `ann` is on call.
pub(crate) struct Scenario {
    pub(crate) world: World,
    notify: State,
    /// Number of facts from the incidents stage that the notify stage has read.
    facts_read: usize,
    /// The provider's response to every message. The receipt is filled in separately for each message. `None`
    /// simulates a process that is killed while sending.
    outcome: Option<AttemptOutcome>,
    /// The responses that a slow provider has not given yet. `None` if it responds immediately.
    delayed_outcomes: Option<Vec<NotifyInput>>,
    /// Number of messages sent. Each message's receipt is its number, starting from 1.
    sent: usize,
    /// Replies that users have sent, but that the server has not read yet.
    unread: Vec<Reply>,
    /// Replies that the server has read.
    replies: Vec<Reply>,
    token: Option<ReplyGrant>,
    pub(crate) results: Vec<String>,
}

impl Scenario {
    fn new() -> Self {
        let mut world = World::new();
        for name in ["ann", "cid"] {
            world.drop_contacts(name);
            add_sms(&mut world, name, name);
        }
        let outcome = Some(AttemptOutcome::sent(""));
        let (unread, replies, results) = Default::default();
        Self {
            world,
            notify: State::default(),
            facts_read: 0,
            outcome,
            delayed_outcomes: None,
            sent: 0,
            unread,
            replies,
            token: None,
            results,
        }
    }

    /// Decides until neither stage has anything left to do.
    fn settle(&mut self) {
        self.settle_after(Vec::new());
    }

    fn settle_after(&mut self, mut inputs: Vec<NotifyInput>) {
        loop {
            inputs.extend(
                self.world.log[self.facts_read..]
                    .iter()
                    .map(|(_, fact)| NotifyInput::Incidents(fact.clone())),
            );
            self.facts_read = self.world.log.len();
            let channels = Channel::ALL.iter().map(|channel| (*channel, 9)).collect();
            inputs.push(NotifyInput::Capacity { process: Uuid::nil(), channels, excluded: Arc::default() });
            let decision = decide(&self.notify, &std::mem::take(&mut inputs), self.world.now);
            self.notify = decision.state;
            if decision.facts.is_empty() {
                return;
            }
            for fact in &decision.facts {
                let notify::Fact::NotificationsClaimed { ids, process, deadline, .. } = fact else {
                    continue;
                };
                self.sent += 1;
                let outcome = self.outcome.clone().map(|outcome| match outcome {
                    AttemptOutcome::Sent { .. } => AttemptOutcome::sent(self.sent.to_string()),
                    failure => failure,
                });
                let ids = ids.clone();
                let (process, deadline) = (*process, *deadline);
                let input = outcome.map(|outcome| NotifyInput::Outcome {
                    ids,
                    process,
                    deadline,
                    outcome,
                    jitter: 0,
                });
                self.delayed_outcomes.as_mut().unwrap_or(&mut inputs).extend(input);
            }
            self.world.decide(&decision.facts.into_iter().map(Input::Notify).collect::<Vec<_>>());
        }
    }

    fn wait(&mut self, seconds: u64) {
        self.settle();
        self.world.wait_until(self.world.now.plus(Duration::from_secs(seconds)));
        self.settle();
    }

    fn send_event(&mut self, action: EventAction, key: &str) {
        let event = self.world.event(action, key, 1, Duration::ZERO);
        self.world.decide(&[event]);
    }

    fn write(&mut self, from: Author, text: &str) {
        let id = Some(format!("answer {}", self.replies.len() + self.unread.len()).into());
        self.unread.push(Reply {
            id,
            from,
            written_at: self.world.now,
            said: ReplyContent::Text(text.into()),
            during_outage: false,
        });
    }

    /// Has Bob ask a user to cover his shift.
    fn ask_for_cover(&mut self, name: &str) {
        let world = &mut self.world;
        let schedule = world.schedule("ops", vec![layer(&[world.user("bob")], Duration::from_hours(24))]);
        let offer = Offer {
            schedule,
            user: world.user("bob"),
            shifts: vec![Span { start: world.now, end: world.now.plus(Duration::from_hours(8)) }],
            asked: vec![world.user(name)],
            note: "".into(),
        };
        world.accepts(Some("bob"), Operation::AskForCover(Box::new(offer)));
    }

    fn read_all(&mut self) {
        for reply in std::mem::take(&mut self.unread) {
            let command = Operation::ReceiveAnswer(Box::new(reply.clone()));
            let CommandResult::Done(CommandOutput::Answered(result)) = self.world.submit(None, command)
            else {
                panic!("{reply:?}")
            };
            self.results.push(show(&result));
            self.replies.push(reply);
        }
    }

    fn step(&mut self, step: &str) {
        let (word, rest) = step.split_once(' ').unwrap_or((step, ""));
        let number = || IncidentNumber::new(rest.parse().unwrap());
        match word {
            // Let a minute pass, so that the next page is sent as a separate message.
            "page" => {
                rest.split(',').for_each(|key| self.send_event(EventAction::Trigger, key));
                self.wait(30);
                self.wait(30);
            }
            "trigger" => self.send_event(EventAction::Trigger, rest),
            "storm" => {
                let events: Vec<_> = (0..rest.parse().unwrap())
                    .map(|n: u32| self.world.event(EventAction::Trigger, &n.to_string(), 1, Duration::ZERO))
                    .collect();
                self.world.decide(&events);
                self.wait(30);
            }
            "over" => self.send_event(EventAction::Resolve, rest),
            "wait" => self.wait(rest.parse().unwrap()),
            "killed" => self.outcome = None,
            "slow" => self.delayed_outcomes = Some(Vec::new()),
            "responded" => {
                let outcomes = self.delayed_outcomes.take().unwrap();
                self.settle_after(outcomes);
            }
            "clock-back" => {
                let step = ClockStep {
                    back_by: Duration::from_secs(rest.parse().unwrap()),
                    correct_until: Timestamp::EPOCH,
                };
                self.world.now = self.world.now.minus(step.back_by);
                self.world.decide(&[Input::ClockSetBack(step)]);
            }
            "refused" => self.outcome = Some(AttemptOutcome::Permanent { reason: "no".into() }),
            "restore" => _ = self.world.decide(&[Input::Restored]),
            // Reverts the state to what format 5 stored. The next decision migrates it.
            "legacy" => {
                self.world.state.format = 5;
                self.world.state.conversations = Default::default();
                self.token.iter_mut().for_each(|token| token.epoch = None);
            }
            "test" => {
                _ = self.world.submit(None, Operation::TestContactMethods { user: self.world.user("ann") })
            }
            "observer" => {
                let change = Box::new(UserChange { role: Some(Role::Observer), ..UserChange::default() });
                self.world.submit(None, Operation::UpdateUser { id: self.world.user(rest), change });
            }
            "cover" => {
                self.ask_for_cover(rest);
                self.wait(60);
            }
            "calls" => add_phone_call(&mut self.world, rest),
            "shared" => add_sms(&mut self.world, "bob", "ann"),
            "inform" => {
                let incident = IncidentNumber::new(1);
                let add = vec![self.world.user(rest)];
                self.world.submit(None, Operation::ChangeSubscribers { incident, add, remove: Vec::new() });
                self.world.submit(
                    Some("eve"),
                    Operation::UpdateStatus { incident, subject: "".into(), message: "soon".into() },
                );
                self.wait(60);
            }
            "token" => {
                let method = self.world.state.users[&self.world.user("ann")].contact_methods[0].id;
                let incidents =
                    rest.split(',').map(|number| IncidentNumber::new(number.parse().unwrap())).collect();
                self.token = Some(ReplyGrant::new(&self.world.state, method, incidents, self.world.now));
            }
            // `undelivered N` reports message N as undelivered, and assumes that the message was about incident N.
            "undelivered" => {
                let user = self.world.user("ann");
                let contact_method = self.world.state.users[&user].contact_methods[0].id;
                let incidents = vec![number()];
                let receipt = rest.into();
                let reason = "no".into();
                let report = Operation::ReportUndelivered {
                    incidents,
                    user,
                    contact_method,
                    receipt,
                    reason,
                    resend: false,
                };
                self.world.submit(None, report);
            }
            "mail" => self.write(Author::Token(self.token.clone().unwrap()), rest),
            "database-fails" => {
                let start = self.world.now;
                self.wait(5);
                let outages = &mut self.world.state.outages;
                outages.local = Some(Reservation { from: 0, digit: 2, at: start });
                outages.message_gap = Some(Span { start, end: self.world.now });
            }
            "lose-last-message" => {
                let ann = self.world.user("ann");
                self.world.state.conversations.messages[&ann].pop_back();
            }
            "cut-off" => self.unread.iter_mut().for_each(|reply| reply.during_outage = true),
            // `outage N` simulates a server reporting that it sent N outage pages in the last ten seconds.
            "outage" => {
                let now = self.world.now;
                let outage_pages = rest.parse().unwrap();
                let span = Span { start: now.minus(Duration::from_secs(10)), end: now };
                let disruption = Disruption {
                    span,
                    node: "a".into(),
                    kind: DisruptionKind::Buffered { events: 1, outage_pages, is_merged: false },
                };
                let activity = Activity { at: now, disruptions: vec![disruption], ..Activity::default() };
                self.world.accepts(None, Operation::RecordActivity(Box::new(activity)));
            }
            "again" => self.unread = self.replies.clone(),
            "poll" => {}
            // Any other step is a reply by SMS. `ann: 4` is read immediately, `ann>2: 4` replies to the second
            // message, and `ann~: 4` is sent but not read yet.
            _ => {
                let name = word.trim_end_matches([':', '~']);
                let (name, reply_to) =
                    name.split_once('>').map_or((name, None), |(name, to)| (name, Some(to.into())));
                let address =
                    Address { channel: Channel::Sms, fingerprints: vec![name.into()], country_code: Some(1) };
                self.write(Author::Address { address, reply_to }, rest);
                if word.contains('~') {
                    return self.wait(1);
                }
            }
        }
        if matches!(word, "mail" | "again" | "poll") || word.ends_with(':') {
            self.read_all();
        }
        self.settle();
    }

    pub(crate) fn run(steps: &str) -> Self {
        let mut scenario = Self::new();
        steps.split("; ").for_each(|step| scenario.step(step));
        let state = &scenario.world.state;
        // A local state has fields that are never stored.
        if !state.outages.is_local() {
            assert_eq!(snapshot::restore(snapshot::records(state)), *state, "{steps}");
        }
        assert_eq!(
            notify::snapshot::restore(notify::snapshot::records(&scenario.notify)),
            scenario.notify,
            "{steps}"
        );
        scenario
    }

    /// Returns the effect of each reply, followed by the first letter of each incident's status.
    pub(crate) fn result(&self) -> String {
        let letter = |status: &Status| status.as_str().chars().next().unwrap();
        let statuses: String =
            self.world.state.incidents.values().map(|incident| letter(&incident.status)).collect();
        format!("{} = {statuses}", self.results.join("; "))
    }
}

fn add_sms(world: &mut World, name: &str, number: &str) {
    add_method(world, name, number, Channel::Sms);
}

fn add_phone_call(world: &mut World, name: &str) {
    add_method(world, name, name, Channel::Phone);
}

fn add_method(world: &mut World, name: &str, number: &str, channel: Channel) {
    let user = world.user(name);
    let address = sealed(number);
    let label = "telephone".into();
    let country_code = Some(1);
    let method =
        NewContactMethod { channel, label, address, country_code, send_short_email: false, secret: None };
    let contact_method = ContactMethodId::from(
        world.create(Operation::CreateContactMethod { user, method: Box::new(method) }),
    );
    for urgency in [Urgency::High, Urgency::Low] {
        let rule =
            NotificationRuleFields { urgency, delay: Duration::ZERO, contact_method, on: Occasion::Page };
        world.create(Operation::CreateNotificationRule { user, rule });
    }
}

pub(crate) fn show(result: &ReplyResult) -> String {
    let listed = |list: &Listed| {
        format!("{:?}{}", list.first, if list.more > 0 { format!("+{}", list.more) } else { String::new() })
    };
    let effect = match &result.effect {
        Effect::Applied { incidents, done } => format!("{done:?} {}", listed(incidents)),
        Effect::Tested => "tested".to_owned(),
        Effect::Rejected(ReplyRejection::Ambiguous(open)) => format!("which? {}", listed(open)),
        Effect::Rejected(reason) => format!("{reason:?}"),
    };
    if result.reply == Confirmation::Due { effect } else { format!("{:?}", result.reply) }
}
