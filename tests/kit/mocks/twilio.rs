//! A mock of Twilio. It accepts messages and calls as documented, sends signed callbacks, and can simulate each
//! documented failure. Tests act as the recipients.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, VecDeque};
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, TcpStream as Connection};
use std::time::Duration;

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use pd_base::clock::{Clock as _, SystemClock};
use serde_json::{Value, json};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use url::{Url, form_urlencoded};

use super::http::{Request, read_request};
use super::server::{MockProvider, Shared};

pub const ACCOUNT: &str = "AC00000000000000000000000000000001";
/// The account's auth token.
pub const TOKEN: &str = "9f2b6c0e1d3a4857";
/// The account's only number.
pub const NUMBER: &str = "+15550100100";
/// A messaging service that sends from the account's number.
pub const SERVICE: &str = "MG00000000000000000000000000000001";
/// A number whose owner has replied STOP, and a number that cannot receive SMS.
pub const UNSUBSCRIBED: &str = "+15550100610";
pub const LANDLINE: &str = "+15550100614";

/// A failure to inject for a request to send a message or place a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// Responds with this status and error code.
    Reject(u16, u32),
    /// Sends the message, but responds with 500.
    AcceptAndFail,
    /// Sends the message, then resets the connection before responding.
    AcceptAndReset,
    /// Sends the message, but never responds.
    AcceptAndHang,
}

/// A message or a call that Twilio has accepted.
#[derive(Clone, Debug)]
pub struct Sent {
    pub sid: String,
    form: BTreeMap<String, String>,
    /// The status that the REST resource reports, along with `error_code` and the form fields.
    status: &'static str,
    error_code: Option<u32>,
}

impl Sent {
    /// Returns a request parameter, or an empty string if it is missing.
    pub fn get(&self, name: &str) -> &str {
        self.form.get(name).map_or("", String::as_str)
    }

    pub fn is_call(&self) -> bool {
        self.sid.starts_with("CA")
    }

    fn resource(&self) -> Value {
        json!({
            "sid": self.sid, "account_sid": ACCOUNT, "direction": "outbound-api", "status": self.status,
            "to": self.get("To"), "from": NUMBER, "body": self.get("Body"), "error_code": self.error_code,
            "answered_by": null, "date_sent": null,
        })
    }
}

#[derive(Default)]
pub struct Record {
    /// Number of requests to send a message or place a call, whether accepted or not.
    attempts: usize,
    sent: Vec<Sent>,
    /// The account's message list, oldest first.
    listed: Vec<Value>,
    /// Number of messages that are visible in the list, or `None` if all messages are visible.
    shown: Option<usize>,
    /// The client address of each request for the first page of the list.
    polls: Vec<IpAddr>,
    failures: VecDeque<Failure>,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start() -> Self {
        Self::start_at(IpAddr::V4(Ipv4Addr::LOCALHOST))
    }

    /// Like [`start`](Self::start), but listens on the given local address.
    pub fn start_at(ip: IpAddr) -> Self {
        Self::serve_at(ip, serve)
    }

    pub fn url(&self) -> String {
        self.origin()
    }

