//! Verifies Slack's signed requests, and handles the buttons in direct messages. `requests` handles the rest.
//!
//! Slack waits three seconds for a response, and `pd` responds only after the choice is persisted. If that takes
//! too long, Slack shows a warning to the user who pressed the button and does not retry. The choice still takes
//! effect, and the message is then updated to show it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER_PERMISSIVE;
use futures_util::future::BoxFuture;
use hmac::{Hmac, KeyInit, Mac};
use pd_base::clock::{SharedClock, within};
use pd_domain::notification::reply::Choice;
use serde_json::{Value, json};
use sha2::Sha256;
use tokio::sync::{Mutex, mpsc};
use url::form_urlencoded;

use super::blocks::escape;
use super::requests::{self, Requests};
use crate::Proxy;
use crate::chat::Action;
use crate::provider_client::ProviderClient;
use crate::replies::{Awaited, Callback, CallbackError, CallbackResponse, Callbacks, Poll, Polled, Received};

/// Maximum difference between a request's timestamp and our clock, in seconds. An older request could be a replay
/// attack.
const AGE_SECONDS_MAX: u64 = 300;
const QUEUE_MAX: usize = 64;
const POLL_TIME: Duration = Duration::from_secs(60);

/// Receives button presses at `/answers/slack`.
pub(super) struct Buttons {
    /// The secret with which Slack signs its requests. Never logged.
    signing_secret: String,
    replies: Arc<Replies>,
    requests: Arc<Requests>,
    clock: SharedClock,
}

impl Buttons {
    pub(super) fn new(signing_secret: String, requests: Arc<Requests>, clock: SharedClock) -> Self {
        Self { signing_secret, replies: Arc::clone(&requests.replies), requests, clock }
    }

    fn has_valid_signature(&self, callback: &Callback<'_>) -> bool {
        let header = |name: &str| callback.headers.get(name)?.to_str().ok();
        let signed = || {
            let timestamp = header("x-slack-request-timestamp")?;
            let signature = header("x-slack-signature")?.strip_prefix("v0=")?;
            let age = (self.clock.now().as_millis() / 1000).abs_diff(timestamp.parse().ok()?);
            let signature = HEXLOWER_PERMISSIVE.decode(signature.as_bytes()).ok()?;
            (age <= AGE_SECONDS_MAX).then_some((timestamp, signature))
        };
        let Some((timestamp, signature)) = signed() else { return false };
        let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(self.signing_secret.as_bytes()) else {
            return false;
        };
        mac.update(format!("v0:{timestamp}:").as_bytes());
        mac.update(callback.body);
        mac.verify_slice(&signature).is_ok()
    }
}

impl Callbacks for Buttons {
    fn name(&self) -> &'static str {
        "slack"
    }

    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError> {
        // Slack checks the certificate with an unsigned request, which must not have any other effect.
        if form_urlencoded::parse(callback.body).any(|(name, _)| name == "ssl_check") {
            return if payload(callback.body).is_none() {
                Ok(Vec::new())
            } else {
                Err(CallbackError::Forged)
            };
        }
        if !self.has_valid_signature(callback) {
            return Err(CallbackError::Forged);
        }
        let payload = payload(callback.body);
        let payload =
            payload.ok_or_else(|| CallbackError::Invalid("`payload` is missing or is not JSON".to_owned()));
        Ok(pressed(&payload?))
    }

    fn respond(&self, callback: &Callback<'_>, confirmations: &[String]) -> CallbackResponse {
        let payload = payload(callback.body).unwrap_or_default();
        let replies = confirmations.iter().filter_map(|confirmation| Reply::new(&payload, confirmation));
        replies.chain(Reply::rejection(&payload)).for_each(|reply| self.replies.queue(reply));
        CallbackResponse::default()
    }

    fn run_chat_request<'a>(&'a self, callback: &Callback<'_>) -> Option<BoxFuture<'a, CallbackResponse>> {
        let request = requests::read(&payload(callback.body)?)?;
        let is_command = matches!(request.action, Action::Command { .. });
        Some(Box::pin(async move {
            match self.requests.run(request, is_command).await {
                Some(message) => {
                    CallbackResponse { content_type: "application/json", body: message.to_string() }
                }
                None => CallbackResponse::default(),
            }
        }))
    }
}

/// Returns an interaction's payload. A slash command has none, so its form fields are returned as an object, which is
/// how Socket Mode delivers them.
fn payload(body: &[u8]) -> Option<Value> {
    let fields: BTreeMap<_, _> = form_urlencoded::parse(body).collect();
    match fields.get("payload") {
        Some(payload) => serde_json::from_str(payload).ok(),
        None => fields.contains_key("command").then(|| json!(fields)),
    }
}

