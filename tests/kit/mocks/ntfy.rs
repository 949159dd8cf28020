//! A mock ntfy server. It implements the documented JSON publishing API, checks tokens, and can simulate each
//! documented failure.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::http::{Request, read_request};
use super::server::{MockProvider, Shared};

/// Topics with this prefix require authentication.
pub const PROTECTED: &str = "private";
/// The only valid token.
pub const TOKEN: &str = "tk_aGoodToken0123456789";
/// The only valid username and password. `LOGIN_HEADER` is the matching `Authorization` header.
pub const LOGIN: &str = "ann:p@ss:1";
const LOGIN_HEADER: &str = "Basic YW5uOnBAc3M6MQ==";

/// A failure to inject for a valid request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// 429 for too many requests, with an optional `Retry-After`.
    TooManyRequests(Option<u64>),
    /// 429 because the daily limit has been reached.
    DailyLimit(u64),
    /// 500 because the message was published but could not be stored.
    PublishedAndFailed,
    /// 503 from a proxy whose upstream server is down.
    Unavailable,
    /// Publishes the message, then resets the connection before responding.
    PublishedAndReset,
    /// Never responds.
    Hang,
}

#[derive(Default)]
pub struct Record {
    published: Vec<Value>,
    requests: Vec<Request>,
    failures: VecDeque<Failure>,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start() -> Self {
        Self::serve(serve)
    }

    pub fn url(&self) -> String {
        self.origin()
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    /// Returns the published messages that an iPhone would have received. Messages that exceed Apple's size limit
    /// are left out, even though ntfy accepts them.
    pub fn published(&self) -> Vec<Value> {
        self.record.with(|record| record.published.clone())
    }

    pub fn requests(&self) -> Vec<Request> {
        self.record.with(|record| record.requests.clone())
    }

    /// Blocks until `count` requests have been received.
    ///
    /// # Panics
    /// Panics if fewer requests have arrived after `limit`.
    pub fn wait_for(&self, count: usize, limit: Duration) {
        let enough = self.record.wait(limit, |record| (record.requests.len() >= count).then_some(()));
        assert!(enough.is_some(), "{count} requests expected in {limit:?}, got {}", self.requests().len());
    }
}

async fn serve(stream: TcpStream, record: Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let message = publish(&request);
        let failure = record.with(|record| {
            record.requests.push(request);
            let failure = record.failures.pop_front().filter(|_| message.is_ok());
            let is_published =
                matches!(failure, None | Some(Failure::PublishedAndFailed | Failure::PublishedAndReset));
            record
                .published
                .extend(message.clone().ok().filter(|message| is_published && apple_bytes(message) <= 4_096));
            failure
        });
        let limit = "limit reached: too many requests";
        let (status, retry_after, body) = match (message, failure) {
            (Err((code, error)), _) => (code / 100, None, rejection(code, error)),
            (Ok(message), None) => (200, None, message),
            (_, Some(Failure::TooManyRequests(after))) => (429, after, rejection(42_901, limit)),
            (_, Some(Failure::DailyLimit(after))) => (429, Some(after), rejection(42_908, limit)),
            (_, Some(Failure::PublishedAndFailed)) => (500, None, rejection(50_001, "internal server error")),
            (_, Some(Failure::Unavailable)) => (503, None, Value::Null),
            (_, Some(Failure::PublishedAndReset)) => return stream.get_mut().set_zero_linger(),
            (_, Some(Failure::Hang)) => std::future::pending().await,
        };
        let retry_after = retry_after.map(|after| format!("Retry-After: {after}\r\n")).unwrap_or_default();
        let body = body.to_string();
        let head = format!(
            "HTTP/1.1 {status} Said\r\nContent-Type: application/json\r\n{retry_after}Content-Length: {}\r\n\r\n",
            body.len()
        );
        stream.get_mut().write_all(format!("{head}{body}").as_bytes()).await?;
    }
    Ok(())
}

/// Returns the size of the payload that ntfy would send to Apple.
fn apple_bytes(message: &Value) -> usize {
    let beginning: String = message["message"].as_str().unwrap_or_default().chars().take(100).collect();
    let mut payload = message.clone();
    payload["actions"] = json!(message["actions"].to_string());
    payload["aps"] = json!({"alert": {"title": message["title"], "body": beginning}, "mutable-content": 1});
    let json = payload.to_string();
    // Go's JSON encoder escapes each of these characters as six bytes.
    json.len() + 5 * json.matches(['<', '>', '&']).count()
}

fn rejection(code: u32, error: &str) -> Value {
    json!({"code": code, "http": code / 100, "error": error, "link": "https://ntfy.sh/docs/publish/"})
}

/// Validates a request. Returns the published message, or an error code and description.
fn publish(request: &Request) -> Result<Value, (u32, &'static str)> {
    if request.method != "POST" || request.path != "/" {
        return Err((40_401, "page not found"));
    }
    let body: Value = serde_json::from_slice(&request.body)
        .map_err(|_| (40_017, "invalid request: request body must be message JSON"))?;
    let text = |key: &str| body[key].as_str().unwrap_or_default();
    let topic = text("topic");
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if !(1..=64).contains(&topic.len()) || !topic.chars().all(is_name) {
        return Err((40_009, "invalid request: topic invalid"));
    }
    let authorized = match request.header("authorization") {
        "" => false,
        header if header == format!("Bearer {TOKEN}") || header == LOGIN_HEADER => true,
        _ => return Err((40_101, "unauthorized")),
    };
    if topic.starts_with(PROTECTED) && !authorized {
        return Err((40_301, "forbidden"));
    }
    let actions = body["actions"].as_array().map(Vec::as_slice).unwrap_or_default();
    let is_action = |action: &Value| {
        let known = matches!(action["action"].as_str(), Some("http" | "view"));
        known && action["label"].is_string() && action["url"].is_string()
    };
    let tags = body["tags"].as_array().map(|tags| tags.iter().filter_map(Value::as_str).collect::<Vec<_>>());
    let priority = body["priority"].as_u64().unwrap_or(3);
    let limits = [
        (!(1..=5).contains(&priority), 40_007, "invalid priority parameter"),
        (text("title").len() > 1024, 40_057, "invalid request: title too long"),
        (tags.unwrap_or_default().join(",").len() > 512, 40_058, "invalid request: tags too long"),
        (text("message").len() > 4096, 40_014, "invalid request: attachments not allowed"),
        (request.body.len() > 8192, 41_303, "message payload too large"),
        (actions.len() > 3 || !actions.iter().all(is_action), 40_018, "invalid request: actions invalid"),
        (!text("sequence_id").chars().all(is_name), 40_049, "invalid request: sequence ID invalid"),
    ];
    if let Some((_, code, error)) = limits.into_iter().find(|(exceeded, ..)| *exceeded) {
        return Err((code, error));
    }
    let mut message = body.clone();
    message["id"] = json!("sPs71M8A2T");
    message["event"] = json!("message");
    Ok(message)
}
