//! Tests of how several processes that share a store handle commands, pages and failures.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_domain::command::CommandResult;
use pd_domain::user::Channel;
use pd_kit::memory::journal::{Fault, NoFaults, Op};
use pd_pipeline::stage::PeerSettings;
use pd_store::journal::JournalName;

use super::fixture::Fixture;
use super::fleet::{Fleet, TransportMode};
use super::takeover::{FrozenProcesses, TAKEOVER};

async fn wait_until_sent(fleet: &Fleet, channel: Channel, n: usize) {
    fleet.fixture.wait_until("the messages are sent", || fleet.senders_on(channel).len() >= n).await;
}

/// Returns the active process, and asserts that it runs both stages.
fn worker(fleet: &Fleet) -> u32 {
    let (incidents, notify) = fleet.consumers();
    assert_eq!((incidents.len(), &incidents), (1, &notify), "one process should run both stages");
    *incidents.first().unwrap()
}

#[tokio::test(start_paused = true)]
async fn racing_processes_decide_each_command_exactly_once() {
    let fixture = Fixture::new(1, NoFaults);
    let frozen = FrozenProcesses::new(&fixture);
    let fleet = Fleet::new(fixture, &[1, 2]).await;
    let mut submissions = Vec::new();
    for round in 0..50_u32 {
        // The active process is frozen for longer than the stall timeout, and resumes after the other process has
        // taken over.
        frozen.freeze(1 + round % 2, Duration::from_millis(8_500 + 31 * u64::from(round)));
        for n in 0..20_u32 {
            let commands = fleet.processes[&(1 + n % 2)].commands.clone();
            let actor = fleet.actor();
            let operation = fleet.incident(&format!("incident {round}-{n}"));
            submissions.push(tokio::spawn(async move { commands.submit(actor, None, operation).await }));
            fleet.fixture.clock.sleep(Duration::from_millis(487)).await;
        }
    }
    let mut completed = 0;
    for submission in submissions {
        match submission.await.unwrap() {
            Ok(CommandResult::Done(_)) => completed += 1,
            Ok(CommandResult::Rejected(rejection)) => panic!("{rejection:?}"),
            // The process that received the command was frozen, but the command is still decided.
            Err(_) => {}
        }
    }
    assert!(completed > 700, "expected more than 700 commands to complete in time, got {completed}");
    for process in fleet.processes.values() {
        let count = || process.incidents.state.borrow().incidents.len();
        fleet.fixture.wait_until("every command has opened an incident", || count() == 1000).await;
        let state = process.incidents.state.borrow().clone();
        let numbers: Vec<u64> = state.incidents.keys().map(|number| number.get()).collect();
        assert_eq!(numbers, (1..=1000).collect::<Vec<_>>(), "a number is missing or used twice");
        let titles: BTreeSet<_> = state.incidents.values().map(|incident| incident.title.clone()).collect();
        assert_eq!(titles.len(), 1000);
    }
    let appends = fleet.processes.values().map(|process| process.incidents.status.borrow().appends);
    assert!(appends.clone().all(|n| n > 50), "{:?}", appends.collect::<Vec<_>>());
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn command_sent_to_standby_completes_within_450_ms() {
    let fleet = Fleet::new(Fixture::new(2, NoFaults), &[1, 2, 3]).await;
    fleet.open(1, "first").await.unwrap();
    fleet.fixture.clock.sleep(TAKEOVER).await;
    let working = worker(&fleet);
    for n in 0..30_u32 {
        let began = fleet.fixture.clock.monotonic();
        fleet.open(1 + n % 3, &format!("incident {n}")).await.unwrap();
        let took = fleet.fixture.clock.monotonic() - began;
        assert!(took < Duration::from_millis(450), "{took:?}");
        fleet.fixture.clock.sleep(Duration::from_millis(137)).await;
    }
    assert_eq!(worker(&fleet), working);
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn page_is_sent_within_failover_time_after_active_process_dies() {
    for seed in 0..5 {
        let mut fleet = Fleet::new(Fixture::new(seed, NoFaults), &[1, 2, 3]).await;
        fleet.open(1, "first").await.unwrap();
        wait_until_sent(&fleet, Channel::Email, 1).await;
        // Let the first incident's page finish.
        fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
        let working = worker(&fleet);
        fleet.kill(working).await;
        let began = fleet.fixture.clock.monotonic();
        let other = *fleet.processes.keys().next().unwrap();
        fleet.open(other, "second").await.unwrap();
        wait_until_sent(&fleet, Channel::Email, 2).await;
        wait_until_sent(&fleet, Channel::Console, 2).await;
        let took = fleet.fixture.clock.monotonic() - began;
        assert!(took < TAKEOVER, "seed {seed}: {took:?}");
        fleet.assert_no_message_repeated();
        fleet.shutdown().await;
    }
}

/// When a datacenter fails, reads time out for a while, so a standby sees the dead process's last entries late.
#[tokio::test(start_paused = true)]
async fn failed_read_does_not_add_second_timeout_to_failover() {
    for seed in 0..5 {
        let mut fleet = Fleet::new(Fixture::new(seed, NoFaults), &[1, 2]).await;
        fleet.open(1, "first").await.unwrap();
        fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
        let working = worker(&fleet);
        let standby = *fleet.processes.keys().find(|process| **process != working).unwrap();

        let mut timeout =
            Some(Fault::Late { reported: Duration::from_millis(1800), applied: Duration::ZERO });
        fleet.fixture.set_faults(move |op: &Op| {
            let is_affected = op.process == standby && op.journal == Some(JournalName::notify());
            timeout.take_if(|_| is_affected).unwrap_or(Fault::None)
        });
        fleet.open(working, "second").await.unwrap();
        wait_until_sent(&fleet, Channel::Console, 2).await;
        // Let the outcome be recorded, so that the notify stage has no work left.
        fleet.fixture.clock.sleep(Duration::from_millis(100)).await;
        fleet.kill(working).await;

        let began = fleet.fixture.clock.monotonic();
        fleet.open(standby, "third").await.unwrap();
        wait_until_sent(&fleet, Channel::Console, 3).await;
        let took = fleet.fixture.clock.monotonic() - began;
        assert!(took < 2 * PeerSettings::default().stall_timeout, "seed {seed}: {took:?}");
        fleet.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn input_without_facts_does_not_cause_takeover() {
    let fleet = Fleet::new(Fixture::new(3, NoFaults), &[1, 2, 3]).await;
    fleet.open(1, "first").await.unwrap();
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    let working = worker(&fleet);
    let standby = *fleet.processes.keys().find(|process| **process != working).unwrap();
    for round in 0..12 {
        // The notify stage records nothing when an incident is resolved, so the stage looks stalled. The standbys
        // then check for pending work and find none.
        fleet.resolve(standby).await;
        fleet.fixture.clock.sleep(Duration::from_millis(5_000 + 250 * round)).await;
        fleet.open(standby, "another").await.unwrap();
        assert_eq!(worker(&fleet), working, "round {round}");
        fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    }
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn peer_takes_over_only_the_broken_channel() {
    let fleet = Fleet::new(Fixture::new(3, NoFaults), &[1, 2]).await;
    fleet.open(1, "first").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 1).await;
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    let working = worker(&fleet);
    fleet.transport_modes.lock().unwrap().insert((working, Channel::Email), TransportMode::Broken);
    let began = fleet.fixture.clock.monotonic();
    fleet.open(working, "second").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 2).await;
    let took = fleet.fixture.clock.monotonic() - began;
    assert!(took < TAKEOVER, "{took:?}");
    assert_ne!(fleet.senders_on(Channel::Email)[1], working);
    // The other process has now taken over the email channel, and only that channel, so the next email is sent
    // without delay.
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    let began = fleet.fixture.clock.monotonic();
    fleet.open(working, "third").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 3).await;
    let took = fleet.fixture.clock.monotonic() - began;
    assert!(took < Duration::from_secs(2), "{took:?}");
    assert_eq!(worker(&fleet), working);
    assert_eq!(fleet.senders_on(Channel::Console), [working; 3]);
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn message_is_sent_only_by_process_that_has_matching_provider() {
    let mut fleet = Fleet::new(Fixture::new(4, NoFaults), &[1]).await;
    // None of the following processes has a console provider.
    fleet.kill(1).await;
    fleet.start(2, &[Channel::Email]).await;
    fleet.start(3, &[Channel::Email]).await;
    fleet.open(2, "first").await.unwrap();
    let began = fleet.fixture.clock.monotonic();
    let notify = fleet.processes[&2].notify.state.clone();
    let counts = move || notify.borrow().counts;
    fleet
        .fixture
        .wait_until("the email is sent and the console message fails", || {
            counts().failed == 1 && counts().sent == 1
        })
        .await;
    let took = fleet.fixture.clock.monotonic() - began;
    assert!(took < Duration::from_secs(60), "{took:?}");
    assert_eq!(fleet.senders_on(Channel::Email).len(), 1);
    // A process that has a console provider picks up console messages, even though it is otherwise a standby.
    fleet.start(4, &[Channel::Email, Channel::Console]).await;
    fleet.open(2, "second").await.unwrap();
    wait_until_sent(&fleet, Channel::Console, 1).await;
    assert_eq!(fleet.senders_on(Channel::Console), [4]);
    fleet.fixture.wait_until("three messages are sent", || counts().sent == 3).await;
    assert_eq!(counts().failed, 1);
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn in_flight_email_is_not_resent_after_process_dies() {
    let mut fleet = Fleet::new(Fixture::new(5, NoFaults), &[1, 2]).await;
    fleet.open(1, "first").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 1).await;
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    let working = worker(&fleet);
    fleet.transport_modes.lock().unwrap().insert((working, Channel::Email), TransportMode::Hangs);
    fleet.open(1, "second").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 2).await;
    wait_until_sent(&fleet, Channel::Console, 2).await;
    // Wait for the outcome of the console message to be recorded.
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    fleet.kill(working).await;
    let began = fleet.fixture.clock.monotonic();
    let survivor = fleet.processes.values().next().unwrap().notify.clone();
    assert_eq!(survivor.state.borrow().claims.len(), 1);
    fleet
        .fixture
        .wait_until("the outcome is recorded as unknown", || survivor.state.borrow().counts.unknown == 1)
        .await;
    let took = fleet.fixture.clock.monotonic() - began;
    let range = Duration::from_secs(49)..Duration::from_secs(70);
    assert!(
        range.contains(&took),
        "took {took:?}, expected the sum of the deadline, provider timeout, clock skew bound, and takeover time"
    );
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn failover_resends_in_flight_webhook_before_claim_expires() {
    for seed in 0..10 {
        let mut fleet = Fleet::new(Fixture::new(seed, NoFaults), &[1, 2, 3]).await;
        fleet.add_contact_method(1, Channel::Webhook, "https://hooks.example/ann").await;
        fleet.open(1, "first").await.unwrap();
        wait_until_sent(&fleet, Channel::Webhook, 1).await;
        fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
        let working = fleet.senders_on(Channel::Webhook)[0];
        fleet.transport_modes.lock().unwrap().insert((working, Channel::Webhook), TransportMode::Hangs);
        fleet.open(1, "second").await.unwrap();
        wait_until_sent(&fleet, Channel::Webhook, 2).await;

        fleet.kill(working).await;
        let killed_at = fleet.fixture.clock.monotonic();
        let survivor = *fleet.processes.keys().next().unwrap();
        fleet.open(survivor, "third").await.unwrap();
        wait_until_sent(&fleet, Channel::Webhook, 4).await;

        let took = fleet.fixture.clock.monotonic() - killed_at;
        assert!(took < Duration::from_millis(3_500), "seed {seed}: {took:?}");
        let sent = fleet.sent.lock().unwrap().clone();
        let webhooks = sent.iter().filter(|(_, channel, _)| *channel == Channel::Webhook);
        let ids: BTreeSet<_> = webhooks.map(|(_, _, id)| id).collect();
        assert_eq!(ids.len(), 3, "seed {seed}: the second page should keep its ID");
        fleet.shutdown().await;
    }
}