/// Returns the choices in a payload, or an empty list if the button was pressed outside a direct message.
pub(super) fn pressed(payload: &Value) -> Vec<Received> {
    if is_direct(payload) { choices(payload) } else { Vec::new() }
}

/// Whether the button is in a direct message from the app itself, which only the recipient can see. In any other
/// conversation, someone else could press the button on the recipient's behalf.
fn is_direct(payload: &Value) -> bool {
    let container = &payload["container"];
    container["type"] == "message" && container["channel_id"].as_str().is_some_and(|id| id.starts_with('D'))
}

/// Extracts the choices from a payload. A button that only opens a link is not a choice.
fn choices(payload: &Value) -> Vec<Received> {
    if payload["type"] != "block_actions" {
        return Vec::new();
    }
    let message = payload["container"]["message_ts"].as_str().unwrap_or_default();
    let choice = |action: &Value| {
        let choice = Choice::parse(action["action_id"].as_str()?)?;
        let id = format!("slack:{message}:{}", action["action_ts"].as_str()?);
        Some(Received::Choice { id, token: action["value"].as_str()?.to_owned(), choice })
    };
    payload["actions"].as_array().into_iter().flatten().filter_map(choice).collect()
}

/// An ephemeral message, which only the user who pressed a button can see.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Reply {
    pub(super) url: String,
    pub(super) message: Value,
}

impl Reply {
    /// Creates a reply from a confirmation, or returns `None` if the reply would add nothing. A line that starts
    /// with an incident number only reports the action taken, and the updated message already shows that.
    pub(super) fn new(payload: &Value, confirmation: &str) -> Option<Self> {
        let url = payload["response_url"].as_str()?.to_owned();
        let message =
            json!({"response_type": "ephemeral", "replace_original": false, "text": escape(confirmation)});
        confirmation.lines().any(|line| !line.starts_with('#')).then_some(Self { url, message })
    }

    /// Returns a reply that explains why a choice made outside a direct message was ignored.
    pub(super) fn rejection(payload: &Value) -> Option<Self> {
        const MESSAGE: &str =
            "No action was taken. These buttons only work in the original direct message from pd.";
        Self::new(payload, MESSAGE).filter(|_| !is_direct(payload) && !choices(payload).is_empty())
    }
}

/// Sends ephemeral replies. Failed replies are not retried, because they are only informational: they explain why
/// no action was taken, or list other unacknowledged incidents.
pub(super) struct Replies {
    client: ProviderClient,
    sender: mpsc::Sender<Reply>,
    queue: Mutex<mpsc::Receiver<Reply>>,
    clock: SharedClock,
}

impl Replies {
    /// Creates the reply queue and its HTTP client. Fails if the system's certificates cannot be read.
    pub(super) fn new(timeout: Duration, proxy: &Proxy, clock: SharedClock) -> Result<Self, String> {
        let client = ProviderClient::new(timeout, proxy, Arc::clone(&clock))?;
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        Ok(Self { client, sender, queue: Mutex::new(queue), clock })
    }

    /// Queues a reply, or drops it if the queue is full.
    pub(super) fn queue(&self, reply: Reply) {
        if self.sender.try_send(reply).is_err() {
            tracing::warn!("Slack reply queue is full; dropping a reply");
        }
    }

    pub(super) async fn send(&self, reply: Reply) {
        let request = self.client.http().post(&reply.url).json(&reply.message);
        match self.client.send(request).await {
            Ok(response) if response.status.is_success() => {}
            Ok(response) => tracing::warn!(status = %response.status, "Slack rejected a reply"),
            Err(attempt) => tracing::warn!(?attempt, "cannot send a reply to Slack"),
        }
    }
}

