//! Runs the real incident rules in the stage loop, with intakes, events and crashes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::ids::Ids as _;
use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::{Bootstrap, Command, NewIntegration, NewUser, Operation};
use pd_domain::decide::input::Input;
use pd_domain::event::EventAddress;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IdKey;
use pd_domain::notify;
use pd_domain::service::heartbeat::{HeartbeatChange, NewHeartbeat, Ping, PingKind};
use pd_domain::user::{Channel, Role};
use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind, SeededFaults};
use pd_pipeline::incidents::Incidents;
use pd_pipeline::intake_journal::{self, Head, IntakeRegistration};
use pd_pipeline::keyring::Keyring;
use pd_pipeline::stage::{Body, FORMAT, NoCrashMarker, PeerSettings, Settings, WakeReason, Wakeup};
use pd_store::journal::JournalName;
use uuid::Uuid;

use super::fixture::{Fixture, Running, SeededIds, eager_settings};
use super::takeover::shared_settings;

const SEEDS: u64 = 12;
const RESTARTS: u64 = 6;

async fn run(fixture: &Fixture, process: u32) -> Running<Incidents> {
    let stage = || Incidents::new(Wakeup::default());
    let env = fixture.process_env(process).0;
    fixture.run_stage(env, stage, eager_settings(), || Box::new(NoCrashMarker)).await.unwrap()
}

pub(super) fn bootstrap(fixture: &Fixture, routing_key: RoutingKey) -> Input {
    let keyring = Keyring::new([1; 32]);
    let ids = &*fixture.ids;
    let user_key = keyring.new_user_key(ids);
    let bootstrap = Bootstrap {
        id_key: IdKey::new([1, 2]),
        console: keyring.seal(&user_key, "console", ids).unwrap(),
        user: NewUser {
            email: keyring.seal(&user_key, "ann@example.com", ids).unwrap(),
            key: user_key,
            name: "ann".into(),
            role: Role::Owner,
            time_zone: "UTC".into(),
            job_title: None,
            description: None,
            color: None,
        },
        routing_key,
        token_sha256: "0".repeat(64).into(),
    };
    let now = fixture.clock.now();
    Input::Command(Box::new(Command {
        id: ids.uuid(now),
        actor: Actor { user: None, token: None },
        accepted_at: now,
        idempotency_key: None,
        operation: Operation::Bootstrap(Box::new(bootstrap)),
    }))
}

/// Registers an intake, as a process does at startup.
async fn open_intake(fixture: &Fixture, intake: Uuid) {
    let registered = IntakeRegistration {
        intake,
        process: Uuid::from_u128(1),
        at: fixture.clock.now(),
        node: "one".to_owned(),
        is_replay: false,
    };
    let mut body = serde_json::to_vec(&registered).unwrap();
    body.push(b'\n');
    fixture.append_entry(&JournalName::intake_index(), intake_journal::FORMAT, body.into()).await;
    fixture.wake(WakeReason::Index);
}

/// Writes a trigger for each of these dedup keys to an intake, as one entry.
async fn trigger(fixture: &Fixture, intake: Uuid, routing_key: RoutingKey, keys: &[String]) {
    let mut batch = Vec::new();
    for key in keys {
        let body = pd_kit::rig::event(routing_key.as_str(), "trigger", key).to_string();
        let id = fixture.ids.uuid(fixture.clock.now());
        let at = fixture.clock.now();
        let head = Head { id, at, len: body.len(), ..Head::default() };
        intake_journal::encode(&head, body.as_bytes(), &mut batch);
    }
    fixture.append_entry(&JournalName::intake_events(intake), intake_journal::FORMAT, batch.into()).await;
    fixture.wake(WakeReason::Intakes);
}

