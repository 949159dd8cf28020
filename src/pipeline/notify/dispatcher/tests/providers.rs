//! Tests for providers that hang or fail, and for failures that are not the provider's fault.

use super::*;
use crate::notify::transport::MessageKind;

/// Creates a new user with this address, and pages them about incident `n`.
fn page_at(harness: &mut Harness, n: u64, channel: Channel, address: &str) {
    let mut user = (*harness.incidents.borrow().users[&user_id()]).clone();
    let mut method = user.contact_method(method_id(channel)).unwrap().clone();
    method.id = ContactMethodId::from(object(2_000 + n));
    method.address = harness.keyring.seal(&user.key, address, &SystemIds).unwrap();
    let contact = PageContact {
        id: method.id,
        channel: method.channel,
        address: method.address.clone(),
        secret: None,
        country_code: None,
    };
    user.id = UserId::from(object(1_000 + n));
    user.contact_methods = vec![method];
    user.email = harness.keyring.seal(&user.key, &format!("{n}@example.org"), &SystemIds).unwrap();
    let number = IncidentNumber::new(n);
    let at = harness.clock.now();
    harness.inputs.push(Input::Incidents(IncidentsFact::UserPaged(Box::new(UserPaged {
        page: PageId::new(0, n),
        number: Some(number),
        source: object(2).into(),
        recipient: user.id.into(),
        urgency: Urgency::High,
        purpose: Purpose::Triggered,
        at,
        may_repeat: false,
        steps: vec![PageStep { rule: None, due: at, contact }],
        spare: Vec::new(),
    }))));
    harness.incidents.send_modify(|state| {
        state.users.insert(Arc::new(user));
        state.incidents.insert(number, Arc::new(incident(n, Status::Triggered)));
        state.pages_total = n;
    });
}

