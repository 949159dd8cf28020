//! Several processes handle commands, pages and failures together.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_domain::command::CommandResult;
use pd_domain::user::Channel;
use pd_kit::memory::journal::NoFaults;

use super::fixture::Fixture;
use super::fleet::{Fleet, TransportMode};
use super::takeover::{FrozenProcesses, TAKEOVER};

async fn wait_until_sent(fleet: &Fleet, channel: Channel, n: usize) {
    fleet.fixture.wait_until("it is sent", || fleet.senders_on(channel).len() >= n).await;
}

/// The process that does all the work.
fn worker(fleet: &Fleet) -> u32 {
    let (incidents, notify) = fleet.consumers();
    assert_eq!((incidents.len(), &incidents), (1, &notify), "one process does both");
    *incidents.first().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_thousand_commands_through_two_processes_that_race() {
    let world = Fixture::new(1, NoFaults);
    let frozen = FrozenProcesses::new(&world);
    let fleet = Fleet::new(world, &[1, 2]).await;
    let mut asked = Vec::new();
    for round in 0..50_u32 {
        // The worker is frozen for longer than the other's stall timeout, and returns in the middle.
        frozen.freeze(1 + round % 2, Duration::from_millis(8_500 + 31 * u64::from(round)));
        for n in 0..20_u32 {
            let commands = fleet.processes[&(1 + n % 2)].commands.clone();
            let (actor, ask) = (fleet.actor(), fleet.incident(&format!("incident {round}-{n}")));
            asked.push(tokio::spawn(async move { commands.submit(actor, None, ask).await }));
            fleet.fixture.clock.sleep(Duration::from_millis(487)).await;
        }
    }
    let mut completed = 0;
    for ask in asked {
        match ask.await.unwrap() {
            Ok(CommandResult::Done(_)) => completed += 1,
            Ok(CommandResult::Rejected(rejection)) => panic!("{rejection:?}"),
            // Its process was frozen; the command is decided all the same.
            Err(_) => {}
        }
    }
    assert!(completed > 700, "{completed} were answered in time");
    for process in fleet.processes.values() {
        let count = || process.incidents.state.borrow().incidents.len();
        fleet.fixture.wait_until("all are incidents", || count() == 1000).await;
        let state = process.incidents.state.borrow().clone();
        let numbers: Vec<u64> = state.incidents.keys().map(|number| number.get()).collect();
        assert_eq!(numbers, (1..=1000).collect::<Vec<_>>(), "a number is missing or used twice");
        let titles: BTreeSet<_> = state.incidents.values().map(|incident| incident.title.clone()).collect();
        assert_eq!(titles.len(), 1000);
    }
    let appends = fleet.processes.values().map(|it| it.incidents.status.borrow().appends);
    assert!(appends.clone().all(|n| n > 50), "{:?}", appends.collect::<Vec<_>>());
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_command_through_a_passive_process_is_answered_well_under_a_second() {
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
async fn a_page_goes_out_in_time_although_the_worker_died() {
    for seed in 0..5 {
        let mut fleet = Fleet::new(Fixture::new(seed, NoFaults), &[1, 2, 3]).await;
        fleet.open(1, "first").await.unwrap();
        wait_until_sent(&fleet, Channel::Email, 1).await;
        // Its page is over.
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

#[tokio::test(start_paused = true)]
async fn work_that_came_to_nothing_is_no_sign_that_its_worker_is_gone() {
    let fleet = Fleet::new(Fixture::new(3, NoFaults), &[1, 2, 3]).await;
    fleet.open(1, "first").await.unwrap();
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    let working = worker(&fleet);
    let passive = *fleet.processes.keys().find(|process| **process != working).unwrap();
    for round in 0..12 {
        // The notify stage has nothing to do for this, and records nothing: the others check, and find nothing to do.
        fleet.resolve(passive).await;
        fleet.fixture.clock.sleep(Duration::from_millis(5_000 + 250 * round)).await;
        fleet.open(passive, "another").await.unwrap();
        assert_eq!(worker(&fleet), working, "round {round}");
        fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    }
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_broken_way_out_blocks_nobody() {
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
    // The next message goes at once: the other process does only e-mail.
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
async fn a_channel_is_left_to_processes_that_have_it_and_given_up_if_none_has() {
    let mut fleet = Fleet::new(Fixture::new(4, NoFaults), &[1]).await;
    // Nobody has a console from here on.
    fleet.kill(1).await;
    fleet.start(2, &[Channel::Email]).await;
    fleet.start(3, &[Channel::Email]).await;
    fleet.open(2, "first").await.unwrap();
    let began = fleet.fixture.clock.monotonic();
    let notify = fleet.processes[&2].notify.state.clone();
    let counts = move || notify.borrow().counts;
    fleet.fixture.wait_until("it is given up", || counts().failed == 1 && counts().sent == 1).await;
    let took = fleet.fixture.clock.monotonic() - began;
    assert!(took < Duration::from_secs(60), "{took:?}");
    assert_eq!(fleet.senders_on(Channel::Email).len(), 1);
    // A process with a console does that work first, although it does nothing else.
    fleet.start(4, &[Channel::Email, Channel::Console]).await;
    fleet.open(2, "second").await.unwrap();
    wait_until_sent(&fleet, Channel::Console, 1).await;
    assert_eq!(fleet.senders_on(Channel::Console), [4]);
    fleet.fixture.wait_until("all messages have ended", || counts().sent == 3).await;
    assert_eq!(counts().failed, 1);
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn what_a_dead_process_was_sending_is_settled_and_not_sent_again() {
    let mut fleet = Fleet::new(Fixture::new(5, NoFaults), &[1, 2]).await;
    fleet.open(1, "first").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 1).await;
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    let working = worker(&fleet);
    fleet.transport_modes.lock().unwrap().insert((working, Channel::Email), TransportMode::Hangs);
    fleet.open(1, "second").await.unwrap();
    wait_until_sent(&fleet, Channel::Email, 2).await;
    wait_until_sent(&fleet, Channel::Console, 2).await;
    // The outcome of the console message is recorded by then.
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    fleet.kill(working).await;
    let began = fleet.fixture.clock.monotonic();
    let left = fleet.processes.values().next().unwrap().notify.clone();
    assert_eq!(left.state.borrow().claims.len(), 1);
    fleet.fixture.wait_until("it is settled", || left.state.borrow().counts.unknown == 1).await;
    let took = fleet.fixture.clock.monotonic() - began;
    let range = Duration::from_secs(49)..Duration::from_secs(70);
    assert!(
        range.contains(&took),
        "{took:?}: deadline, the provider's timeout, the clocks' bound, and a takeover"
    );
    fleet.assert_no_message_repeated();
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn failover_resends_a_webhook_in_flight_without_waiting_for_its_claim() {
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
        assert_eq!(ids.len(), 3, "seed {seed}: the second page keeps its ID");
        fleet.shutdown().await;
    }
}