    /// Returns the `pd` configuration section for using this server.
    pub fn config(&self, token_file: &str) -> String {
        let url = self.url();
        format!(
            "[deliver.twilio]\naccount = '{ACCOUNT}'\ntoken_file = '{token_file}'\nfrom = '{NUMBER}'\nurl = '{url}'\n"
        )
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    pub fn attempts(&self) -> usize {
        self.record.with(|record| record.attempts)
    }

    /// Returns the messages and calls sent to a number, in order.
    pub fn sent_to(&self, to: &str) -> Vec<Sent> {
        self.record.with(|record| sent_to(record, to))
    }

    /// Returns the messages and calls sent to any number, in order, except for the first `count`.
    pub fn sent_after(&self, count: usize) -> Vec<Sent> {
        self.record.with(|record| record.sent[count..].to_vec())
    }

    /// Blocks until `count` messages or calls have been sent to a number, and returns the last of them.
    ///
    /// # Panics
    /// Panics if fewer have been sent after `limit`.
    pub fn wait_for(&self, to: &str, count: usize, limit: Duration) -> Sent {
        let last = self.record.wait(limit, |record| sent_to(record, to).get(count - 1).cloned());
        last.unwrap_or_else(|| panic!("{count} expected to {to} in {limit:?}: {:?}", self.sent_to(to)))
    }

    /// Simulates an inbound SMS, which Twilio stores for clients to poll.
    pub fn receive(&self, from: &str, text: &str) {
        self.record.with(|record| record.list("inbound", from, NUMBER, text));
    }

    /// Simulates another application sending an SMS from the same account.
    pub fn send_from_other_app(&self, text: &str) {
        self.record.with(|record| record.list("outbound-api", NUMBER, "+15550100199", text));
    }

    /// Runs `work`, and keeps any new messages hidden from polls until `work` returns. The new messages then all
    /// appear in the same poll.
    pub fn between_polls(&self, work: impl FnOnce()) {
        self.record.with(|record| record.shown = Some(record.listed.len()));
        work();
        self.record.with(|record| record.shown = None);
    }

    /// Returns the client address of each poll of the message list.
    pub fn polls(&self) -> Vec<IpAddr> {
        self.record.with(|record| record.polls.clone())
    }

    /// Sets the final status that clients see when they poll a message.
    pub fn set_final_status(&self, sid: &str, status: &'static str, error_code: Option<u32>) {
        self.record.with(|record| {
            let sent = record.sent.iter_mut().find(|sent| sent.sid == sid).unwrap();
            sent.status = status;
            sent.error_code = error_code;
        });
    }
}

fn sent_to(record: &Record, to: &str) -> Vec<Sent> {
    record.sent.iter().filter(|sent| sent.get("To") == to).cloned().collect()
}

/// Simulates an inbound SMS by calling `pd`'s Twilio webhook. The `pd` argument is the server's base URL. Returns
/// the response status and TwiML.
pub fn post_inbound_sms(pd: &str, sid: &str, from: &str, text: &str, token: &str) -> (u16, String) {
    let form =
        [("MessageSid", sid), ("SmsStatus", "received"), ("From", from), ("To", NUMBER), ("Body", text)];
    post(&format!("{pd}/answers/twilio"), &form, token)
}

/// Sends the status callback that reports the outcome of a message or call.
pub fn report(sent: &Sent, status: &str, error_code: Option<u32>) -> u16 {
    let code = error_code.map(|code| code.to_string()).unwrap_or_default();
    let kind = if sent.is_call() { ["CallSid", "CallStatus"] } else { ["MessageSid", "MessageStatus"] };
    let mut form = vec![(kind[0], sent.sid.as_str()), (kind[1], status)];
    if error_code.is_some() {
        form.push(("ErrorCode", code.as_str()));
    }
    post(sent.get("StatusCallback"), &form, TOKEN).0
}

/// Simulates a key press during a call. `twiml` is the document that Twilio is executing: either the call's initial
/// TwiML or the response to an earlier key press.
pub fn press(call: &Sent, twiml: &str, digit: &str) -> String {
    let (_, action) = twiml.split_once("action=\"").unwrap_or_else(|| panic!("no keys in {twiml}"));
    let url = action.split('"').next().unwrap().replace("&amp;", "&");
    let form = [("CallSid", call.sid.as_str()), ("CallStatus", "in-progress"), ("Digits", digit)];
    let (status, body) = post(&url, &form, TOKEN);
    assert_eq!(status, 200, "{body}");
    body
}

/// Sends a request signed the way Twilio signs its callbacks.
pub fn post(url: &str, form: &[(&str, &str)], token: &str) -> (u16, String) {
    let mut sorted = form.to_vec();
    sorted.sort_unstable();
    let signed = sorted.iter().fold(url.to_owned(), |text, (name, value)| text + name + value);
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, token.as_bytes());
    let signature = BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
    let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let parsed = Url::parse(url).unwrap_or_else(|error| panic!("{url:?}: {error}"));
    let host = format!("{}:{}", parsed.host_str().unwrap(), parsed.port_or_known_default().unwrap());
    let mut stream = Connection::connect(&host).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let head = format!(
        "POST {} HTTP/1.1\r\nHost: {host}\r\nX-Twilio-Signature: {signature}\r\nConnection: close\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n",
        &parsed[url::Position::BeforePath..url::Position::AfterQuery],
        body.len()
    );
    stream.write_all(format!("{head}{body}").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
    let (_, response_body) = response.split_once("\r\n\r\n").unwrap_or_default();
    (status.unwrap_or_else(|| panic!("no answer: {response:?}")), response_body.to_owned())
}

async fn serve(stream: TcpStream, record: Shared<Record>) -> std::io::Result<()> {
    let client = stream.peer_addr()?.ip();
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let (result, failure) = record.with(|record| record.respond(&request, client));
        let (status, body) = match (result, failure) {
            (_, Some(Failure::AcceptAndReset)) => return stream.get_mut().set_zero_linger(),
            (_, Some(Failure::AcceptAndHang)) => std::future::pending().await,
            (_, Some(Failure::AcceptAndFail)) => rejection(500, 20500),
            (_, Some(Failure::Reject(status, code))) => rejection(status, code),
            (Ok(response), None) => response,
            (Err((status, code)), None) => rejection(status, code),
        };
        let body = body.to_string();
        let retry_after = if status == 429 { "Retry-After: 1\r\n" } else { "" };
        let head = format!(
            "HTTP/1.1 {status} Said\r\nContent-Type: application/json\r\n{retry_after}Content-Length: {}\r\n\r\n",
            body.len()
        );
        stream.get_mut().write_all(format!("{head}{body}").as_bytes()).await?;
    }
    Ok(())
}

