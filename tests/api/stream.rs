//! Tests `GET /stream`: the content and timing of events, resuming after a reconnect, and disconnects.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use axum::body::Body;
use http::{Response, StatusCode};
use http_body_util::BodyExt as _;
use pd_api::deps::Settings;
use pd_base::clock::{Clock as _, VirtualClock};
use pd_base::time::Timestamp;
use pd_client::stream::decode::{Decoder, RawEvent};
use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::fixture::{Fixture, TOKEN};

/// Timeout, in the runtime's virtual time, for an event that should arrive immediately.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

struct StreamReader {
    body: Body,
    decoder: Decoder,
    pending: VecDeque<RawEvent>,
}

impl StreamReader {
    async fn open(fixture: &Fixture, resume: Option<&str>) -> Self {
        let headers: Vec<_> = resume.iter().map(|id| ("last-event-id", *id)).collect();
        Self::from_response(fixture.open_stream("/stream", TOKEN, &headers).await)
    }

    fn from_response(response: Response<Body>) -> Self {
        assert_eq!(response.status(), StatusCode::OK);
        assert_eq!(response.headers()["content-type"], "text/event-stream; charset=utf-8");
        Self { body: response.into_body(), decoder: Decoder::default(), pending: VecDeque::new() }
    }

    /// Returns the next event, or `None` if the stream has ended.
    async fn next(&mut self) -> Option<RawEvent> {
        loop {
            if let Some(event) = self.pending.pop_front() {
                return Some(event);
            }
            let frame = tokio::time::timeout(READ_TIMEOUT, self.body.frame())
                .await
                .expect("something is sent in time")?;
            let bytes = frame.unwrap().into_data().unwrap();
            assert!(!bytes.is_empty());
            self.decoder.push(&bytes, &mut self.pending).unwrap();
        }
    }

    /// Reads all events up to and including the next one with the given name.
    async fn read_until(&mut self, name: &str) -> Vec<RawEvent> {
        let mut events = Vec::new();
        loop {
            let event = self.next().await.unwrap_or_else(|| panic!("no {name}: {:?}", names(&events)));
            let is_last = event.name == name;
            events.push(event);
            if is_last {
                return events;
            }
        }
    }

    /// Reads one batch, which ends at the next event that has an ID. Returns the batch's incident and log entry
    /// events.
    async fn read_batch(&mut self) -> Vec<RawEvent> {
        let mut events = Vec::new();
        loop {
            let event = self.next().await.expect("a batch");
            let is_last = event.id.is_some();
            if matches!(event.name.as_str(), "incident" | "log_entry" | "incident_gone") {
                events.push(event);
            }
            if is_last {
                return events;
            }
        }
    }

    /// Reads the stream to its end and returns the number of events read.
    async fn count_rest(mut self) -> usize {
        let mut count = 0;
        while self.next().await.is_some() {
            count += 1;
        }
        count
    }
}

fn names(events: &[RawEvent]) -> Vec<&str> {
    events.iter().map(|event| event.name.as_str()).collect()
}

fn data(event: &RawEvent) -> Value {
    serde_json::from_str(&event.data).unwrap()
}

/// Returns the data of the only event with the given name.
fn data_of(events: &[RawEvent], name: &str) -> Value {
    let found: Vec<_> = events.iter().filter(|event| event.name == name).collect();
    assert_eq!(found.len(), 1, "{name}: {:?}", names(events));
    data(found[0])
}

fn last_id(events: &[RawEvent]) -> String {
    events.last().unwrap().id.clone().unwrap()
}

