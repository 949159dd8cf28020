//! A test fixture that serves a bootstrapped installation through the real router.

mod chat;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::routing::post;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Request, Response, StatusCode};
use pd_api::deps::{Commands, Deps, EventSource, Settings, StateAt, StateReader, SubmitError};
use pd_api::stream::{self, Hub, SubscribeQueue};
use pd_base::clock::{Clock, VirtualClock};
use pd_base::ids::Ids;
use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::{Bootstrap, Command, CommandResult, NewUser, Operation};
use pd_domain::decide::decide;
use pd_domain::decide::input::Input;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{DedupKey, Event, EventAction, EventAddress, EventExcerpt, RawBody, Severity};
use pd_domain::id::{IdKey, IncidentNumber};
use pd_domain::incident::{ClosedIncident, StoredEvent};
use pd_domain::notify;
use pd_domain::state::State;
use pd_domain::user::Role;
use pd_kit::memory::archive::MemoryArchive;
use pd_pipeline::keyring::Keyring;
use pd_store::archive::Archive;
use pd_store::journal;
use pd_wire::status::{Health, Process};
use serde_json::Value;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;
use uuid::Uuid;

use super::stubs::{NoDrills, OneRelay, Titles};

/// 2026-01-01T00:00:00Z.
const START: i64 = 1_767_225_600_000;
pub(super) const TOKEN: &str = "abcdefghijklmnopqrst";
/// SHA-256 of [`TOKEN`].
const TOKEN_SHA256: &str = "dd65eea0329dcb94b17187af9dff28c31a1d78026737a16af75979a1fa4618e5";

/// A clock that moves when it is advanced explicitly. It can optionally also follow the runtime's virtual time.
#[derive(Debug, Default)]
struct TestClock(AtomicI64, Option<VirtualClock>);

impl Clock for TestClock {
    fn now(&self) -> Timestamp {
        let elapsed = self.1.as_ref().map_or(Duration::ZERO, |clock| clock.monotonic());
        Timestamp::from_millis(START + self.0.load(Ordering::Relaxed)).plus(elapsed)
    }
    fn monotonic(&self) -> Duration {
        let elapsed = self.1.as_ref().map_or(Duration::ZERO, |clock| clock.monotonic());
        elapsed + Duration::from_millis(self.0.load(Ordering::Relaxed).unsigned_abs())
    }
    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(clock) = &self.1 {
                clock.sleep(duration).await;
            }
        })
    }
}

#[derive(Debug, Default)]
struct CountingIds(AtomicU64);

impl Ids for CountingIds {
    fn fill(&self, bytes: &mut [u8]) {
        for byte in bytes {
            let n = self.0.fetch_add(1, Ordering::Relaxed);
            // One multiplication alone yields only a few thousand different IDs.
            let mixed = n.wrapping_mul(0x9E37_79B9_7F4A_7C15);
            *byte = ((mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 56) as u8;
        }
    }
}

#[derive(Default)]
struct StoredEvents(Mutex<BTreeMap<EventAddress, StoredEvent>>);

impl EventSource for StoredEvents {
    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, journal::Error>> {
        Box::pin(async move { Ok(self.0.lock().unwrap().get(&address).cloned()) })
    }
}

/// A stub for the incidents stage that executes each command immediately, or rejects it with a configured error.
struct StageStub {
    state: watch::Sender<Arc<State>>,
    clock: Arc<TestClock>,
    ids: Arc<CountingIds>,
    rejection: Mutex<Option<SubmitError>>,
    /// The current state, and the slot that a real journal would have reached.
    state_at: Mutex<StateAt>,
}

impl StateReader for StageStub {
    fn current(&self) -> StateAt {
        self.state_at.lock().unwrap().clone()
    }

    fn wait_for_events(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }
}

impl StageStub {
    fn decide(&self, input: Input) {
        let decision = decide(&self.state.borrow().clone(), &[input], self.clock.now());
        let state = Arc::new(decision.state);
        let mut state_at = self.state_at.lock().unwrap();
        *state_at = StateAt { next_slot: state_at.next_slot + 1, state: Arc::clone(&state) };
        self.state.send_replace(state);
    }

