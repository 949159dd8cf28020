//! A test installation that runs its stages one step at a time. It uses the real rules and lets the test inspect
//! its stores.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::clock::{Clock, SharedClock};
use pd_base::ids::{Ids as _, SystemIds};
use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::{Bootstrap, Command, NewUser, Operation};
use pd_domain::decide::input::Input;
use pd_domain::event::EventAddress;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IdKey;
use pd_domain::system::budget::Budget;
use pd_domain::user::Role;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::intake_journal::{self, Head, RawEvents};
use pd_pipeline::keyring::Keyring;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::pacer::{self, Job, Pacer, Statuses};
use pd_pipeline::purge::{self, Deps, Settings};
use pd_pipeline::stage::{Body, Cursor, Handle, ProcessEnv, ReadBarrier, Replica, Stage, Status, Wakeup};
use pd_store::archive::Archive;
use pd_store::journal::{AppendResult, Entry, JournalName, JournalStore, ReadResult, Seq};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::memory::archive::MemoryArchive;

/// A clock that adds an offset to Tokio's time. A test can pause Tokio's clock, and can skip ahead by increasing
/// the offset.
#[derive(Debug)]
pub struct TestClock {
    started_at: tokio::time::Instant,
    offset_millis: AtomicI64,
}

impl TestClock {
    #[expect(clippy::disallowed_methods, reason = "the clock of a test")]
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            started_at: tokio::time::Instant::now(),
            offset_millis: AtomicI64::new(1_800_000_000_000),
        })
    }

    pub fn advance(&self, duration: Duration) {
        self.offset_millis.fetch_add(i64::try_from(duration.as_millis()).unwrap(), Ordering::Relaxed);
    }
}

impl Clock for TestClock {
    fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.offset_millis.load(Ordering::Relaxed)).plus(self.monotonic())
    }

    fn monotonic(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::time::sleep(duration).await;
        })
    }
}

pub struct Fixture {
    pub clock: Arc<TestClock>,
    pub env: ProcessEnv,
    pub archive: Arc<MemoryArchive>,
    pub settings: Settings,
    pub incidents: Replica<Incidents>,
    pub notify: Replica<Notify>,
    pub intake: Uuid,
    pub local: mpsc::Receiver<Input>,
    /// The events that were sent, by address.
    pub bodies: BTreeMap<EventAddress, String>,
    stage: Incidents,
    key: RoutingKey,
    publish: Publish,
    handles: (Handle<Incidents>, Handle<Notify>),
}

struct Publish {
    incidents: watch::Sender<Arc<Replica<Incidents>>>,
    state: watch::Sender<Arc<<Incidents as Stage>::State>>,
    notify: watch::Sender<Arc<Replica<Notify>>>,
}

/// Creates a handle for a stage that is not running, along with the other ends of its channels.
#[expect(clippy::type_complexity, reason = "taken apart at once")]
fn handle<S: Stage>()
-> (watch::Sender<Arc<Replica<S>>>, watch::Sender<Arc<S::State>>, Handle<S>, mpsc::Receiver<S::Input>) {
    let (publish, replica) = watch::channel(Arc::new(Replica::default()));
    let (publish_state, state) = watch::channel(Arc::new(S::State::default()));
    let (_, status) = watch::channel(Status::default());
    let (local, inputs) = mpsc::channel(1024);
    let history = watch::channel(Arc::default()).1;
    let halt = mpsc::channel(1).0;
    let (_, synced_at) = watch::channel(Duration::ZERO);
    let barrier = ReadBarrier::new(synced_at.clone(), Wakeup::default(), TestClock::new());
    (
        publish,
        publish_state,
        Handle {
            view: Arc::default(),
            recent_entries: Arc::default(),
            replica,
            state,
            status,
            synced_at,
            barrier,
            local,
            history,
            halt,
        },
        inputs,
    )
}

impl Fixture {
    /// Creates a new installation with one intake, owned by this process.
    pub async fn new(
        intakes: Arc<dyn JournalStore>,
        stages: Arc<dyn JournalStore>,
        key_file: &std::path::Path,
    ) -> Self {
        let clock = TestClock::new();
        let env = ProcessEnv {
            clock: Arc::clone(&clock) as SharedClock,
            ids: Arc::new(SystemIds),
            process: Uuid::from_u128(1),
            intakes,
            incidents: Arc::clone(&stages),
            notify: stages,
            shutdown: CancellationToken::new(),
        };
        let (incidents, state, incidents_handle, local) = handle();
        let (notify, _, notify_handle, _) = handle();
        let settings = Settings {
            snapshot_entries: 1,
            part_bytes: 8 << 10,
            every: Duration::from_secs(1),
            ..Settings::default()
        };
        let mut fixture = Self {
            clock,
            env,
            archive: Arc::new(MemoryArchive::new()),
            settings,
            incidents: Replica::default(),
            notify: Replica::default(),
            intake: Uuid::nil(),
            local,
            bodies: BTreeMap::new(),
            stage: Incidents::new(Wakeup::default()),
            key: RoutingKey::from_random([7; 16]),
            publish: Publish { incidents, state, notify },
            handles: (incidents_handle, notify_handle),
        };
        fixture.bootstrap(key_file).await;
        fixture.intake = fixture.open_intake(fixture.env.process).await;
        fixture
    }