#[tokio::test(start_paused = true)]
async fn initial_sync_matches_rest_responses() {
    let fixture = Fixture::with_streams(Settings::default());
    let open = fixture.create_incident("a").await;
    fixture.send_event(EventAction::Trigger, "k");
    fixture.send_event(EventAction::Trigger, "gone");
    fixture.send_event(EventAction::Resolve, "gone");
    let events = StreamReader::open(&fixture, None).await.read_until("synced").await;

    let hello = data_of(&events, "hello");
    assert_eq!(
        (&hello["resumed"], &hello["may_act"], &hello["node"]),
        (&json!(false), &json!(true), &json!("a"))
    );
    assert_eq!(hello["user"], fixture.get("/users/me").await["user"]);
    assert_eq!(data_of(&events, "services")["services"], fixture.get("/services").await["services"]);
    assert_eq!(data_of(&events, "oncalls")["oncalls"], fixture.get("/oncalls").await["oncalls"]);
    assert_eq!(
        data_of(&events, "status")["status"]["incidents"],
        fixture.get("/status").await["status"]["incidents"]
    );
    // The traffic series always has 60 entries, even though this process has been running for less than an hour.
    assert_eq!(data_of(&events, "traffic")["events"].as_array().unwrap().len(), 60);

    let streamed: BTreeMap<String, Value> = events
        .iter()
        .filter(|event| event.name == "incident")
        .map(|event| (data(event)["incident"]["id"].as_str().unwrap().to_owned(), data(event)))
        .collect();
    // The resolved incident is not sent.
    assert_eq!(streamed.len(), 2);
    for (id, incident) in &streamed {
        assert_eq!(*incident, fixture.get(&format!("/incidents/{id}")).await);
    }
    assert!(streamed.contains_key(&open));
    let entries: Vec<Value> = events
        .iter()
        .filter(|event| event.name == "log_entry")
        .map(|event| data(event)["log_entry"].clone())
        .collect();
    let mut listed = fixture.get("/log_entries?limit=100").await["log_entries"].as_array().unwrap().clone();
    listed.reverse();
    assert_eq!(entries, listed);
    // Only the last event has an ID, because a client that resumes from an ID is assumed to have received
    // everything before it.
    assert_eq!(events.iter().filter(|event| event.id.is_some()).count(), 1);
    assert!(last_id(&events).starts_with("0-"));
}

#[tokio::test(start_paused = true)]
async fn incident_changes_are_streamed_with_their_log_entries() {
    let fixture = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&fixture, None).await;
    let first = last_id(&reader.read_until("synced").await);
    let id = fixture.create_incident("a").await;
    let batch = reader.read_batch().await;
    assert_eq!(data(&batch[0]), fixture.get(&format!("/incidents/{id}")).await);
    let path = format!("/incidents/{id}/log_entries");
    let entries = fixture.get(&path).await["log_entries"].as_array().unwrap().len();
    assert_eq!(names(&batch)[1..], vec!["log_entry"; entries]);
    assert_ne!(last_id(&batch), first);
    assert_eq!(batch.iter().filter(|event| event.id.is_some()).count(), 1);
    let entry = data(&batch[1]);
    let entry_id = entry["log_entry"]["id"].as_str().unwrap();
    assert_eq!(entry, fixture.get(&format!("/log_entries/{entry_id}")).await);

    // Adding a note changes only the incident's timeline and its last-modified time.
    let note = json!({"note": {"content": "looking"}});
    fixture.call("POST", &format!("/incidents/{id}/notes"), Some(note)).await.expect(200);
    let batch = reader.read_batch().await;
    assert_eq!(names(&batch), ["incident", "log_entry"]);
    assert_eq!(data(&batch[1])["log_entry"]["note"], "looking");

    let body = json!({"incident": {"type": "incident", "status": "resolved"}});
    fixture.call("PUT", &format!("/incidents/{id}"), Some(body)).await.expect(200);
    reader.read_batch().await;
    fixture.archive_incident(1).await;
    let batch = reader.read_batch().await;
    assert_eq!(names(&batch), ["incident_gone"]);
    assert_eq!(data(&batch[0]), json!({"id": id, "incident_number": 1}));
}

