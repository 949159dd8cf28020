//! Tests of who is notified next when messages are not delivered. They run both stages.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::command::{NewContactMethod, NotificationRuleFields, Operation};
use crate::decide::input::Input;
use crate::decide::tests::world::{START, World, sealed};
use crate::event::EventAction;
use crate::fact::Fact;
use crate::id::ContactMethodId;
use crate::incident::Status;
use crate::notification::id::NotificationId;
use crate::notify;
use crate::notify::decide::decide;
use crate::notify::input::{AttemptOutcome, Input as NotifyInput};
use crate::notify::state::State;
use crate::user::{Channel, Occasion, Urgency};

/// An installation whose providers accept every message.
struct Installation {
    world: World,
    notify: State,
    /// The recipient's name and the channel of each message, in the order sent.
    sent: Vec<(String, Channel)>,
}

impl Installation {
    fn new() -> Self {
        let mut world = World::new();
        let ann = world.user("ann");
        world.drop_contacts("ann");
        for (channel, delay) in [(Channel::Sms, 0), (Channel::Phone, 600)] {
            let method = NewContactMethod {
                channel,
                label: "telephone".into(),
                address: sealed("5550100"),
                country_code: Some(1),
                send_short_email: false,
                secret: None,
            };
            let id = world.create(Operation::CreateContactMethod { user: ann, method: Box::new(method) });
            let contact_method = ContactMethodId::from(id);
            for urgency in [Urgency::High, Urgency::Low] {
                let delay = Duration::from_secs(delay);
                let rule = NotificationRuleFields { urgency, delay, contact_method, on: Occasion::Page };
                world.create(Operation::CreateNotificationRule { user: ann, rule });
            }
        }
        let facts: Vec<_> = world.log.iter().map(|(_, fact)| fact.clone()).collect();
        let mut installation = Self { world, notify: State::default(), sent: Vec::new() };
        installation.settle(facts);
        installation
    }

    /// Decides until neither stage has anything left to do.
    fn settle(&mut self, facts: Vec<Fact>) {
        let mut facts = facts;
        let mut outcomes = Vec::new();
        let now = self.world.now;
        loop {
            let mut inputs = std::mem::take(&mut outcomes);
            inputs.extend(facts.drain(..).map(NotifyInput::Incidents));
            let channels = Channel::ALL.iter().map(|channel| (*channel, 9)).collect();
            inputs.push(NotifyInput::Capacity { process: Uuid::nil(), channels, excluded: Arc::default() });
            let decision = decide(&self.notify, &inputs, now);
            self.notify = decision.state;
            for fact in &decision.facts {
                if let notify::Fact::NotificationsClaimed { ids, process, deadline, .. } = fact {
                    let receipt = self.accept(ids[0]);
                    let outcome = AttemptOutcome::sent(receipt);
                    outcomes.push(NotifyInput::Outcome {
                        ids: ids.clone(),
                        process: *process,
                        deadline: *deadline,
                        outcome,
                        jitter: 0,
                    });
                }
            }
            let inputs: Vec<_> = decision.facts.into_iter().map(Input::Notify).collect();
            facts = self.world.decide(&inputs);
            if inputs.is_empty() && facts.is_empty() {
                return;
            }
        }
    }

    fn accept(&mut self, id: NotificationId) -> String {
        let user = self.world.name(self.notify.pages[&id.page()].recipient.assume_user()).to_owned();
        self.sent.push((user, self.notify.notifications[&id].contact.channel));
        format!("message {}", self.sent.len() - 1)
    }

    fn wait(&mut self, seconds: u64) {
        let facts = self.world.wait_until(START.plus(Duration::from_secs(seconds)));
        self.settle(facts.into_iter().map(|(_, fact)| fact).collect());
    }

    fn trigger(&mut self, key: &str) {
        let event = self.world.event(EventAction::Trigger, key, 1, Duration::ZERO);
        let facts = self.world.decide(&[event]);
        self.settle(facts);
    }

    /// Simulates the provider reporting that this message was not delivered.
    fn report(&mut self, message: usize) {
        let (name, channel) = self.sent[message].clone();
        let user = self.world.user(&name);
        let methods = &self.world.state.users[&user].contact_methods;
        let contact_method = methods.iter().find(|method| method.channel == channel).unwrap().id;
        let incidents = self.world.state.incidents.keys().copied().collect();
        let receipt = format!("message {message}").into();
        let reason = "no answer".into();
        let operation =
            Operation::ReportUndelivered { incidents, user, contact_method, receipt, reason, resend: false };
        let input = self.world.command(None, operation);
        let facts = self.world.decide(&[input]);
        self.settle(facts);
    }

    /// Returns a short description of the messages sent so far.
    fn sent_summary(&self) -> String {
        let messages = self.sent.iter().map(|(name, channel)| format!("{name} {channel:?}"));
        messages.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn failed_delivery_falls_back_to_next_contact_method_then_next_level() {
    let mut pd = Installation::new();
    pd.trigger("db");
    pd.wait(10);
    assert_eq!(pd.sent_summary(), "ann Sms");
    pd.report(0);
    assert_eq!(pd.sent_summary(), "ann Sms, ann Phone");
    pd.wait(60);
    // The provider reports the same SMS again.
    pd.report(0);
    assert_eq!(pd.sent_summary(), "ann Sms, ann Phone");
    pd.report(1);
    assert_eq!(pd.sent_summary(), "ann Sms, ann Phone, bob Email");
    let incident = pd.world.state.incidents.values().next().unwrap();
    assert_eq!((incident.status.clone(), incident.escalation.level), (Status::Triggered, 2));
    pd.wait(3_600);
    assert_eq!(
        pd.sent_summary(),
        "ann Sms, ann Phone, bob Email",
        "nobody else should be paged once Bob has been emailed"
    );
}

#[test]
fn failed_bundle_triggers_fallback_for_every_incident_in_it() {
    let mut pd = Installation::new();
    pd.trigger("db");
    pd.trigger("web");
    pd.trigger("dns");
    assert_eq!(pd.sent_summary(), "ann Sms");
    pd.wait(30);
    assert_eq!(
        pd.sent_summary(),
        "ann Sms, ann Sms",
        "the remaining incidents should be bundled into one SMS"
    );
    pd.report(1);
    assert_eq!(pd.sent_summary(), "ann Sms, ann Sms, ann Phone", "one call should cover both incidents");
    pd.report(2);
    assert_eq!(
        pd.sent_summary(),
        "ann Sms, ann Sms, ann Phone, bob Email",
        "both incidents should escalate to Bob"
    );
    let levels: Vec<_> =
        pd.world.state.incidents.values().map(|incident| incident.escalation.level).collect();
    assert_eq!(levels, [1, 2, 2]);
}
