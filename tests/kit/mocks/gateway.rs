//! Mock APIs for the providers in `docs/gateways/`. Each one validates, rejects, throttles and fails requests as
//! the provider's documentation describes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use url::{Url, form_urlencoded};

use super::http::{Request, read_request};
use super::server::{MockProvider, Shared};

/// The value that tests write to secret files.
pub const SECRET: &str = "s3cretOfTheGateway";
/// An address that is rejected by every provider that validates recipients.
pub const UNKNOWN: &str = "nobody";
pub const UNKNOWN_NUMBER: &str = "+447700900999";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provider {
    Discord,
    Matrix,
    Mattermost,
    RocketChat,
    GoogleChat,
    Gotify,
    Vonage,
    Sinch,
    Elks,
}

/// A failure to inject for a valid request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// Returns the provider's rate limit response.
    RateLimited,
    /// Accepts the message, then resets the connection before responding.
    AcceptedAndReset,
    /// Never responds.
    Hang,
    /// Returns 200 with an HTML page, as a proxy that requires a login would.
    WebPage,
}

struct Reply {
    status: u16,
    retry_after: Option<u64>,
    body: String,
}

impl Reply {
    fn json(status: u16, body: &Value) -> Self {
        Self { status, retry_after: None, body: body.to_string() }
    }
}

#[derive(Default)]
pub struct Record {
    requests: Vec<Request>,
    /// The text of each delivered message.
    accepted: Vec<String>,
    failures: VecDeque<Failure>,
    transactions: BTreeSet<String>,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start(provider: Provider) -> Self {
        Self::serve(move |stream, record| serve(stream, provider, record))
    }

    pub fn url(&self) -> String {
        self.origin()
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    pub fn requests(&self) -> Vec<Request> {
        self.record.with(|record| record.requests.clone())
    }

    /// Returns the text of each delivered message.
    pub fn accepted(&self) -> Vec<String> {
        self.record.with(|record| record.accepted.clone())
    }
}

async fn serve(stream: TcpStream, provider: Provider, record: Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let result = provider.handle(&request);
        let failure = record.with(|record| {
            let failure = record.failures.pop_front().filter(|_| result.is_ok());
            // Only Matrix deduplicates requests, using the transaction ID in the URL.
            let is_new = provider != Provider::Matrix || record.transactions.insert(request.path.clone());
            let accepts = matches!(failure, None | Some(Failure::AcceptedAndReset));
            if let Ok((_, text)) = &result
                && accepts
                && is_new
            {
                record.accepted.push(text.clone());
            }
            record.requests.push(request);
            failure
        });
        let reply = match (result, failure) {
            (Err(reply), _) => reply,
            (Ok((reply, _)), None) => reply,
            (Ok(_), Some(Failure::RateLimited)) => provider.rate_limited(),
            (Ok(_), Some(Failure::AcceptedAndReset)) => return stream.get_mut().set_zero_linger(),
            (Ok(_), Some(Failure::WebPage)) => {
                Reply { status: 200, retry_after: None, body: "<html>".to_owned() }
            }
            (Ok(_), Some(Failure::Hang)) => std::future::pending().await,
        };
        let retry_after_header =
            reply.retry_after.map(|after| format!("Retry-After: {after}\r\n")).unwrap_or_default();
        let head = format!(
            "HTTP/1.1 {} Said\r\n{retry_after_header}Content-Length: {}\r\n\r\n",
            reply.status,
            reply.body.len()
        );
        stream.get_mut().write_all(format!("{head}{}", reply.body).as_bytes()).await?;
    }
    Ok(())
}

/// The provider's response and the delivered text for a valid request, or the error response for an invalid one.
type HandlerResult = Result<(Reply, String), Reply>;