    fn execute(
        &self,
        actor: Actor,
        idempotency_key: Option<Arc<str>>,
        operation: Operation,
    ) -> CommandResult {
        let id = self.ids.uuid(self.clock.now());
        let accepted_at = self.clock.now();
        self.decide(Input::Command(Box::new(Command { id, actor, accepted_at, idempotency_key, operation })));
        self.state.borrow().command_results[&id].clone()
    }
}

impl Commands for StageStub {
    fn submit(
        &self,
        actor: Actor,
        key: Option<Arc<str>>,
        operation: Operation,
    ) -> BoxFuture<'_, Result<CommandResult, SubmitError>> {
        Box::pin(async move {
            if let Some(error) = self.rejection.lock().unwrap().clone() {
                return Err(error);
            }
            Ok(self.execute(actor, key, operation))
        })
    }
}

/// A bootstrapped installation. It has the user `eve`, the token [`TOKEN`], and a service and a policy that are
/// both named `default`.
pub(super) struct Fixture {
    router: Router,
    stage: Arc<StageStub>,
    events: Arc<StoredEvents>,
    pub(super) archive: Arc<MemoryArchive>,
    pub(super) keyring: Arc<Keyring>,
    pub(super) process: watch::Sender<Arc<Process>>,
    seq: AtomicU64,
    /// The queue of stream subscriptions. The hub takes ownership of the queue when it starts.
    subscribe_queue: Mutex<Option<SubscribeQueue>>,
    pub(super) deps: Deps,
    pub(super) shutdown: CancellationToken,
}

pub(super) struct ApiResponse {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) text: String,
}

impl ApiResponse {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    /// Asserts the status and returns the JSON body.
    pub(super) fn expect(&self, status: u16) -> Value {
        assert_eq!(self.status.as_u16(), status, "{}", self.text);
        if self.text.is_empty() { Value::Null } else { self.json() }
    }

    /// Asserts the status and returns the error code and the joined error messages.
    pub(super) fn error(&self, status: u16) -> (u64, String) {
        let body = self.expect(status);
        let messages = body["error"]["errors"].as_array().cloned().unwrap_or_default();
        let messages: Vec<&str> = messages.iter().map(|text| text.as_str().unwrap()).collect();
        (body["error"]["code"].as_u64().unwrap(), messages.join("; "))
    }
}

impl Fixture {
    pub(super) fn new() -> Self {
        Self::with(Settings::default())
    }

    pub(super) fn with(settings: Settings) -> Self {
        Self::build(TestClock::default(), settings)
    }

    /// Creates a fixture that uses the runtime's virtual time and publishes changes to streams.
    pub(super) fn with_streams(settings: Settings) -> Self {
        let clock = VirtualClock::new(Timestamp::from_millis(START));
        let fixture = Self::build(TestClock(AtomicI64::new(0), Some(clock)), settings);
        fixture.start_hub();
        fixture
    }

    /// Starts the hub, which sends changes to streams.
    fn start_hub(&self) {
        let subscribe_queue = self.subscribe_queue.lock().unwrap().take().unwrap();
        tokio::spawn(Hub::new(self.deps.clone(), subscribe_queue).run(self.shutdown.clone()));
    }

    fn build(clock: TestClock, settings: Settings) -> Self {
        let clock = Arc::new(clock);
        let ids = Arc::new(CountingIds::default());
        let keyring = Arc::new(Keyring::new([7; 32]));
        let (state, incidents) = watch::channel(Arc::new(State::default()));
        let stage = Arc::new(StageStub {
            state,
            clock: clock.clone(),
            ids: ids.clone(),
            rejection: Mutex::new(None),
            state_at: Mutex::new(StateAt { next_slot: 0, state: Arc::default() }),
        });
        let (streams, subscribe_queue) = stream::subscribe_queue();
        let events = Arc::new(StoredEvents::default());
        let archive = Arc::new(MemoryArchive::new());
        let (process, process_receiver) = watch::channel(Arc::new(ready_process()));
        let deps = Deps {
            downloads: pd_channels::receivers::Downloads {
                settings: pd_channels::receivers::Settings {
                    allow: Vec::new(),
                    timeout: Duration::from_secs(5),
                },
                proxy: pd_channels::Proxy::default(),
                clock: clock.clone(),
            },
            incidents: incidents.clone(),
            notify: watch::channel(Arc::default()).1,
            state_reader: stage.clone(),
            archive: archive.clone(),
            events: events.clone(),
            sources: Arc::new(NoSources),
            event_routes: Router::new().route("/v2/enqueue", post(echo_key)),
            commands: stage.clone(),
            keyring: keyring.clone(),
            ids: ids.clone(),
            clock,
            settings,
            process: process_receiver,
            peers: watch::channel(Arc::default()).1,
            refresh_peers: Arc::default(),
            drills: Arc::new(NoDrills),
            token_uses: Arc::default(),
            recorder: Arc::new(NoActivity),
            email_relays: Arc::new(OneRelay),
            previews: Arc::new(Titles),
            callbacks: Vec::new(),
            chats: Vec::new(),
            providers: Default::default(),
            metrics: Arc::new(|| "pd_up 1\n# EOF\n".to_owned()),
        };
        let router = pd_api::normalize_paths(pd_app::router(deps.clone(), streams, None));
        let initial = bootstrap(&keyring, &*ids);
        let actor = Actor { user: None, token: None };
        let result = stage.execute(actor, None, Operation::Bootstrap(Box::new(initial)));
        assert!(matches!(result, CommandResult::Done(_)), "{result:?}");
        let subscribe_queue = Mutex::new(Some(subscribe_queue));
        let shutdown = CancellationToken::new();
        let seq = AtomicU64::new(0);
        Self { router, stage, events, archive, keyring, process, seq, subscribe_queue, deps, shutdown }
    }

