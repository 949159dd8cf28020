//! A mock server that is as strict as PagerDuty. It requires an account token, and write requests must also have a
//! `From` header. It rejects unknown keys in queries and bodies, returns at most 100 items per page, and has none
//! of pd's extensions.

use std::sync::{Arc, Mutex};

use axum::Json;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use super::mock_pagerduty_account::{self, AccountResponse};

pub(super) const TOKEN: &str = "vendor0123456789abcd";
pub(super) const EMAIL: &str = "ann@example.org";

const PAGINATION_PARAMS: [&str; 3] = ["limit", "offset", "total"];
const INCIDENT_PARAMS: [&str; 11] = [
    "statuses[]",
    "service_ids[]",
    "team_ids[]",
    "user_ids[]",
    "urgencies[]",
    "incident_key",
    "since",
    "until",
    "date_range",
    "time_zone",
    "sort_by",
];
const ONCALL_PARAMS: [&str; 7] =
    ["escalation_policy_ids[]", "schedule_ids[]", "user_ids[]", "since", "until", "earliest", "time_zone"];

#[derive(Default)]
struct MockState {
    incidents: Vec<Value>,
    notes: Vec<Value>,
    requests: Vec<String>,
    /// Whether to serve a whole account, for import tests, instead of serving incidents.
    account: bool,
}

pub(super) struct MockPagerDuty {
    url: String,
    state: Arc<Mutex<MockState>>,
    task: JoinHandle<()>,
}

impl Drop for MockPagerDuty {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn incident(number: u64) -> Value {
    json!({
        "id": format!("Q{number:04}AAAAAAAAA"), "type": "incident", "incident_number": number,
        "title": format!("trouble {number}"), "status": if number.is_multiple_of(2) { "triggered" } else { "acknowledged" },
        "urgency": "high", "incident_key": format!("key-{number}"), "created_at": "2026-01-05T07:00:00Z",
        "last_status_change_at": "2026-01-05T07:00:00Z", "service": {"id": "PSERVIC", "summary": "shop"},
        "assignments": [], "acknowledgements": [], "html_url": format!("https://acme.pagerduty.com/incidents/{number}"),
    })
}

impl MockPagerDuty {
    /// Starts a server with incidents 1 to 250. The even-numbered ones are triggered.
    pub(super) async fn start() -> Self {
        Self::serve(MockState { incidents: (1..=250).map(incident).collect(), ..MockState::default() }).await
    }

    /// Starts a server with an account: users, schedules, and the objects that refer to them.
    pub(super) async fn with_account() -> Self {
        Self::serve(MockState { account: true, ..MockState::default() }).await
    }

