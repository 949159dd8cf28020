//! Twilio: takes messages and calls as its documentation says, calls back with a signature, and fails in each documented
//! way. The test plays the people whose telephones ring.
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
use super::server::{ServerThread, Shared};

pub const ACCOUNT: &str = "AC00000000000000000000000000000001";
/// The account's auth token.
pub const TOKEN: &str = "9f2b6c0e1d3a4857";
/// The account's only number.
pub const NUMBER: &str = "+15550100100";
/// A messaging service with that number.
pub const SERVICE: &str = "MG00000000000000000000000000000001";
/// A number whose owner has written STOP, and one that takes no text messages.
pub const UNSUBSCRIBED: &str = "+15550100610";
pub const LANDLINE: &str = "+15550100614";

/// What happens to a request for a message or a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// This status, with this error code.
    Reject(u16, u32),
    /// The message is sent, and the answer is 500.
    AcceptAndFail,
    /// The message is sent, and the connection breaks before the answer.
    AcceptAndReset,
    /// The message is sent, and no answer comes.
    AcceptAndHang,
}

/// A message or a call that Twilio has accepted.
#[derive(Clone, Debug)]
pub struct Sent {
    pub sid: String,
    form: BTreeMap<String, String>,
    /// What its resource shows, besides the form.
    status: &'static str,
    error_code: Option<u32>,
}

impl Sent {
    /// A parameter of the request; empty if there is none.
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
struct Record {
    /// Requests for messages and calls, accepted or not.
    attempts: usize,
    sent: Vec<Sent>,
    /// The list of messages, the oldest first.
    listed: Vec<Value>,
    /// So many of them show in the list; `None`: all.
    shown: Option<usize>,
    /// Who has asked for the first page of the list, each time.
    polls: Vec<IpAddr>,
    failures: VecDeque<Failure>,
}

pub struct Server {
    running: ServerThread,
    record: Shared<Record>,
}

impl Server {
    pub fn start() -> Self {
        Self::start_at(IpAddr::V4(Ipv4Addr::LOCALHOST))
    }

    /// Like [`start`](Self::start), on another address of this machine.
    pub fn start_at(at: IpAddr) -> Self {
        let record = Shared::new(Record::default());
        let shared = record.clone();
        let running = ServerThread::start_at(at, move |stream| {
            let record = shared.clone();
            async move {
                // A client that disconnects ends its connection; nothing else is affected.
                let _gone = serve(stream, &record).await;
            }
        });
        Self { running, record }
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.running.address)
    }

    /// The section of a server's configuration that uses it.
    pub fn config(&self, token_file: &str) -> String {
        let url = self.url();
        format!(
            "[deliver.twilio]\naccount = '{ACCOUNT}'\ntoken_file = '{token_file}'\nfrom = '{NUMBER}'\nurl = '{url}'\n"
        )
    }

    /// Fails like this once, after the failures queued before.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    pub fn attempts(&self) -> usize {
        self.record.with(|record| record.attempts)
    }

    /// What was sent to a number, in order.
    pub fn sent_to(&self, to: &str) -> Vec<Sent> {
        self.record.with(|record| sent_to(record, to))
    }

    /// Blocks until `count` messages or calls were sent to a number, and returns the last one.
    ///
    /// # Panics
    /// If there are fewer after `limit`.
    pub fn wait_for(&self, to: &str, count: usize, limit: Duration) -> Sent {
        let last = self.record.wait(limit, |record| sent_to(record, to).get(count - 1).cloned());
        last.unwrap_or_else(|| panic!("{count} expected to {to} in {limit:?}: {:?}", self.sent_to(to)))
    }

    /// Somebody writes to our number, and Twilio stores it for whoever asks.
    pub fn receive(&self, from: &str, text: &str) {
        self.record.with(|record| record.list("inbound", from, NUMBER, text));
    }

    /// Another program of the account sends a text.
    pub fn send_from_other_app(&self, text: &str) {
        self.record.with(|record| record.list("outbound-api", NUMBER, "+15550100199", text));
    }

    /// Whatever happens during `work` happens between two polls.
    pub fn between_polls(&self, work: impl FnOnce()) {
        self.record.with(|record| record.shown = Some(record.listed.len()));
        work();
        self.record.with(|record| record.shown = None);
    }

    /// Who has asked for the list of messages, each time.
    pub fn polls(&self) -> Vec<IpAddr> {
        self.record.with(|record| record.polls.clone())
    }

    /// A message ends like this, for whoever asks.
    pub fn set_final_status(&self, sid: &str, status: &'static str, error_code: Option<u32>) {
        self.record.with(|record| {
            let sent = record.sent.iter_mut().find(|sent| sent.sid == sid).unwrap();
            (sent.status, sent.error_code) = (status, error_code);
        });
    }
}