    async fn bootstrap(&mut self, key_file: &std::path::Path) {
        let keyring = Keyring::create(key_file, &SystemIds).unwrap();
        let key = keyring.new_user_key(&SystemIds);
        let bootstrap = Bootstrap {
            id_key: IdKey::new([1, 2]),
            console: keyring.seal(&key, "console", &SystemIds).unwrap(),
            user: NewUser {
                email: keyring.seal(&key, "ann@localhost", &SystemIds).unwrap(),
                key,
                name: "ann".into(),
                role: Role::Owner,
                time_zone: "UTC".into(),
                job_title: None,
                description: None,
                color: None,
            },
            routing_key: self.key,
            token_sha256: "0".repeat(64).into(),
        };
        let command = Command {
            id: Uuid::from_u128(9),
            actor: Actor { user: None, token: None },
            accepted_at: self.clock.now(),
            idempotency_key: None,
            operation: Operation::Bootstrap(Box::new(bootstrap)),
        };
        self.decide(vec![Input::Command(Box::new(command))], Vec::new()).await;
        assert_eq!(self.incidents.state.services.len(), 1, "founded");
    }

    pub async fn open_intake(&mut self, process: Uuid) -> Uuid {
        let intake = self.register_intake(process).await;
        self.consume().await;
        intake
    }

    /// Registers an intake. The stage does not see the new intake until it has read the intake index.
    pub async fn register_intake(&mut self, process: Uuid) -> Uuid {
        let intake = SystemIds.uuid(self.clock.now());
        let at = self.clock.now();
        let registered = intake_journal::IntakeRegistration {
            intake,
            process,
            at,
            node: "here".to_owned(),
            is_replay: false,
        };
        let mut body = serde_json::to_vec(&registered).unwrap();
        body.push(b'\n');
        self.append(
            &*Arc::clone(&self.env.intakes),
            &JournalName::intake_index(),
            intake_journal::FORMAT,
            body.into(),
        )
        .await;
        intake
    }

    /// Removes an intake from the state and then drops the intake's cursors. This is what the stage does once it
    /// has read an intake to the end.
    pub async fn drain(&mut self, intake: Uuid) {
        self.decide(vec![Input::IntakeDrained { intake }], Vec::new()).await;
        let dropped = vec![JournalName::intake_events(intake), JournalName::intake_commands(intake)];
        self.commit(Body { cursors: Vec::new(), dropped, facts: Vec::new() }).await;
    }

    pub async fn append(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
        format: u16,
        body: Bytes,
    ) -> Entry {
        let at = self.clock.now();
        let entry = Entry { id: SystemIds.uuid(at), writer: self.env.process, at, format, body };
        let slot = journal.extent(log).await.unwrap().next;
        assert_eq!(journal.append(log, slot, entry.clone()).await.unwrap(), AppendResult::Appended);
        entry
    }

    /// Appends one entry to the intake, with one event for each key.
    pub async fn accept(&mut self, action: &str, keys: &[&str]) {
        let log = JournalName::intake_events(self.intake);
        let seq = self.env.intakes.extent(&log).await.unwrap().next.0;
        let mut batch = Vec::new();
        for (index, key) in (0..).zip(keys) {
            let body = serde_json::json!({
                "routing_key": self.key.as_str(), "event_action": action, "dedup_key": key,
                "payload": {
                    "summary": format!("{key} at {seq}"), "source": "s", "severity": "critical",
                    "custom_details": {"seq": seq, "index": index},
                },
            })
            .to_string();
            let head = Head {
                id: SystemIds.uuid(self.clock.now()),
                at: self.clock.now(),
                len: body.len(),
                dedup_key: None,
                routing_key: None,
                sent_as: None,
                ping: None,
                ..Head::default()
            };
            intake_journal::encode(&head, body.as_bytes(), &mut batch);
            self.bodies.insert(EventAddress { intake: self.intake, seq, index }, body);
        }
        self.append(&*Arc::clone(&self.env.intakes), &log, intake_journal::FORMAT, batch.into()).await;
    }

    /// Runs the incidents stage on all pending input in the intakes.
    pub async fn consume(&mut self) {
        let mut inputs = Vec::new();
        let mut cursors = Vec::new();
        for log in self.stage.sources(&self.incidents.state) {
            let mut cursor = self.incidents.cursors.get(&log).cloned().unwrap_or_default();
            let store = self.env.store(&log);
            let ReadResult::Run { entries, .. } = store.read(&log, cursor.next, 4 << 20).await.unwrap()
            else {
                panic!("{log} was truncated at its cursor")
            };
            if entries.is_empty() {
                continue;
            }
            for entry in entries {
                let items = self.stage.read(&log, cursor.next, &entry).unwrap();
                inputs.extend(items.into_iter().filter_map(|item| item.input));
                cursor = Cursor::at(cursor.next.next(), entry.id);
            }
            cursors.push((log, cursor));
        }
        self.decide(inputs, cursors).await;
    }

