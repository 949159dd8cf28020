//! A mock Slack server. Its Web API validates messages against Slack's documentation. It also simulates button
//! presses, and delivers them over HTTP or Socket Mode.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, VecDeque};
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
use super::slack_workspace::{BOT, TEAM, Workspace};
use super::{json, slack_socket};
use crate::rig::http::{Connection, Response};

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

/// A failure to inject for a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// 200 with `ok: false` and this error.
    Error(&'static str),
    /// 429 with this many seconds in `Retry-After`.
    TooMany(u64),
    /// 503 from a proxy.
    Unavailable,
    /// Carries out the request, but responds with this status.
    SentAndFailed(u16),
    /// Carries out the request, then resets the connection before responding.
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
    /// Ephemeral replies, which only the user who pressed the button or sent the command sees.
    pub(super) replies: Vec<Value>,
    rejected: Vec<String>,
    /// The method of each request.
    calls: Vec<String>,
    /// The failures to inject, each with its method.
    failures: Vec<(&'static str, Failure)>,
    is_hanging: bool,
    workspace: Workspace,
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

    /// Queues a failure that applies to one message.
    pub fn fail_once(&self, failure: Failure) {
        self.fail_method_once("chat.postMessage", failure);
    }

    pub fn fail_method_once(&self, method: &'static str, failure: Failure) {
        self.record.with(|record| record.failures.push((method, failure)));
    }

    /// Sets whether requests get no response.
    pub fn set_hanging(&self, is_hanging: bool) {
        self.record.with(|record| record.is_hanging = is_hanging);
    }

    /// Reads or changes the workspace.
    pub fn workspace<R>(&self, work: impl FnOnce(&mut Workspace) -> R) -> R {
        self.record.with(|record| work(&mut record.workspace))
    }

    /// Returns how often a method was called.
    pub fn calls(&self, method: &str) -> usize {
        self.record.with(|record| record.calls.iter().filter(|called| *called == method).count())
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
            "response_url": self.reply_url(),
        })
    }

    /// Returns a URL whose requests [`replies`](Self::replies) records.
    pub fn reply_url(&self) -> String {
        format!("{}/reply", self.origin())
    }

    /// Sends a payload to the app over the socket.
    pub fn send_envelope(&self, kind: &str, payload: Value) {
        self.record.with(|record| {
            let id = format!("envelope-{}", record.outgoing.len() + record.confirmed.len() + 1);
            let envelope = match kind {
                "disconnect" => json!({"type": kind, "reason": "refresh_requested"}),
                _ => {
                    let accepts_response = kind == "slash_commands";
                    json!({"type": kind, "envelope_id": id, "payload": payload, "accepts_response_payload": accepts_response})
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
    post_signed(address, &body, secret, SystemClock::new().now().minus(age)).status
}

/// Posts a form to `/answers/slack`, signed with `secret` at the time `at`.
pub fn post_signed(address: &str, form: &str, secret: &str, at: Timestamp) -> Response {
    let at = at.as_millis() / 1000;
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
    mac.update(format!("v0:{at}:{form}").as_bytes());
    let signature = HEXLOWER.encode(&mac.finalize().into_bytes());
    let head = format!(
        "POST /answers/slack HTTP/1.1\r\nHost: {address}\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nX-Slack-Request-Timestamp: {at}\r\n\
         X-Slack-Signature: v0={signature}\r\nContent-Length: {}\r\n",
        form.len()
    );
    Connection::open(address).unwrap().send(&head, form.as_bytes()).unwrap()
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
            None => {
                let scopes = record.with(|record| record.workspace.scopes.clone());
                let header = scopes.map(|scopes| format!("X-OAuth-Scopes: {}\r\n", scopes.join(",")));
                (200, header.unwrap_or_default(), ok(result))
            }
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
        if request.path == "/reply" {
            self.replies.push(request.json());
            return (Ok(json!({})), None);
        }
        let method = request.path.strip_prefix("/api/").unwrap_or_default();
        self.calls.push(method.to_owned());
        if self.is_hanging {
            return (Ok(json!({})), Some(Failure::Hang));
        }
        let queued = self.failures.iter().position(|(name, _)| *name == method);
        let failure = queued.map(|index| self.failures.remove(index).1);
        if !matches!(failure, None | Some(Failure::SentAndFailed(_) | Failure::SentAndReset)) {
            return (Ok(json!({})), failure);
        }
        let result = arguments(method, request).and_then(|body| self.call(method, request, &body));
        if let Err(error) = result {
            self.rejected.push(format!("{method}: {error}"));
        }
        (result, failure)
    }

    fn call(&mut self, method: &str, request: &Request, body: &Value) -> Result<Value, &'static str> {
        let token = if method == "apps.connections.open" { APP_TOKEN } else { TOKEN };
        if request.header("authorization") != format!("Bearer {token}") {
            return Err("invalid_auth");
        }
        if !self.workspace.may_call(method) {
            return Err("missing_scope");
        }
        let text = |name: &str| body[name].as_str().unwrap_or_default();
        match method {
            "auth.test" => Ok(json!({"url": "https://acme.slack.com/", "team_id": TEAM, "user_id": BOT})),
            "conversations.history" => {
                let posted = self.messages.iter().filter(|message| message["channel"] == body["channel"]);
                let as_listed =
                    |message: &Value| json!({"user": BOT, "ts": message["ts"], "blocks": message["blocks"]});
                Ok(json!({"messages": Value::from_iter(posted.map(as_listed))}))
            }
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
                let mut message = body.clone();
                message["ts"] = json!(ts);
                self.messages.push(message);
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
            _ => self.workspace.call(method, body),
        }
    }
}

/// Returns a request's arguments. Every method accepts a form, but the ones that only read do not accept JSON.
fn arguments(method: &str, request: &Request) -> Result<Value, &'static str> {
    let content_type = request.header("content-type");
    let only_reads = [".info", ".list", ".history", ".lookupByEmail"].iter().any(|end| method.ends_with(end));
    if content_type == "application/x-www-form-urlencoded" {
        Ok(form_urlencoded::parse(&request.body).collect())
    } else if content_type.starts_with("application/json") && !only_reads {
        serde_json::from_slice(&request.body).map_err(|_| "invalid_json")
    } else {
        Err("invalid_post_type")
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
        "rich_text" => {
            let spans = block["elements"][0]["elements"].as_array().map_or(&[][..], Vec::as_slice);
            !spans.is_empty()
                && spans.iter().all(|span| span["type"] == "channel" || length(&span["text"]) > 0)
        }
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
