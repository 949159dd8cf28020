//! Heartbeat pings: `GET|POST /heartbeat/KEY`, optionally followed by `/start`, `/fail` or an exit status.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State as Extract};
use axum::http::{Request, StatusCode};
use axum::response::Response;
use http_body_util::BodyExt as _;
use pd_base::clock::within;
use pd_base::encoding::{self, HeadAndTail, truncate_middle};
use pd_base::time::Timestamp;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::service::heartbeat::PingKind;
use pd_wire::event::EventResponse;
use url::form_urlencoded;

use super::IngestError;
use super::events::{EventIntake, InvalidEvent, RejectReason};
use super::http::{charset, json_response};
use super::ingest_records::{Origin, Stored, VIA_HEARTBEAT};
use crate::intake_journal::{Head, PingHead};

/// Number of characters kept from a ping's body, split between its start and its end. A longer body is truncated
/// instead of rejected, so the ping is still recorded.
const CHARS_KEPT: usize = 4_000;
/// Number of bytes kept from each end of a body while it is being read.
const BYTES_HELD: usize = 32 << 10;

/// `/heartbeat/{key}`
pub(super) async fn success(
    Extract(intake): Extract<Arc<EventIntake>>,
    Path(key): Path<String>,
    request: Request<Body>,
) -> Response {
    respond(&intake, &key, Some(PingKind::Success), request).await
}

/// `/heartbeat/{key}/{signal}`
pub(super) async fn typed_ping(
    Extract(intake): Extract<Arc<EventIntake>>,
    Path((key, signal)): Path<(String, String)>,
    request: Request<Body>,
) -> Response {
    let kind = match signal.as_str() {
        "success" => Some(PingKind::Success),
        "start" => Some(PingKind::Start),
        "fail" => Some(PingKind::Fail),
        status => status.parse().ok().map(PingKind::Exit),
    };
    respond(&intake, &key, kind, request).await
}

async fn respond(
    intake: &EventIntake,
    key: &str,
    kind: Option<PingKind>,
    request: Request<Body>,
) -> Response {
    let Some(kind) = kind else {
        let error = "invalid heartbeat URL suffix: expected `start`, `fail` or an exit status from 0 to 255"
            .to_owned();
        return json_response(StatusCode::NOT_FOUND, &EventResponse::invalid(vec![error]), None);
    };
    match accept(intake, key, kind, request).await {
        Ok(()) => json_response(StatusCode::OK, &EventResponse::ping_accepted(), None),
        Err(rejection) => {
            let is_success = matches!(kind, PingKind::Success | PingKind::Exit(0));
            if is_success
                && matches!(rejection, RejectReason::Later(_))
                && let Ok(key) = key.parse()
            {
                intake.postpone_deadline(key);
            }
            intake.rejected(Origin { via: VIA_HEARTBEAT, key: key.parse().ok() }, &rejection);
            intake.rejection_response(rejection).await
        }
    }
}

/// Stores a ping.
async fn accept(
    intake: &EventIntake,
    key: &str,
    kind: PingKind,
    request: Request<Body>,
) -> Result<(), RejectReason> {
    intake.check_open()?;
    let key = check_key(intake, key).await?;
    let made_at = match made_at(request.uri().query().unwrap_or("")) {
        // A failure ping must be recorded even if its timestamp is invalid.
        Err(_) if kind.is_failure() => None,
        made_at => made_at?,
    };
    let source = Some(intake.source_for(key));
    let reading = intake.admission.permit_body(source, 4 * BYTES_HELD).ok_or(IngestError::Overloaded)?;
    let charset = charset(request.headers());
    let body = read_head_and_tail(intake, request.into_body()).await;
    drop(reading);
    let text = encoding::decode(&body, charset.as_deref()).text;
    let body = truncate_middle(&text, CHARS_KEPT);
    intake.store_ping(key, PingHead { kind, made_at }, body.as_bytes()).await
}

impl EventIntake {
    /// Stores a ping for the heartbeat with this key.
    pub async fn store_ping(&self, key: RoutingKey, ping: PingHead, body: &[u8]) -> Result<(), RejectReason> {
        self.check_open()?;
        let source = Some(self.source_for(key));
        let _permit = self.admission.enter(source, body.len()).ok_or(IngestError::Overloaded)?;
        let is_success = matches!(ping.kind, PingKind::Success | PingKind::Exit(0));
        let head = Head { ping: Some(ping), ..self.new_head(Some(key), body.len()) };
        let written = self.store(source, &head, body).await?;
        self.ingest_records.stored(
            head.at,
            Origin { via: VIA_HEARTBEAT, key: Some(key) },
            written,
            Stored::Ping,
        );
        // Replaying the outage buffer can take a long time, so the heartbeat's deadline may pass before this ping
        // reaches the store.
        if is_success && written.is_buffered() {
            self.postpone_deadline(key);
        }
        Ok(())
    }

    /// Postpones the heartbeat's deadline. The monitored job is alive even though its ping is not in the store yet,
    /// so the heartbeat must not alert.
    fn postpone_deadline(&self, key: RoutingKey) {
        if let Some(heartbeat) = self.state().heartbeat_keys.get(&key) {
            self.tally().count_rejected_ping(*heartbeat, self.deps.clock.now());
        }
    }
}

/// Reads a body to completion or until the timeout, and returns only its first and last bytes.
async fn read_head_and_tail(intake: &EventIntake, mut body: Body) -> Vec<u8> {
    let mut ends = HeadAndTail::new(BYTES_HELD);
    let read_all = async {
        while let Some(Ok(frame)) = body.frame().await {
            ends.push(frame.data_ref().map_or(&[], |data| data));
        }
    };
    let _ = within(&*intake.deps.clock, intake.limits.body_timeout, read_all).await;
    ends.into_bytes()
}

/// Rejects a key that does not belong to any heartbeat.
async fn check_key(intake: &EventIntake, text: &str) -> Result<RoutingKey, RejectReason> {
    let unknown = || {
        let error = "heartbeat not found: run `pd heartbeat list` to see all heartbeats".to_owned();
        RejectReason::from(InvalidEvent::new(StatusCode::NOT_FOUND, EventResponse::invalid(vec![error])))
    };
    let key: RoutingKey = text.parse().map_err(|_| unknown())?;
    match intake.latest_without(|state| state.heartbeat_keys.contains_key(&key)).await {
        Some(_) => Err(unknown()),
        None => Ok(key),
    }
}

/// Parses the `at` query parameter, which gives the original time of a ping that was sent late.
fn made_at(query: &str) -> Result<Option<Timestamp>, RejectReason> {
    let at = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "at");
    let Some((_, text)) = at else { return Ok(None) };
    Timestamp::parse(&text).map(Some).ok_or_else(|| {
        let error = "at: expected ISO 8601 such as 2026-01-05T07:00:00Z".to_owned();
        RejectReason::from(InvalidEvent::new(StatusCode::BAD_REQUEST, EventResponse::invalid(vec![error])))
    })
}
