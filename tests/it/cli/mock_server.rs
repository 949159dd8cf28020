//! A mock server for the part of the API that the CLI uses. It records requests, and can be stopped and restarted.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Json;
use axum::Router;
use axum::extract::{Path, RawQuery, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use pd_kit::rig::reserve_port;
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use tokio::task::JoinHandle;

pub(super) const TOKEN: &str = "abcdefghij0123456789";
pub(super) const KEY: &str = "0123456789abcdef0123456789abcdef";
/// The routing key of the second service, `P000001`.
pub(super) const SECOND_KEY: &str = "fedcba9876543210fedcba9876543210";

#[derive(Default)]
struct MockState {
    incidents: Vec<Value>,
    events: Vec<Value>,
    /// The method, path and query of each request.
    requests: Vec<String>,
    tokens: Vec<Option<String>>,
    command_keys: Vec<Option<String>>,
    event_ids: Vec<Option<String>>,
    /// The number of upcoming requests to fail, and the status to fail them with.
    failing: (usize, u16),
    not_ready: bool,
    is_backlogged: bool,
}

type Shared = Arc<Mutex<MockState>>;

pub(super) struct MockServer {
    address: SocketAddr,
    state: Shared,
    listener: ListenerState,
}

/// Whether the server is listening. A stopped server keeps its port bound so that no other process can take it.
enum ListenerState {
    Closed(TcpSocket),
    Listening(JoinHandle<()>),
}

impl MockServer {
    /// Starts a server with three incidents: one triggered, one acknowledged, one resolved.
    pub(super) async fn start() -> Self {
        let mut fake = Self::stopped();
        fake.listen();
        fake
    }

    /// Like `start`, but the server is not listening yet.
    pub(super) fn stopped() -> Self {
        let state = Shared::default();
        state.lock().unwrap().incidents = incidents();
        let socket = reserve_port(([127, 0, 0, 1], 0).into());
        Self { address: socket.local_addr().unwrap(), state, listener: ListenerState::Closed(socket) }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Stops listening, as if the server had crashed.
    pub(super) async fn stop(&mut self) {
        if let ListenerState::Listening(task) = &mut self.listener {
            task.abort();
            let _ = task.await;
            self.listener = ListenerState::Closed(reserve_port(self.address));
        }
    }

    pub(super) fn listen(&mut self) {
        let spare = ListenerState::Closed(TcpSocket::new_v4().unwrap());
        let ListenerState::Closed(socket) = std::mem::replace(&mut self.listener, spare) else {
            panic!("it listens already")
        };
        let listener = socket.listen(64).unwrap();
        let router = router(self.state.clone());
        self.listener = ListenerState::Listening(tokio::spawn(async move {
            axum::serve(listener, router).await.unwrap();
        }));
    }

    /// Responds to the next `count` requests with `status`.
    pub(super) fn fail(&self, count: usize, status: u16) {
        self.state.lock().unwrap().failing = (count, status);
    }

    /// Adds `count` triggered incidents, numbered from 100.
    pub(super) fn add_incidents(&self, count: u64) {
        let mut state = self.state.lock().unwrap();
        let template =
            state.incidents.iter().find(|incident| incident["status"] == "triggered").unwrap().clone();
        for number in 100..100 + count {
            let mut incident = template.clone();
            incident["incident_number"] = number.into();
            incident["id"] = format!("Q{number:013}").into();
            state.incidents.push(incident);
        }
    }

    /// Makes `wait_for_events` time out.
    pub(super) fn set_backlogged(&self, is_backlogged: bool) {
        self.state.lock().unwrap().is_backlogged = is_backlogged;
    }

    pub(super) fn set_not_ready(&self) {
        self.state.lock().unwrap().not_ready = true;
    }

    pub(super) fn change_incident(&self, number: u64, change: impl FnOnce(&mut Value)) {
        let mut state = self.state.lock().unwrap();
        change(state.incidents.iter_mut().find(|incident| incident["incident_number"] == number).unwrap());
    }

    pub(super) fn events(&self) -> Vec<Value> {
        self.state.lock().unwrap().events.clone()
    }

    /// Returns each received event, formatted as `ACTION KEY`.
    pub(super) fn event_lines(&self) -> Vec<String> {
        let line = |event: &Value| {
            format!("{} {}", event["event_action"].as_str().unwrap(), event["dedup_key"].as_str().unwrap())
        };
        self.events().iter().map(line).collect()
    }

    pub(super) fn requests(&self) -> Vec<String> {
        self.state.lock().unwrap().requests.clone()
    }

    pub(super) fn tokens(&self) -> Vec<Option<String>> {
        self.state.lock().unwrap().tokens.clone()
    }

    /// Returns the idempotency key of each command.
    pub(super) fn command_keys(&self) -> Vec<Option<String>> {
        self.state.lock().unwrap().command_keys.clone()
    }

    /// Returns the idempotency key of each event request, including retries.
    pub(super) fn event_ids(&self) -> Vec<Option<String>> {
        self.state.lock().unwrap().event_ids.clone()
    }
}

impl Drop for MockServer {
    fn drop(&mut self) {
        if let ListenerState::Listening(task) = &self.listener {
            task.abort();
        }
    }
}

fn router(state: Shared) -> Router {
    Router::new()
        .route("/v2/enqueue", post(enqueue))
        .route("/incidents", get(list).put(update))
        .route("/incidents/{id}", get(get_incident))
        .route("/incidents/{id}/{part}", get(get_incident_part).post(add_note))
        .route("/services", get(services))
        .route("/status", get(status))
        .route("/echo", put(echo).post(echo))
        .route("/metrics", get(async || "pd_oldest_undone_seconds 0\n"))
        .layer(from_fn_with_state(state.clone(), record_request))
        .with_state(state)
}

async fn record_request(State(state): State<Shared>, request: Request, next: Next) -> Response {
    let path = request.uri().path().to_owned();
    let token = header(&request, "authorization");
    {
        let mut state = state.lock().unwrap();
        state.requests.push(format!("{} {}", request.method(), request.uri()));
        state.tokens.push(token.clone());
        if matches!(request.method().as_str(), "PUT" | "POST") && path != "/v2/enqueue" {
            state.command_keys.push(header(&request, "idempotency-key"));
        }
        if path == "/v2/enqueue" {
            state.event_ids.push(header(&request, "idempotency-key"));
        }
        if state.failing.0 > 0 {
            state.failing.0 -= 1;
            let status = StatusCode::from_u16(state.failing.1).unwrap();
            return (status, Json(json!({"error": {"message": "as told", "code": 5000}}))).into_response();
        }
    }
    if path != "/v2/enqueue" && token.as_deref() != Some(&format!("Token token={TOKEN}")) {
        let body = json!({"error": {"message": "Authentication failed", "code": 2006}});
        return (StatusCode::UNAUTHORIZED, Json(body)).into_response();
    }
    next.run(request).await
}

fn header(request: &Request, name: &str) -> Option<String> {
    request.headers().get(name).map(|value| value.to_str().unwrap().to_owned())
}

async fn enqueue(State(state): State<Shared>, Json(event): Json<Value>) -> Response {
    if event["routing_key"] != KEY && event["routing_key"] != SECOND_KEY {
        let body = json!({"status": "invalid event", "message": "Event object is invalid", "errors": ["Invalid routing key"]});
        return (StatusCode::BAD_REQUEST, Json(body)).into_response();
    }
    let response =
        json!({"status": "success", "message": "Event processed", "dedup_key": event["dedup_key"]});
    state.lock().unwrap().events.push(event);
    (StatusCode::ACCEPTED, Json(response)).into_response()
}

/// Returns the values of a query parameter. Only percent-encoded brackets are decoded.
fn values<'q>(query: &'q str, name: &str) -> Vec<&'q str> {
    query
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .filter(|(key, _)| key.replace("%5B%5D", "[]") == name)
        .map(|(_, value)| value)
        .collect()
}