#[tokio::test(start_paused = true)]
async fn changes_to_services_oncalls_and_traffic_are_streamed() {
    let fixture = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&fixture, None).await;
    reader.read_until("synced").await;
    for _ in 0..3 {
        fixture.send_event(EventAction::Trigger, "k");
    }
    let events = reader.read_until("traffic").await;
    let traffic = data(events.last().unwrap());
    assert_eq!(traffic["events"].as_array().unwrap()[59], 3);
    let services = match events.iter().find(|event| event.name == "services") {
        Some(event) => data(event),
        None => data(reader.read_until("services").await.last().unwrap()),
    };
    assert_eq!(services["services"][0]["status"], "critical");
    assert_eq!(services["services"], fixture.get("/services").await["services"]);

    let user = json!({"user": {"type": "user", "name": "ann", "email": "ann@example.org"}});
    let ann = fixture.call("POST", "/users", Some(user)).await.expect(201)["user"]["id"].clone();
    let policy = fixture.first_id("escalation_policies").await;
    let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": [
        {"escalation_delay_in_minutes": 5, "targets": [{"id": ann, "type": "user_reference"}]}]}});
    fixture.call("PUT", &format!("/escalation_policies/{policy}"), Some(change)).await.expect(200);
    let oncalls = data(reader.read_until("oncalls").await.last().unwrap());
    assert_eq!(oncalls["oncalls"][0]["user"]["summary"], "ann");
    assert_eq!(oncalls["oncalls"], fixture.get("/oncalls").await["oncalls"]);
}

