//! `POST /v2/enqueue`, the endpoint that is compatible with PagerDuty's Events API v2.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody as _};
use axum::extract::State as Extract;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt as _;
use pd_base::clock::{is_timeout, within};
use pd_base::time::Timestamp;
use pd_domain::event::routing_key::RoutingKey;
use pd_sources::events_v2::{self, EVENT_BYTES_MAX, EVENT_BYTES_READ};
use pd_wire::endpoint::DRY_RUN_PREFIX;
use pd_wire::endpoints::{PING_HEARTBEAT, SEND_EVENT};
use pd_wire::event::{CREATED_AT_HEADER, EXPIRES_AT_HEADER, EventResponse};
use tokio::sync::OwnedSemaphorePermit;

use super::events::{EventIntake, IncomingEvent, InvalidEvent, RejectReason};
use super::ingest_records::{Origin, VIA_EVENTS};
use super::{IngestError, heartbeat, with_buffered_header};

const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
const CREATED_AT: HeaderName = HeaderName::from_static(CREATED_AT_HEADER);
const EXPIRES_AT: HeaderName = HeaderName::from_static(EXPIRES_AT_HEADER);
const ROUTING_KEY: HeaderName = HeaderName::from_static("x-routing-key");
/// Number of bytes reserved for a body before any of it arrives.
const FIRST_BYTES: usize = 4 << 10;
/// Timeout for receiving an oversized body, which is truncated before it is stored.
const LONG_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the routes for events and heartbeat pings.
pub fn router(events: EventIntake) -> Router {
    Router::new()
        .route("/heartbeat/{key}", get(heartbeat::success).post(heartbeat::success))
        .route(PING_HEARTBEAT.route.path, get(heartbeat::typed_ping).post(heartbeat::typed_ping))
        .with_state(Arc::new(events.clone()))
        .merge(events_router(events))
}

/// Returns only the event routes. They need nothing from the state except the routing keys.
pub fn events_router(events: EventIntake) -> Router {
    let enqueue =
        |Extract(events): Extract<Arc<EventIntake>>, request: Request<Body>| enqueue(events, request);
    Router::new()
        .route(SEND_EVENT.route.path, post(enqueue).fallback(wrong_method))
        .route(&format!("{DRY_RUN_PREFIX}{}", SEND_EVENT.route.path), post(dry_run))
        .with_state(Arc::new(events))
}

async fn wrong_method(method: Method) -> Response {
    let errors = vec![format!("events must be sent with POST, not {method}")];
    let mut response =
        json_response(StatusCode::METHOD_NOT_ALLOWED, &EventResponse::unrecognized(errors), None);
    response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("POST"));
    response
}

/// Handles `POST /v2/enqueue`.
///
/// The future is boxed so that it is compiled in this crate, which is optimized for speed.
#[inline(never)]
pub fn enqueue(events: Arc<EventIntake>, request: Request<Body>) -> BoxFuture<'static, Response> {
    let (head, body) = request.into_parts();
    let headers = head.headers;
    Box::pin(async move {
        // Pin this large future here. Otherwise, `with_buffered_header` would hold several copies of it.
        let respond = pin!(async {
            match events.accept_request(&headers, body).await {
                Ok(dedup_key) => {
                    json_response(StatusCode::ACCEPTED, &EventResponse::accepted(dedup_key), None)
                }
                Err(rejection) => events.rejection_response(rejection).await,
            }
        });
        with_buffered_header(respond).await
    })
}

/// Validates an event like [`enqueue`], but neither stores it nor records a rejection.
async fn dry_run(Extract(events): Extract<Arc<EventIntake>>, request: Request<Body>) -> Response {
    match events.check_request(request).await {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(rejection) => events.rejection_response(rejection).await,
    }
}

impl EventIntake {
    async fn check_request(&self, request: Request<Body>) -> Result<(), RejectReason> {
        let (head, body) = request.into_parts();
        let routing_key = key_in_header(&head.headers)?;
        let (body, _long) = self.receive(routing_key, &head.headers, body).await?;
        let (parsed, _) = events_v2::read(&body, charset(&head.headers).as_deref(), routing_key.is_some())
            .map_err(super::events::invalid)?;
        self.check_key(&parsed, routing_key).await
    }

