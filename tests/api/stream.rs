//! `GET /stream`: what is sent when, also after a reconnect, and when the stream ends.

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

/// How long something immediate may take, in the runtime's virtual time.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

struct StreamReader {
    body: Body,
    decoder: Decoder,
    pending: VecDeque<RawEvent>,
}

impl StreamReader {
    async fn open(world: &Fixture, resume: Option<&str>) -> Self {
        let headers: Vec<_> = resume.iter().map(|id| ("last-event-id", *id)).collect();
        Self::from_response(world.open_stream("/stream", TOKEN, &headers).await)
    }

    fn from_response(response: Response<Body>) -> Self {
        assert_eq!(response.status(), StatusCode::OK);
        assert_eq!(response.headers()["content-type"], "text/event-stream; charset=utf-8");
        Self { body: response.into_body(), decoder: Decoder::default(), pending: VecDeque::new() }
    }

    /// The next event; `None` when the stream has ended.
    async fn next(&mut self) -> Option<RawEvent> {
        loop {
            if let Some(sent) = self.pending.pop_front() {
                return Some(sent);
            }
            let frame = tokio::time::timeout(READ_TIMEOUT, self.body.frame())
                .await
                .expect("something is sent in time")?;
            let bytes = frame.unwrap().into_data().unwrap();
            assert!(!bytes.is_empty());
            self.decoder.push(&bytes, &mut self.pending).unwrap();
        }
    }

    /// All events up to and including the next one with this name.
    async fn read_until(&mut self, name: &str) -> Vec<RawEvent> {
        let mut all = Vec::new();
        loop {
            let sent = self.next().await.unwrap_or_else(|| panic!("no {name}: {:?}", names(&all)));
            let last = sent.name == name;
            all.push(sent);
            if last {
                return all;
            }
        }
    }

    /// All events up to the next one with an id; they describe changes of incidents.
    async fn read_batch(&mut self) -> Vec<RawEvent> {
        let mut all = Vec::new();
        loop {
            let sent = self.next().await.expect("a batch");
            let last = sent.id.is_some();
            if matches!(sent.name.as_str(), "incident" | "log_entry" | "incident_gone") {
                all.push(sent);
            }
            if last {
                return all;
            }
        }
    }

    /// Number of events until the stream ends.
    async fn count_rest(mut self) -> usize {
        let mut count = 0;
        while self.next().await.is_some() {
            count += 1;
        }
        count
    }
}

fn names(sent: &[RawEvent]) -> Vec<&str> {
    sent.iter().map(|sent| sent.name.as_str()).collect()
}

fn data(sent: &RawEvent) -> Value {
    serde_json::from_str(&sent.data).unwrap()
}

/// The data of the event with this name.
fn data_of(all: &[RawEvent], name: &str) -> Value {
    let found: Vec<_> = all.iter().filter(|sent| sent.name == name).collect();
    assert_eq!(found.len(), 1, "{name}: {:?}", names(all));
    data(found[0])
}

fn last_id(all: &[RawEvent]) -> String {
    all.last().unwrap().id.clone().unwrap()
}

#[tokio::test(start_paused = true)]
async fn who_comes_anew_is_shown_everything_as_rest_shows_it() {
    let world = Fixture::with_streams(Settings::default());
    let open = world.create_incident("a").await;
    world.send_event(EventAction::Trigger, "k");
    world.send_event(EventAction::Trigger, "gone");
    world.send_event(EventAction::Resolve, "gone");
    let all = StreamReader::open(&world, None).await.read_until("synced").await;

    let hello = data_of(&all, "hello");
    assert_eq!(
        (&hello["resumed"], &hello["may_act"], &hello["node"]),
        (&json!(false), &json!(true), &json!("a"))
    );
    assert_eq!(hello["user"], world.get("/users/me").await["user"]);
    assert_eq!(data_of(&all, "services")["services"], world.get("/services").await["services"]);
    assert_eq!(data_of(&all, "oncalls")["oncalls"], world.get("/oncalls").await["oncalls"]);
    assert_eq!(
        data_of(&all, "status")["status"]["incidents"],
        world.get("/status").await["status"]["incidents"]
    );
    // Events from before the start of this process are not counted.
    assert_eq!(data_of(&all, "traffic")["events"].as_array().unwrap().len(), 60);

    let told: BTreeMap<String, Value> = all
        .iter()
        .filter(|sent| sent.name == "incident")
        .map(|sent| (data(sent)["incident"]["id"].as_str().unwrap().to_owned(), data(sent)))
        .collect();
    // The resolved incident is not sent.
    assert_eq!(told.len(), 2);
    for (id, incident) in &told {
        assert_eq!(*incident, world.get(&format!("/incidents/{id}")).await);
    }
    assert!(told.contains_key(&open));
    let entries: Vec<Value> = all
        .iter()
        .filter(|sent| sent.name == "log_entry")
        .map(|sent| data(sent)["log_entry"].clone())
        .collect();
    let mut listed = world.get("/log_entries?limit=100").await["log_entries"].as_array().unwrap().clone();
    listed.reverse();
    assert_eq!(entries, listed);
    // Only the last event has an id, since an id means that everything before it was sent.
    assert_eq!(all.iter().filter(|sent| sent.id.is_some()).count(), 1);
    assert!(last_id(&all).starts_with("0-"));
}