    pub(super) fn state(&self) -> Arc<State> {
        self.stage.state.borrow().clone()
    }

    /// Executes a command as the first user and asserts that it succeeds.
    pub(super) fn submit(&self, operation: Operation) {
        let user = self.state().users.keys().next().copied();
        let result = self.stage.execute(Actor { user, token: None }, None, operation);
        assert!(matches!(result, CommandResult::Done(_)), "{result:?}");
    }

    pub(super) fn ids(&self) -> Arc<dyn Ids> {
        self.stage.ids.clone()
    }

    /// Rejects all further commands with the given error. Pass `None` to accept them again.
    pub(super) fn reject_commands(&self, error: impl Into<Option<SubmitError>>) {
        *self.stage.rejection.lock().unwrap() = error.into();
    }

    /// Processes a fact from the notify stage.
    pub(super) fn notify(&self, fact: notify::Fact) {
        self.stage.decide(Input::Notify(fact));
    }

    /// Advances the clock.
    pub(super) fn advance(&self, seconds: i64) {
        self.stage.clock.0.fetch_add(seconds * 1000, Ordering::Relaxed);
    }

    /// Processes an event for the service `default`, and stores its complete body.
    pub(super) fn send_event(&self, action: EventAction, key: &str) {
        let seq = self.seq.fetch_add(1, Ordering::Relaxed);
        let address = EventAddress { intake: Uuid::nil(), seq, index: 0 };
        let accepted_at = self.stage.clock.now();
        let body = format!(
            r#"{{"event_action":"trigger","dedup_key":"{key}","client":"probe","links":[{{"href":"https://a","text":""}}],"payload":{{"summary":"{key} is down","source":"host","severity":"critical","custom_details":{{"n":{seq}}}}}}}"#
        );
        self.events
            .0
            .lock()
            .unwrap()
            .insert(address, StoredEvent { address, accepted_at, body: body.as_str().into() });
        let digest = EventExcerpt {
            summary: format!("{key} is down").into(),
            source: "host".into(),
            severity: Severity::Critical,
            component: None,
            group: Some("g".into()),
            class: None,
        };
        self.stage.decide(Input::Event(Event {
            options: None,
            address,
            accepted_at,
            sent_as: None,
            routing_key: routing_key(),
            action,
            dedup_key: DedupKey::new(key),
            digest: (action == EventAction::Trigger).then_some(digest),
            assumptions: None,
            body: RawBody(body.into()),
        }));
    }

    /// Moves a resolved incident to the archive.
    pub(super) async fn archive_incident(&self, number: u64) {
        let number = IncidentNumber::new(number);
        self.copy_to_archive(number).await;
        let revision = self.state().incidents[&number].revision;
        self.stage.decide(Input::Archived { number, revision });
        assert!(!self.state().incidents.contains_key(&number));
    }

    /// Copies an incident to the archive without removing it from the state.
    pub(super) async fn copy_to_archive(&self, number: IncidentNumber) {
        let state = self.state();
        let incident = state.incidents[&number].as_ref().clone();
        let closed = ClosedIncident {
            service_name: state.services[&incident.service].name.clone(),
            users: state.users.values().map(|user| (user.id, user.name.clone())).collect(),
            events: Vec::new(),
            incident,
        };
        self.archive.put(vec![Arc::new(closed)]).await.unwrap();
    }

