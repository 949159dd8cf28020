//! A mock of Telegram's Bot API. It sends and edits messages, and delivers users' chat activity as updates.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use serde_json::{Value, json};
use tokio::io::BufReader;
use tokio::net::TcpStream;

use super::http::{Request, read_request};
use super::json;
use super::server::{MockProvider, Shared};

/// Valid tokens for two bots. A mock server holds the chats and updates of only one bot.
pub const OTHER_TOKEN: &str = "220201543:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw";
pub const TOKEN: &str = "110201543:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw";
/// The chat ID of a user who has blocked the bot.
pub const BLOCKED: i64 = 403;
/// The chat ID of a group that has been upgraded to the supergroup [`MOVED`].
pub const GROUP: i64 = -4408;
pub const MOVED: i64 = -1_001_234;
const FIRST_UPDATE: i64 = 801;

/// A failure to inject for a valid message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// 429 with this many seconds in `retry_after`.
    TooMany(u64),
    /// 500 after the message was sent.
    SentAndFailed,
    /// Sends the message, then resets the connection before responding.
    SentAndReset,
    /// Never responds.
    Hang,
}

#[derive(Default)]
pub struct Record {
    /// The current content of each message, in sending order.
    messages: Vec<Value>,
    /// The notifications shown to users who pressed a button.
    notices: Vec<String>,
    updates: VecDeque<Value>,
    updates_total: i64,
    failures: VecDeque<Failure>,
    /// If set, the body of every `getUpdates` response.
    garbled: Option<Value>,
    /// How far the server's clock is ahead of real time.
    ahead: Duration,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start() -> Self {
        Self::serve(serve)
    }

    pub fn url(&self) -> String {
        self.origin()
    }