    async fn accept_request(&self, headers: &HeaderMap, body: Body) -> Result<String, RejectReason> {
        let record_rejection =
            |key, rejection: &RejectReason| self.rejected(Origin { via: VIA_EVENTS, key }, rejection);
        let routing_key = key_in_header(headers).inspect_err(|reason| record_rejection(None, reason))?;
        let (body, _long) = self
            .receive(routing_key, headers, body)
            .await
            .inspect_err(|reason| record_rejection(routing_key, reason))?;
        // Ignore a malformed idempotency key or time instead of rejecting the event.
        let sent_as = headers.get(IDEMPOTENCY_KEY).and_then(|id| id.to_str().ok());
        let sent_as = sent_as.map(str::trim).filter(|id| !id.is_empty()).map(str::to_owned);
        let time_in = |name| Timestamp::parse(headers.get(name)?.to_str().ok()?);
        if time_in(EXPIRES_AT).is_some_and(|expires_at| expires_at < self.deps.clock.now()) {
            return Err(invalid(StatusCode::REQUEST_TIMEOUT, EventResponse::expired()));
        }
        let created_at = time_in(CREATED_AT);
        let charset = charset(headers);
        self.accept(&IncomingEvent { body, routing_key, charset, idempotency_key: sent_as, created_at }).await
    }