impl Provider {
    fn handle(self, request: &Request) -> HandlerResult {
        match self {
            Self::Discord => discord(request),
            Self::Matrix => matrix(request),
            Self::Mattermost => mattermost(request),
            Self::RocketChat => rocket_chat(request),
            Self::GoogleChat => google_chat(request),
            Self::Gotify => gotify(request),
            Self::Vonage => vonage(request),
            Self::Sinch => sinch(request),
            Self::Elks => elks(request),
        }
    }

    fn rate_limited(self) -> Reply {
        let limited = |body: Value| Reply { status: 429, retry_after: Some(7), body: body.to_string() };
        match self {
            Self::Discord => limited(
                json!({"message": "You are being rate limited.", "retry_after": 7.0, "global": false}),
            ),
            Self::Matrix => limited(
                json!({"errcode": "M_LIMIT_EXCEEDED", "error": "Too Many Requests", "retry_after_ms": 7000}),
            ),
            Self::GoogleChat => limited(json!({"error": {"code": 429, "status": "RESOURCE_EXHAUSTED"}})),
            // Only the second part of the SMS is throttled.
            Self::Vonage => {
                let parts = [
                    json!({"status": "0", "message-id": "0C01"}),
                    json!({"status": "1", "error-text": "Throttled"}),
                ];
                Reply::json(200, &json!({"message-count": "2", "messages": parts}))
            }
            _ => limited(Value::Null),
        }
    }
}

/// Returns `Ok` if the condition is true, and the given error response otherwise.
fn require(condition: bool, status: u16, body: Value) -> Result<(), Reply> {
    if condition { Ok(()) } else { Err(Reply::json(status, &body)) }
}

fn json_of(request: &Request) -> Result<Value, Reply> {
    let is_json = request.header("content-type").starts_with("application/json");
    let body = serde_json::from_slice(&request.body).ok().filter(|_| is_json);
    body.ok_or_else(|| Reply::json(400, &json!({"error": "not JSON"})))
}

fn form_of(request: &Request) -> Result<BTreeMap<String, String>, Reply> {
    require(
        request.header("content-type") == "application/x-www-form-urlencoded",
        415,
        json!({"error": "not a form"}),
    )?;
    Ok(form_urlencoded::parse(&request.body).into_owned().collect())
}

fn has_basic_auth(request: &Request, name: &str) -> bool {
    request.header("authorization") == format!("Basic {}", STANDARD.encode(format!("{name}:{SECRET}")))
}

/// Whether the body has exactly these fields.
fn has_fields(body: &Value, fields: &[&str]) -> bool {
    let found: BTreeSet<&str> =
        body.as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect();
    found == fields.iter().copied().collect()
}