    /// Sends a request that is authenticated with the bootstrap token.
    pub(super) async fn call(&self, method: &str, path: &str, body: Option<Value>) -> ApiResponse {
        let token = format!("Token token={TOKEN}");
        self.send(method, path, &[("authorization", &token)], body.map(|body| body.to_string())).await
    }

    pub(super) async fn get(&self, path: &str) -> Value {
        self.call("GET", path, None).await.expect(200)
    }

    pub(super) async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Option<String>,
    ) -> ApiResponse {
        let mut request = Request::builder().method(method).uri(path).header("host", "pd.test");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        self.send_request(request.body(Body::from(body.unwrap_or_default())).unwrap()).await
    }

    /// Sends a request with the given token. Returns as soon as the response headers arrive, because a stream's
    /// body may never end.
    pub(super) async fn open_stream(
        &self,
        path: &str,
        token: &str,
        headers: &[(&str, &str)],
    ) -> Response<Body> {
        let mut request = Request::builder().uri(path).header("authorization", format!("Bearer {token}"));
        for (name, value) in [("host", "pd.test")]
            .iter()
            .filter(|_| headers.iter().all(|(name, _)| *name != "host"))
            .chain(headers)
        {
            request = request.header(*name, *value);
        }
        self.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap()
    }

    pub(super) async fn send_request(&self, request: Request<Body>) -> ApiResponse {
        let response = self.router.clone().oneshot(request).await.unwrap();
        let (head, body) = response.into_parts();
        let bytes = to_bytes(body, usize::MAX).await.unwrap();
        ApiResponse {
            status: head.status,
            headers: head.headers,
            text: String::from_utf8(bytes.to_vec()).unwrap(),
        }
    }

    pub(super) async fn first_id(&self, collection: &str) -> String {
        self.get(&format!("/{collection}")).await[collection][0]["id"].as_str().unwrap().to_owned()
    }

    /// Creates an incident through the REST API and returns its ID.
    pub(super) async fn create_incident(&self, title: &str) -> String {
        let service = self.first_id("services").await;
        let body = serde_json::json!({"incident": {"type": "incident", "title": title, "service": {"id": service, "type": "service_reference"}}});
        let created = self.call("POST", "/incidents", Some(body)).await.expect(201);
        created["incident"]["id"].as_str().unwrap().to_owned()
    }
}

/// A stub handler for the event routes. It echoes the request's routing key.
async fn echo_key(headers: HeaderMap) -> (StatusCode, String) {
    (StatusCode::ACCEPTED, format!("came by {}", headers["x-routing-key"].to_str().unwrap()))
}

pub(super) fn routing_key() -> RoutingKey {
    RoutingKey::from_random([1; 16])
}

fn ready_process() -> Process {
    Process {
        health: Health { ready: true, why_not: Vec::new() },
        accepts_events: true,
        has_exited: false,
        node: "a".to_owned(),
        ..Process::default()
    }
}

fn bootstrap(keyring: &Keyring, ids: &dyn Ids) -> Bootstrap {
    let key = keyring.new_user_key(ids);
    let seal = |text: &str| keyring.seal(&key, text, ids).unwrap();
    let email = seal("Eve@example.org");
    let console = seal("console");
    Bootstrap {
        id_key: IdKey::new([1, 2]),
        user: NewUser {
            key,
            name: "eve".into(),
            email,
            role: Role::Owner,
            time_zone: "Europe/Berlin".into(),
            job_title: None,
            description: None,
            color: None,
        },
        console,
        routing_key: routing_key(),
        token_sha256: TOKEN_SHA256.into(),
    }
}

/// A no-op stub. Alert sources are covered by the tests that run the real binary.
struct NoSources;

impl pd_api::deps::AlertSources for NoSources {
    fn ingest_records_since(
        &self,
        _: Timestamp,
        _: Option<&str>,
    ) -> Vec<pd_wire::rest::integration::Arrival> {
        Vec::new()
    }

    fn ingest_records(&self, _: u64) -> Vec<pd_wire::rest::integration::Arrival> {
        Vec::new()
    }

    fn accept_email<'a>(
        &'a self,
        _: &'a [u8],
        _: Option<String>,
        _: &'a [String],
        _: &'a dyn pd_api::inbound::email::Replies,
    ) -> BoxFuture<'a, Result<(), pd_pipeline::ingest::RejectReason>> {
        Box::pin(async move { Ok(()) })
    }
}

struct NoActivity;

impl pd_api::deps::ActivityRecorder for NoActivity {
    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {})
    }
}