    /// Decides these inputs, appends the facts, and publishes the new state.
    pub async fn decide(&mut self, inputs: Vec<Input>, cursors: Vec<(JournalName, Cursor)>) {
        let (facts, _) = Incidents::decide(&self.incidents.state, &inputs, self.clock.now(), Budget::FULL);
        self.commit(Body { cursors, dropped: Vec::new(), facts }).await;
    }

    async fn commit(&mut self, body: Body<<Incidents as Stage>::Fact>) {
        let body = body.encode();
        let log = JournalName::incidents();
        let entry =
            self.append(&*Arc::clone(&self.env.incidents), &log, pd_pipeline::stage::FORMAT, body).await;
        self.incidents.apply(&log, &entry).unwrap();
        self.publish.incidents.send_replace(Arc::new(self.incidents.clone()));
        self.publish.state.send_replace(Arc::clone(&self.incidents.state));
    }

    /// Records that the notify stage has read the whole incidents journal.
    pub async fn notify(&mut self) {
        let cursor = Cursor::at(self.incidents.next, self.incidents.previous);
        let body = Body::<()> {
            cursors: vec![(JournalName::incidents(), cursor)],
            dropped: Vec::new(),
            facts: Vec::new(),
        }
        .encode();
        let log = JournalName::notify();
        let entry = self.append(&*Arc::clone(&self.env.notify), &log, pd_pipeline::stage::FORMAT, body).await;
        self.notify.apply(&log, &entry).unwrap();
        self.publish.notify.send_replace(Arc::new(self.notify.clone()));
    }

    pub fn deps(&self) -> Deps<Incidents, Notify> {
        Deps {
            env: self.env.clone(),
            archive: Arc::clone(&self.archive) as Arc<dyn Archive>,
            incidents: self.handles.0.clone(),
            notify: self.handles.1.clone(),
            settings: self.settings,
        }
    }

    pub fn jobs(&self) -> Vec<Box<dyn Job>> {
        purge::jobs(&self.deps())
    }

    pub fn pacer(&self) -> (Pacer, watch::Receiver<Statuses>) {
        let clock = Arc::clone(&self.env.clock);
        let ids = Arc::clone(&self.env.ids);
        let settings = pacer::Settings { pause: Duration::from_millis(1), ..pacer::Settings::default() };
        Pacer::new(clock, ids, self.env.shutdown.clone(), settings)
    }

    /// Runs every job once, as a process does at startup.
    pub async fn run_jobs(&self) {
        let (pacer, _) = self.pacer();
        for mut job in self.jobs() {
            job.round(&mut pacer.pace(job.name())).await.unwrap();
        }
    }

    /// Asserts that purging has not deleted any data that is still needed. The states of both stages must load
    /// unchanged, the entry before every cursor must exist, and the first and latest event of every alert must be
    /// readable in full.
    pub async fn assert_nothing_missing(&self) {
        let loaded =
            Replica::<Incidents>::load(&*self.env.incidents, &JournalName::incidents()).await.unwrap();
        assert!(loaded.lines().eq(self.incidents.lines()), "the loaded incidents state differs");
        let loaded = Replica::<Notify>::load(&*self.env.notify, &JournalName::notify()).await.unwrap();
        assert!(loaded.lines().eq(self.notify.lines()), "the loaded notify state differs");
        let notify_cursors = self.notify.cursors.iter();
        for (log, cursor) in self.incidents.cursors.iter().chain(notify_cursors) {
            let is_intake_journal = log.as_str().starts_with("door/") && log.as_str() != "door/index";
            let open = self.incidents.state.intakes.keys().any(|intake| {
                *log == JournalName::intake_events(*intake) || *log == JournalName::intake_commands(*intake)
            });
            if is_intake_journal && !open {
                continue;
            }
            let before = self.env.store(log).read(log, Seq(cursor.next.0 - 1), 1).await.unwrap();
            let ReadResult::Run { entries, .. } = before else {
                panic!("{log} lost the entry before its cursor")
            };
            assert_eq!(entries[0].id, cursor.previous, "{log}");
        }
        let raw_events =
            RawEvents::new(Arc::clone(&self.env.intakes), Arc::clone(&self.archive) as Arc<dyn Archive>);
        for alert in self.incidents.state.incidents.values().flat_map(|incident| incident.alerts.iter()) {
            for address in [alert.first, alert.latest] {
                let event = raw_events.event(address).await.unwrap();
                let event = event.unwrap_or_else(|| panic!("the event {address} is missing"));
                assert_eq!(*event.body, *self.bodies[&address]);
            }
        }
    }

    pub async fn first_slot(&self, log: &JournalName) -> u64 {
        self.env.store(log).extent(log).await.unwrap().first.0
    }
}
