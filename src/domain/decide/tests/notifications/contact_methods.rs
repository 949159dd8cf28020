//! Tests of contact method health: test messages, delivery outcomes and verification codes.

use std::sync::Arc;
use std::time::Duration;

use crate::command::{ContactMethodChange, IncidentChange, NewContactMethod, Operation, StatusChange};
use crate::decide::input::Input;
use crate::decide::tests::incidents::commands::{assert_done, assert_rejected};
use crate::decide::tests::world::{World, sealed};
use crate::event::EventAction;
use crate::fact::Fact;
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::{NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::page::UserPaged;
use crate::notification::purpose::Purpose;
use crate::notification::reply::conversation::{About, Delivery, SentMessage};
use crate::notification::reply::{Author, Effect, Reply, ReplyContent};
use crate::notify;
use crate::query::replies::plan::plan;
use crate::user::consent::{Address, Consent, ConsentChange};
use crate::user::{Channel, ContactHealth, Urgency};

fn world() -> (World, UserId) {
    let world = World::new();
    let ann = world.user("ann");
    (world, ann)
}

fn add(world: &mut World, by: &str, channel: Channel, address: &str) -> ContactMethodId {
    let user = world.user("ann");
    let before: Vec<_> = world.state.users[&user].contact_methods.iter().map(|method| method.id).collect();
    let method = Box::new(NewContactMethod {
        channel,
        label: "m".into(),
        address: sealed(address),
        country_code: None,
        send_short_email: false,
        secret: None,
    });
    world.submit(Some(by), Operation::CreateContactMethod { user, method });
    let methods = &world.state.users[&user].contact_methods;
    methods.iter().map(|method| method.id).find(|id| !before.contains(id)).unwrap()
}

fn health(world: &World, id: ContactMethodId) -> ContactHealth {
    let user = world.user("ann");
    world.state.users[&user].contact_method(id).unwrap().health.clone()
}

/// Returns the most recently planned test message.
fn last_test(world: &World) -> UserPaged {
    let mut tests = world.log.iter().rev().filter_map(|(_, fact)| match fact {
        Fact::UserPaged(paged) if paged.purpose == Purpose::Ping => Some((**paged).clone()),
        _ => None,
    });
    tests.next().unwrap()
}

/// Reports the outcome of a message about incident `number`, or of a test message if `number` is 0.
fn report_outcome(world: &mut World, id: ContactMethodId, number: u64, outcome: NotifyOutcome) {
    let user = world.user("ann");
    let channel = world.state.users[&user].contact_method(id).unwrap().channel;
    let input = Input::Notify(notify::Fact::NotificationEnded {
        id: NotificationId::new(PageId::new(0, 1), 0),
        number: (number > 0).then_some(IncidentNumber::new(number)),
        recipient: user.into(),
        channel,
        contact_method: id,
        outcome,
        at: world.now,
        informs: false,
    });
    world.decide(&[input]);
}

#[test]
fn outcome_of_each_test_message_is_recorded() {
    let (mut world, ann) = world();
    let email = world.state.users[&ann].contact_methods[0].id;
    let sms = add(&mut world, "eve", Channel::Sms, "+49170");
    assert_done(&mut world, Operation::TestContactMethods { user: ann });
    let test = last_test(&world);
    assert_eq!((test.number, test.recipient, test.urgency), (None, ann.into(), Urgency::High));
    assert_eq!(test.steps.iter().map(|step| step.contact.id).collect::<Vec<_>>(), [email, sms]);
    assert!(test.steps.iter().all(|step| step.due == world.now));

    let sent = || NotifyOutcome::Sent { receipt: "r".into() };
    let mut times = Vec::new();
    for number in [0, 0, 7, 0] {
        world.now = world.now.plus(Duration::from_secs(1));
        report_outcome(&mut world, email, number, sent());
        times.push(health(&world, email).sent_at.unwrap().since(test.at).as_secs());
    }
    assert_eq!(
        times,
        [1, 2, 2, 4],
        "a page with an unchanged result should not update the recorded time this soon"
    );
    report_outcome(&mut world, email, 7, NotifyOutcome::Unknown { reason: "no answer".into() });
    let status = health(&world, email);
    assert_eq!((status.failure.as_deref(), status.is_unconfirmed), (Some("no answer"), true));
    report_outcome(&mut world, email, 7, NotifyOutcome::Failed { reason: "no such user".into() });
    let status = health(&world, email);
    assert_eq!((status.failure.as_deref(), status.is_unconfirmed), (Some("no such user"), false));
    assert!(status.sent_at.is_some());
    // The provider later reports that a test message was not delivered.
    report_outcome(&mut world, sms, 0, sent());
    let report = Operation::ReportUndelivered {
        incidents: Vec::new(),
        user: ann,
        contact_method: sms,
        receipt: "r".into(),
        reason: "switched off".into(),
        resend: false,
    };
    world.submit(None, report);
    assert_eq!(health(&world, sms).failure.as_deref(), Some("switched off"));
}

#[test]
fn reply_to_test_message_does_not_acknowledge_earlier_page() {
    let (mut world, ann) = world();
    let sms = add(&mut world, "eve", Channel::Sms, "+49170");
    let test_reply =
        || Operation::Answer { contact_method: sms, incidents: Vec::new(), operations: Vec::new() };
    let event = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[event]);

    for about in [About::Incidents { asks: vec![IncidentNumber::new(1)], informs: Vec::new() }, About::Test] {
        world.now = world.now.plus(Duration::from_secs(1));
        let channel = Channel::Sms;
        let at = world.now;
        let delivery = Delivery::Accepted("r".into());
        world.state.conversations.add_message(
            ann,
            Arc::new(SentMessage { id: None, channel, contact_method: sms, at, about, delivery }),
        );
    }
    let effect_of_4 = |world: &World| {
        let fingerprints = vec![sealed("+49170").fingerprint];
        let address = Address { channel: Channel::Sms, fingerprints, country_code: None };
        let from = Author::Address { address, reply_to: None };
        let reply = Reply {
            id: None,
            from,
            written_at: world.now,
            said: ReplyContent::Text("4".into()),
            during_outage: false,
        };
        plan(&world.state, &reply, world.now).result.effect
    };
    assert_eq!(effect_of_4(&world), Effect::Tested);
    world.submit(Some("ann"), test_reply());
    assert_eq!(health(&world, sms).test_answered_at, Some(world.now));
    assert!(matches!(effect_of_4(&world), Effect::Applied { done, .. } if !done.is_empty()));
}