#[tokio::test(start_paused = true)]
async fn a_change_is_told_at_once_with_what_happened() {
    let world = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&world, None).await;
    let first = last_id(&reader.read_until("synced").await);
    let id = world.create_incident("a").await;
    let batch = reader.read_batch().await;
    assert_eq!(data(&batch[0]), world.get(&format!("/incidents/{id}")).await);
    let path = format!("/incidents/{id}/log_entries");
    let entries = world.get(&path).await["log_entries"].as_array().unwrap().len();
    assert_eq!(names(&batch)[1..], vec!["log_entry"; entries]);
    assert_ne!(last_id(&batch), first);
    assert_eq!(batch.iter().filter(|sent| sent.id.is_some()).count(), 1);
    let entry = data(&batch[1]);
    let entry_id = entry["log_entry"]["id"].as_str().unwrap();
    assert_eq!(entry, world.get(&format!("/log_entries/{entry_id}")).await);

    // A note changes only the timeline and the time of the last change.
    let note = json!({"note": {"content": "looking"}});
    world.call("POST", &format!("/incidents/{id}/notes"), Some(note)).await.expect(200);
    let batch = reader.read_batch().await;
    assert_eq!(names(&batch), ["incident", "log_entry"]);
    assert_eq!(data(&batch[1])["log_entry"]["note"], "looking");

    let body = json!({"incident": {"type": "incident", "status": "resolved"}});
    world.call("PUT", &format!("/incidents/{id}"), Some(body)).await.expect(200);
    reader.read_batch().await;
    world.archive_incident(1).await;
    let batch = reader.read_batch().await;
    assert_eq!(names(&batch), ["incident_gone"]);
    assert_eq!(data(&batch[0]), json!({"id": id, "incident_number": 1}));
}

#[tokio::test(start_paused = true)]
async fn services_duties_and_traffic_follow() {
    let world = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&world, None).await;
    reader.read_until("synced").await;
    for _ in 0..3 {
        world.send_event(EventAction::Trigger, "k");
    }
    let all = reader.read_until("traffic").await;
    let traffic = data(all.last().unwrap());
    assert_eq!(traffic["events"].as_array().unwrap()[59], 3);
    let services = match all.iter().find(|sent| sent.name == "services") {
        Some(sent) => data(sent),
        None => data(reader.read_until("services").await.last().unwrap()),
    };
    assert_eq!(services["services"][0]["status"], "critical");
    assert_eq!(services["services"], world.get("/services").await["services"]);

    let user = json!({"user": {"type": "user", "name": "ann", "email": "ann@example.org"}});
    let ann = world.call("POST", "/users", Some(user)).await.expect(201)["user"]["id"].clone();
    let policy = world.first_id("escalation_policies").await;
    let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": [
        {"escalation_delay_in_minutes": 5, "targets": [{"id": ann, "type": "user_reference"}]}]}});
    world.call("PUT", &format!("/escalation_policies/{policy}"), Some(change)).await.expect(200);
    let oncalls = data(reader.read_until("oncalls").await.last().unwrap());
    assert_eq!(oncalls["oncalls"][0]["user"]["summary"], "ann");
    assert_eq!(oncalls["oncalls"], world.get("/oncalls").await["oncalls"]);
}

