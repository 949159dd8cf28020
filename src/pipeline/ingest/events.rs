//! Validates, admits and stores events from any alert source.

use std::sync::Arc;

use axum::http::StatusCode;
use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{DedupKey, EventAction};
use pd_domain::state::State;
use pd_sources::events_v2::{self, EventError, ParsedEvent, guess_routing_key};
use pd_wire::event::EventResponse;
use sha2::{Digest as _, Sha256};
use tokio::sync::watch;
use uuid::Uuid;

use super::ingest_records::{IngestRecords, Origin, Stored, VIA_EVENTS};
use super::{Admission, Deps, IngestError, Limits, Writer, Written};
use crate::intake_journal::{self, Head};
use crate::overload::SourceId;

#[derive(Clone)]
pub struct EventIntake {
    pub(super) deps: Deps,
    pub(super) writer: Writer,
    pub(super) admission: Admission,
    pub(super) limits: Limits,
    pub(super) ingest_records: Arc<IngestRecords>,
    /// Set by a drill to store every event twice, simulating an alert source that sends duplicates.
    store_twice: watch::Receiver<bool>,
}

#[derive(Clone, Debug)]
pub struct IncomingEvent {
    pub body: Bytes,
    /// The routing key, if it was supplied outside of the body.
    pub routing_key: Option<RoutingKey>,
    /// The character encoding that the client declared.
    pub charset: Option<String>,
    /// The client's idempotency key, which is the same for every attempt.
    pub idempotency_key: Option<String>,
    /// When the client created the event, by its own clock.
    pub created_at: Option<Timestamp>,
}

impl IncomingEvent {
    pub fn from_body(body: Bytes) -> Self {
        Self { body, routing_key: None, charset: None, idempotency_key: None, created_at: None }
    }
}

/// The error response for an event that is invalid and should not be retried.
#[derive(Clone, PartialEq, Debug)]
pub struct InvalidEvent {
    pub(super) status: StatusCode,
    pub(super) response: EventResponse,
}

