//! Providers that hang, or only seem to.

use super::*;

/// Pages a user of its own about the incident `n`, at this address.
fn page_at(bench: &mut Harness, n: u64, channel: Channel, address: &str) {
    let mut user = (*bench.incidents.borrow().users[&user_id()]).clone();
    let mut method = user.contact_method(method_id(channel)).unwrap().clone();
    method.id = ContactMethodId::from(object(2_000 + n));
    method.address = bench.keyring.seal(&user.key, address, &SystemIds).unwrap();
    let contact = PageContact {
        id: method.id,
        channel: method.channel,
        address: method.address.clone(),
        secret: None,
        country_code: None,
    };
    (user.id, user.contact_methods) = (UserId::from(object(1_000 + n)), vec![method]);
    user.email = bench.keyring.seal(&user.key, &format!("{n}@example.org"), &SystemIds).unwrap();
    let (number, at) = (IncidentNumber::new(n), bench.clock.now());
    bench.inputs.push(Input::Incidents(Said::UserPaged(Box::new(UserPaged {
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
    bench.incidents.send_modify(|state| {
        state.users.insert(Arc::new(user));
        state.incidents.insert(number, Arc::new(incident(n, Status::Triggered)));
        state.pages_total = n;
    });
}

#[tokio::test(start_paused = true)]
async fn a_gateway_that_hangs_takes_neither_the_sends_nor_the_claims_of_another() {
    for pages_per_decision in [1, 5, 200] {
        let hangs = |message: &Message| message.to.address.starts_with("slow:");
        let respond = move |message: &Message| after(if hangs(message) { 3_600_000 } else { 20 }, sent());
        let gateways = fake(Channel::Gateway, Box::new(respond));
        let mut bench = Harness::new(&[Arc::clone(&gateways)]);
        for n in 1..=180 {
            page_at(&mut bench, n, Channel::Gateway, if n <= 140 { "slow:room" } else { "good:room" });
            if n % pages_per_decision == 0 {
                bench.step();
            }
        }
        for _ in 0..20 {
            bench.step();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        assert_eq!(bench.counts(Channel::Gateway).sent, 40, "{pages_per_decision}");
        assert_eq!(gateways.seen.lock().unwrap().iter().filter(|message| hangs(message)).count(), 8);
        assert_eq!(bench.state.claims.len(), 16, "{pages_per_decision}");
        let next = bench.dispatcher.next_claim(&bench.state, Channel::Gateway, &BTreeSet::new());
        assert_eq!(next, None, "the stage would decide again and again");
    }
}

#[tokio::test(start_paused = true)]
async fn timeouts_while_this_process_is_suspended_do_not_open_the_circuit() {
    for (suspended_for, expected) in [(20, 3), (0, 0)] {
        let requests = AtomicUsize::new(0);
        let respond = move |_: &Message| {
            if requests.fetch_add(1, SeqCst) < 6 {
                after(1_000, connection_refused())
            } else {
                after(10, sent())
            }
        };
        let mut bench = Harness::new(&[fake(Channel::Webhook, Box::new(respond))]);
        bench.page(6, &[Channel::Webhook]);
        bench.step();
        tokio::time::sleep(Duration::from_millis(100)).await;
        tokio::time::advance(Duration::from_secs(suspended_for)).await;
        tokio::time::sleep(Duration::from_secs(1)).await;

        bench.page(9, &[Channel::Webhook]);
        bench.inputs.drain(..6);
        bench.step();
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert_eq!(bench.counts(Channel::Webhook).sent.min(3), expected, "{suspended_for} s");
    }
}

#[tokio::test(start_paused = true)]
async fn a_url_that_hangs_does_not_delay_other_users_on_its_host() {
    let respond =
        |message: &Message| after(if message.to.address.ends_with("/x") { 3_600_000 } else { 20 }, sent());
    let mut bench = Harness::new(&[fake(Channel::Webhook, Box::new(respond))]);
    bench.page(300, &[Channel::Webhook]);
    for second in 1..=30 {
        page_at(&mut bench, 300 + second, Channel::Webhook, "http://hook.test/healthy");
        for _ in 0..10 {
            bench.step();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        assert_eq!(bench.counts(Channel::Webhook).sent, second);
    }
}

async fn run_for(bench: &mut Harness, duration: Duration) {
    for _ in 0..duration.as_millis() / 50 {
        bench.step();
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_page_behind_an_open_circuit_moves_on_with_the_providers_error() {
    let email = fake(Channel::Email, Box::new(|_| after(5, connection_refused())));
    let mut bench = Harness::new(&[Arc::clone(&email)]);
    for n in 1..=5 {
        page_at(&mut bench, n, Channel::Email, "ann@example.org");
    }
    run_for(&mut bench, Duration::from_secs(1)).await;
    assert!(!bench.dispatcher.is_circuit_closed(Channel::Email));
    let attempts = email.seen.lock().unwrap().len();

    page_at(&mut bench, 6, Channel::Email, "bob@example.org");
    run_for(&mut bench, Duration::from_secs(1)).await;
    let new_page = PageId::new(0, 6);
    let has_moved_on =
        |fact: &Fact| matches!(fact, Fact::PageSettled { page, reached: false, .. } if *page == new_page);
    assert!(bench.facts.iter().any(has_moved_on), "{:#?}", bench.facts);
    let reason = bench.facts.iter().find_map(|fact| match fact {
        Fact::NotificationPostponed { ids, reason, .. } if ids[0].page() == new_page => Some(&**reason),
        _ => None,
    });
    assert_eq!(reason, Some("paused after repeated failures: connection refused"));
    assert_eq!(email.seen.lock().unwrap().len(), attempts, "the relay is left alone");
    assert_eq!(bench.counts(Channel::Email).provider_errors, attempts as u64);
}

#[tokio::test(start_paused = true)]
async fn a_rejected_recipient_is_not_a_provider_error() {
    let rejected = || transport::Outcome::Permanent { reason: "no such user".to_owned() };
    let mut bench = Harness::new(&[fake(Channel::Email, Box::new(move |_| after(5, rejected())))]);
    bench.page(1, &[Channel::Email]);
    bench.drain().await;
    let counts = bench.counts(Channel::Email);
    assert_eq!((counts.failed, counts.provider_errors), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_is_retried_and_is_not_a_provider_error() {
    let full =
        || transport::Outcome::Deferred { reason: "mailbox full".to_owned(), after: Duration::from_secs(30) };
    let email = fake(Channel::Email, Box::new(move |_| after(5, full())));
    let mut bench = Harness::new(&[Arc::clone(&email)]);
    page_at(&mut bench, 1, Channel::Email, "ann@example.org");
    run_for(&mut bench, Duration::from_secs(40)).await;
    let counts = bench.counts(Channel::Email);
    assert_eq!((counts.postponed, counts.provider_errors), (2, 0));
    assert!(bench.facts.iter().any(|fact| matches!(fact, Fact::PageSettled { reached: false, .. })));
}

#[tokio::test(start_paused = true)]
async fn seven_webhook_receivers_that_hang_do_not_delay_another() {
    let hangs = |message: &Message| message.to.address.contains("slow");
    let respond = move |message: &Message| after(if hangs(message) { 3_600_000 } else { 20 }, sent());
    let hooks = fake(Channel::Webhook, Box::new(respond));
    let mut bench = Harness::new(&[Arc::clone(&hooks)]);
    for n in 1..=420 {
        page_at(&mut bench, n, Channel::Webhook, &format!("http://slow{}.test/hook", n % 7));
    }
    run_for(&mut bench, Duration::from_millis(200)).await;
    for n in 421..=440 {
        page_at(&mut bench, n, Channel::Webhook, "http://healthy.test/hook");
    }
    run_for(&mut bench, Duration::from_millis(500)).await;
    assert_eq!(bench.counts(Channel::Webhook).sent, 20);
    let limits = Channel::Webhook.spec().limits;
    assert!(hooks.peak_in_flight.load(SeqCst) <= limits.sending + limits.reserved);
}
