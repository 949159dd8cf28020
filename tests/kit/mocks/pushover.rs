//! A mock of Pushover's message and receipt APIs. It validates each request against the documentation and can
//! simulate each documented failure.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde_json::{Value, json};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use url::form_urlencoded;

use super::http::{Request, read_request};
use super::json;
use super::server::{MockProvider, Shared};

/// The only valid API token.
pub const TOKEN: &str = "azGDORePK8gMaC0QOYAMyEEuzJnyUi";
/// The key of a user who no longer has an account.
pub const GONE: &str = "uGone000000000000000000000gone";
/// The key of a user whose phone is logged out.
pub const NO_DEVICE: &str = "uNoDevice000000000000000000000";

/// A failure to inject for a valid request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// 429 because the monthly message quota is used up.
    Quota,
    /// 503 without accepting the message.
    Unavailable,
    /// 500 after the message was queued.
    QueuedAndFailed,
    /// Queues the message, then resets the connection before responding.
    QueuedAndReset,
    /// Never responds.
    Hang,
    /// 403 from an intermediary rather than from Pushover.
    Blocked,
}

/// The form parameters of a message.
pub type Fields = BTreeMap<String, String>;

/// An emergency-priority message.
#[derive(Clone, Default, Debug)]
struct Ringing {
    tags: Vec<String>,
    confirmed: bool,
    cancelled: bool,
    read_at: Option<Timestamp>,
}

#[derive(Default)]
pub struct Record {
    messages: Vec<Fields>,
    /// Emergency-priority messages, keyed by receipt.
    ringing: BTreeMap<String, Ringing>,
    failures: VecDeque<Failure>,
    /// Whether cancellations fail.
    rejects_cancellations: bool,
    cancellations: usize,
    in_flight: usize,
    /// The client's violations of the rules in Pushover's documentation.
    violations: Vec<String>,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start() -> Self {
        Self::serve(serve)
    }

    pub fn url(&self) -> String {
        self.origin()
    }

    /// Returns a configuration that reads the token from the file `token`.
    pub fn config(&self, token: &Path, more: &str) -> String {
        format!("[deliver.pushover]\nurl = \"{}\"\ntoken_file = \"{}\"\n{more}", self.url(), token.display())
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    pub fn reject_cancellations(&self, rejects: bool) {
        self.record.with(|record| record.rejects_cancellations = rejects);
    }

    /// Returns the number of cancellation attempts.
    pub fn cancellations(&self) -> usize {
        self.record.with(|record| record.cancellations)
    }

    /// Returns the messages that were delivered to phones.
    pub fn messages(&self) -> Vec<Fields> {
        self.record.with(|record| record.messages.clone())
    }

    /// Like [`messages`](Self::messages), but skips the first `count`.
    pub fn messages_after(&self, count: usize) -> Vec<Fields> {
        self.record.with(|record| record.messages[count..].to_vec())
    }

    /// Acknowledges all ringing messages, as a user would on their phone.
    pub fn confirm(&self) {
        self.record.with(|record| record.ringing.values_mut().for_each(|message| message.confirmed = true));
    }

    /// Returns the number of messages that are currently ringing.
    pub fn ringing(&self) -> usize {
        self.record.with(|record| {
            record.ringing.values().filter(|message| !message.confirmed && !message.cancelled).count()
        })
    }

    /// Blocks until a message is ringing.
    ///
    /// # Panics
    /// Panics if no message is ringing within `limit`.
    pub fn wait_until_ringing(&self, limit: Duration) {
        let is_ringing =
            |record: &Record| record.ringing.values().any(|message| !message.confirmed && !message.cancelled);
        assert!(
            self.record.wait(limit, |record| is_ringing(record).then_some(())).is_some(),
            "timed out waiting for a ringing Pushover message"
        );
    }

    pub fn violations(&self) -> Vec<String> {
        self.record.with(|record| record.violations.clone())
    }
}

async fn serve(stream: TcpStream, record: Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let failure = record.with(|record| {
            record.in_flight += 1;
            if record.in_flight > 2 {
                record.violations.push("more than two requests at a time".to_owned());
            }
            if request.path == "/1/messages.json" { record.failures.pop_front() } else { None }
        });
        let guard = InFlightGuard(record.clone());
        let (status, body) = match failure {
            Some(Failure::Quota) => {
                (429, json!({"status": 0, "errors": ["application reached monthly message limit"]}))
            }
            Some(Failure::Unavailable) => (503, Value::Null),
            Some(Failure::Blocked) => (403, Value::Null),
            Some(Failure::Hang) => std::future::pending().await,
            None | Some(Failure::QueuedAndFailed | Failure::QueuedAndReset) => {
                record.with(|record| respond(record, &request))
            }
        };
        let (status, body) = match failure {
            Some(Failure::QueuedAndReset) => return stream.get_mut().set_zero_linger(),
            Some(Failure::QueuedAndFailed) => (500, Value::Null),
            _ => (status, body),
        };
        drop(guard);
        let remaining = if failure == Some(Failure::Quota) { 0 } else { 7496 };
        let headers = format!(
            "X-Limit-App-Limit: 10000\r\nX-Limit-App-Remaining: {remaining}\r\nX-Limit-App-Reset: 4102444800\r\n"
        );
        json::write_json_response(stream.get_mut(), status, &headers, &body).await?;
    }
    Ok(())
}