/// A random action on the incidents.
async fn random_action(world: &Fixture, dice: &mut u64) {
    *dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    let key = format!("k{}", (*dice >> 40) % 5);
    match (*dice >> 33) % 4 {
        0 | 1 => world.send_event(EventAction::Trigger, &key),
        2 => world.send_event(EventAction::Resolve, &key),
        _ => {
            let listed = world.get("/incidents?limit=1&sort_by=incident_number:desc").await;
            if let Some(id) = listed["incidents"][0]["id"].as_str() {
                let note = json!({"note": {"content": format!("{dice}")}});
                world.call("POST", &format!("/incidents/{id}/notes"), Some(note)).await.expect(200);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_lost_or_doubled_however_often_the_connection_breaks() {
    for seed in 0..20 {
        let world = Fixture::with_streams(Settings::default());
        let mut dice = seed;
        let mut incidents: BTreeMap<String, Value> = BTreeMap::new();
        let mut entries: BTreeMap<String, Value> = BTreeMap::new();
        let mut reader = StreamReader::open(&world, None).await;
        let mut resume = last_id(&reader.read_until("synced").await);
        for round in 0..12 {
            for _ in 0..=(dice >> 50) % 4 {
                random_action(&world, &mut dice).await;
            }
            // Before the connection breaks, all, some or none of the events are read.
            let read = (dice >> 45) % 12;
            for _ in 0..read {
                let Ok(sent) = tokio::time::timeout(Duration::from_millis(500), reader.next()).await else {
                    break;
                };
                let sent = sent.unwrap();
                record(&sent, &mut incidents, &mut entries);
                resume = sent.id.unwrap_or(resume);
            }
            drop(reader);
            if round % 3 == 0 {
                random_action(&world, &mut dice).await;
            }
            reader = StreamReader::open(&world, Some(&resume)).await;
            let mut missed = BTreeSet::new();
            for sent in reader.read_until("synced").await {
                if sent.name == "hello" {
                    assert_eq!(data(&sent)["resumed"], true, "seed {seed}");
                }
                // Among the missed changes there are no duplicates.
                if matches!(sent.name.as_str(), "incident" | "log_entry") {
                    let id = data(&sent)[&sent.name]["id"].as_str().unwrap().to_owned();
                    assert!(missed.insert(id), "seed {seed}: twice");
                }
                record(&sent, &mut incidents, &mut entries);
                resume = sent.id.unwrap_or(resume);
            }
        }
        for incident in world.get("/incidents?limit=100").await["incidents"].as_array().unwrap() {
            assert_eq!(incidents[incident["id"].as_str().unwrap()], *incident, "seed {seed}");
        }
        let mut listed = BTreeMap::new();
        for entry in world.get("/log_entries?limit=100").await["log_entries"].as_array().unwrap() {
            listed.insert(entry["id"].as_str().unwrap().to_owned(), entry.clone());
        }
        assert_eq!(entries, listed, "seed {seed}");
    }
}

fn record(sent: &RawEvent, incidents: &mut BTreeMap<String, Value>, entries: &mut BTreeMap<String, Value>) {
    let known = match sent.name.as_str() {
        "incident" => incidents,
        "log_entry" => entries,
        _ => return,
    };
    let thing = data(sent)[&sent.name].clone();
    known.insert(thing["id"].as_str().unwrap().to_owned(), thing);
}

#[tokio::test(start_paused = true)]
async fn who_has_read_everything_is_told_nothing_twice() {
    let world = Fixture::with_streams(Settings::default());
    world.create_incident("a").await;
    let resume = last_id(&StreamReader::open(&world, None).await.read_until("synced").await);
    let all = StreamReader::open(&world, Some(&resume)).await.read_until("synced").await;
    assert_eq!(data_of(&all, "hello")["resumed"], true);
    assert!(!names(&all).iter().any(|name| matches!(*name, "incident" | "log_entry")), "{:?}", names(&all));
    assert_eq!(last_id(&all), resume);
}

#[tokio::test(start_paused = true)]
async fn an_id_that_means_nothing_here_begins_anew() {
    let world = Fixture::with_streams(Settings::default());
    world.create_incident("a").await;
    // Before and after what this process knows, of another epoch, and invalid.
    for id in ["0-0", "0-999", "1-2", "nonsense", ""] {
        let all = StreamReader::open(&world, Some(id)).await.read_until("synced").await;
        assert_eq!(data_of(&all, "hello")["resumed"], false, "{id}");
        assert_eq!(data_of(&all, "incident")["incident"]["title"], "a", "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_is_ended_and_others_are_not() {
    let world = Fixture::with_streams(Settings::default());
    let (mut slow, mut quick) =
        (StreamReader::open(&world, None).await, StreamReader::open(&world, None).await);
    let resume = last_id(&slow.read_until("synced").await);
    quick.read_until("synced").await;
    let id = world.create_incident("a").await;
    // Each note is sent together with the incident, which has some kilobytes; the slow client reads nothing.
    for n in 0..1_500 {
        let note = json!({"note": {"content": format!("{n} {}", "x".repeat(4_000))}});
        if n % 400 == 399 {
            // Timelines have a limit, so the next notes go to a new incident.
            world.send_event(EventAction::Trigger, &format!("k{n}"));
        }
        let posted = world.call("POST", &format!("/incidents/{id}/notes"), Some(note)).await;
        if posted.status != StatusCode::OK {
            break;
        }
        quick.read_batch().await;
    }
    for n in 0..2_000 {
        world.send_event(EventAction::Trigger, &format!("s{n}"));
        quick.read_batch().await;
        if n > 0 && n % 100 == 0 && has_ended(&mut slow).await {
            break;
        }
    }
    assert!(has_ended(&mut slow).await);
    // The client resumes with its last id.
    let all = StreamReader::open(&world, Some(&resume)).await.read_until("synced").await;
    assert_eq!(data_of(&all, "hello")["resumed"], true);
    let open = world.get("/status").await["status"]["incidents"]["triggered"].as_u64().unwrap();
    assert_eq!(names(&all).iter().filter(|name| **name == "incident").count() as u64, open);
}

/// Whether the stream ends next.
async fn has_ended(reader: &mut StreamReader) -> bool {
    matches!(tokio::time::timeout(Duration::from_millis(1), reader.body.frame()).await, Ok(None))
}

#[tokio::test(start_paused = true)]
async fn something_is_sent_although_there_is_nothing_to_say() {
    let world = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&world, None).await;
    reader.read_until("synced").await;
    // The status is sent every five seconds, and nothing else.
    let clock = VirtualClock::new(Timestamp::EPOCH);
    for _ in 0..6 {
        assert_eq!(reader.next().await.unwrap().name, "status");
    }
    let passed = clock.monotonic().as_secs();
    assert!((25..=31).contains(&passed), "{passed}");
}

#[tokio::test(start_paused = true)]
async fn it_needs_a_token_that_may_read_for_as_long_as_it_lasts() {
    let world = Fixture::with_streams(Settings::default());
    assert_eq!(world.open_stream("/stream", "nobody's", &[]).await.status(), StatusCode::UNAUTHORIZED);
    let token = json!({"token": {"type": "token", "label": "wall", "scope": "read"}});
    let made = world.call("POST", "/tokens", Some(token)).await.expect(201);
    let (id, secret) = (made["token"]["id"].as_str().unwrap(), made["token"]["token"].as_str().unwrap());
    let mut reader = StreamReader::from_response(world.open_stream("/stream", secret, &[]).await);
    let hello = data_of(&reader.read_until("synced").await, "hello");
    assert_eq!(hello["may_act"], false);
    world.call("DELETE", &format!("/tokens/{id}"), None).await.expect(204);
    assert!(reader.count_rest().await < 5);
}

#[tokio::test(start_paused = true)]
async fn so_many_may_listen_and_no_more() {
    let world = Fixture::with_streams(Settings {
        streams_max: 2,
        requests_per_minute: Some(6),
        ..Settings::default()
    });
    let (first, mut second) =
        (StreamReader::open(&world, None).await, StreamReader::open(&world, None).await);
    let rejected = world.open_stream("/stream", TOKEN, &[]).await;
    assert_eq!(rejected.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(rejected.headers()["retry-after"], "15");
    let body = rejected.into_body().collect().await.unwrap().to_bytes();
    assert!(String::from_utf8_lossy(&body).contains("stream connection limit (2) reached"));
    drop(first);
    second.read_until("synced").await;
    // A connection counts as one request, however long it lasts.
    let third = world.open_stream("/stream", TOKEN, &[]).await;
    assert_eq!(
        (third.status(), &third.headers()["ratelimit-remaining"]),
        (StatusCode::OK, &"2".parse().unwrap())
    );
}

#[tokio::test(start_paused = true)]
async fn the_end_of_the_process_ends_it() {
    let world = Fixture::with_streams(Settings::default());
    let mut reader = StreamReader::open(&world, None).await;
    reader.read_until("synced").await;
    let unread = StreamReader::open(&world, None).await;
    world.shutdown.cancel();
    assert_eq!((reader.count_rest().await, unread.count_rest().await), (0, 0));
    assert_eq!(world.open_stream("/stream", TOKEN, &[]).await.status(), StatusCode::SERVICE_UNAVAILABLE);
}

#[tokio::test(start_paused = true)]
async fn links_begin_with_what_each_client_used() {
    let world = Fixture::with_streams(Settings::default());
    let mut readers = Vec::new();
    for host in ["a.example", "b.example", "a.example"] {
        readers.push((
            host,
            StreamReader::from_response(world.open_stream("/stream", TOKEN, &[("host", host)]).await),
        ));
    }
    for (_, reader) in &mut readers {
        reader.read_until("synced").await;
    }
    world.send_event(EventAction::Trigger, "k");
    for (host, reader) in &mut readers {
        for sent in reader.read_batch().await {
            let url = data(&sent)[&sent.name]["self"].as_str().unwrap().to_owned();
            assert!(url.starts_with(&format!("http://{host}/")), "{url}");
        }
    }
}