fn rejection(status: u16, code: u32) -> (u16, Value) {
    let more_info = format!("https://www.twilio.com/docs/errors/{code}");
    (
        status,
        json!({"code": code, "message": format!("Error {code}"), "more_info": more_info, "status": status}),
    )
}

/// An HTTP status and body on success, or an HTTP status and Twilio error code on failure.
type HandlerResult = Result<(u16, Value), (u16, u32)>;

impl Record {
    fn list(&mut self, direction: &str, from: &str, to: &str, text: &str) {
        let now = jiff::Timestamp::from_millisecond(SystemClock::new().now().as_millis()).unwrap();
        let at = now.strftime("%a, %d %b %Y %H:%M:%S +0000").to_string();
        self.listed.push(json!({
            "sid": format!("SM{:032x}", 0xf000 + self.listed.len()), "direction": direction, "from": from, "to": to,
            "status": if direction == "inbound" { "received" } else { "sent" },
            "body": text, "date_created": at, "date_sent": at, "error_code": null,
        }));
    }

    /// Returns one page of the message list, newest first. The page token is the number of remaining messages.
    fn page(&self, path: &str, mut query: BTreeMap<String, String>) -> HandlerResult {
        let number = |name: &str| query.get(name).and_then(|value| value.parse::<usize>().ok());
        let size = Some(number("PageSize").unwrap_or(50))
            .filter(|size| (1..=1000).contains(size))
            .ok_or((400, 20001))?;
        let end = number("PageToken").or(self.shown).unwrap_or(self.listed.len());
        let matches_filter =
            |(_, message): &(usize, &Value)| query.get("To").is_none_or(|to| message["to"] == to.as_str());
        let mut remaining = self.listed[..end].iter().enumerate().rev().filter(matches_filter);
        let messages: Vec<_> = remaining.by_ref().take(size).map(|(_, message)| message).collect();
        let next = remaining.next().map(|(at, _)| at + 1).map(|end| {
            query.insert("PageToken".to_owned(), end.to_string());
            format!(
                "{path}?{}",
                form_urlencoded::Serializer::new(String::new()).extend_pairs(&query).finish()
            )
        });
        Ok((200, json!({"messages": messages, "next_page_uri": next})))
    }

