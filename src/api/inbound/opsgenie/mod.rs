//! Opsgenie's Alert and Heartbeat APIs.
//!
//! A request that changes an alert is stored as an event with options. This keeps the request in order with the
//! alert's other events. The response is sent once the event is durable. Reads wait until the incidents stage has
//! processed the stored events.

mod actions;
mod alerts;
mod heartbeats;
mod names;
mod search;

use std::sync::Arc;

use axum::extract::{Path, Request as HttpRequest, State as Extract};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use axum::{Json, Router};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use pd_base::integration::IntegrationKind;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IdKey;
use pd_domain::id::long_ids::LongIds;
use pd_domain::service::Integration;
use pd_domain::state::State;
use pd_pipeline::ingest::{Origin, RejectReason, charset};
use pd_sources::events_v2::lenient;
use pd_sources::json::{first_text, form, text};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{Mutex, Semaphore};
use uuid::Uuid;

use super::{Inbound, bad_request, parse_key};

const VIA: &str = "opsgenie";
/// Maximum number of concurrent reads.
const READS_MAX: usize = 64;

pub(super) struct Limits {
    reads: Semaphore,
    /// Serializes edits, because an edit reads an alert's event and then stores a new one.
    edits: Mutex<()>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { reads: Semaphore::new(READS_MAX), edits: Mutex::new(()) }
    }
}

pub(super) fn routes() -> Router<Arc<Inbound>> {
    let paths = ["", "/{id}", "/{id}/{action}", "/{id}/{action}/{name}"];
    paths.into_iter().fold(Router::new(), |router, path| {
        router
            .route(
                &format!("/v2/alerts{path}"),
                any(|inbound, path, request| serve(Api::Alerts, inbound, path, request)),
            )
            .route(
                &format!("/v2/heartbeats{path}"),
                any(|inbound, path, request| serve(Api::Heartbeats, inbound, path, request)),
            )
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Api {
    Alerts,
    Heartbeats,
}

/// The decoded segments of a path. Missing segments are empty.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Segments {
    id: String,
    action: String,
    name: String,
}

struct Request<'a> {
    inbound: &'a Inbound,
    id: Uuid,
    id_key: IdKey,
    long_ids: LongIds,
    integration: Integration,
    method: &'a str,
    path: &'a Segments,
    query: &'a Value,
    body: Value,
}

type OpsgenieResult = Result<(StatusCode, Value), RejectReason>;

async fn serve(
    api: Api,
    Extract(inbound): Extract<Arc<Inbound>>,
    Path(path): Path<Segments>,
    request: HttpRequest,
) -> Response {
    let clock = &inbound.deps.clock;
    let (head, body) = request.into_parts();
    let began = clock.monotonic();
    let id = inbound.deps.ids.uuid(clock.now());
    let query = form(head.uri.query().unwrap_or_default().as_bytes());
    let origin = Origin { via: VIA, key: key(&head.headers, &query) };
    let result = async {
        let integration = inbound.integration(origin.key, StatusCode::UNAUTHORIZED).await?;
        // Only Opsgenie integrations may use this API. The keys of other integrations may only send events.
        if integration.source_kind() != IntegrationKind::Opsgenie {
            let error =
                "this is not an Opsgenie API key: create one with `pd integration add SERVICE opsgenie`";
            return Err(RejectReason::invalid(StatusCode::FORBIDDEN, error));
        }
        let account = inbound.intake().state().account.clone().ok_or_else(busy)?;
        let mut request = Request {
            inbound: &inbound,
            id,
            id_key: account.id_key,
            long_ids: account.long_ids(),
            integration,
            method: head.method.as_str(),
            path: &path,
            query: &query,
            body: Value::Null,
        };
        if api == Api::Heartbeats {
            return request.heartbeat(origin).await;
        }
        if request.method == "GET" {
            let _running = inbound.opsgenie_limits.reads.try_acquire().map_err(|_| busy())?;
            return request.read().await;
        }
        let (bytes, _permit) = inbound.intake().receive(origin.key, &head.headers, body).await?;
        if !bytes.trim_ascii().is_empty() {
            request.body = lenient::parse(&bytes, charset(&head.headers).as_deref()).map_err(bad_request)?;
        }
        request.write().await
    };
    let (status, mut body, mut headers) = match result.await {
        Ok((status, body)) => (status, body, HeaderMap::new()),
        Err(reason) => {
            let body = json!({"message": reason.text()});
            let (rejection, _) = inbound.reject(origin, reason).await.into_parts();
            (rejection.status, body, rejection.headers)
        }
    };
    if status == StatusCode::NOT_FOUND && path.id == "requests" {
        headers.insert("x-opsgenie-errortype", HeaderValue::from_static("RequestNotProcessed"));
    }
    let took = clock.monotonic().saturating_sub(began).as_secs_f64();
    (body["took"], body["requestId"]) = (took.into(), id.to_string().into());
    let extra_headers = [
        ("x-request-id", id.to_string()),
        ("x-response-time", format!("{took:.3}")),
        ("x-ratelimit-state", "OK".to_owned()),
    ];
    (status, headers, extra_headers, Json(body)).into_response()
}

fn key(headers: &HeaderMap, query: &Value) -> Option<RoutingKey> {
    let credentials =
        headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_whitespace().last());
    let basic = |text: &str| {
        String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok()?.split(':').find_map(parse_key)
    };
    credentials
        .and_then(|value| parse_key(value).or_else(|| basic(value)))
        .or_else(|| parse_key(&text(&query["apiKey"])))
}

impl Request<'_> {
    /// Returns a field from the body, falling back to the query string.
    fn field(&self, name: &str) -> String {
        first_text([&self.body[name], &self.query[name]])
    }

    fn required(&self, name: &str) -> Result<String, RejectReason> {
        Some(self.field(name))
            .filter(|value| !value.is_empty())
            .ok_or_else(|| invalid_field(format!("`{name}` is missing")))
    }

    async fn decided_state(&self) -> Result<Arc<State>, RejectReason> {
        self.inbound.intake().decided_state().await.ok_or_else(busy)
    }
}

fn data(value: Value) -> OpsgenieResult {
    Ok((StatusCode::OK, json!({"data": value})))
}

fn busy() -> RejectReason {
    RejectReason::unavailable("the server is busy; try again")
}

fn not_found(error: impl Into<String>) -> RejectReason {
    RejectReason::invalid(StatusCode::NOT_FOUND, error)
}

fn invalid_field(error: impl Into<String>) -> RejectReason {
    RejectReason::invalid(StatusCode::UNPROCESSABLE_ENTITY, error)
}
