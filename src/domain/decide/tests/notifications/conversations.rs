//! What answers mean, with both stages: each case is a story, and ends with what its answers did.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::command::{
    CommandOutput, CommandResult, NewContactMethod, NotificationRuleFields, Operation, UserChange,
};
use crate::decide::input::Input;
use crate::decide::tests::world::{World, sealed};
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::id::{ContactMethodId, IncidentNumber};
use crate::incident::Status;
use crate::notification::reply::conversation::KEPT_MAX;
use crate::notification::reply::{
    Author, Confirmation, Effect, Listed, Reply, ReplyContent, ReplyGrant, ReplyRejection, ReplyResult,
};
use crate::notify;
use crate::notify::decide::decide;
use crate::notify::input::{AttemptOutcome, Input as NotifyInput};
use crate::notify::state::State;
use crate::query::replies::plan::NOOP_REPLIES_MAX;
use crate::span::Span;
use crate::system::activity::{Activity, Disruption, DisruptionKind};
use crate::user::consent::Address;
use crate::user::{Channel, Occasion, Role, Urgency};

/// `ann` and `cid` are reached by text messages. `ann` is on call.
struct Scenario {
    world: World,
    notify: State,
    /// Facts of the incidents stage that the notify stage has read.
    facts_read: usize,
    /// What the provider answers, besides the receipt; `None`: the process is killed.
    outcome: Option<AttemptOutcome>,
    /// Each message's receipt is its number, from 1.
    sent: usize,
    /// Answers that were written and are not read yet, and those that were read.
    unread: Vec<Reply>,
    replies: Vec<Reply>,
    token: Option<ReplyGrant>,
    results: Vec<String>,
}

impl Scenario {
    fn new() -> Self {
        let mut world = World::new();
        for name in ["ann", "cid"] {
            world.drop_contacts(name);
            add_sms(&mut world, name, name);
        }
        let outcome = Some(AttemptOutcome::sent(""));
        let (unread, replies, told) = Default::default();
        Self {
            world,
            notify: State::default(),
            facts_read: 0,
            outcome,
            sent: 0,
            unread,
            replies,
            token: None,
            results: told,
        }
    }