impl InvalidEvent {
    pub(super) fn new(status: StatusCode, response: EventResponse) -> Self {
        Self { status, response }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub enum RejectReason {
    Invalid(InvalidEvent),
    /// A temporary failure. The event may be accepted if it is retried.
    Later(IngestError),
}

impl RejectReason {
    pub fn invalid(status: StatusCode, error: impl Into<String>) -> Self {
        InvalidEvent::new(status, EventResponse::invalid(vec![error.into()])).into()
    }

    /// Rewords the rejection for a request that asks about events instead of sending one.
    #[must_use]
    pub fn for_query(mut self) -> Self {
        if let Self::Invalid(invalid) = &mut self {
            invalid.response.status = "invalid request".to_owned();
            invalid.response.message = "Request is invalid".to_owned();
        }
        self
    }

    /// Creates a temporary rejection, after which the client should retry.
    pub fn unavailable(error: impl Into<String>) -> Self {
        IngestError::Store(error.into()).into()
    }

    /// Returns the HTTP status for this rejection. Temporary failures map to 503, because some alert sources only
    /// retry after a server error.
    pub fn status(&self) -> StatusCode {
        match self {
            Self::Invalid(invalid) => invalid.status,
            Self::Later(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// Returns a human-readable description of why the event was rejected.
    pub fn text(&self) -> String {
        match self {
            Self::Invalid(invalid) => invalid.response.errors.join("; "),
            Self::Later(error) => error.to_string(),
        }
    }
}

impl From<IngestError> for RejectReason {
    fn from(error: IngestError) -> Self {
        Self::Later(error)
    }
}

impl From<InvalidEvent> for RejectReason {
    fn from(invalid: InvalidEvent) -> Self {
        Self::Invalid(invalid)
    }
}

impl EventIntake {
    pub fn new(deps: Deps, writer: Writer, admission: Admission, limits: Limits) -> Self {
        Self {
            deps,
            writer,
            admission,
            limits,
            ingest_records: Arc::default(),
            store_twice: watch::channel(false).1,
        }
    }

    /// Makes the intake store every event twice for as long as `twice` is true.
    #[must_use]
    pub fn storing_twice(self, twice: watch::Receiver<bool>) -> Self {
        Self { store_twice: twice, ..self }
    }

    /// Returns an error with the reason if events are not currently being accepted.
    pub(super) fn check_open(&self) -> Result<(), IngestError> {
        match self.deps.closed.borrow().as_ref() {
            Some(reason) if self.deps.usable_buffer().is_none() => Err(IngestError::Store(reason.clone())),
            _ => Ok(()),
        }
    }

    /// Stores the event, and returns its dedup key.
    pub async fn accept(&self, event: &IncomingEvent) -> Result<String, RejectReason> {
        self.accept_via(VIA_EVENTS, event).await.inspect_err(|rejection| {
            let key = event.routing_key.or_else(|| guess_routing_key(&event.body));
            self.rejected(Origin { via: VIA_EVENTS, key }, rejection);
        })
    }

    /// Like `accept`, but for an event that arrived at another endpoint. The caller is responsible for recording a
    /// rejection.
    pub async fn accept_via(&self, via: &'static str, event: &IncomingEvent) -> Result<String, RejectReason> {
        self.check_open()?;
        let IncomingEvent { body, routing_key: external_key, charset, idempotency_key: sent_as, created_at } =
            event;
        // Check admission before parsing, so that rejections are cheap. The guessed key is only a hint: the parsed
        // key determines whose quota the event counts against.
        let hint = external_key.or_else(|| guess_routing_key(body)).map(|key| self.source_for(key));
        if !self.admission.may_wait(hint, body.len().min(events_v2::EVENT_BYTES_MAX)) {
            return Err(IngestError::Overloaded.into());
        }
        let (parsed, rewritten) =
            events_v2::read(body, charset.as_deref(), external_key.is_some()).map_err(invalid)?;
        let body = rewritten.as_ref().unwrap_or(body);
        let source = parsed.routing_key.or(*external_key).map(|key| self.source_for(key));
        let permit = self.admission.enter(source, body.len()).ok_or(IngestError::Overloaded)?;
        self.check_key(&parsed, *external_key).await?;

        let (mut head, dedup_key) = self.head(&parsed, *external_key, sent_as.as_deref(), body.len());
        head.event_options =
            created_at.map(|at| Arc::new(EventOptions { created_at: Some(at), ..EventOptions::default() }));
        let written = self.store(source, &head, body).await?;
        if *self.store_twice.borrow() {
            self.store_duplicate(source, &head, body).await;
        }
        drop(permit);
        let origin = Origin { via, key: parsed.routing_key.or(*external_key) };
        self.ingest_records.stored(head.at, origin, written, Stored::event(&parsed, dedup_key.clone()));
        Ok(dedup_key.to_string())
    }

    /// Stores an event that `pd` generated about itself, even while events from alert sources are being rejected.
    /// This is safe because disk space is reserved for these events, and the only caller sends one at a time.
    pub async fn accept_own(&self, body: &[u8]) -> Result<(), RejectReason> {
        let (parsed, rewritten) = events_v2::read(body, None, false).map_err(invalid)?;
        let body = rewritten.as_deref().unwrap_or(body);
        let (head, _) = self.head(&parsed, None, None, body.len());
        let source = parsed.routing_key.map(|key| self.source_for(key));
        // Bypass the outage buffer. These events either probe the store or are retried on failure.
        self.writer.write_unbuffered(source, encode(&head, body), self.limits.response_timeout).await?;
        Ok(())
    }

    /// Builds the metadata that is stored with an event, and returns it along with the event's dedup key.
    pub(super) fn head(
        &self,
        parsed: &ParsedEvent,
        external_key: Option<RoutingKey>,
        sent_as: Option<&str>,
        len: usize,
    ) -> (Head, DedupKey) {
        let head = self.new_head(external_key.filter(|_| parsed.routing_key.is_none()), len);
        let sent_as = sent_as.map(|sent_as| event_id(sent_as, parsed.routing_key.or(external_key), parsed));
        // Derive a missing dedup key from the idempotency key, if any, so that a retry gets the same dedup key.
        let generate = || DedupKey::new(sent_as.unwrap_or(head.id).simple().to_string());
        let key = parsed.dedup_key.clone().unwrap_or_else(generate);
        (Head { dedup_key: parsed.dedup_key.is_none().then(|| key.clone()), sent_as, ..head }, key)
    }

    pub(super) fn new_head(&self, routing_key: Option<RoutingKey>, len: usize) -> Head {
        let at = self.deps.clock.now();
        Head { id: self.deps.ids.uuid(at), at, len, routing_key, ..Head::default() }
    }

    /// Stores an event or a ping.
    pub(super) async fn store(
        &self,
        source: Option<SourceId>,
        head: &Head,
        body: &[u8],
    ) -> Result<Written, IngestError> {
        self.writer.write(source, encode(head, body), self.limits.response_timeout).await
    }

    /// Stores an event again under a new ID. A failure is only logged, because it does not affect the client.
    async fn store_duplicate(&self, source: Option<SourceId>, head: &Head, body: &Bytes) {
        let head = Head { id: self.deps.ids.uuid(head.at), ..head.clone() };
        if let Err(reason) = self.store(source, &head, body).await {
            tracing::debug!(%reason, "cannot store the duplicate of an event");
        }
    }

    /// Returns the alert source whose quota an event with this key counts against.
    pub(super) fn source_for(&self, key: RoutingKey) -> SourceId {
        let state = self.state();
        if state.routing_keys.contains_key(&key) || state.heartbeat_keys.contains_key(&key) {
            SourceId::Known(key)
        } else {
            SourceId::Unknown
        }
    }

    /// Returns the latest state if it fails the check `has`, in which case the caller should reject the input.
    /// Returns `None` if the check passes.
    ///
    /// This process's state is checked first, but it may not include an object that was just created. If the latest
    /// state is needed but unavailable, this returns `None` so that the input is accepted.
    pub(super) async fn latest_without(&self, has: impl Fn(&State) -> bool + Send) -> Option<Arc<State>> {
        if has(&self.state()) {
            return None;
        }
        self.deps.latest.latest().await.filter(|state| !has(state))
    }

    /// Rejects the routing key of an integration that has a signing secret. Otherwise, anyone with the key could
    /// bypass the signature check by sending events to another endpoint.
    pub fn check_unsigned(&self, key: RoutingKey) -> Result<(), RejectReason> {
        if self.state().integration_with_key(key).is_some_and(|(_, integration)| integration.secret.is_some())
        {
            let error = "this integration only accepts signed webhooks: use a different integration's key";
            return Err(RejectReason::invalid(StatusCode::BAD_REQUEST, error));
        }
        Ok(())
    }

    /// Rejects a rotated key once its overlap period has expired.
    pub fn check_not_expired(&self, key: RoutingKey) -> Result<(), RejectReason> {
        let state = self.state();
        let replaced =
            state.integration_with_key(key).filter(|(_, integration)| integration.routing_key != key);
        match replaced.and_then(|(_, integration)| integration.key_expired_at(key, self.deps.clock.now())) {
            None => Ok(()),
            Some(at) => {
                let error = format!("Invalid routing key: it was rotated and expired at {}", at.to_iso());
                Err(RejectReason::invalid(StatusCode::BAD_REQUEST, error))
            }
        }
    }

    /// Rejects a routing key that is unknown, has expired, or requires a signature.
    pub(super) async fn check_key(
        &self,
        parsed: &ParsedEvent,
        external_key: Option<RoutingKey>,
    ) -> Result<(), RejectReason> {
        let Some(key) = parsed.routing_key.or(external_key) else { return Ok(()) };
        match self.latest_without(|state| state.routing_keys.contains_key(&key)).await {
            None => self.check_not_expired(key).and_then(|()| self.check_unsigned(key)),
            // A cluster is set up some time after it starts, and clients may already be sending events with its
            // first routing key. Return a temporary error so that they retry.
            Some(state) if state.account.is_none() => {
                Err(IngestError::Store("this installation is not set up yet".into()).into())
            }
            Some(_) => {
                let response = EventResponse::invalid(vec!["Invalid routing key".to_owned()]);
                Err(InvalidEvent::new(StatusCode::BAD_REQUEST, response).into())
            }
        }
    }
}

fn encode(head: &Head, body: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(body.len() + 200);
    intake_journal::encode(head, body, &mut record);
    record
}

pub(super) fn invalid(error: EventError) -> RejectReason {
    let response = match error {
        EventError::Syntax(reason) => {
            EventResponse::unrecognized(vec![format!("JSON parse error: {reason}")])
        }
        EventError::Invalid(errors) => EventResponse::invalid(errors),
    };
    InvalidEvent::new(StatusCode::BAD_REQUEST, response).into()
}

/// Returns an event ID that is the same for every attempt. It hashes the client's idempotency key with the event's
/// routing key, action and dedup key, so that a trigger and its resolve remain distinct even if they share an
/// idempotency key.
fn event_id(sent_as: &str, routing_key: Option<RoutingKey>, parsed: &ParsedEvent) -> Uuid {
    let key = routing_key.map(|key| key.to_string()).unwrap_or_default();
    let dedup_key = parsed.dedup_key.as_ref().map(ToString::to_string).unwrap_or_default();
    // Stored IDs are hashes of these exact strings. Changing one would turn a retry into a new event.
    let action = match parsed.action {
        EventAction::Trigger => "Trigger",
        EventAction::Acknowledge => "Acknowledge",
        EventAction::Resolve => "Resolve",
    };
    hashed_id(&format!("{key}\n{action}\n{}\n{sent_as}\n{dedup_key}", sent_as.len()))
}

pub(super) fn hashed_id(text: &str) -> Uuid {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&Sha256::digest(text.as_bytes())[..16]);
    uuid::Builder::from_custom_bytes(bytes).into_uuid()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_retries_of_the_same_event_share_an_id() {
        let id_of = |sent_as: &str, body: &str| {
            let (parsed, _) = events_v2::read(body.as_bytes(), None, true).expect("the event should parse");
            event_id(sent_as, None, &parsed)
        };
        let body = |action: &str, key: &str| {
            format!(
                r#"{{"event_action":"{action}","dedup_key":"{key}","payload":{{"summary":"s","source":"h","severity":"info"}}}}"#
            )
        };
        let first = id_of("one", &body("trigger", "k"));
        assert_eq!(first, id_of("one", &body("trigger", "k")));
        for (sent_as, action, key) in [
            ("two", "trigger", "k"),
            ("one", "resolve", "k"),
            ("one", "trigger", "l"),
            ("one\n", "trigger", "k"),
        ] {
            assert_ne!(first, id_of(sent_as, &body(action, key)), "{sent_as} {action} {key}");
        }
    }

    #[test]
    fn event_ids_are_stable() {
        let key = "0123456789abcdef0123456789abcdef".parse().ok();
        for (action, id) in [
            ("trigger", "c1736235-d45b-8ade-8ee7-d8aeb04cd9ec"),
            ("acknowledge", "ca0916cc-e405-8725-b598-676a880cf60b"),
            ("resolve", "917e3ba8-be66-8a76-9433-05c63f02d903"),
        ] {
            let body = format!(
                r#"{{"event_action":"{action}","dedup_key":"k","payload":{{"summary":"s","source":"h","severity":"info"}}}}"#
            );
            let (parsed, _) = events_v2::read(body.as_bytes(), None, true).expect("the event should parse");
            assert_eq!(event_id("one", key, &parsed).to_string(), id, "{action}");
        }
    }

    #[test]
    fn routing_key_is_extracted_without_parsing_json() {
        const KEY: &str = "0123456789abcdef0123456789abcdef";
        for (body, is_found) in [
            (format!("{{\"routing_key\":\"{KEY}\"}}"), true),
            (format!("{{ \"x\": 1,\n \"routing_key\" : \"{KEY}\", \"y\""), true),
            (format!("{{\"routing_key\":\"{}\"}}", &KEY[1..]), false),
            ("{\"routing_key\"".to_owned(), false),
            ("{\"routing_key\":1}".to_owned(), false),
            (String::new(), false),
        ] {
            assert_eq!(guess_routing_key(body.as_bytes()).is_some(), is_found, "{body}");
        }
    }
}