/// Polling is used only to send the queued replies. It never returns incoming messages.
impl Polled for Replies {
    fn name(&self) -> Option<&'static str> {
        None
    }

    fn next<'a>(&'a self, _: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            let mut queue = self.queue.lock().await;
            if let Some(Some(reply)) = within(&*self.clock, POLL_TIME, queue.recv()).await {
                self.send(reply).await;
            }
            Poll::default()
        })
    }

    fn respond<'a>(&'a self, _: &'a Received, _: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {})
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use http::HeaderMap;
    use pd_base::clock::Clock;

    use super::*;
    use crate::slack::web_api::WebApi;

    /// Uses the example signature and timestamp from Slack's documentation.
    #[test]
    fn request_is_rejected_unless_signature_is_valid_and_recent() {
        #[derive(Debug)]
        struct FixedClock(i64);
        impl Clock for FixedClock {
            fn now(&self) -> pd_base::time::Timestamp {
                pd_base::time::Timestamp::from_millis(self.0 * 1000)
            }
            fn monotonic(&self) -> Duration {
                Duration::ZERO
            }
            fn sleep(&self, _: Duration) -> BoxFuture<'_, ()> {
                Box::pin(async move {})
            }
        }
        let body = "token=xyzz0WbapA4vBCDEFasx0q6G&team_id=T1DC2JH3J&team_domain=testteamnow&channel_id=G8PSS9T3V\
                    &channel_name=foobar&user_id=U2CERLKJA&user_name=roadrunner&command=%2Fwebhook-collect&text=\
                    &response_url=https%3A%2F%2Fhooks.slack.com%2Fcommands%2FT1DC2JH3J%2F397700885554%2F96rGlfmibIGlgcZRskXaIFfN\
                    &trigger_id=398738663015.47445629121.803a0bc887a14d10d2c447fce8b6703c";
        let signature = "v0=a2114d57b48eac39b9ad189dd8316235a7b4a8d21a10bd27519666489c69b503";
        let read = |now: i64, at: &str, signature: &str, body: &str| {
            let clock: SharedClock = Arc::new(FixedClock(now));
            let url = "http://127.0.0.1:1/api".parse().unwrap();
            let api = WebApi::new(&url, String::new(), POLL_TIME, &Proxy::default(), Arc::clone(&clock));
            let replies = Replies::new(POLL_TIME, &Proxy::default(), Arc::clone(&clock)).unwrap();
            let requests = Requests::new(Arc::new(api.unwrap()), replies, &clock);
            let secret = "8f742231b10e8888abcd99yyyzzz85a5".to_owned();
            let buttons = Buttons::new(secret, Arc::new(requests), clock);
            let mut headers = HeaderMap::new();
            headers.insert("x-slack-request-timestamp", at.parse().unwrap());
            headers.insert("x-slack-signature", signature.parse().unwrap());
            buttons.read(&Callback { url: "", headers: &headers, body: body.as_bytes() })
        };
        let at = 1_531_420_618;
        assert_eq!(read(at, "1531420618", signature, body), Ok(Vec::new()));
        assert_eq!(read(at + 300, "1531420618", signature, body), Ok(Vec::new()));
        assert_eq!(read(at, "", "", "ssl_check=1&token=x"), Ok(Vec::new()));
        assert_eq!(read(at, "", "", &format!("ssl_check=1&{body}")), Err(CallbackError::Forged));
        for (now, sent, signature, body) in [
            (at + 301, "1531420618", signature, body),
            (at - 301, "1531420618", signature, body),
            (at, "1531420619", signature, body),
            (at, "1531420618", &signature[3..], body),
            (at, "1531420618", "v0=", body),
            (at, "1531420618", signature, &body[1..]),
            (at, "now", signature, body),
        ] {
            assert_eq!(read(now, sent, signature, body), Err(CallbackError::Forged), "{now} {sent}");
        }
    }

    #[test]
    fn button_press_is_accepted_only_in_direct_message() {
        let payload = |kind: &str, action: &str| {
            json!({
                "type": kind, "container": {"type": "message", "message_ts": "1503435956.000247", "channel_id": "D012AB3CD"},
                "response_url": "https://hooks.example/1",
                "actions": [{"action_id": action, "value": "token", "action_ts": "1503435999.000100"}],
            })
        };
        let id = "slack:1503435956.000247:1503435999.000100".to_owned();
        let choice = |choice| vec![Received::Choice { id: id.clone(), token: "token".to_owned(), choice }];
        assert_eq!(pressed(&payload("block_actions", "acknowledge")), choice(Choice::Acknowledge));
        assert_eq!(pressed(&payload("block_actions", "resolve")), choice(Choice::Resolve));
        assert_eq!(pressed(&payload("block_actions", "escalate")), choice(Choice::Escalate));
        assert_eq!(pressed(&payload("block_actions", "open")), vec![]);
        assert_eq!(pressed(&payload("view_submission", "acknowledge")), vec![]);
        assert_eq!(pressed(&json!("text")), vec![]);

        assert_eq!(Reply::rejection(&payload("block_actions", "resolve")), None);
        for (field, value) in
            [("channel_id", "C012AB3CD"), ("channel_id", "G012AB3CD"), ("type", "message_attachment")]
        {
            for (action, gets_reply) in [("resolve", true), ("open", false)] {
                let mut shared = payload("block_actions", action);
                shared["container"][field] = json!(value);
                assert_eq!(
                    (pressed(&shared), Reply::rejection(&shared).is_some()),
                    (vec![], gets_reply),
                    "{value}"
                );
            }
        }
    }

    #[test]
    fn reply_is_sent_only_if_it_adds_information() {
        let is_sent = |confirmation| {
            Reply::new(&json!({"response_url": "https://hooks.example/1"}), confirmation).is_some()
        };
        assert!(!is_sent("#1 disk full: resolved\n#2 load: resolved"));
        assert!(is_sent("#1 disk full: resolved\nStill unacknowledged: #2."));
    }
}