    fn respond(&mut self, request: &Request, client: IpAddr) -> (HandlerResult, Option<Failure>) {
        let login = format!("Basic {}", BASE64_STANDARD.encode(format!("{ACCOUNT}:{TOKEN}")));
        if request.header("authorization") != login {
            return (Err((401, 20003)), None);
        }
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        let resource = path.strip_prefix(&format!("/2010-04-01/Accounts/{ACCOUNT}/")).unwrap_or_default();
        match (request.method.as_str(), resource) {
            ("POST", "Messages.json" | "Calls.json") => {
                let is_form = request.header("content-type") == "application/x-www-form-urlencoded";
                let form = if is_form { fields(&request.body) } else { BTreeMap::new() };
                self.create(form, resource == "Calls.json")
            }
            ("GET", "Messages.json") => {
                let query = fields(query.as_bytes());
                // Require a date filter. Without one, the client would list every message that the account has ever
                // handled.
                let is_bounded = query.get("DateSent>").is_some_and(|day| day.len() == 10);
                assert!(is_bounded, "{query:?}");
                if !query.contains_key("PageToken") {
                    self.polls.push(client);
                }
                (self.page(path, query), None)
            }
            ("GET", resource) => {
                let sid = resource.split_once('/').map_or("", |(_, sid)| sid.trim_end_matches(".json"));
                let sent = self.sent.iter().find(|sent| sent.sid == sid);
                (sent.map(|sent| (200, sent.resource())).ok_or((404, 20404)), None)
            }
            _ => (Err((405, 20004)), None),
        }
    }

    fn create(&mut self, form: BTreeMap<String, String>, is_call: bool) -> (HandlerResult, Option<Failure>) {
        self.attempts += 1;
        if let Err(code) = check(&form, is_call) {
            return (Err((400, code)), None);
        }
        let failure = self.failures.pop_front();
        if matches!(failure, Some(Failure::Reject(..))) {
            return (Err((400, 0)), failure);
        }
        let sid = format!("{}{:032x}", if is_call { "CA" } else { "SM" }, self.sent.len() + 1);
        let sent = Sent { sid, form, status: "queued", error_code: None };
        let resource = sent.resource();
        self.sent.push(sent);
        (Ok((201, resource)), failure)
    }
}

fn fields(text: &[u8]) -> BTreeMap<String, String> {
    form_urlencoded::parse(text).into_owned().collect()
}

/// Validates a message or call against the documented rules. Returns Twilio's error code on failure.
fn check(form: &BTreeMap<String, String>, is_call: bool) -> Result<(), u32> {
    let get = |name: &str| form.get(name).map_or("", String::as_str);
    let is_url = |url: &str| {
        url.len() <= 4_000
            && Url::parse(url).is_ok_and(|url| url.host_str().is_some_and(|host| !host.contains('_')))
    };
    let callback = get("StatusCallback");
    let digits = get("To").strip_prefix('+').unwrap_or_default();
    let is_number = (8..=15).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
    let between = |name: &str, min: u32, max: u32| {
        get(name).is_empty() || get(name).parse().is_ok_and(|number| (min..=max).contains(&number))
    };
    let twiml = get("Twiml");
    let rules = if is_call {
        vec![
            (is_number, 21217),
            (get("From") == NUMBER, 21210),
            (
                twiml.starts_with("<?xml")
                    && twiml.ends_with("</Response>")
                    && twiml.chars().count() <= 4_000,
                21205,
            ),
            (callback.is_empty() || is_url(callback), 21205),
            (between("Timeout", 1, 600), 21208),
            (matches!(get("MachineDetection"), "" | "Enable" | "DetectMessageEnd"), 21261),
            (matches!(get("AsyncAmd"), "" | "true" | "false"), 21261),
        ]
    } else {
        vec![
            (is_number, 21211),
            (get("To") != UNSUBSCRIBED, 21610),
            (get("To") != LANDLINE, 21614),
            (get("From") == NUMBER || get("MessagingServiceSid") == SERVICE, 21606),
            (!get("Body").is_empty(), 21602),
            (get("Body").chars().count() <= 1_600, 21617),
            (callback.is_empty() || is_url(callback), 21609),
            (between("ValidityPeriod", 1, 36_000), 21618),
        ]
    };
    rules.into_iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, code)| Err(code))
}