    async fn serve(state: MockState) -> Self {
        let state = Arc::new(Mutex::new(state));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().fallback(handle).with_state(state.clone());
        let task = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { url, state, task }
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn requests(&self) -> Vec<String> {
        self.state.lock().unwrap().requests.clone()
    }

    pub(super) fn status(&self, number: usize) -> String {
        self.state.lock().unwrap().incidents[number - 1]["status"].as_str().unwrap().to_owned()
    }

    pub(super) fn notes(&self) -> Vec<Value> {
        self.state.lock().unwrap().notes.clone()
    }
}

fn error_response(status: StatusCode, message: &str, code: u32, errors: &[&str]) -> Response {
    (status, Json(json!({"error": {"message": message, "code": code, "errors": errors}}))).into_response()
}

fn invalid(reason: &str) -> Response {
    error_response(StatusCode::BAD_REQUEST, "Invalid Input Provided", 2001, &[reason])
}

fn not_found() -> Response {
    error_response(StatusCode::NOT_FOUND, "Not Found", 2100, &[])
}

/// Returns the first key that is not in any of the `known` lists.
fn unknown_key<'k>(keys: impl Iterator<Item = &'k str>, known: &[&[&str]]) -> Option<String> {
    keys.map(str::to_owned).find(|key| !known.iter().any(|known| known.contains(&key.as_str())))
}

async fn handle(
    State(state): State<Arc<Mutex<MockState>>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let mut state = state.lock().unwrap();
    state.requests.push(format!("{method} {}", uri.path()));
    let header = |name: &str| headers.get(name).map(|value| value.to_str().unwrap().to_owned());
    if header("authorization") != Some(format!("Token token={TOKEN}")) {
        return error_response(StatusCode::UNAUTHORIZED, "Authentication failed", 2006, &[]);
    }
    if header("idempotency-key").is_some() {
        return invalid("Idempotency-Key is not known");
    }
    if method != Method::GET {
        match header("from").as_deref() {
            None => return invalid("the From header is required"),
            Some(EMAIL) => {}
            Some(_) => return error_response(StatusCode::BAD_REQUEST, "Requester User Not Found", 1008, &[]),
        }
    }
    let query: Vec<(String, String)> =
        url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
    let body: Value = if body.is_empty() { Value::Null } else { serde_json::from_slice(&body).unwrap() };
    let parts: Vec<&str> = uri.path().split('/').filter(|part| !part.is_empty()).collect();
    if parts.first() == Some(&"v3") {
        let early = header("x-early-access").as_deref() == Some("flexible-schedules-early-access");
        if !early || header("accept").as_deref() != Some("application/json") {
            return invalid("this version is asked for in another way");
        }
    }
    route(&mut state, &method, &parts, &query, &body)
}

fn route(
    state: &mut MockState,
    method: &Method,
    parts: &[&str],
    query: &[(String, String)],
    body: &Value,
) -> Response {
    let paged = |items: Vec<Value>, name: &str, known: &[&str]| match unknown_key(
        query.iter().map(|(key, _)| key.as_str()),
        &[&PAGINATION_PARAMS, known],
    ) {
        Some(key) => invalid(&format!("{key} is not a permitted parameter")),
        None => page(items, name, query),
    };
    if state.account && method == Method::GET {
        return match mock_pagerduty_account::respond(parts, query) {
            Some(AccountResponse::One(name, object)) => Json(json!({ name: object })).into_response(),
            Some(AccountResponse::Pages(name, items, known)) => paged(items, name, known),
            Some(AccountResponse::Settings) => Json(mock_pagerduty_account::settings(query)).into_response(),
            Some(AccountResponse::Rejected(status)) => error_response(status, "Not Found", 2100, &[]),
            None => not_found(),
        };
    }
    let named = |id: &str, name: &str| json!({"id": id, "name": name, "summary": name, "type": "x"});
    match (method.as_str(), parts) {
        ("GET", ["incidents"]) => paged(list(state, query), "incidents", &INCIDENT_PARAMS),
        ("PUT", ["incidents"]) => change(state, body),
        ("GET", ["incidents", id]) => match find(state, id) {
            Some(incident) => Json(json!({ "incident": incident })).into_response(),
            None => not_found(),
        },
        ("POST", ["incidents", id, "snooze"]) => snooze(state, id, body),
        ("POST", ["incidents", id, "notes"]) if find(state, id).is_some() => {
            let note =
                json!({"id": "PNOTE01", "content": body["note"]["content"], "user": {"summary": "ann"}});
            state.notes.push(note.clone());
            Json(json!({ "note": note })).into_response()
        }
        ("GET", ["incidents", id, "alerts"]) if find(state, id).is_some() => paged(vec![], "alerts", &[]),
        ("GET", ["incidents", id, "log_entries"]) if find(state, id).is_some() => {
            let entry = json!({"id": "R1", "type": "trigger_log_entry", "created_at": "2026-01-05T07:00:00Z",
                "summary": "Triggered through the API.", "agent": {"summary": "shop"}});
            paged(vec![entry], "log_entries", &[])
        }
        ("GET", ["oncalls"]) => {
            let oncall = json!({"escalation_policy": {"id": "PPOLICY", "summary": "default"}, "escalation_level": 1,
                "user": {"id": "PUSER01", "summary": "ann"}, "schedule": null, "start": null, "end": null});
            paged(vec![oncall], "oncalls", &ONCALL_PARAMS)
        }
        ("GET", ["services"]) => paged(vec![named("PSERVIC", "shop")], "services", &["query", "include[]"]),
        ("GET", ["users"]) => paged(vec![named("PUSER01", "ann")], "users", &["query", "include[]"]),
        ("GET", ["escalation_policies"]) => {
            paged(vec![named("PPOLICY", "default")], "escalation_policies", &["query", "include[]"])
        }
        ("GET", ["users", "me"]) => {
            let body = json!({"error": "the token is an account-level access token"});
            (StatusCode::BAD_REQUEST, Json(body)).into_response()
        }
        _ => not_found(),
    }
}

fn find<'m>(state: &'m MockState, id: &str) -> Option<&'m Value> {
    state.incidents.iter().find(|incident| incident["id"] == id)
}