/// Decrements the number of in-flight requests when dropped, however the request ends.
struct InFlightGuard(Shared<Record>);

impl Drop for InFlightGuard {
    fn drop(&mut self) {
        self.0.with(|record| record.in_flight -= 1);
    }
}

fn bad_request(parameter: &str, error: &str) -> (u16, Value) {
    (400, json!({parameter: "invalid", "errors": [error], "status": 0, "request": "5042853c-402d"}))
}

fn respond(record: &mut Record, request: &Request) -> (u16, Value) {
    let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
    let is_form = request.header("content-type") == "application/x-www-form-urlencoded";
    let text = if request.method == "GET" { query.as_bytes() } else { &request.body };
    let fields: Fields = form_urlencoded::parse(text).into_owned().collect();
    if request.method == "POST" && !is_form {
        return bad_request("message", "message cannot be blank");
    }
    if fields.get("token").map(String::as_str) != Some(TOKEN) {
        return bad_request("token", "application token is invalid");
    }
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    match (request.method.as_str(), parts.as_slice()) {
        ("POST", ["1", "messages.json"]) => queue(record, fields),
        ("GET", ["1", "receipts", receipt]) => {
            let receipt = receipt.trim_end_matches(".json");
            let Some(ringing) = record.ringing.get_mut(receipt) else {
                return bad_request("receipt", "receipt not found; may be invalid or expired");
            };
            let since = ringing.read_at.map(|at| request.received_at.since(at));
            if since.is_some_and(|since| since < Duration::from_millis(4_900)) {
                record.violations.push(format!("a receipt was read again after {since:?}"));
            }
            ringing.read_at = Some(request.received_at);
            let acknowledged = u8::from(ringing.confirmed);
            (200, json!({"status": 1, "acknowledged": acknowledged, "expired": 0, "request": "64bd"}))
        }
        ("POST", ["1", "receipts", cancelled @ ..]) => {
            record.cancellations += 1;
            if record.rejects_cancellations {
                return (503, Value::Null);
            }
            let (receipt, tag) = match cancelled {
                [receipt, "cancel.json"] => (Some(*receipt), None),
                ["cancel_by_tag", tag] => (None, Some(tag.trim_end_matches(".json"))),
                _ => return (404, Value::Null),
            };
            let is_match = |(known, ringing): &(&String, &mut Ringing)| {
                Some(known.as_str()) == receipt
                    || tag.is_some_and(|tag| ringing.tags.iter().any(|candidate| candidate == tag))
            };
            record.ringing.iter_mut().filter(is_match).for_each(|(_, message)| message.cancelled = true);
            (200, json!({"status": 1, "request": "64bd"}))
        }
        _ => (404, Value::Null),
    }
}

/// Accepts a message if its parameters are valid.
fn queue(record: &mut Record, fields: Fields) -> (u16, Value) {
    let text = |name: &str| fields.get(name).map(String::as_str).unwrap_or_default();
    let number = |name: &str| text(name).parse::<i64>().ok();
    let key = text("user");
    let is_key = |key: &str| key.len() == 30 && key.chars().all(|c| c.is_ascii_alphanumeric()) && key != GONE;
    if !key.split(',').all(is_key) || key.split(',').count() > 50 {
        return bad_request("user", "user identifier is not a valid user, group, or subscribed user key");
    }
    let limits = [("message", 1024), ("title", 250), ("url", 512), ("url_title", 100)];
    if text("message").trim().is_empty() {
        return bad_request("message", "message cannot be blank");
    }
    if let Some((name, _)) = limits.iter().find(|(name, limit)| text(name).chars().count() > *limit) {
        return bad_request(name, "is too long");
    }
    if key == NO_DEVICE {
        return (
            200,
            json!({"info": "no active devices to send to", "status": 1, "request": "686afdf1-7509"}),
        );
    }
    let priority = number("priority").unwrap_or(0);
    let mut accepted = json!({"status": 1, "request": "647d2300-702c-4b38-8b2f-d56326ae460b"});
    if priority == 2 {
        if number("retry").is_none_or(|retry| retry < 30)
            || number("expire").is_none_or(|expire| expire > 10_800)
        {
            return bad_request("retry", "retry and expire must be supplied with priority=2");
        }
        let receipt = format!("r{:029}", record.ringing.len());
        let tags = text("tags").split(',').map(str::to_owned).collect();
        record.ringing.insert(receipt.clone(), Ringing { tags, ..Ringing::default() });
        accepted["receipt"] = json!(receipt);
    } else if !(-2..=1).contains(&priority) {
        return bad_request("priority", "priority is invalid");
    }
    record.messages.push(fields);
    (200, accepted)
}

/// Builds a well-formed user key from a name.
pub fn key(name: &str) -> String {
    let key = format!("u{name}{}", "0".repeat(30));
    key.get(..30).unwrap().to_owned()
}
