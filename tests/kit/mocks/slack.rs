//! A mock Slack server. Its Web API validates messages against Slack's documentation. It also simulates button
//! presses, and delivers them over HTTP or Socket Mode.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, VecDeque};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use serde_json::{Value, json};
use sha2::Sha256;
use tokio::io::BufReader;
use tokio::net::TcpStream;
use url::form_urlencoded;

use super::http::{Request, read_request};
use super::server::{MockProvider, Shared};
use super::{json, slack_socket};

/// The only valid tokens, and the secret that signs requests.
pub const TOKEN: &str = "xoxb-2217-right";
pub const APP_TOKEN: &str = "xapp-1-A1-right";
pub const SIGNING_SECRET: &str = "8f742231b10e8888abcd99yyyzzz85a5";
/// The ID of a deactivated member.
pub const DISABLED: &str = "U0000GONE0";
/// Maximum number of messages per second in one conversation.
const BURST: usize = 3;
/// Maximum combined length of a message's blocks, in characters. Slack does not document this limit, but its users
/// have measured it.
const BLOCKS_CHARS_MAX: usize = 13_200;

/// A failure to inject for a valid message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// 200 with `ok: false` and this error.
    Error(&'static str),
    /// 429 with this many seconds in `Retry-After`.
    TooMany(u64),
    /// 503 from a proxy.
    Unavailable,
    /// Posts the message, but responds with this status.
    SentAndFailed(u16),
    /// Posts the message, then resets the connection before responding.
    SentAndReset,
    /// Never responds.
    Hang,
}

#[derive(Default)]
pub struct Record {
    /// The current content of each message, in posting order.
    messages: Vec<Value>,
    /// The times at which messages were posted, by conversation.
    posted: BTreeMap<String, Vec<Timestamp>>,
    /// Ephemeral replies, which only the user who pressed the button sees.
    replies: Vec<Value>,
    rejected: Vec<String>,
    failures: VecDeque<Failure>,
    update_errors: VecDeque<&'static str>,
    /// Envelopes waiting to be sent over the socket. `confirmed` holds the IDs of the envelopes that the app
    /// acknowledged.
    pub(super) outgoing: VecDeque<Value>,
    pub(super) confirmed: Vec<String>,
    pub(super) sockets: usize,
    /// Whether each new socket is closed right after the greeting.
    pub(super) has_too_many_sockets: bool,
    pressed: usize,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start() -> Self {
        Self::serve(serve)
    }

    pub fn url(&self) -> String {
        format!("{}/api", self.origin())
    }