fn list(state: &MockState, query: &[(String, String)]) -> Vec<Value> {
    let all = |name: &str| {
        query.iter().filter(|(key, _)| key == name).map(|(_, value)| value.as_str()).collect::<Vec<_>>()
    };
    let statuses = all("statuses[]");
    let keys = all("incident_key");
    let mut found: Vec<Value> = state.incidents.clone();
    found.retain(|incident| statuses.is_empty() || statuses.contains(&incident["status"].as_str().unwrap()));
    found.retain(|incident| keys.is_empty() || keys.contains(&incident["incident_key"].as_str().unwrap()));
    if all("sort_by").contains(&"incident_number:desc") {
        found.reverse();
    }
    found
}

fn page(items: Vec<Value>, name: &str, query: &[(String, String)]) -> Response {
    let number = |name: &str, default: usize| {
        query.iter().find(|(key, _)| key == name).map_or(default, |(_, value)| value.parse().unwrap())
    };
    let limit = number("limit", 25);
    let offset = number("offset", 0);
    if limit > 100 || limit + offset > 10_000 {
        return invalid("limit is too large");
    }
    let more = items.len() > offset + limit;
    let items: Vec<_> = items.into_iter().skip(offset).take(limit).collect();
    Json(json!({name: items, "limit": limit, "offset": offset, "more": more, "total": null})).into_response()
}

fn change(state: &mut MockState, body: &Value) -> Response {
    let known = [
        "id",
        "type",
        "status",
        "title",
        "urgency",
        "priority",
        "resolution",
        "assignments",
        "escalation_level",
        "escalation_policy",
        "conference_bridge",
    ];
    let changes = body["incidents"].as_array().unwrap();
    let keys = changes.iter().flat_map(|change| change.as_object().unwrap().keys());
    if let Some(key) = unknown_key(keys.map(String::as_str), &[&known]) {
        return invalid(&format!("{key} is not known"));
    }
    let mut changed = Vec::new();
    for change in changes {
        let Some(incident) = state.incidents.iter_mut().find(|incident| incident["id"] == change["id"])
        else {
            return not_found();
        };
        if let Some(status) = change["status"].as_str() {
            incident["status"] = status.into();
        }
        changed.push(incident.clone());
    }
    Json(json!({"incidents": changed, "limit": 25, "offset": 0, "more": false, "total": null}))
        .into_response()
}

fn snooze(state: &mut MockState, id: &str, body: &Value) -> Response {
    if unknown_key(body.as_object().unwrap().keys().map(String::as_str), &[&["duration"]]).is_some() {
        return invalid("only a duration is known");
    }
    let Some(incident) = state.incidents.iter_mut().find(|incident| incident["id"] == id) else {
        return not_found();
    };
    incident["status"] = "acknowledged".into();
    (StatusCode::CREATED, Json(json!({ "incident": incident }))).into_response()
}