    /// Decides until neither stage has anything left to do.
    fn settle(&mut self) {
        let mut inputs = Vec::new();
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
                let notify::Fact::NotificationsClaimed { ids, process, .. } = fact else { continue };
                self.sent += 1;
                let outcome = self.outcome.clone().map(|outcome| match outcome {
                    AttemptOutcome::Sent { .. } => AttemptOutcome::sent(self.sent.to_string()),
                    failure => failure,
                });
                let (ids, process) = (ids.clone(), *process);
                inputs.extend(outcome.map(|outcome| NotifyInput::Outcome {
                    ids,
                    process,
                    outcome,
                    jitter: 0,
                }));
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
            // A minute passes, so that the next page is a message of its own.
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
            "refused" => self.outcome = Some(AttemptOutcome::Permanent { reason: "no".into() }),
            "restore" => _ = self.world.decide(&[Input::Restored]),
            // Puts the state back to what format 5 stored; the next decision migrates it.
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
            "calls" => add_phone_call(&mut self.world, rest),
            "shared" => add_sms(&mut self.world, "bob", "ann"),
            "inform" => {
                let (incident, add) = (IncidentNumber::new(1), vec![self.world.user(rest)]);
                self.world.submit(None, Operation::ChangeSubscribers { incident, add, remove: Vec::new() });
                self.world.submit(
                    Some("eve"),
                    Operation::UpdateStatus { incident, subject: "".into(), message: "soon".into() },
                );
                self.wait(60);
            }
            "token" => {
                let method = self.world.state.users[&self.world.user("ann")].contact_methods[0].id;
                self.token = Some(ReplyGrant::new(&self.world.state, method, vec![number()], self.world.now));
            }
            // The message with this number was about the incident with the same.
            "undelivered" => {
                let user = self.world.user("ann");
                let contact_method = self.world.state.users[&user].contact_methods[0].id;
                let (incidents, receipt, reason) = (vec![number()], rest.into(), "no".into());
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
            "cut-off" => self.unread.iter_mut().for_each(|reply| reply.during_outage = true),
            // A server reports that it has sent this many outage pages in the last ten seconds.
            "outage" => {
                let (now, outage_pages) = (self.world.now, rest.parse().unwrap());
                let span = Span { start: now.minus(Duration::from_secs(10)), end: now };
                let disruption = Disruption {
                    span,
                    node: "a".into(),
                    kind: DisruptionKind::Buffered { events: 1, outage_pages },
                };
                let activity = Activity { at: now, disruptions: vec![disruption], ..Activity::default() };
                self.world.accepts(None, Operation::RecordActivity(Box::new(activity)));
            }
            "again" => self.unread = self.replies.clone(),
            "poll" => {}
            // `ann: 4`, `ann>2: 4` as a reply to the second message, `ann~: 4` not read yet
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

    fn run(steps: &str) -> Self {
        let mut story = Self::new();
        steps.split("; ").for_each(|step| story.step(step));
        let state = &story.world.state;
        assert_eq!(snapshot::restore(snapshot::records(state)), *state, "{steps}");
        assert_eq!(
            notify::snapshot::restore(notify::snapshot::records(&story.notify)),
            story.notify,
            "{steps}"
        );
        story
    }

    /// What each answer did, then the first letter of each incident's status.
    fn result(&self) -> String {
        let letter = |status: &Status| status.as_str().chars().next().unwrap();
        let statuses: String = self.world.state.incidents.values().map(|it| letter(&it.status)).collect();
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
    let (user, address) = (world.user(name), sealed(number));
    let (label, country_code) = ("telephone".into(), Some(1));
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

fn show(result: &ReplyResult) -> String {
    let listed = |it: &Listed| {
        format!("{:?}{}", it.first, if it.more > 0 { format!("+{}", it.more) } else { String::new() })
    };
    let effect = match &result.effect {
        Effect::Applied { incidents, done } => format!("{done:?} {}", listed(incidents)),
        Effect::Tested => "tested".to_owned(),
        Effect::Rejected(ReplyRejection::Ambiguous(open)) => format!("which? {}", listed(open)),
        Effect::Rejected(why) => format!("{why:?}"),
    };
    if result.reply == Confirmation::Due { effect } else { format!("{:?}", result.reply) }
}

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    let results = cases.iter().map(|(steps, expected)| (steps, Scenario::run(steps).result(), expected));
    let wrong: Vec<_> = results.filter(|(_, result, expected)| result != *expected).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn an_answer_is_about_what_was_sent_before_it_was_written() {
    check(&[
        ("page a; ann~: 6; page b; poll", "[Resolved] [#1] = rt"),
        ("page a; ann~: ack all; page b; poll", "[Acknowledged] [#1] = at"),
        ("page a; ann~: resolve 2; page b; poll", "NothingSent = tt"),
        ("ann~: 4; page a; poll", "NothingSent = t"),
        ("page a; over a; ann~: 6; page b; poll", "[] [#1] = rt"),
        ("page a; wait 604800; ann: 4", "NothingSent = t"),
        // It is planned, and waits in a bundle.
        ("trigger a; wait 5; trigger b; wait 5; ann: 6", "[Resolved] [#1] = rt"),
        ("refused; page a; ann: 4", "NothingSent = t"),
        ("page a; page b; undelivered 2; ann: ack all", "[Acknowledged] [#1] = at"),
        ("page a; cid: ack 1", "NothingSent = t"),
    ]);
}

#[test]
fn a_reply_that_may_be_to_an_outage_page_resolves_only_what_it_names() {
    check(&[
        ("page a; ann~: fixed; cut-off; poll", "which? [#1] = t"),
        ("page a; ann~: fixed; outage 1; page b; poll", "which? [#1] = tt"),
        ("page a; outage 1; ann: fixed; ann: resolve 1", "which? [#1]; [Resolved] [#1] = r"),
        ("page a; ann~: resolve 1; cut-off; poll", "[Resolved] [#1] = r"),
        ("page a; outage 0; ann: fixed", "[Resolved] [#1] = r"),
        ("outage 1; wait 5; page a; ann: fixed", "[Resolved] [#1] = r"),
    ]);
}

#[test]
fn no_bare_reply_that_may_be_to_an_outage_page_changes_an_earlier_incident() {
    for reply in ["ack", "4", "ok, on it", "8", "snooze 2h", "yes", "no", "note looking"] {
        check(&[
            (&format!("page a; ann~: {reply}; cut-off; poll"), "which? [#1] = t"),
            (&format!("page a; ann~: {reply}; outage 1; page b; poll"), "which? [#1] = tt"),
        ]);
    }
    check(&[
        ("page a; outage 1; ann: ack; ann: ack 1", "which? [#1]; [Acknowledged] [#1] = a"),
        ("page a; ann: ack; outage 1; ann: ack", "[Acknowledged] [#1]; which? [#1] = a"),
        ("page a; outage 1; wait 5; page b; ann: ack; ann: ack", "[Acknowledged] [#2]; which? [#2, #1] = ta"),
        ("page a; outage 0; ann: ack", "[Acknowledged] [#1] = a"),
    ]);
}

#[test]
fn an_answer_is_decided_once() {
    check(&[
        ("page a; page b; ann: 4; again", "[Acknowledged] [#2]; Repeated = ta"),
        ("page a; over a; ann: 6; page b; again", "[] [#1]; Repeated = rt"),
        ("page a; ann: what?; again", "NotUnderstood; Repeated = t"),
        ("page a; eve: 4; again", "Stranger; Repeated = t"),
    ]);
    let flood = vec!["ann: hello; wait 1"; KEPT_MAX].join("; ");
    let story = Scenario::run(&format!("page a; page b; ann: 4; wait 1; {flood}; again"));
    assert!(story.result().ends_with(" = ta"), "also after its record has been displaced");
}

#[test]
fn it_means_the_message_or_the_incidents_that_it_names_or_else_the_latest_with_something_left() {
    check(&[
        ("page a; page b; ann>1: resolve", "[Resolved] [#1] = rt"),
        ("page a; page b; ann>1: resolve 2", "NotAbout(#2) = tt"),
        ("page a; page b; ann>9: ack", "which? [#2, #1] = tt"),
        ("page a; page b; ann>9: resolve 2", "[Resolved] [#2] = tr"),
        ("page a; page b; ann: 6 1", "[Resolved] [#1] = rt"),
        ("page a; page b; ann: ack 1 3", "NothingSent = tt"),
        ("page a; page b; ann: ack all", "[Acknowledged] [#1, #2] = aa"),
        ("page a; page b; ann: 4; ann: 4; ann: 4", "[Acknowledged] [#2]; [Acknowledged] [#1]; [] [#2] = aa"),
        ("page a,b,c; ann: 4", "[Acknowledged] [#2, #3] = taa"),
        ("page a; ann: Ack, looking into it", "[Acknowledged, Noted] [#1] = a"),
        ("page a; page b; ann: ok I will look, but resolve #1 first", "which? [#2, #1] = tt"),
        ("page a; ann: 8; ann: 8", "[Escalated] [#1]; [] [#1] = t"),
    ]);
    let story = Scenario::run("storm 300; ann: ack all");
    assert_eq!(story.results, ["[Acknowledged] [#1, #2, #3, #4, #5]+295"]);
    assert_eq!(story.world.state.waiting_for(story.world.user("ann")).count(), 0);
}

#[test]
fn a_plain_resolve_is_no_guess() {
    check(&[
        ("page a; page b; ann: 6", "which? [#2, #1] = tt"),
        ("page a; ann: 4; page b; ann: 6", "[Acknowledged] [#1]; which? [#2, #1] = at"),
        // The writer may not know that the second one is over.
        ("page a; page b; over b; ann: 6", "which? [#1] = tr"),
        ("page a; page b; ann: 6 2; ann: 6", "[Resolved] [#2]; [Resolved] [#1] = rr"),
        ("page a; over a; page b; ann: 6", "[Resolved] [#2] = rr"),
        ("page a; test; wait 5; ann: 6", "which? [#1] = t"),
        ("page a; inform ann; ann: 6", "[Resolved] [#1] = r"),
    ]);
}

#[test]
fn a_plain_snooze_or_escalation_does_not_fall_back_to_an_earlier_page() {
    check(&[
        ("page a; page b; over b; ann: snooze 8h", "which? [#1] = tr"),
        ("page a; page b; over b; ann: 8", "which? [#1] = tr"),
        ("page a; page b; over b; ann: snooze #1 8h", "[Snoozed] [#1] = ar"),
        ("page a; page b; ann: snooze 8h", "[Snoozed] [#2] = ta"),
    ]);
}

#[test]
fn a_message_that_was_claimed_can_be_answered() {
    check(&[
        ("killed; trigger a; wait 5; ann: 4", "[Acknowledged] [#1] = a"),
        ("killed; page a; ann: 6", "[Resolved] [#1] = r"),
        // It may never have been sent.
        (
            "page a; killed; trigger b; wait 5; ann: 4; ann: 4",
            "[Acknowledged] [#1]; [Acknowledged] [#2] = aa",
        ),
        ("page a; over a; killed; trigger b; wait 5; ann: 6", "which? [#2] = rt"),
    ]);
}

#[test]
fn the_right_is_that_of_the_moment() {
    check(&[
        ("observer cid; page a; inform cid; cid: 6", "OnlyInforms = t"),
        ("page a; inform cid; cid>2: 4", "OnlyInforms = t"),
        ("page a; inform cid; cid: resolve 1", "NothingSent = t"),
        ("observer ann; page a; ann: 6", "[Resolved] [#1] = r"),
        ("page a; token 1; wait 1800; observer ann; mail resolve; ann: 6", "NoRight(#1); NoRight(#1) = t"),
        ("page a; token 1; wait 1800; mail resolve", "[Resolved] [#1] = r"),
    ]);
}

#[test]
fn nothing_from_before_a_restore_is_answered() {
    check(&[
        ("page a; token 1; restore; mail ack", "OtherEpoch = t"),
        ("page a; token 1; mail ack; restore; again", "[Acknowledged] [#1]; Repeated = a"),
        ("page a; restore; ann: 4", "NothingSent = t"),
        (
            "page a; restore; page b; token 2; ann: 4; mail resolve",
            "[Acknowledged] [#2]; [Resolved] [#2] = tr",
        ),
    ]);
    let story = Scenario::run("page a; token 1; legacy; restore; mail ack");
    assert_eq!(story.result(), "Expired = t", "a token without an epoch");
    assert!(story.world.state.links_revoked_at > Timestamp::EPOCH, "links that only show, too");
}

#[test]
fn messages_from_before_the_switch_of_the_format_can_be_answered() {
    let story = Scenario::run("page a; page b; token 1; legacy; ann: 4; mail resolve");
    assert_eq!(story.result(), "[Acknowledged] [#2]; [Resolved] [#1] = ra");
}

#[test]
fn tests_mails_and_shared_telephones() {
    check(&[
        ("test; wait 5; ann: 4", "tested = "),
        ("page a; test; wait 5; ann: 4; ann: 4", "tested; [Acknowledged] [#1] = a"),
        ("page a; token 1; mail I am on it", "[Noted] [#1] = t"),
        ("page a; token 1; mail ack - on it", "[Acknowledged, Noted] [#1] = a"),
    ]);
    let story = Scenario::run("shared; page a; wait 1800; wait 5; ann: 4");
    let incident = story.world.state.incidents.values().next().unwrap();
    assert_eq!(incident.status_changed_by.user(), Some(story.world.user("bob")), "he got the latest message");
}

#[test]
fn a_telephone_that_answers_each_text_gets_a_few_replies() {
    let replies = |steps: &str, text: &str| {
        let story = Scenario::run(&format!("{steps}; {}", vec![text; 40].join("; ")));
        story.results.iter().filter(|told| *told != "Withheld").count()
    };
    assert_eq!(replies("page a", "ann: I am driving"), NOOP_REPLIES_MAX);
    assert_eq!(replies("page a", "ann: OK, I am driving"), 1 + NOOP_REPLIES_MAX);
    assert_eq!(replies("page a", "eve: 4"), NOOP_REPLIES_MAX);
    let story = Scenario::run(&format!("page a; {}; ann: 4", ["ann: what?"; 9].join("; ")));
    assert_eq!(story.results.last().unwrap(), "[Acknowledged] [#1]");
}

#[test]
fn a_note_by_sms_applies_to_a_call_after_the_sms_was_undelivered() {
    check(&[
        ("calls ann; page a; undelivered 1; ann: note rebooting", "[Noted] [#1] = t"),
        ("page a; undelivered 1; ann: note rebooting", "NothingSent = t"),
    ]);
}