async fn run_with_crashes(seed: u64) {
    let fixture = Fixture::new(seed, NoFaults);
    let rng = SeededIds::new(!seed);
    let routing_key = RoutingKey::from_random([7; 16]);
    let first = run(&fixture, 1).await;
    first.handle.local.send(bootstrap(&fixture, routing_key)).await.unwrap();
    fixture.wait_until("the account exists", || first.state().account.is_some()).await;
    first.stop().await;

    let mut keys = Vec::new();
    for generation in 0..RESTARTS {
        fixture.set_faults(SeededFaults::new(seed ^ generation, 200, Duration::from_millis(30)));
        let running = run(&fixture, 1).await;
        let intake = fixture.ids.uuid(fixture.clock.now());
        open_intake(&fixture, intake).await;
        for burst in 0..rng.random() % 5 {
            // Each key is sent twice, in separate entries.
            let mut burst: Vec<_> =
                (0..=rng.random() % 3).map(|n| format!("key {generation}-{burst}-{n}")).collect();
            trigger(&fixture, intake, routing_key, &burst).await;
            fixture.clock.sleep(Duration::from_millis(rng.random() % 30)).await;
            trigger(&fixture, intake, routing_key, &burst).await;
            keys.append(&mut burst);
        }
        running.kill().await;
    }
    fixture.set_faults(NoFaults);
    let last = run(&fixture, 2).await;
    fixture
        .wait_until("every dedup key has an incident", || last.state().incidents.len() == keys.len())
        .await;
    // Any inputs that are still unread are deduplicated into these incidents and open no new ones.
    fixture.clock.sleep(Duration::from_secs(5)).await;
    let state = last.state();
    let opened: BTreeSet<Arc<str>> =
        state.incidents.values().map(|incident| incident.alerts[0].dedup_key.clone().into()).collect();
    assert_eq!(opened, keys.iter().map(|key| Arc::from(key.as_str())).collect());
    assert_eq!(state.incidents.len(), keys.len());
    let triggers: u64 = state.incidents.values().map(|incident| incident.alerts[0].events).sum();
    assert_eq!(triggers, 2 * keys.len() as u64, "each event should be counted once");
    last.stop().await;
}

#[tokio::test(start_paused = true)]
async fn crashes_neither_lose_nor_duplicate_events_or_incidents() {
    for seed in 0..SEEDS {
        let done = tokio::spawn(run_with_crashes(seed)).await;
        assert!(done.is_ok(), "seed {seed}");
    }
}

async fn send_command(fixture: &Fixture, running: &Running<Incidents>, operation: Operation) {
    let now = fixture.clock.now();
    let command = Command {
        id: fixture.ids.uuid(now),
        actor: Actor { user: running.state().users.keys().next().copied(), token: None },
        accepted_at: now,
        idempotency_key: None,
        operation,
    };
    running.handle.local.send(Input::Command(Box::new(command))).await.unwrap();
}