fn page(items: Vec<Value>, name: &str, query: &str) -> Json<Value> {
    let number =
        |name, default| values(query, name).first().map_or(default, |text| text.parse::<usize>().unwrap());
    let limit = number("limit", 25);
    let offset = number("offset", 0);
    let more = items.len() > offset + limit;
    let items: Vec<_> = items.into_iter().skip(offset).take(limit).collect();
    Json(json!({name: items, "limit": limit, "offset": offset, "more": more, "total": null}))
}

async fn list(State(state): State<Shared>, RawQuery(query): RawQuery) -> Json<Value> {
    let query = query.unwrap_or_default();
    let statuses = values(&query, "statuses[]");
    let keys = values(&query, "incident_key");
    let mut found = state.lock().unwrap().incidents.clone();
    found.retain(|incident| statuses.is_empty() || statuses.contains(&incident["status"].as_str().unwrap()));
    found.retain(|incident| keys.is_empty() || keys.contains(&incident["incident_key"].as_str().unwrap()));
    found.reverse();
    let mut response = page(found, "incidents", &query);
    if state.lock().unwrap().is_backlogged && query.contains("wait_for_events=true") {
        tokio::time::sleep(Duration::from_millis(400)).await;
        response["incomplete"] = true.into();
    }
    response
}