fn sent_to(record: &Record, to: &str) -> Vec<Sent> {
    record.sent.iter().filter(|sent| sent.get("To") == to).cloned().collect()
}

/// Somebody writes to our number, whose webhook is at `pd`. Returns the status and the TwiML that Twilio gets.
pub fn post_inbound_sms(pd: &str, sid: &str, from: &str, text: &str, token: &str) -> (u16, String) {
    let form =
        [("MessageSid", sid), ("SmsStatus", "received"), ("From", from), ("To", NUMBER), ("Body", text)];
    post(&format!("{pd}/answers/twilio"), &form, token)
}

/// Twilio reports how a message or a call ended.
pub fn report(sent: &Sent, status: &str, error_code: Option<u32>) -> u16 {
    let code = error_code.map(|code| code.to_string()).unwrap_or_default();
    let kind = if sent.is_call() { ["CallSid", "CallStatus"] } else { ["MessageSid", "MessageStatus"] };
    let mut form = vec![(kind[0], sent.sid.as_str()), (kind[1], status)];
    form.extend(error_code.is_some().then_some(("ErrorCode", code.as_str())));
    post(sent.get("StatusCallback"), &form, TOKEN).0
}

/// Somebody presses a key during a call. `twiml` is what Twilio executes: that of the call, or the answer to a key before.
pub fn press(call: &Sent, twiml: &str, digit: &str) -> String {
    let (_, action) = twiml.split_once("action=\"").unwrap_or_else(|| panic!("no keys in {twiml}"));
    let url = action.split('"').next().unwrap().replace("&amp;", "&");
    let form = [("CallSid", call.sid.as_str()), ("CallStatus", "in-progress"), ("Digits", digit)];
    let (status, said) = post(&url, &form, TOKEN);
    assert_eq!(status, 200, "{said}");
    said
}

/// A signed request of Twilio.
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
    let (_, said) = response.split_once("\r\n\r\n").unwrap_or_default();
    (status.unwrap_or_else(|| panic!("no answer: {response:?}")), said.to_owned())
}

async fn serve(stream: TcpStream, record: &Shared<Record>) -> std::io::Result<()> {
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
    let more = format!("https://www.twilio.com/docs/errors/{code}");
    (status, json!({"code": code, "message": format!("Error {code}"), "more_info": more, "status": status}))
}

/// Status and body, or status and error code.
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

    /// The newest first. The token of a page is the number of messages that are left.
    fn page(&self, path: &str, mut query: BTreeMap<String, String>) -> HandlerResult {
        let number = |name: &str| query.get(name).and_then(|it| it.parse::<usize>().ok());
        let size = Some(number("PageSize").unwrap_or(50))
            .filter(|size| (1..=1000).contains(size))
            .ok_or((400, 20001))?;
        let end = number("PageToken").or(self.shown).unwrap_or(self.listed.len());
        let is_asked =
            |(_, message): &(usize, &Value)| query.get("To").is_none_or(|to| message["to"] == to.as_str());
        let mut left = self.listed[..end].iter().enumerate().rev().filter(is_asked);
        let messages: Vec<_> = left.by_ref().take(size).map(|(_, message)| message).collect();
        let next = left.next().map(|(at, _)| at + 1).map(|end| {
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
                // Each message of an old account would be listed.
                let is_bounded = query.get("DateSent>").is_some_and(|day| day.len() == 10);
                assert!(is_bounded, "{query:?}");
                self.polls.extend((!query.contains_key("PageToken")).then_some(client));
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

/// The documented conditions of a message or a call.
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