    /// Returns the channel's configuration. Each entry in `secrets` is a setting that refers to a file, paired with
    /// the contents to write to that file in `folder`.
    pub fn config(&self, folder: &Path, secrets: &[(&str, &str)]) -> String {
        let file = |(key, secret): &(&str, &str)| {
            let path: PathBuf = folder.join(key);
            std::fs::write(&path, format!("{secret}\n")).unwrap();
            format!("{key} = \"{}\"\n", path.display())
        };
        let secrets: String = secrets.iter().map(file).collect();
        format!("[deliver.slack]\nurl = \"{}\"\n{secrets}", self.url())
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    pub fn reject_update_once(&self, error: &'static str) {
        self.record.with(|record| record.update_errors.push_back(error));
    }

    /// Returns the current content of all messages.
    pub fn messages(&self) -> Vec<Value> {
        self.record.with(|record| record.messages.clone())
    }

    pub fn replies(&self) -> Vec<Value> {
        self.record.with(|record| record.replies.clone())
    }

    /// Returns the errors for requests that violated a documented rule.
    pub fn rejected(&self) -> Vec<String> {
        self.record.with(|record| record.rejected.clone())
    }

    /// Returns the IDs of the envelopes that the app acknowledged.
    pub fn confirmed(&self) -> Vec<String> {
        self.record.with(|record| record.confirmed.clone())
    }

    /// Makes the server behave as if the app had reached its connection limit.
    pub fn reject_sockets(&self) {
        self.record.with(|record| record.has_too_many_sockets = true);
    }

    pub fn sockets(&self) -> usize {
        self.record.with(|record| record.sockets)
    }

    /// Returns the payload that Slack sends when a user presses a button on a message.
    pub fn button_payload(&self, message: usize, label: &str) -> Value {
        let message = self.messages()[message].clone();
        let blocks = message["blocks"].as_array().unwrap().iter();
        let mut buttons = blocks.filter_map(|block| block["elements"].as_array()).flatten();
        let button = buttons.find(|button| button["text"]["text"] == label);
        let button = button.unwrap_or_else(|| panic!("no button {label} in {message}"));
        let n = self.record.with(|record| {
            record.pressed += 1;
            record.pressed
        });
        json!({
            "type": "block_actions",
            "user": {"id": "U012AB3CD", "username": "ann"},
            "container": {"type": "message", "message_ts": message["ts"], "channel_id": message["channel"]},
            "actions": [{
                "type": "button", "block_id": "b", "action_id": button["action_id"], "value": button["value"],
                "action_ts": format!("1548426417.{n:06}"),
            }],
            "response_url": format!("{}/reply", self.origin()),
        })
    }

    /// Sends a payload to the app over the socket.
    pub fn send_envelope(&self, kind: &str, payload: Value) {
        self.record.with(|record| {
            let id = format!("envelope-{}", record.outgoing.len() + record.confirmed.len() + 1);
            let envelope = match kind {
                "disconnect" => json!({"type": kind, "reason": "refresh_requested"}),
                _ => {
                    json!({"type": kind, "envelope_id": id, "payload": payload, "accepts_response_payload": false})
                }
            };
            record.outgoing.push_back(envelope);
        });
    }
}

/// Posts a payload to `/answers/slack`, signed with `secret` and with a timestamp that is `age` in the past.
/// Returns the response status.
pub fn call_back(address: &str, payload: &Value, secret: &str, age: Duration) -> u16 {
    let body =
        form_urlencoded::Serializer::new(String::new()).append_pair("payload", &payload.to_string()).finish();
    let at = SystemClock::new().now().minus(age).as_millis() / 1000;
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
    mac.update(format!("v0:{at}:{body}").as_bytes());
    let signature = HEXLOWER.encode(&mac.finalize().into_bytes());
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let head = format!(
        "POST /answers/slack HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nX-Slack-Request-Timestamp: {at}\r\n\
         X-Slack-Signature: v0={signature}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(format!("{head}{body}").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.split(' ').nth(1).unwrap().parse().unwrap()
}

async fn serve(stream: TcpStream, record: Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        if request.path.starts_with("/link") {
            return slack_socket::serve(stream, &request, &record).await;
        }
        let (result, failure) = record.with(|record| record.respond(&request));
        let ok = |result: Result<Value, &str>| match result {
            Ok(mut value) => {
                value["ok"] = json!(true);
                value
            }
            Err(error) => json!({"ok": false, "error": error}),
        };
        let (status, headers, body) = match failure {
            None => (200, String::new(), ok(result)),
            Some(Failure::Error(error)) => (200, String::new(), ok(Err(error))),
            Some(Failure::TooMany(after)) => (429, format!("Retry-After: {after}\r\n"), Value::Null),
            Some(Failure::Unavailable) => (503, String::new(), Value::Null),
            Some(Failure::SentAndFailed(status)) => (status, String::new(), Value::Null),
            Some(Failure::SentAndReset) => return stream.get_mut().set_zero_linger(),
            Some(Failure::Hang) => std::future::pending().await,
        };
        json::write_json_response(stream.get_mut(), status, &headers, &body).await?;
    }
    Ok(())
}

impl Record {
    fn respond(&mut self, request: &Request) -> (Result<Value, &'static str>, Option<Failure>) {
        let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        if request.path == "/reply" {
            self.replies.push(body);
            return (Ok(json!({})), None);
        }
        let method = request.path.strip_prefix("/api/").unwrap_or_default().to_owned();
        let result = self.call(&method, request, &body);
        if let Err(error) = result {
            self.rejected.push(format!("{method}: {error}"));
            return (result, None);
        }
        let is_message = method == "chat.postMessage";
        let failure = if is_message { self.failures.pop_front() } else { None };
        let is_sent = matches!(failure, None | Some(Failure::SentAndFailed(_) | Failure::SentAndReset));
        if is_message && is_sent {
            let mut message = body;
            message["ts"] = result.as_ref().unwrap()["ts"].clone();
            self.messages.push(message);
        }
        (result, failure)
    }