/// Creates an installation with two routing keys: one for a noisy alert source and one for a quiet one.
async fn create_two_keys(fixture: &Fixture, noisy: RoutingKey, quiet: RoutingKey) {
    let running = run(fixture, 1).await;
    running.handle.local.send(bootstrap(fixture, noisy)).await.unwrap();
    fixture.wait_until("the account exists", || running.state().account.is_some()).await;
    let integration = NewIntegration {
        name: "quiet".into(),
        kind: "events_api_v2_inbound_integration".into(),
        routing_key: quiet,
        vendor: None,
        setup: Default::default(),
    };
    let service = *running.state().services.keys().next().unwrap();
    send_command(
        fixture,
        &running,
        Operation::CreateIntegration { service, integration: Box::new(integration) },
    )
    .await;
    fixture.wait_until("the routing key exists", || running.state().routing_keys.contains_key(&quiet)).await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn trigger_that_overtakes_backlog_is_processed_once_despite_crash() {
    const BATCH: usize = 10;
    const FLOOD: usize = 300;
    let fixture = Fixture::new(1, NoFaults);
    let noisy = RoutingKey::from_random([7; 16]);
    let quiet = RoutingKey::from_random([8; 16]);
    create_two_keys(&fixture, noisy, quiet).await;
    let flooded_intake = Uuid::from_u128(1);
    let other_intake = Uuid::from_u128(2);
    open_intake(&fixture, flooded_intake).await;
    open_intake(&fixture, other_intake).await;
    let flood: Vec<_> = (0..FLOOD).map(|number| format!("flood {number}")).collect();
    for keys in flood.chunks(25) {
        trigger(&fixture, flooded_intake, noisy, keys).await;
    }
    fixture.clock.sleep(Duration::from_secs(1)).await;
    trigger(&fixture, flooded_intake, quiet, &["quiet 1".to_owned()]).await;
    trigger(&fixture, other_intake, quiet, &["quiet 2".to_owned()]).await;

    fixture.set_faults(|op: &Op| match op.kind {
        OpKind::Append => Fault::Stall(Duration::from_secs(1)),
        _ => Fault::None,
    });
    let settings = Settings { batch_max: BATCH, ..eager_settings() };
    let stage = || Incidents::new(Wakeup::default());
    let first = fixture
        .run_stage(fixture.process_env(1).0, stage, settings, || Box::new(NoCrashMarker))
        .await
        .unwrap();
    fixture.wait_until("the first batch is decided", || !first.state().incidents.is_empty()).await;
    let opened: Vec<_> =
        first.state().incidents.values().map(|incident| incident.alerts[0].dedup_key.to_string()).collect();
    assert_eq!(opened[..2], ["quiet 1", "quiet 2"]);
    assert_eq!(opened[2..], flood[..BATCH]);
    first.kill().await;

    fixture.set_faults(NoFaults);
    let second = run(&fixture, 2).await;
    fixture.wait_until("the flood is decided", || second.state().incidents.len() == FLOOD + 2).await;
    fixture.clock.sleep(Duration::from_secs(5)).await;
    assert!(second.state().incidents.values().all(|incident| incident.alerts[0].events == 1));
    assert!(second.handle.replica.borrow().cursors.values().all(|cursor| cursor.ahead.is_empty()));
    second.stop().await;
}

#[tokio::test(start_paused = true)]
async fn low_volume_routing_key_bypasses_full_backlog() {
    const FLOOD: usize = 64 * 1024;
    let fixture = Fixture::new(1, NoFaults);
    let noisy = RoutingKey::from_random([7; 16]);
    let quiet = RoutingKey::from_random([8; 16]);
    create_two_keys(&fixture, noisy, quiet).await;
    let intake = Uuid::from_u128(1);
    open_intake(&fixture, intake).await;
    let entry = vec!["flood".to_owned(); 1024];
    for _ in 0..FLOOD / entry.len() {
        trigger(&fixture, intake, noisy, &entry).await;
    }
    trigger(&fixture, intake, quiet, &["quiet".to_owned()]).await;

    fixture.set_faults(|op: &Op| match op.kind {
        OpKind::Append => Fault::Stall(Duration::from_secs(1)),
        _ => Fault::None,
    });
    let settings = Settings { batch_max: 10, ..eager_settings() };
    let stage = || Incidents::new(Wakeup::default());
    let running = fixture
        .run_stage(fixture.process_env(1).0, stage, settings, || Box::new(NoCrashMarker))
        .await
        .unwrap();
    fixture.wait_until("both incidents are open", || running.state().incidents.len() == 2).await;
    let flood_events = running.state().incidents.values().next().unwrap().alerts[0].events;
    assert!(flood_events < 1000, "the trigger waited for {flood_events} events");
    running.kill().await;
}

#[tokio::test(start_paused = true)]
async fn delivery_reports_are_not_throttled_like_a_flood() {
    const REPORTS: usize = 8 * 1024;
    const APPEND_TIME: Duration = Duration::from_secs(1);
    let fixture = Fixture::new(1, NoFaults);
    let busy = RoutingKey::from_random([7; 16]);
    let quiet = RoutingKey::from_random([8; 16]);
    create_two_keys(&fixture, busy, quiet).await;
    let intake = Uuid::from_u128(1);
    open_intake(&fixture, intake).await;
    let earlier = run(&fixture, 1).await;
    let keys: Vec<_> = (0..REPORTS).map(|number| format!("earlier {number}")).collect();
    for keys in keys.chunks(512) {
        trigger(&fixture, intake, busy, keys).await;
    }
    fixture.wait_until("the earlier incidents are open", || earlier.state().incidents.len() == REPORTS).await;
    let state = earlier.state();
    earlier.stop().await;

    let user = *state.users.keys().next().unwrap();
    let numbers: Vec<_> = state.incidents.keys().copied().collect();
    for numbers in numbers.chunks(512) {
        let at = fixture.clock.now();
        let failure = |&number| notify::Fact::AttemptFailed {
            number,
            user,
            channel: Channel::Email,
            reason: "451".into(),
            at,
        };
        let body =
            Body { cursors: Vec::new(), dropped: Vec::new(), facts: numbers.iter().map(failure).collect() };
        fixture.append_entry(&JournalName::notify(), FORMAT, body.encode()).await;
    }
    // The quiet key overtakes the reports, which turns the throttle on. The busy key has too many events for that.
    trigger(&fixture, intake, quiet, &["quiet".to_owned()]).await;
    trigger(&fixture, intake, busy, &vec!["new".to_owned(); 64]).await;

    fixture.set_faults(|op: &Op| match op.kind {
        OpKind::Append => Fault::Stall(APPEND_TIME),
        _ => Fault::None,
    });
    let started_at = fixture.clock.now();
    let running = run(&fixture, 1).await;
    fixture.wait_until("the new incidents are open", || running.state().incidents.len() == REPORTS + 2).await;
    let waited = fixture.clock.now().since(started_at);
    assert!(waited < 8 * APPEND_TIME, "the trigger waited for {waited:?}");
    running.kill().await;
}

/// Creates a heartbeat and pings it once. Returns its deadline.
async fn start_heartbeat(fixture: &Fixture, running: &Running<Incidents>, number: u8) -> Timestamp {
    let service = *running.state().services.keys().next().unwrap();
    let name = Some(format!("job {number}").into());
    let key = RoutingKey::from_random([number; 16]);
    let fields =
        HeartbeatChange { name, period: Some(Duration::from_secs(60)), ..HeartbeatChange::default() };
    send_command(
        fixture,
        running,
        Operation::CreateHeartbeat(Box::new(NewHeartbeat { key, service, fields })),
    )
    .await;
    let address = EventAddress { intake: Uuid::nil(), seq: number.into(), index: 0 };
    let ping = Ping { address, at: fixture.clock.now(), key, kind: PingKind::Success, detail: None };
    running.handle.local.send(Input::Ping(ping)).await.unwrap();
    let due_at = || running.state().heartbeats.values().find(|heartbeat| heartbeat.key == key)?.beat.due_at;
    fixture.wait_until("the ping is recorded", || due_at().is_some()).await;
    due_at().unwrap()
}

#[tokio::test(start_paused = true)]
async fn store_outage_during_append_delays_heartbeat_check() {
    let fixture = Fixture::new(1, NoFaults);
    let stage = || Incidents::new(Wakeup::default());
    let settings = shared_settings(PeerSettings::default());
    let running = fixture
        .run_stage(fixture.process_env(1).0, stage, settings, || Box::new(NoCrashMarker))
        .await
        .unwrap();
    running.handle.local.send(bootstrap(&fixture, RoutingKey::from_random([7; 16]))).await.unwrap();
    fixture.wait_until("the account exists", || running.state().account.is_some()).await;
    // Let a first heartbeat expire. Once this server has fired one timer, it is responsible for the later ones.
    start_heartbeat(&fixture, &running, 1).await;
    fixture
        .wait_until("the first heartbeat opens an incident", || running.state().incidents.len() == 1)
        .await;
    let due_at = start_heartbeat(&fixture, &running, 2).await;

    fixture.clock.sleep(due_at.since(fixture.clock.now()) - Duration::from_secs(2)).await;
    fixture.set_faults(|op: &Op| if op.kind == OpKind::Append { Fault::Unavailable } else { Fault::None });
    let recover = async {
        fixture.clock.sleep(Duration::from_millis(2500)).await;
        fixture.set_faults(NoFaults);
    };
    tokio::join!(start_heartbeat(&fixture, &running, 3), recover);
    fixture.clock.sleep(Duration::from_secs(10)).await;
    assert_eq!(
        running.state().incidents.len(),
        1,
        "a ping rejected during a store outage should not cause a missed-heartbeat incident"
    );

    fixture
        .wait_until("the missed heartbeat opens an incident", || running.state().incidents.len() == 2)
        .await;
    running.stop().await;
}