    pub fn config(&self, token: &Path, more: &str) -> String {
        format!("[deliver.telegram]\nurl = \"{}\"\ntoken_file = \"{}\"\n{more}", self.url(), token.display())
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    /// Returns the current content of all messages.
    pub fn messages(&self) -> Vec<Value> {
        self.record.with(|record| record.messages.clone())
    }

    pub fn notices(&self) -> Vec<String> {
        self.record.with(|record| record.notices.clone())
    }

    /// Number of updates that the bot has not confirmed.
    pub fn unconfirmed(&self) -> usize {
        self.record.with(|record| record.updates.len())
    }

    /// Simulates a user pressing a button on a message.
    pub fn press(&self, user: i64, message: usize, label: &str) {
        let message = self.messages()[message].clone();
        let buttons = message["reply_markup"]["inline_keyboard"].as_array().unwrap().iter();
        let mut buttons = buttons.flat_map(|row| row.as_array().unwrap());
        let button = buttons.find(|button| button["text"] == label);
        let data =
            button.unwrap_or_else(|| panic!("no button {label} in {message}"))["callback_data"].clone();
        self.update(|n| {
            let query =
                json!({"id": format!("q{n}"), "from": {"id": user}, "message": message, "data": data});
            ("callback_query", query)
        });
    }

    /// Simulates a user sending a message to the bot.
    pub fn write(&self, user: i64, text: &str) {
        let message = self.user_message(user, text);
        self.update(|_| ("message", message));
    }

    /// Simulates a user replying to a message.
    pub fn reply(&self, user: i64, message: usize, text: &str) {
        let mut reply = self.user_message(user, text);
        reply["reply_to_message"] = self.messages()[message].clone();
        self.update(|_| ("message", reply));
    }

    fn user_message(&self, user: i64, text: &str) -> Value {
        let (id, ahead) = self.record.with(|record| (1000 + record.updates_total, record.ahead));
        let date = SystemClock::new().now().plus(ahead).as_millis() / 1000;
        let chat = json!({"id": user, "type": "private"});
        json!({"message_id": id, "from": {"id": user}, "chat": chat, "date": date, "text": text})
    }

    pub fn advance_clock(&self, duration: Duration) {
        self.record.with(|record| record.ahead += duration);
    }

    /// Makes `getUpdates` respond with 200 and this body, as a proxy might.
    pub fn garble_updates(&self, body: Value) {
        self.record.with(|record| record.garbled = Some(body));
    }

    /// Drops pending updates and restarts their numbering, as if the bot had been replaced.
    pub fn reset_update_queue(&self) {
        self.record.with(|record| {
            record.updates.clear();
            record.updates_total = 0;
        });
    }

    fn update(&self, update: impl FnOnce(i64) -> (&'static str, Value)) {
        self.record.with(|record| {
            record.updates_total += 1;
            let (kind, payload) = update(record.updates_total);
            record
                .updates
                .push_back(json!({"update_id": FIRST_UPDATE + record.updates_total - 1, kind: payload}));
        });
    }
}

async fn serve(stream: TcpStream, record: Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        let method = |token| request.path.strip_prefix(&format!("/bot{token}/"));
        let (status, body) = match method(TOKEN).or(method(OTHER_TOKEN)) {
            None => rejection(401, "Unauthorized"),
            Some("getUpdates") => updates(&record, &body).await,
            Some("sendMessage") => {
                let failure = record.with(|record| record.failures.pop_front());
                match failure {
                    Some(Failure::TooMany(seconds)) => {
                        let (status, mut body) = rejection(429, "Too Many Requests: retry after it");
                        body["parameters"] = json!({"retry_after": seconds});
                        (status, body)
                    }
                    Some(Failure::Hang) => std::future::pending().await,
                    _ => {
                        let sent = record.with(|record| send(record, &request, &body));
                        match failure {
                            Some(Failure::SentAndReset) => return stream.get_mut().set_zero_linger(),
                            Some(Failure::SentAndFailed) => rejection(500, "Internal Server Error"),
                            _ => sent,
                        }
                    }
                }
            }
            Some("editMessageText") => record.with(|record| edit(record, &body)),
            Some("getChatMemberCount") if body["chat_id"] == GROUP => moved(),
            Some("getChatMemberCount") => (200, json!({"ok": true, "result": 2})),
            Some("answerCallbackQuery") => record.with(|record| {
                let text = body["text"].as_str().unwrap_or_default().to_owned();
                if text.chars().count() > 200 || !body["callback_query_id"].is_string() {
                    return rejection(400, "Bad Request: MESSAGE_TOO_LONG");
                }
                record.notices.push(text);
                (200, json!({"ok": true, "result": true}))
            }),
            Some(_) => rejection(404, "Not Found"),
        };
        json::write_json_response(stream.get_mut(), status, "", &body).await?;
    }
    Ok(())
}

fn rejection(status: u16, description: &str) -> (u16, Value) {
    (status, json!({"ok": false, "error_code": status, "description": description}))
}

/// Returns the error for a migrated group. Telegram sends it for new messages and member queries, but not for
/// edits.
fn moved() -> (u16, Value) {
    let (status, mut body) = rejection(400, "Bad Request: group chat was upgraded to a supergroup chat");
    body["parameters"] = json!({"migrate_to_chat_id": MOVED});
    (status, body)
}

/// Handles a long poll for updates. Deletes all updates before the request's offset, unless that offset is far
/// beyond the latest update.
async fn updates(record: &Shared<Record>, body: &Value) -> (u16, Value) {
    if let Some(body) = record.with(|record| record.garbled.clone()) {
        return (200, body);
    }
    let offset = body["offset"].as_i64().unwrap_or(0);
    let limit = usize::try_from(body["limit"].as_u64().unwrap_or(100).clamp(1, 100)).unwrap();
    let is_old = |update: &Value| update["update_id"].as_i64().is_some_and(|id| id < offset);
    for _ in 0..body["timeout"].as_u64().unwrap_or(0).min(5) * 50 {
        let updates: Vec<_> = record.with(|record| {
            if offset <= FIRST_UPDATE + record.updates_total + 10 {
                record.updates.retain(|update| !is_old(update));
            }
            record.updates.iter().take(limit).cloned().collect()
        });
        if !updates.is_empty() {
            return (200, json!({"ok": true, "result": updates}));
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    (200, json!({"ok": true, "result": []}))
}

fn send(record: &mut Record, request: &Request, body: &Value) -> (u16, Value) {
    if request.method != "POST" || request.header("content-type") != "application/json" {
        return rejection(400, "Bad Request: message text is empty");
    }
    if let Some(error) = validation_error(body) {
        return rejection(400, error);
    }
    match body["chat_id"].as_i64() {
        None | Some(0) => return rejection(400, "Bad Request: chat not found"),
        Some(BLOCKED) => return rejection(403, "Forbidden: bot was blocked by the user"),
        Some(GROUP) => return moved(),
        Some(_) if body["message_thread_id"] == 1 => {
            return rejection(400, "Bad Request: message thread not found");
        }
        Some(_) => {}
    }
    let message = message_json(body, record.messages.len() + 1, &body["message_thread_id"]);
    record.messages.push(message.clone());
    (200, json!({"ok": true, "result": message}))
}

fn message_json(body: &Value, id: usize, topic: &Value) -> Value {
    let chat = json!({"id": body["chat_id"], "type": "private"});
    json!({
        "message_id": id, "message_thread_id": topic, "chat": chat, "text": body["text"],
        "reply_markup": body["reply_markup"],
    })
}

fn edit(record: &mut Record, body: &Value) -> (u16, Value) {
    if let Some(error) = validation_error(body) {
        return rejection(400, error);
    }
    let id = body["message_id"].as_u64().and_then(|id| usize::try_from(id).ok()).unwrap_or(0);
    let Some(message) = id.checked_sub(1).and_then(|n| record.messages.get_mut(n)) else {
        return rejection(400, "Bad Request: message to edit not found");
    };
    let new = message_json(body, id, &message["message_thread_id"]);
    if new["chat"] != message["chat"] {
        return rejection(400, "Bad Request: message to edit not found");
    }
    if new == *message {
        return rejection(400, "Bad Request: message is not modified");
    }
    message.clone_from(&new);
    (200, json!({"ok": true, "result": new}))
}

/// Returns the error that Telegram would report for a message's text or buttons, if any.
fn validation_error(body: &Value) -> Option<&'static str> {
    let text = body["text"].as_str().unwrap_or_default();
    if text.trim().is_empty() {
        return Some("Bad Request: message text is empty");
    }
    if text.encode_utf16().count() > 4096 {
        return Some("Bad Request: message is too long");
    }
    let rows = body["reply_markup"]["inline_keyboard"].as_array().cloned().unwrap_or_default();
    let data: BTreeMap<String, usize> = rows
        .iter()
        .flat_map(|row| row.as_array().unwrap())
        .map(|button| button["callback_data"].as_str().map(|data| (data.to_owned(), data.len())).unwrap())
        .collect();
    let fits = data.values().all(|length| (1..=64).contains(length));
    (!fits).then_some("Bad Request: BUTTON_DATA_INVALID")
}