    fn call(&mut self, method: &str, request: &Request, body: &Value) -> Result<Value, &'static str> {
        let token = if method == "apps.connections.open" { APP_TOKEN } else { TOKEN };
        if request.header("authorization") != format!("Bearer {token}") {
            return Err("invalid_auth");
        }
        if !request.header("content-type").starts_with("application/json") {
            return Err("invalid_post_type");
        }
        let text = |name: &str| body[name].as_str().unwrap_or_default();
        match method {
            "conversations.open" => match text("users") {
                DISABLED => Err("user_disabled"),
                user if user.starts_with('U') => Ok(json!({"channel": {"id": format!("D{}", &user[1..])}})),
                _ => Err("user_not_found"),
            },
            "chat.postMessage" => {
                let conversation = text("channel");
                if !conversation.starts_with(['C', 'D']) {
                    return Err("channel_not_found");
                }
                check(body)?;
                let posted = self.posted.entry(conversation.to_owned()).or_default();
                let now = request.received_at;
                posted.retain(|at| now.since(*at) < Duration::from_secs(1));
                posted.push(now);
                if posted.len() > BURST {
                    return Err("ratelimited");
                }
                let ts = format!("1503435956.{:06}", self.messages.len() + 1);
                Ok(json!({"channel": conversation, "ts": ts}))
            }
            "chat.update" => {
                check(body)?;
                if text("text").len() > 4_000 {
                    return Err("msg_too_long");
                }
                let is_target = |message: &&mut Value| {
                    message["channel"] == body["channel"] && message["ts"] == body["ts"]
                };
                let message = self.messages.iter_mut().find(is_target).ok_or("message_not_found")?;
                if let Some(error) = self.update_errors.pop_front() {
                    return Err(error);
                }
                *message = body.clone();
                Ok(json!({"channel": body["channel"], "ts": body["ts"]}))
            }
            "apps.connections.open" => {
                Ok(json!({"url": format!("ws://{}/link/?ticket=1", request.header("host"))}))
            }
            _ => Err("unknown_method"),
        }
    }
}

/// Checks a message against Slack's limits.
fn check(message: &Value) -> Result<(), &'static str> {
    let length = |value: &Value| value.as_str().unwrap_or_default().chars().count();
    if !(1..=40_000).contains(&length(&message["text"])) {
        return Err("no_text");
    }
    if message["blocks"].to_string().chars().count() > BLOCKS_CHARS_MAX {
        return Err("msg_blocks_too_long");
    }
    let blocks = message["blocks"].as_array().map_or(&[][..], Vec::as_slice);
    let is_text = |text: &Value, max| (1..=max).contains(&length(&text["text"]));
    let is_button = |element: &Value| {
        element["type"] == "button"
            && is_text(&element["text"], 75)
            && element["text"]["type"] == "plain_text"
            && length(&element["value"]) <= 2_000
            && length(&element["url"]) <= 3_000
    };
    let is_valid = |block: &Value| match block["type"].as_str().unwrap_or_default() {
        "header" => is_text(&block["text"], 150) && block["text"]["type"] == "plain_text",
        "section" => is_text(&block["text"], 3_000),
        "actions" => {
            let elements = block["elements"].as_array().map_or(&[][..], Vec::as_slice);
            let mut ids: Vec<_> = elements.iter().map(|element| element["action_id"].to_string()).collect();
            ids.sort();
            ids.dedup();
            (1..=25).contains(&elements.len())
                && ids.len() == elements.len()
                && elements.iter().all(is_button)
        }
        _ => false,
    };
    if blocks.len() <= 50 && blocks.iter().all(is_valid) { Ok(()) } else { Err("invalid_blocks") }
}