#[test]
fn new_phone_number_is_verified_by_code_or_reply() {
    let (mut world, ann) = world();
    let email = add(&mut world, "ann", Channel::Email, "ann@home.example");
    assert!(!health(&world, email).unverified);
    // No message is sent when an administrator adds a contact method. When users add one themselves, a verification
    // code is sent immediately, and only to the new method.
    let pages = world.state.pages_total;
    let sms = add(&mut world, "eve", Channel::Sms, "+49170");
    assert!(health(&world, sms).unverified && world.state.pages_total == pages);
    let ntfy = add(&mut world, "ann", Channel::Ntfy, "topic");
    assert_eq!(last_test(&world).steps.iter().map(|step| step.contact.id).collect::<Vec<_>>(), [ntfy]);
    assert_eq!(
        last_test(&world).urgency,
        Urgency::Low,
        "a verification code should be sent with low urgency"
    );

    let verify =
        |id, address: &str| Operation::VerifyContactMethod { user: ann, id, address: address.into() };
    assert_rejected(&mut world, verify(ntfy, "other"), "the address has changed");
    assert_done(&mut world, verify(ntfy, "topic"));
    assert!(!health(&world, ntfy).unverified);
    let change = ContactMethodChange { address: Some(sealed("new")), ..ContactMethodChange::default() };
    world.submit(
        Some("ann"),
        Operation::UpdateContactMethod { user: ann, id: ntfy, change: Box::new(change) },
    );
    assert!(health(&world, ntfy).unverified);
    assert_eq!(last_test(&world).steps[0].contact.address, sealed("new"));

    let event = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[event]);
    let number = IncidentNumber::new(1);
    let change = IncidentChange { status: Some(StatusChange::Acknowledged), ..IncidentChange::of(number) };
    let operations = vec![Operation::UpdateIncidents(vec![change])];
    let reply = Operation::Answer { contact_method: sms, incidents: vec![number], operations };
    world.submit(Some("ann"), reply);
    assert!(!health(&world, sms).unverified);
}

#[test]
fn user_is_notified_once_when_sms_opt_out_blocks_their_number() {
    use Consent::{Given, Withdrawn};
    let (mut world, ann) = world();
    let email = world.state.users[&ann].contact_methods[0].id;
    let sms = add(&mut world, "eve", Channel::Sms, "+49170");
    let start = world.now;
    let consent_sms = |second, consent| Operation::ChangeConsent {
        address: Address { channel: Channel::Sms, fingerprints: vec!["+49170".into()], country_code: None },
        change: ConsentChange { at: start.plus(Duration::from_secs(second)), consent },
    };
    // Polling can return SMS messages that were already read, so consent changes may be repeated or arrive out of
    // order.
    for (second, consent, is_blocked, notices) in [
        (0, Given, false, 0),
        (1, Withdrawn, true, 1),
        (1, Withdrawn, true, 1),
        (0, Given, true, 1),
        (1, Given, false, 1),
        (1, Withdrawn, false, 1),
        (3, Withdrawn, true, 2),
        (1, Given, true, 2),
    ] {
        world.submit(None, consent_sms(second, consent));
        let notified = world.log.iter().filter_map(|(_, fact)| match fact {
            Fact::UserPaged(paged) if paged.purpose == Purpose::OptedOut => {
                Some(paged.steps.iter().map(|step| step.contact.id).collect::<Vec<_>>())
            }
            _ => None,
        });
        assert_eq!(notified.collect::<Vec<_>>(), vec![vec![email]; notices], "{second} {consent:?}");
        assert_eq!(health(&world, sms).opted_out_at().is_some(), is_blocked, "{second} {consent:?}");
    }
    // A successful test message lifts the block, because it proves that we missed the user's START (opt-in)
    // message. A successful page does not.
    world.now = start.plus(Duration::from_secs(9));
    for (number, is_blocked) in [(7, true), (0, false)] {
        report_outcome(&mut world, sms, number, NotifyOutcome::Sent { receipt: "r".into() });
        world.submit(None, consent_sms(3, Withdrawn));
        assert_eq!(health(&world, sms).opted_out_at().is_some(), is_blocked);
    }
}