#[tokio::test(start_paused = true)]
async fn hanging_gateway_does_not_starve_another_gateway() {
    for pages_per_decision in [1, 5, 200] {
        let hangs = |message: &Message| message.to.address.starts_with("slow:");
        let respond = move |message: &Message| after(if hangs(message) { 3_600_000 } else { 20 }, sent());
        let gateways = fake(Channel::Gateway, Box::new(respond));
        let mut harness = Harness::new(&[Arc::clone(&gateways)]);
        for n in 1..=180 {
            page_at(&mut harness, n, Channel::Gateway, if n <= 140 { "slow:room" } else { "good:room" });
            if n % pages_per_decision == 0 {
                harness.step();
            }
        }
        for _ in 0..20 {
            harness.step();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        assert_eq!(harness.counts(Channel::Gateway).sent, 40, "{pages_per_decision}");
        assert_eq!(gateways.seen.lock().unwrap().iter().filter(|message| hangs(message)).count(), 8);
        assert_eq!(harness.state.claims.len(), 16, "{pages_per_decision}");
        let next = harness.dispatcher.next_claim(&harness.state, Channel::Gateway, &BTreeSet::new());
        assert_eq!(next, None, "no claim should be due, or the stage would busy-loop");
    }
}

#[tokio::test(start_paused = true)]
async fn timeouts_during_process_suspension_do_not_open_circuit() {
    for (suspended_for, expected) in [(20, 3), (0, 0)] {
        let requests = AtomicUsize::new(0);
        let respond = move |_: &Message| {
            if requests.fetch_add(1, SeqCst) < 6 {
                after(1_000, connection_refused())
            } else {
                after(10, sent())
            }
        };
        let mut harness = Harness::new(&[fake(Channel::Webhook, Box::new(respond))]);
        harness.page(6, &[Channel::Webhook]);
        harness.step();
        tokio::time::sleep(Duration::from_millis(100)).await;
        tokio::time::advance(Duration::from_secs(suspended_for)).await;
        tokio::time::sleep(Duration::from_secs(1)).await;

        harness.page(9, &[Channel::Webhook]);
        harness.inputs.drain(..6);
        harness.step();
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert_eq!(harness.counts(Channel::Webhook).sent.min(3), expected, "{suspended_for} s");
    }
}

#[tokio::test(start_paused = true)]
async fn hanging_url_does_not_delay_others_on_same_host() {
    let respond =
        |message: &Message| after(if message.to.address.ends_with("/x") { 3_600_000 } else { 20 }, sent());
    let mut harness = Harness::new(&[fake(Channel::Webhook, Box::new(respond))]);
    harness.page(300, &[Channel::Webhook]);
    for second in 1..=30 {
        page_at(&mut harness, 300 + second, Channel::Webhook, "http://hook.test/healthy");
        for _ in 0..10 {
            harness.step();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        assert_eq!(harness.counts(Channel::Webhook).sent, second);
    }
}

async fn run_for(harness: &mut Harness, duration: Duration) {
    for _ in 0..duration.as_millis() / 50 {
        harness.step();
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn notification_blocked_by_open_circuit_records_last_provider_error() {
    let email = fake(Channel::Email, Box::new(|_| after(5, connection_refused())));
    let mut harness = Harness::new(&[Arc::clone(&email)]);
    for n in 1..=5 {
        page_at(&mut harness, n, Channel::Email, "ann@example.org");
    }
    run_for(&mut harness, Duration::from_secs(1)).await;
    assert!(!harness.dispatcher.is_circuit_closed(Channel::Email));
    let attempts = email.seen.lock().unwrap().len();

    page_at(&mut harness, 6, Channel::Email, "bob@example.org");
    run_for(&mut harness, Duration::from_secs(1)).await;
    let new_page = PageId::new(0, 6);
    let has_moved_on =
        |fact: &Fact| matches!(fact, Fact::PageSettled { page, reached: false, .. } if *page == new_page);
    assert!(harness.facts.iter().any(has_moved_on), "{:#?}", harness.facts);
    let reason = harness.facts.iter().find_map(|fact| match fact {
        Fact::NotificationPostponed { ids, reason, .. } if ids[0].page() == new_page => Some(&**reason),
        _ => None,
    });
    assert_eq!(reason, Some("paused after repeated failures: connection refused"));
    assert_eq!(
        email.seen.lock().unwrap().len(),
        attempts,
        "the paused relay should receive no further attempts"
    );
    assert_eq!(harness.counts(Channel::Email).provider_errors, attempts as u64);
}

#[tokio::test(start_paused = true)]
async fn rejected_recipient_is_not_counted_as_provider_error() {
    let rejected = || transport::Outcome::Permanent { reason: "no such user".to_owned() };
    let mut harness = Harness::new(&[fake(Channel::Email, Box::new(move |_| after(5, rejected())))]);
    harness.page(1, &[Channel::Email]);
    harness.drain().await;
    let counts = harness.counts(Channel::Email);
    assert_eq!((counts.failed, counts.provider_errors), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn full_mailbox_causes_retry_but_is_not_a_provider_error() {
    let full =
        || transport::Outcome::Deferred { reason: "mailbox full".to_owned(), after: Duration::from_secs(30) };
    let email = fake(Channel::Email, Box::new(move |_| after(5, full())));
    let mut harness = Harness::new(&[Arc::clone(&email)]);
    page_at(&mut harness, 1, Channel::Email, "ann@example.org");
    run_for(&mut harness, Duration::from_secs(40)).await;
    let counts = harness.counts(Channel::Email);
    assert_eq!((counts.postponed, counts.provider_errors), (2, 0));
    assert!(harness.facts.iter().any(|fact| matches!(fact, Fact::PageSettled { reached: false, .. })));
}

#[tokio::test(start_paused = true)]
async fn hanging_webhook_receivers_do_not_delay_healthy_receiver() {
    let hangs = |message: &Message| message.to.address.contains("slow");
    let respond = move |message: &Message| after(if hangs(message) { 3_600_000 } else { 20 }, sent());
    let hooks = fake(Channel::Webhook, Box::new(respond));
    let mut harness = Harness::new(&[Arc::clone(&hooks)]);
    for n in 1..=420 {
        page_at(&mut harness, n, Channel::Webhook, &format!("http://slow{}.test/hook", n % 7));
    }
    run_for(&mut harness, Duration::from_millis(200)).await;
    for n in 421..=440 {
        page_at(&mut harness, n, Channel::Webhook, "http://healthy.test/hook");
    }
    run_for(&mut harness, Duration::from_millis(500)).await;
    assert_eq!(harness.counts(Channel::Webhook).sent, 20);
    let limits = Channel::Webhook.spec().limits;
    assert!(hooks.peak_in_flight.load(SeqCst) <= limits.sending + limits.reserved);
}

#[tokio::test(start_paused = true)]
async fn edited_url_is_not_limited_by_its_previous_host() {
    let respond = |message: &Message| {
        after(if message.to.address.contains("hook.test") { 3_600_000 } else { 20 }, sent())
    };
    let mut harness = Harness::new(&[fake(Channel::Webhook, Box::new(respond))]);
    // These attempts hang, and use up the contact method's limit on the old host.
    let hanging = Channel::Webhook.spec().limits.per_contact as u64;
    harness.page(hanging, &[Channel::Webhook]);
    run_for(&mut harness, Duration::from_millis(200)).await;

    let mut user = (*harness.incidents.borrow().users[&user_id()]).clone();
    let method = user.contact_methods.iter_mut().find(|method| method.channel == Channel::Webhook).unwrap();
    method.address = harness.keyring.seal(&user.key, "http://healthy.test/x", &SystemIds).unwrap();
    harness.incidents.send_modify(|state| {
        state.users.insert(Arc::new(user));
    });
    harness.page(hanging + 1, &[Channel::Webhook]);
    // Only the last of these pages is new.
    harness.inputs.drain(..harness.inputs.len() - 1);
    run_for(&mut harness, Duration::from_millis(200)).await;
    assert_eq!(harness.counts(Channel::Webhook).sent, 1);
}

#[tokio::test(start_paused = true)]
async fn test_page_is_sent_while_the_circuit_is_open() {
    let respond = |message: &Message| match message.kind {
        MessageKind::Test { .. } => after(5, sent()),
        _ => after(5, connection_refused()),
    };
    let mut harness = Harness::new(&[fake(Channel::Webhook, Box::new(respond))]);
    harness.page(6, &[Channel::Webhook]);
    let Some(Input::Incidents(IncidentsFact::UserPaged(last))) = harness.inputs.pop() else {
        panic!("the last input should be a page")
    };
    // The other five pages fail, which opens the circuit for five seconds.
    run_for(&mut harness, Duration::from_secs(1)).await;

    let test = UserPaged { number: None, purpose: Purpose::Ping, ..*last };
    harness.inputs.push(Input::Incidents(IncidentsFact::UserPaged(Box::new(test))));
    run_for(&mut harness, Duration::from_millis(200)).await;
    assert_eq!(harness.counts(Channel::Webhook).sent, 1);
}