fn matches(incident: &Value, id: &str) -> bool {
    incident["id"] == id || id.parse::<u64>().is_ok_and(|number| incident["incident_number"] == number)
}

fn not_found() -> Response {
    (StatusCode::NOT_FOUND, Json(json!({"error": {"message": "Not Found", "code": 2100}}))).into_response()
}

async fn get_incident(State(state): State<Shared>, Path(id): Path<String>) -> Response {
    match state.lock().unwrap().incidents.iter().find(|incident| matches(incident, &id)) {
        Some(incident) => Json(json!({"incident": incident})).into_response(),
        None => not_found(),
    }
}

async fn update(State(state): State<Shared>, Json(body): Json<Value>) -> Response {
    let mut state = state.lock().unwrap();
    let mut changed = Vec::new();
    for change in body["incidents"].as_array().unwrap() {
        let id = change["id"].as_str().unwrap();
        let incident = state.incidents.iter_mut().find(|incident| matches(incident, id)).unwrap();
        if incident["locked"] == true {
            let body = json!({"error": {"message": "Invalid Input Provided", "code": 2001, "errors": ["could not be locked"]}});
            return (StatusCode::BAD_REQUEST, Json(body)).into_response();
        }
        changed.push((id.to_owned(), change["status"].clone()));
    }
    let mut updated = Vec::new();
    for (id, status) in changed {
        let incident = state.incidents.iter_mut().find(|incident| matches(incident, &id)).unwrap();
        incident["status"] = status;
        updated.push(incident.clone());
    }
    Json(json!({"incidents": updated, "limit": 25, "offset": 0, "more": false, "total": null}))
        .into_response()
}

async fn get_incident_part(Path((id, part)): Path<(String, String)>, RawQuery(query): RawQuery) -> Response {
    if id != "Q0000000000012" && part != "summary" {
        return page(Vec::new(), &part, "").into_response();
    }
    let alert = json!({"id": "Q0000000000A12", "type": "alert_reference", "summary": "disk full on db-1"});
    let items = match part.as_str() {
        "alerts" => vec![json!({
            "id": "Q0000000000A12", "type": "alert", "summary": "disk full on db-1", "status": "triggered",
            "severity": "critical", "alert_key": "disk-db-1", "events": 3, "last_event_at": "2026-01-05T07:02:00Z",
        })],
        "log_entries" => vec![
            json!({"id": "Q0000000000L14", "type": "notify_log_entry", "created_at": "2026-01-05T07:00:01Z",
                "summary": "ann was notified by email", "agent": {"summary": "default"}}),
            json!({"id": "Q0000000000L13", "type": "trigger_log_entry", "created_at": "2026-01-05T07:00:00Z",
                "summary": "triggered through db\u{1b}[31m", "agent": {"summary": "default"},
                "repeats": {"count": 3, "last_at": "2026-01-05T07:02:00Z"}}),
        ],
        "events" => {
            let event = |which: &str, at: &str, free: u32| {
                json!({"which": which, "alert": alert, "accepted_at": at,
                "event": {"event_action": "trigger", "payload": {"summary": "disk full on db-1", "custom_details": {"free": free}}}})
            };
            return Json(json!({"events": [
                event("first", "2026-01-05T07:00:00Z", 1), event("latest", "2026-01-05T07:02:00Z", 0),
            ]}))
            .into_response();
        }
        _ => return not_found(),
    };
    page(items, &part, &query.unwrap_or_default()).into_response()
}

async fn add_note(Path((_, part)): Path<(String, String)>, Json(body): Json<Value>) -> Response {
    assert_eq!(part, "notes");
    let note = json!({"id": "Q0000000000N01", "content": body["note"]["content"], "created_at": "2026-01-05T07:05:00Z",
        "user": {"id": "P000001", "summary": "ann"}, "channel": {"summary": "The API"}});
    Json(json!({ "note": note })).into_response()
}