fn text<'a>(body: &'a Value, pointer: &str) -> &'a str {
    body.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn is_snowflake(text: &str) -> bool {
    (17..=20).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn discord(request: &Request) -> HandlerResult {
    let route = request.path == format!("/api/webhooks/1234/{SECRET}?wait=true") && request.method == "POST";
    require(route, 404, json!({"message": "Unknown Webhook", "code": 10015}))?;
    let body = json_of(request)?;
    let user = text(&body, "/allowed_mentions/users/0");
    let description = text(&body, "/embeds/0/description");
    let valid = has_fields(&body, &["content", "embeds", "allowed_mentions"])
        && is_snowflake(user)
        && body["allowed_mentions"]["parse"] == json!([])
        && (1..=2000).contains(&text(&body, "/content").chars().count())
        && (1..=4096).contains(&description.chars().count());
    require(valid, 400, json!({"code": 50035, "message": "Invalid Form Body", "errors": {}}))?;
    let message = format!("{}\n{description}", text(&body, "/content"));
    Ok((Reply::json(200, &json!({"id": "1100000000000000001", "type": 0})), message))
}

fn matrix(request: &Request) -> HandlerResult {
    let authorized = request.header("authorization") == format!("Bearer {SECRET}");
    require(authorized, 401, json!({"errcode": "M_UNKNOWN_TOKEN", "error": "Invalid access token passed."}))?;
    let path: Vec<&str> = request.path.split('/').collect();
    let [_, "_matrix", "client", "v3", "rooms", room, "send", "m.room.message", transaction] = path[..]
    else {
        return Err(Reply::json(404, &json!({"errcode": "M_UNRECOGNIZED", "error": "Unrecognized request"})));
    };
    let known = room == "%21room%3Aexample.org" && !transaction.is_empty() && request.method == "PUT";
    require(known, 403, json!({"errcode": "M_FORBIDDEN", "error": "User not in room"}))?;
    let body = json_of(request)?;
    let valid = has_fields(&body, &["msgtype", "body", "m.mentions"])
        && body["msgtype"] == "m.text"
        && request.body.len() <= 65_536;
    require(valid, 400, json!({"errcode": "M_BAD_JSON", "error": "Invalid event"}))?;
    Ok((Reply::json(200, &json!({"event_id": "$event"})), text(&body, "/body").to_owned()))
}

fn mattermost(request: &Request) -> HandlerResult {
    let error =
        || json!({"id": "web.incoming_webhook.general.app_error", "request_id": "r", "status_code": 400});
    let route = request.path == format!("/hooks/{SECRET}") && request.method == "POST";
    require(route, 400, error())?;
    let body = json_of(request)?;
    let known = text(&body, "/channel") == "@ann";
    require(known, 400, error())?;
    let message = text(&body, "/text");
    let valid = has_fields(&body, &["channel", "text"]) && (1..=16383).contains(&message.chars().count());
    require(valid, 400, error())?;
    Ok((Reply { status: 200, retry_after: None, body: "ok".to_owned() }, message.to_owned()))
}

fn rocket_chat(request: &Request) -> HandlerResult {
    let failure = |error: &str| json!({"success": false, "error": error});
    let route = request.path == format!("/hooks/1234/{SECRET}") && request.method == "POST";
    require(route, 401, failure("Invalid integration id or token provided."))?;
    let body = json_of(request)?;
    require(text(&body, "/channel") == "@ann", 400, failure("invalid-channel"))?;
    let message = text(&body, "/text");
    let valid =
        has_fields(&body, &["channel", "text", "parseUrls"]) && (1..=5000).contains(&message.chars().count());
    require(valid, 400, failure("error-message-size-exceeded"))?;
    Ok((Reply::json(200, &json!({"success": true})), message.to_owned()))
}

fn google_chat(request: &Request) -> HandlerResult {
    let route =
        request.path == format!("/v1/spaces/AAA/messages?key=k&token={SECRET}") && request.method == "POST";
    require(route, 401, json!({"error": {"code": 401, "status": "UNAUTHENTICATED"}}))?;
    let body = json_of(request)?;
    let message = text(&body, "/text");
    // The message must mention the recipient and no one else.
    let valid = has_fields(&body, &["text"]) && message.matches('<').count() == 1 && message.len() <= 32_000;
    require(valid, 400, json!({"error": {"code": 400, "status": "INVALID_ARGUMENT"}}))?;
    Ok((Reply::json(200, &json!({"name": "spaces/AAA/messages/m1", "text": message})), message.to_owned()))
}

fn gotify(request: &Request) -> HandlerResult {
    let error = |code: u16| json!({"error": "", "errorCode": code, "errorDescription": "you need to provide a valid access token"});
    require(request.path == "/message" && request.method == "POST", 404, error(404))?;
    require(request.header("x-gotify-key") == "AnnsToken.1", 401, error(401))?;
    let body = json_of(request)?;
    let click = text(&body, "/extras/client::notification/click/url");
    let valid = has_fields(&body, &["title", "message", "priority", "extras"])
        && body["priority"].is_u64()
        && Url::parse(click).is_ok()
        && !text(&body, "/message").is_empty();
    require(valid, 400, error(400))?;
    let message = format!("{}\n{}", text(&body, "/title"), text(&body, "/message"));
    Ok((Reply::json(200, &json!({"id": 25, "appid": 5, "priority": body["priority"]})), message))
}

fn vonage_status(status: &str, error: &str) -> Reply {
    let message = json!({"status": status, "error-text": error});
    Reply::json(200, &json!({"message-count": "1", "messages": [message]}))
}

fn vonage(request: &Request) -> HandlerResult {
    let form = form_of(request)?;
    let field = |name: &str| form.get(name).map_or("", String::as_str);
    if request.path != "/sms/json" || !has_basic_auth(request, "API_KEY") {
        return Err(vonage_status("4", "Bad Credentials"));
    }
    if field("to") == UNKNOWN_NUMBER.trim_start_matches('+') {
        return Err(vonage_status("33", "Number De-activated"));
    }
    let digits = field("to").bytes().all(|byte| byte.is_ascii_digit()) && !field("to").is_empty();
    let names: Vec<&str> = form.keys().map(String::as_str).filter(|name| *name != "callback").collect();
    if !digits || names != ["from", "text", "to", "type"] || field("type") != "unicode" {
        return Err(vonage_status("3", "Invalid parameters"));
    }
    if form.get("callback").is_some_and(|url| url.len() > 100 || Url::parse(url).is_err()) {
        return Err(vonage_status("23", "Invalid Callback Url"));
    }
    let message =
        json!({"to": field("to"), "message-id": "0C000000217B7F02", "status": "0", "network": "23410"});
    Ok((Reply::json(200, &json!({"message-count": "1", "messages": [message]})), field("text").to_owned()))
}

fn sinch(request: &Request) -> HandlerResult {
    let authorized = request.header("authorization") == format!("Bearer {SECRET}");
    require(authorized, 401, json!({"code": "unauthorized", "text": "The token is invalid"}))?;
    let route = request.path == "/xms/v1/SERVICE_PLAN_ID/batches" && request.method == "POST";
    require(route, 404, json!({"code": "not_found", "text": ""}))?;
    let body = json_of(request)?;
    let known = text(&body, "/to/0").starts_with('+') && text(&body, "/to/0") != UNKNOWN_NUMBER;
    let rejection = json!({"code": "syntax_invalid_parameter_format", "text": "Invalid address"});
    require(known, 400, rejection)?;
    let valid = has_fields(&body, &["from", "to", "body", "delivery_report", "callback_url"])
        && body["delivery_report"] == "per_recipient_final"
        && Url::parse(text(&body, "/callback_url")).is_ok()
        && text(&body, "/body").chars().count() <= 2000
        // Reject placeholders here. The real Sinch accepts a placeholder that has no value, but then fails to
        // deliver the message.
        && !text(&body, "/body").contains("${");
    require(valid, 400, json!({"code": "syntax_constraint_violation", "text": ""}))?;
    Ok((Reply::json(201, &json!({"id": "01FC66621XXXXX119Z8PMV1QPQ"})), text(&body, "/body").to_owned()))
}

fn elks(request: &Request) -> HandlerResult {
    require(
        has_basic_auth(request, "API_USERNAME"),
        401,
        json!("API access requires Basic HTTP authentication"),
    )?;
    require(request.path == "/a1/sms" && request.method == "POST", 404, Value::Null)?;
    let form = form_of(request)?;
    let field = |name: &str| form.get(name).map_or("", String::as_str);
    let names: Vec<&str> = form.keys().map(String::as_str).collect();
    let valid = names == ["from", "message", "to", "whendelivered"]
        && field("to").starts_with('+')
        && field("from") == "+46766860000"
        && Url::parse(field("whendelivered")).is_ok();
    require(valid, 400, Value::Null)?;
    let sent =
        json!({"id": "s70df59406a1b4643b96f3f91e0bfb7b0", "status": "created", "direction": "outgoing"});
    Ok((Reply::json(200, &sent), field("message").to_owned()))
}
