//! Receives button presses and commands without a public address, over a WebSocket that `pd` opens (Slack's Socket
//! Mode).
//!
//! Several processes may each have a connection. Slack delivers each button press only once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{SinkExt as _, StreamExt as _};
use http::StatusCode;
use pd_base::clock::{SharedClock, within};
use pd_pipeline::notify::transport::Outcome;
use reqwest::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE};
use reqwest::{Client, Upgraded, redirect};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

use super::buttons::{Reply, pressed};
use super::requests::{self, Requests};
use super::web_api::{CallError, WebApi};
use crate::Proxy;
use crate::chat::Request;
use crate::http_client::causes;
use crate::poll_backoff::PollPause;
use crate::replies::{Awaited, Poll, PollProblem, Polled, Received};

/// Idle timeout for the connection. Slack pings more often than this, so a longer silence means that the connection
/// is lost.
const SILENCE_MAX: Duration = Duration::from_secs(55);
const TEXT_BYTES_MAX: usize = 1024 * 1024;
/// The minimum delay before reconnecting. It is short because buttons do not work without a connection.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// How long a connection must stay open to be considered stable. Receiving Slack's greeting is not enough, because
/// Slack sends it even on connections that it closes immediately.
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// Slack's error when the app has reached its connection limit.
const TOO_MANY: &str = "too_many_websockets";
const TOO_MANY_TODO: &str = "Slack allows 10 connections per app: stop other programs that use this app's token, or give pd its own app";

/// Why the connection ended, or could not be opened.
#[derive(Debug, thiserror::Error)]
enum Disconnect {
    #[error("Slack is closing the connection: {TOO_MANY}")]
    TooManyConnections,
    #[error("{0}")]
    Other(String),
}

pub(super) struct Socket {
    /// A Web API client that uses the app-level token.
    api: WebApi,
    http: Client,
    requests: Arc<Requests>,
    timeout: Duration,
    clock: SharedClock,
    connection: Mutex<Connection>,
    pause: PollPause,
}

#[derive(Default)]
struct Connection {
    socket: Option<WebSocketStream<Upgraded>>,
    /// Number of messages received, including pings.
    received: u64,
    /// The envelopes that have not been acknowledged yet, keyed by choice ID.
    envelopes: BTreeMap<String, Value>,
    /// The chat requests in progress. Each yields its envelope's acknowledgment, and none delays the next envelope.
    running: FuturesUnordered<BoxFuture<'static, Message>>,
    /// The monotonic time at which the socket will be considered stable, or `None` if it is already stable.
    stable_at: Option<Duration>,
    /// Whether a connection has closed and no later connection has become stable yet.
    has_closed: bool,
}

impl Socket {
    /// Creates a Socket Mode client without connecting yet. Fails if the system's certificates cannot be read.
    pub(super) fn new(
        api: WebApi,
        requests: Arc<Requests>,
        timeout: Duration,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, String> {
        // Only an HTTP/1.1 connection can be upgraded to a WebSocket.
        let http = proxy
            .http1_client_builder()
            .redirect(redirect::Policy::none())
            .build()
            .map_err(|error| error.to_string())?;
        let pause = PollPause::new("slack", Arc::clone(&clock)).with_pause_min(PAUSE_MIN);
        Ok(Self { api, http, requests, timeout, clock, connection: Mutex::default(), pause })
    }

    async fn open(&self) -> Result<WebSocketStream<Upgraded>, String> {
        let opened = self.api.call("apps.connections.open", &json!({})).await.map_err(reason)?;
        let url = opened["url"].as_str().ok_or("Slack did not return a WebSocket URL")?;
        // The connection starts as an HTTP request, so `wss` becomes `https`.
        let address = url.strip_prefix("ws").map(|rest| format!("http{rest}"));
        let key = generate_key();
        let request = self.http.get(address.ok_or("Slack returned an invalid WebSocket URL")?);
        let request = request
            .header(CONNECTION, "Upgrade")
            .header(UPGRADE, "websocket")
            .header(SEC_WEBSOCKET_VERSION, "13")
            .header(SEC_WEBSOCKET_KEY, &key);
        let upgraded = async {
            let response = request.send().await.map_err(|error| causes(&error.without_url()))?;
            let accept = response.headers().get(SEC_WEBSOCKET_ACCEPT).and_then(|value| value.to_str().ok());
            if response.status() != StatusCode::SWITCHING_PROTOCOLS
                || accept != Some(&derive_accept_key(key.as_bytes()))
            {
                return Err(format!("Slack returned {} instead of opening a WebSocket", response.status()));
            }
            response.upgrade().await.map_err(|error| causes(&error.without_url()))
        };
        let upgraded = within(&*self.clock, self.timeout, upgraded).await;
        let upgraded = upgraded.ok_or("timed out opening a WebSocket to Slack")??;
        let config = WebSocketConfig::default().max_message_size(Some(TEXT_BYTES_MAX));
        Ok(WebSocketStream::from_raw_socket(upgraded, Role::Client, Some(config)).await)
    }

    /// Reads until a user presses a button. After an error, the connection must be dropped.
    async fn read(&self, connection: &mut Connection) -> Result<Vec<Received>, Disconnect> {
        let Connection { socket, received: message_count, envelopes, running, stable_at, has_closed } =
            connection;
        let socket = match socket {
            Some(socket) => socket,
            None => {
                let opened = self.open().await.map_err(Disconnect::Other)?;
                *stable_at = Some(self.clock.monotonic() + STABLE_AFTER);
                socket.insert(opened)
            }
        };
        let mut mark_working = |stable_at: &mut Option<Duration>| {
            *stable_at = None;
            *has_closed = false;
            self.pause.succeeded();
        };
        loop {
            let receive = async {
                match *stable_at {
                    Some(at) => {
                        within(&*self.clock, at.saturating_sub(self.clock.monotonic()), socket.next()).await
                    }
                    None => Some(socket.next().await),
                }
            };
            let message = tokio::select! {
                // A new request is submitted when it is first polled, which must happen before the socket can close.
                biased;
                Some(done) = running.next() => {
                    socket.send(done).await.map_err(|error| Disconnect::Other(error.to_string()))?;
                    continue;
                }
                message = receive => message,
            };
            let Some(message) = message else {
                mark_working(stable_at);
                continue;
            };
            let message =
                message.ok_or_else(|| Disconnect::Other("Slack closed the connection".to_owned()))?;
            *message_count += 1;
            let message = message.map_err(|error| Disconnect::Other(error.to_string()))?;
            let Message::Text(text) = message else { continue };
            let message: Value = serde_json::from_str(&text).unwrap_or_default();
            if message["type"] == "disconnect" {
                return Err(match message["reason"].as_str().unwrap_or_default() {
                    TOO_MANY => Disconnect::TooManyConnections,
                    reason => Disconnect::Other(format!("Slack is closing the connection: {reason}")),
                });
            }
            if message["envelope_id"].is_string() {
                mark_working(stable_at);
            }
            if let Some(request) = requests::read(&message["payload"]) {
                running.push(Box::pin(run_request(Arc::clone(&self.requests), request, message)));
                continue;
            }
            let received = pressed(&message["payload"]);
            let ids = received.iter().filter_map(|received| match received {
                Received::Choice { id, .. } => Some(id.clone()),
                Received::Text { .. }
                | Received::Question { .. }
                | Received::Consent { .. }
                | Received::Command { .. }
                | Received::Undelivered { .. }
                | Received::UndeliveredReceipt { .. } => None,
            });
            envelopes.extend(ids.map(|id| (id, message.clone())));
            if !received.is_empty() {
                return Ok(received);
            }
            if message["envelope_id"].is_string() {
                socket
                    .send(acknowledgement(&message))
                    .await
                    .map_err(|error| Disconnect::Other(error.to_string()))?;
            }
            if let Some(rejection) = Reply::rejection(&message["payload"]) {
                self.requests.replies.queue(rejection);
            }
        }
    }
}

impl Polled for Socket {
    fn name(&self) -> Option<&'static str> {
        None
    }