async fn services(RawQuery(query): RawQuery) -> Json<Value> {
    let mut items: Vec<_> =
        (0..250).map(|n| json!({"id": format!("P{n:06}"), "name": format!("service {n}")})).collect();
    if query.as_ref().is_some_and(|query| query.contains("integrations")) {
        for (service, key) in items.iter_mut().zip([KEY, SECOND_KEY]) {
            service["integrations"] =
                json!([{"id": "PEVENTS", "type": pd_base::kind::EVENTS_V2, "integration_key": key}]);
        }
    }
    page(items, "services", &query.unwrap_or_default())
}

async fn status(State(state): State<Shared>) -> Json<Value> {
    let ready = !state.lock().unwrap().not_ready;
    let why_not: &[&str] = if ready { &[] } else { &["the disk is full: free some space"] };
    Json(json!({"status": {
        "ready": ready, "why_not": why_not, "version": "0.1.0", "node": "pd-1", "process": "p",
        "started_at": "2026-01-05T06:00:00Z", "now": "2026-01-05T07:00:00.000Z",
        "stages": [
            {"name": "incidents", "position": 17, "oldest_undone_seconds": 0.0, "backlog": 0, "working": true, "stopped": null},
            {"name": "notify", "position": 9, "oldest_undone_seconds": 2.5, "backlog": 4, "working": false, "stopped": null},
        ],
        "stores": [{"name": "doors", "url": "sqlite:pd.db", "error": null}],
        "hints": ["the clock is 3 s behind"],
        "load": {"pressure": "busy", "waiting": 12, "waiting_max": 4096, "waiting_bytes": 9000, "waiting_bytes_max": 67108864,
            "undone": 900, "undone_max": 1024, "per_second": 800.0, "refused": 3, "dropped": 0, "append_seconds": 0.004, "usual_append_seconds": 0.004},
        "jobs": [
            {"name": "archiving", "every_seconds": 30.0, "rounds": 7, "steps": 41, "round_steps": 3, "last_step_at": "2026-01-05T06:59:00Z",
                "last_step_seconds": 0.012, "rest_seconds": 0.12, "next_round_at": null, "waits_for": "the process is overloaded", "failure": null},
            {"name": "expiry", "every_seconds": 3600.0, "rounds": 0, "steps": 0, "round_steps": 0, "last_step_at": null,
                "last_step_seconds": 0.0, "rest_seconds": 0.0, "next_round_at": "2026-01-05T07:20:00Z", "waits_for": null, "failure": null},
        ],
        "incidents": {"triggered": 1, "acknowledged": 1, "resolved": 1, "opened": 12},
        "quarantine": {"total": 1, "last": [{"address": "d/3/0", "command": false, "reason": "it panics", "at": "2026-01-05T06:30:00Z"}]},
    }}))
}

async fn echo(Json(body): Json<Value>) -> Json<Value> {
    Json(body)
}

fn incidents() -> Vec<Value> {
    let incident = |number: u64, status: &str, title: &str, key: &str| {
        json!({
            "id": format!("Q{number:013}"), "type": "incident", "incident_number": number, "title": title,
            "summary": format!("[#{number}] {title}"), "status": status, "urgency": "high", "incident_key": key,
            "created_at": "2026-01-05T07:00:00Z", "last_status_change_at": "2026-01-05T07:01:00Z",
            "last_status_change_by": {"id": "P000001", "summary": "ann"},
            "service": {"id": "P000009", "summary": "database"}, "html_url": format!("http://pd.example/i/{number}"),
            "assignments": [], "acknowledgements": [], "alert_counts": {"all": 1, "triggered": 1, "resolved": 0},
        })
    };
    let mut resolved = incident(10, "resolved", "old trouble", "old");
    resolved["resolved_at"] = "2026-01-05T07:01:00Z".into();
    let mut acknowledged = incident(11, "acknowledged", "queue too long", "queue");
    acknowledged["acknowledgements"] =
        json!([{"at": "2026-01-05T07:01:00Z", "acknowledger": {"id": "P000001", "summary": "ann"}}]);
    let mut triggered = incident(12, "triggered", "disk full on db-1\u{1b}]0;x\u{7}", "disk-db-1");
    triggered["assignments"] =
        json!([{"at": "2026-01-05T07:00:00Z", "assignee": {"id": "P000001", "summary": "ann"}}]);
    vec![resolved, acknowledged, triggered]
}