/// Triggers an alert, resolves an alert or adds a note, chosen at random.
async fn random_action(fixture: &Fixture, rng_state: &mut u64) {
    *rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    let key = format!("k{}", (*rng_state >> 40) % 5);
    match (*rng_state >> 33) % 4 {
        0 | 1 => fixture.send_event(EventAction::Trigger, &key),
        2 => fixture.send_event(EventAction::Resolve, &key),
        _ => {
            let listed = fixture.get("/incidents?limit=1&sort_by=incident_number:desc").await;
            if let Some(id) = listed["incidents"][0]["id"].as_str() {
                let note = json!({"note": {"content": format!("{rng_state}")}});
                fixture.call("POST", &format!("/incidents/{id}/notes"), Some(note)).await.expect(200);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn reconnecting_never_loses_or_duplicates_changes() {
    for seed in 0..20 {
        let fixture = Fixture::with_streams(Settings::default());
        let mut rng_state = seed;
        let mut incidents: BTreeMap<String, Value> = BTreeMap::new();
        let mut entries: BTreeMap<String, Value> = BTreeMap::new();
        let mut reader = StreamReader::open(&fixture, None).await;
        let mut resume = last_id(&reader.read_until("synced").await);
        for round in 0..12 {
            for _ in 0..=(rng_state >> 50) % 4 {
                random_action(&fixture, &mut rng_state).await;
            }
            // Read all, some or none of the events before dropping the connection.
            let read = (rng_state >> 45) % 12;
            for _ in 0..read {
                let Ok(event) = tokio::time::timeout(Duration::from_millis(500), reader.next()).await else {
                    break;
                };
                let event = event.unwrap();
                record(&event, &mut incidents, &mut entries);
                resume = event.id.unwrap_or(resume);
            }
            drop(reader);
            if round % 3 == 0 {
                random_action(&fixture, &mut rng_state).await;
            }
            reader = StreamReader::open(&fixture, Some(&resume)).await;
            let mut missed = BTreeSet::new();
            for event in reader.read_until("synced").await {
                if event.name == "hello" {
                    assert_eq!(data(&event)["resumed"], true, "seed {seed}");
                }
                // The replayed changes contain no duplicates.
                if matches!(event.name.as_str(), "incident" | "log_entry") {
                    let id = data(&event)[&event.name]["id"].as_str().unwrap().to_owned();
                    assert!(missed.insert(id), "seed {seed}: a change was replayed twice");
                }
                record(&event, &mut incidents, &mut entries);
                resume = event.id.unwrap_or(resume);
            }
        }
        for incident in fixture.get("/incidents?limit=100").await["incidents"].as_array().unwrap() {
            assert_eq!(incidents[incident["id"].as_str().unwrap()], *incident, "seed {seed}");
        }
        let mut listed = BTreeMap::new();
        for entry in fixture.get("/log_entries?limit=100").await["log_entries"].as_array().unwrap() {
            listed.insert(entry["id"].as_str().unwrap().to_owned(), entry.clone());
        }
        assert_eq!(entries, listed, "seed {seed}");
    }
}

fn record(event: &RawEvent, incidents: &mut BTreeMap<String, Value>, entries: &mut BTreeMap<String, Value>) {
    let known = match event.name.as_str() {
        "incident" => incidents,
        "log_entry" => entries,
        _ => return,
    };
    let object = data(event)[&event.name].clone();
    known.insert(object["id"].as_str().unwrap().to_owned(), object);
}

#[tokio::test(start_paused = true)]
async fn resuming_from_latest_id_replays_nothing() {
    let fixture = Fixture::with_streams(Settings::default());
    fixture.create_incident("a").await;
    let resume = last_id(&StreamReader::open(&fixture, None).await.read_until("synced").await);
    let events = StreamReader::open(&fixture, Some(&resume)).await.read_until("synced").await;
    assert_eq!(data_of(&events, "hello")["resumed"], true);
    assert!(
        !names(&events).iter().any(|name| matches!(*name, "incident" | "log_entry")),
        "{:?}",
        names(&events)
    );
    assert_eq!(last_id(&events), resume);
}

#[tokio::test(start_paused = true)]
async fn unknown_last_event_id_triggers_full_sync() {
    let fixture = Fixture::with_streams(Settings::default());
    fixture.create_incident("a").await;
    // In order, these IDs are too old, too new, from another epoch, malformed, and empty.
    for id in ["0-0", "0-999", "1-2", "nonsense", ""] {
        let events = StreamReader::open(&fixture, Some(id)).await.read_until("synced").await;
        assert_eq!(data_of(&events, "hello")["resumed"], false, "{id}");
        assert_eq!(data_of(&events, "incident")["incident"]["title"], "a", "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_slow_reader_is_disconnected() {
    let fixture = Fixture::with_streams(Settings::default());
    let mut slow = StreamReader::open(&fixture, None).await;
    let mut quick = StreamReader::open(&fixture, None).await;
    let resume = last_id(&slow.read_until("synced").await);
    quick.read_until("synced").await;
    let id = fixture.create_incident("a").await;
    // Each note is streamed together with its incident, so each one produces several kilobytes of events. The slow
    // client does not read any of them.
    for n in 0..1_500 {
        let note = json!({"note": {"content": format!("{n} {}", "x".repeat(4_000))}});
        if n % 400 == 399 {
            // Timelines have a size limit, so open another incident from time to time.
            fixture.send_event(EventAction::Trigger, &format!("k{n}"));
        }
        let posted = fixture.call("POST", &format!("/incidents/{id}/notes"), Some(note)).await;
        if posted.status != StatusCode::OK {
            break;
        }
        quick.read_batch().await;
    }
    for n in 0..2_000 {
        fixture.send_event(EventAction::Trigger, &format!("s{n}"));
        quick.read_batch().await;
        if n > 0 && n % 100 == 0 && has_ended(&mut slow).await {
            break;
        }
    }
    assert!(has_ended(&mut slow).await);
    // The slow client can resume from its last ID.
    let events = StreamReader::open(&fixture, Some(&resume)).await.read_until("synced").await;
    assert_eq!(data_of(&events, "hello")["resumed"], true);
    let open = fixture.get("/status").await["status"]["incidents"]["triggered"].as_u64().unwrap();
    assert_eq!(names(&events).iter().filter(|name| **name == "incident").count() as u64, open);
}

/// Returns whether the next read reaches the end of the stream.
async fn has_ended(reader: &mut StreamReader) -> bool {
    matches!(tokio::time::timeout(Duration::from_millis(1), reader.body.frame()).await, Ok(None))
}

#[tokio::test(start_paused = true)]
async fn idle_stream_sends_status_every_five_seconds() {
    let fixture = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&fixture, None).await;
    reader.read_until("synced").await;
    let clock = VirtualClock::new(Timestamp::EPOCH);
    for _ in 0..6 {
        assert_eq!(reader.next().await.unwrap().name, "status");
    }
    let elapsed = clock.monotonic().as_secs();
    assert!((25..=31).contains(&elapsed), "{elapsed}");
}

#[tokio::test(start_paused = true)]
async fn stream_is_open_only_while_token_is_valid() {
    let fixture = Fixture::with_streams(Settings::default());
    assert_eq!(fixture.open_stream("/stream", "nobody's", &[]).await.status(), StatusCode::UNAUTHORIZED);
    let token = json!({"token": {"type": "token", "label": "wall", "scope": "read"}});
    let created = fixture.call("POST", "/tokens", Some(token)).await.expect(201);
    let id = created["token"]["id"].as_str().unwrap();
    let secret = created["token"]["token"].as_str().unwrap();
    let mut reader = StreamReader::from_response(fixture.open_stream("/stream", secret, &[]).await);
    let hello = data_of(&reader.read_until("synced").await, "hello");
    assert_eq!(hello["may_act"], false);
    fixture.call("DELETE", &format!("/tokens/{id}"), None).await.expect(204);
    assert!(reader.count_rest().await < 5);
}

#[tokio::test(start_paused = true)]
async fn connections_beyond_the_limit_are_rejected() {
    let fixture = Fixture::with_streams(Settings {
        streams_max: 2,
        requests_per_minute: Some(6),
        ..Settings::default()
    });
    let first = StreamReader::open(&fixture, None).await;
    let mut second = StreamReader::open(&fixture, None).await;
    let rejected = fixture.open_stream("/stream", TOKEN, &[]).await;
    assert_eq!(rejected.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(rejected.headers()["retry-after"], "15");
    let body = rejected.into_body().collect().await.unwrap().to_bytes();
    assert!(String::from_utf8_lossy(&body).contains("stream connection limit (2) reached"));
    drop(first);
    second.read_until("synced").await;
    // For rate limiting, a connection counts as one request, however long it lasts.
    let third = fixture.open_stream("/stream", TOKEN, &[]).await;
    assert_eq!(
        (third.status(), &third.headers()["ratelimit-remaining"]),
        (StatusCode::OK, &"2".parse().unwrap())
    );
}

#[tokio::test(start_paused = true)]
async fn shutdown_closes_all_streams() {
    let fixture = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&fixture, None).await;
    reader.read_until("synced").await;
    let unread = StreamReader::open(&fixture, None).await;
    fixture.shutdown.cancel();
    assert_eq!((reader.count_rest().await, unread.count_rest().await), (0, 0));
    assert_eq!(fixture.open_stream("/stream", TOKEN, &[]).await.status(), StatusCode::SERVICE_UNAVAILABLE);
}

#[tokio::test(start_paused = true)]
async fn links_in_stream_use_the_host_that_the_client_requested() {
    let fixture = Fixture::with_streams(Settings::default());
    let mut readers = Vec::new();
    for host in ["a.example", "b.example", "a.example"] {
        readers.push((
            host,
            StreamReader::from_response(fixture.open_stream("/stream", TOKEN, &[("host", host)]).await),
        ));
    }
    for (_, reader) in &mut readers {
        reader.read_until("synced").await;
    }
    fixture.send_event(EventAction::Trigger, "k");
    for (host, reader) in &mut readers {
        for event in reader.read_batch().await {
            let url = data(&event)[&event.name]["self"].as_str().unwrap().to_owned();
            assert!(url.starts_with(&format!("http://{host}/")), "{url}");
        }
    }
}