    fn problem(&self) -> Option<PollProblem> {
        self.pause.problem()
    }

    fn next<'a>(&'a self, _: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            let mut connection = self.connection.lock().await;
            connection.envelopes.clear();
            let before = connection.received;
            let error = match within(&*self.clock, SILENCE_MAX, self.read(&mut connection)).await {
                Some(Ok(received)) => return Poll::of(received),
                Some(Err(error)) => error,
                // Only pings arrived, so the connection is still alive.
                None if connection.received > before => return Poll::default(),
                None => Disconnect::Other("the Slack connection timed out".to_owned()),
            };
            connection.socket = None;
            // The connection that could have carried these replies is gone. Without anyone waiting for them, they are
            // sent to each request's reply URL.
            connection.running.clear();
            let has_closed_before = std::mem::replace(&mut connection.has_closed, true);
            let todo = matches!(error, Disconnect::TooManyConnections).then_some(TOO_MANY_TODO);
            // Slack recycles connections every few hours, so reconnect immediately after the first close.
            if has_closed_before || todo.is_some() {
                self.pause.after_failure(&error.to_string(), todo).await;
            }
            Poll::default()
        })
    }

    fn respond<'a>(&'a self, to: &'a Received, confirmation: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Received::Choice { id, .. } = to else { return };
            let mut connection = self.connection.lock().await;
            let Some(envelope) = connection.envelopes.remove(id) else { return };
            // The envelope is acknowledged only here, after the choice has been persisted.
            if let Some(socket) = &mut connection.socket
                && let Err(error) = socket.send(acknowledgement(&envelope)).await
            {
                tracing::warn!(%error, "cannot acknowledge a Slack interaction");
            }
            drop(connection);
            if let Some(reply) = Reply::new(&envelope["payload"], confirmation) {
                self.requests.replies.queue(reply);
            }
        })
    }
}

/// Runs a chat request, and returns the acknowledgment of its envelope.
async fn run_request(requests: Arc<Requests>, request: Request, envelope: Value) -> Message {
    let can_respond = envelope["type"] == "slash_commands" && envelope["accepts_response_payload"] == true;
    match requests.run(request, can_respond).await {
        Some(reply) => {
            Message::text(json!({"envelope_id": envelope["envelope_id"], "payload": reply}).to_string())
        }
        None => acknowledgement(&envelope),
    }
}

fn acknowledgement(envelope: &Value) -> Message {
    Message::text(json!({"envelope_id": envelope["envelope_id"]}).to_string())
}

fn reason(error: CallError) -> String {
    match error.into() {
        Outcome::Retry { reason, todo: Some(_), .. } => {
            format!(
                "{reason}: `app_token_file` needs an app-level token (xapp-…) with the connections:write scope"
            )
        }
        other => other.into_text(),
    }
}