    /// Reads the body of a request from an alert source, within the admission limits.
    ///
    /// For an oversized body, this also returns a permit, which the caller must hold for as long as it holds the
    /// body.
    pub async fn receive(
        &self,
        key: Option<RoutingKey>,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<(Bytes, Option<OwnedSemaphorePermit>), RejectReason> {
        self.check_open()?;
        // Reject before reading, so that rejections are cheap. Reserve memory only as the body arrives, so that
        // idle clients do not tie it up.
        let content_length = headers
            .get(header::CONTENT_LENGTH)
            .and_then(|length| length.to_str().ok()?.parse::<u64>().ok())
            .map_or(EVENT_BYTES_MAX, |length| usize::try_from(length).unwrap_or(usize::MAX));
        if content_length > EVENT_BYTES_READ {
            return Err(too_large());
        }
        let source = key.map(|key| self.source_for(key));
        if !self.admission.may_wait(source, content_length.min(EVENT_BYTES_MAX)) {
            return Err(IngestError::Overloaded.into());
        }
        let permit = self
            .admission
            .permit_body(source, content_length.min(FIRST_BYTES))
            .ok_or(IngestError::Overloaded)?;
        self.read_body(body, content_length, permit).await
    }

    async fn read_body(
        &self,
        mut body: Body,
        content_length: usize,
        mut permit: OwnedSemaphorePermit,
    ) -> Result<(Bytes, Option<OwnedSemaphorePermit>), RejectReason> {
        let began = self.deps.clock.monotonic();
        let mut read = Vec::new();
        let mut long = None;
        while let Some(data) = self.next_chunk(&mut body, began, long.is_some()).await? {
            if read.is_empty() && body.is_end_stream() && data.len() <= EVENT_BYTES_MAX {
                return Ok((data, None));
            }
            let length = read.len() + data.len();
            if length > EVENT_BYTES_READ {
                return Err(too_large());
            }
            if length <= EVENT_BYTES_MAX {
                if !self.admission.extend_body_permit(&mut permit, length) {
                    return Err(IngestError::Overloaded.into());
                }
            } else if long.is_none() {
                // Without a `Content-Length`, the final size is unknown, so reserve the maximum.
                let expected =
                    if content_length > EVENT_BYTES_MAX { content_length } else { EVENT_BYTES_READ };
                let permit = self.admission.permit_long_body(expected, self.limits.response_timeout).await;
                long = Some(permit.ok_or(IngestError::Overloaded)?);
            }
            read.extend_from_slice(&data);
        }
        Ok((read.into(), long))
    }

    /// Reads the next chunk of a body that started to arrive at `began`. Returns `None` at the end of the body.
    async fn next_chunk(
        &self,
        body: &mut Body,
        began: Duration,
        long: bool,
    ) -> Result<Option<Bytes>, RejectReason> {
        let clock = &*self.deps.clock;
        let timeout = if long { LONG_TIMEOUT } else { self.limits.body_timeout };
        let left = (began + timeout).saturating_sub(clock.monotonic());
        let (status, error) = match within(clock, left, body.frame()).await {
            Some(None) => return Ok(None),
            Some(Some(Ok(frame))) => return Ok(Some(frame.into_data().unwrap_or_default())),
            Some(Some(Err(error))) => {
                let late = is_timeout(&error);
                let status = if late { StatusCode::REQUEST_TIMEOUT } else { StatusCode::BAD_REQUEST };
                (status, format!("cannot read the request body: {error}"))
            }
            None => {
                let error = format!("the request body was not received within {} s", timeout.as_secs());
                (StatusCode::REQUEST_TIMEOUT, error)
            }
        };
        Err(invalid(status, EventResponse::unrecognized(vec![error])))
    }

    /// Builds the Events API v2 response for a rejection. If the client should retry, the response is briefly
    /// delayed.
    pub async fn rejection_response(&self, rejection: RejectReason) -> Response {
        let error = match rejection {
            RejectReason::Invalid(InvalidEvent { status, response: body }) => {
                return json_response(status, &body, None);
            }
            RejectReason::Later(error) => error,
        };
        if let Some(_held) = self.admission.delay_rejection() {
            let pause = self.limits.rejection_pause;
            self.deps.clock.sleep(pause / 2 + self.deps.ids.jitter(pause / 2)).await;
        }
        let errors = vec![error.to_string()];
        let after = Some(self.admission.retry_after(self.deps.ids.random()));
        match error {
            IngestError::Overloaded => {
                json_response(StatusCode::TOO_MANY_REQUESTS, &EventResponse::throttled(errors), after)
            }
            IngestError::Store(_)
            | IngestError::QueueTimeout
            | IngestError::Unknown
            | IngestError::BufferFull
            | IngestError::ShuttingDown => {
                json_response(StatusCode::SERVICE_UNAVAILABLE, &EventResponse::unavailable(errors), after)
            }
        }
    }
}

fn key_in_header(headers: &HeaderMap) -> Result<Option<RoutingKey>, RejectReason> {
    let Some(value) = headers.get(ROUTING_KEY) else { return Ok(None) };
    let text = value.to_str().unwrap_or_default();
    text.parse()
        .map(Some)
        .map_err(|error| invalid(StatusCode::BAD_REQUEST, EventResponse::invalid(vec![format!("{error}")])))
}

/// Returns the character encoding that the client declared, as in `application/json; charset=iso-8859-1`.
pub fn charset(headers: &HeaderMap) -> Option<String> {
    let content_type = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
    let named = content_type.split(';').skip(1).find_map(|part| {
        let (name, value) = part.split_once('=')?;
        name.trim().eq_ignore_ascii_case("charset").then_some(value)
    });
    named.map(|value| value.trim_matches([' ', '"', '\'']).to_owned())
}

fn too_large() -> RejectReason {
    let error = format!(
        "the event is too large: send only the last part of the details, or pipe them into `pd trigger -`, \
         which truncates them; the limit is {EVENT_BYTES_READ} bytes"
    );
    invalid(StatusCode::PAYLOAD_TOO_LARGE, EventResponse::invalid(vec![error]))
}

pub(super) fn json_response(status: StatusCode, body: &EventResponse, retry_after: Option<u64>) -> Response {
    let bytes = serde_json::to_vec(body).expect("strings only");
    let mut response = Response::new(Body::from(bytes));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json; charset=utf-8"));
    if let Some(seconds) = retry_after {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
    }
    response
}

fn invalid(status: StatusCode, response: EventResponse) -> RejectReason {
    InvalidEvent::new(status, response).into()
}
