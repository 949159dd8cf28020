//! The Telegram channel: messages of a bot, with buttons. Answers are fetched, so they need no public address. When an
//! incident changes, its messages show that.
//!
//! Only whoever a private chat belongs to can answer there. In a group, everybody could, so its messages have no buttons.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use pd_base::address::AddressError;
use pd_base::clock::SharedClock;
use pd_base::config::{Section, path, url, within};
use pd_base::time::Timestamp;
use pd_domain::answer::Choice;
use pd_domain::channel::Channel;
use pd_domain::event::ellipsis;
use pd_domain::incident::Status;
use pd_pipeline::notify::transport::{AboutIncident, Message, Outcome, Transport, Updated};
use reqwest::StatusCode;
use serde_json::{Value, json};
use url::Url;

use super::answers::{Awaited, Poll, Polled, Received};
use super::buttons::{Button, buttons};
use super::content::Content;
use super::driver::{Addresses, Configured, Connection, Deps, Driver, Setup};
use super::poll_pause::PollPause;
use super::preview::Preview;
use super::provider_client::{Answer, ProviderClient, read_secret};
use super::providers::Provider;

/// Telegram accepts 4,096 characters; no text has more characters than bytes, in whatever way they are counted.
const TEXT_BYTES_MAX: usize = 4_096;
const BUTTON_BYTES_MAX: usize = 64;
/// If a message is about too many incidents for one button, the first ones have a button each.
const INCIDENT_BUTTONS_MAX: usize = 8;
/// Of the notice that a button was pressed.
const NOTICE_CHARS_MAX: usize = 200;
/// How long Telegram waits for an answer to pass on.
const POLL_TIME: Duration = Duration::from_secs(25);
const CHATS: i64 = 99_991;
/// What the ids of answers begin with.
const ID: &str = "telegram:";
const WRONG_TOKEN: &str = "write the token that @BotFather shows into `token_file` of [deliver.telegram]";
const OTHER_READER: &str =
    "create a bot for pd alone: another program has set a webhook, which gets all answers";

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Telegram,
    addresses: Addresses::Text(check_address),
    preview: |message| Preview::text(text(message)),
    setup: Setup::Section(|section, _| Some(Configured::new(Settings::read(section)?, connect))),
};

/// `[deliver.telegram]`
#[derive(Clone, PartialEq, Eq, Debug)]
struct Settings {
    /// The file with the bot's token.
    token_file: PathBuf,
    url: Url,
    /// Of one request.
    timeout: Duration,
}

impl Settings {
    /// `None`: there is no token.
    fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        const URL: &str = "expected the Bot API's address, such as \"https://api.telegram.org\"";
        let token_file = section.text("token_file", path);
        let api = section.text("url", |text| url(text, URL));
        // A message may need two requests within the time that all providers have.
        let limits =
            |text: &str| within(text, Duration::from_millis(100), Duration::from_secs(14), "100ms to 14s");
        let timeout = section.text("timeout", limits).unwrap_or(Duration::from_secs(10));
        section.finish();
        if section.is_present() && !section.has("token_file") {
            let hint = "expected `token_file`, the file with your bot's token";
            section.report_key("token_file", "[deliver.telegram] is not complete", hint);
        }
        let api = api.or_else(|| Url::parse("https://api.telegram.org").ok());
        Some(Self { token_file: token_file?, url: api?, timeout })
    }
}

/// The id of a chat: that of its user, or a negative one for a group.
fn check_address(text: &str) -> Result<String, AddressError> {
    match text.trim().parse::<i64>() {
        Ok(id) if id != 0 => Ok(id.to_string()),
        _ => Err(AddressError::new(
            text,
            "the id of a chat",
            "it is not a number",
            "write /start to your bot: it answers with the id",
        )),
    }
}

struct Telegram {
    client: ProviderClient,
    poller: ProviderClient,
    /// With the bot's token: never logged.
    base: String,
    pause: PollPause,
}

fn connect(settings: &Settings, deps: &Deps<'_>) -> Result<Connection, String> {
    let telegram = Arc::new(Telegram::new(settings, Arc::clone(deps.clock))?);
    let provider = Provider::new("telegram", Arc::<Telegram>::clone(&telegram));
    Ok(Connection { polled: vec![telegram], ..Connection::providers(vec![provider]) })
}

impl Telegram {
    /// Fails if the token cannot be read, or the system's certificates.
    fn new(settings: &Settings, clock: SharedClock) -> Result<Self, String> {
        let token = read_secret(&settings.token_file)?;
        Ok(Self {
            client: ProviderClient::new(settings.timeout, Arc::clone(&clock))?,
            poller: ProviderClient::new(POLL_TIME + settings.timeout, Arc::clone(&clock))?,
            base: format!("{}/bot{token}", settings.url.as_str().trim_end_matches('/')),
            pause: PollPause::new("telegram", clock),
        })
    }

    async fn ask(&self, client: &ProviderClient, method: &str, body: &Value) -> Result<Answer, Outcome> {
        client.ask(client.http().post(format!("{}/{method}", self.base)).json(body)).await
    }

    async fn asked(&self, method: &str, body: &Value) -> Outcome {
        match self.ask(&self.client, method, body).await {
            Ok(answer) => outcome(&answer),
            Err(failure) => failure,
        }
    }

    /// Shows somebody who pressed a button a short text.
    async fn notice(&self, query: &str, text: &str) {
        let text = ellipsis(text, NOTICE_CHARS_MAX);
        self.asked("answerCallbackQuery", &json!({"callback_query_id": query, "text": text})).await;
    }

    /// Waits for what people did since the last updates. Asking for it confirms those: they are handled by now. After a crash
    /// before that, they come again, and the ids of the answers show it. An error comes with what to change.
    async fn updates(&self, offset: Option<i64>) -> Result<Vec<Value>, (String, Option<&'static str>)> {
        let body = json!({
            "offset": offset,
            "timeout": POLL_TIME.as_secs(),
            "allowed_updates": ["message", "callback_query"],
        });
        let answer = self.ask(&self.poller, "getUpdates", &body).await;
        match answer.as_ref().map_or_else(Clone::clone, outcome) {
            Outcome::Sent { .. } => {
                let updates = answer.ok().and_then(|answer| answer.json()["result"].as_array().cloned());
                Ok(updates.unwrap_or_default())
            }
            Outcome::Retry { reason, todo, .. } => Err((reason, todo)),
            Outcome::Permanent { reason } | Outcome::Unknown { reason } => Err((reason, None)),
        }
    }

    async fn tell(&self, chat: i64, text: &str) {
        let text = ellipsis(text, TEXT_BYTES_MAX / 4);
        self.asked("sendMessage", &json!({"chat_id": chat, "text": text})).await;
    }
}

#[async_trait]
impl Transport for Telegram {
    async fn send(&self, message: &Message) -> Outcome {
        let mut chat: i64 = message.to.address.parse().unwrap_or_default();
        // Once: a group moves when it grows, and its old chat names the new one.
        for _ in 0..2 {
            let answer = match self.ask(&self.client, "sendMessage", &post(message, chat)).await {
                Ok(answer) => answer,
                Err(failure) => return failure,
            };
            match answer.json()["parameters"]["migrate_to_chat_id"].as_i64() {
                Some(moved) if moved != chat => chat = moved,
                _ => {
                    return match outcome(&answer) {
                        Outcome::Sent { receipt: id } => Outcome::Sent { receipt: receipt(id, chat) },
                        failure => failure,
                    };
                }
            }
        }
        Outcome::Permanent { reason: "the group has moved twice".to_owned() }
    }

    async fn update(&self, receipt: &str, message: &Message) -> Updated {
        let id = receipt.split('/').next().unwrap_or_default().parse::<i64>();
        let (Ok(chat), Ok(id)) = (message.to.address.parse(), id) else { return Updated::Finally };
        let mut body = post(message, chat);
        body["message_id"] = json!(id);
        match self.asked("editMessageText", &body).await {
            Outcome::Retry { after, todo: None, .. } => Updated::Later { after },
            Outcome::Unknown { .. } => Updated::Later { after: None },
            // Refused: it shows this already, or its user has deleted it.
            Outcome::Sent { .. } | Outcome::Permanent { .. } | Outcome::Retry { .. } => Updated::Finally,
        }
    }
}

/// Each chat numbers its messages. The rest tells chats apart without naming them.
fn receipt(id: impl std::fmt::Display, chat: i64) -> String {
    format!("{id}/{}", chat.rem_euclid(CHATS))
}

fn post(message: &Message, chat: i64) -> Value {
    let mut body = json!({"chat_id": chat, "link_preview_options": {"is_disabled": true}});
    if chat > 0 {
        body["text"] = json!(text(message));
        let rows = keyboard(message);
        if !rows.is_empty() {
            body["reply_markup"] = json!({"inline_keyboard": rows});
        }
    } else {
        // Everybody in the group could answer in the recipient's name.
        let mut shown = message.clone();
        shown.about_mut().iter_mut().for_each(|about| about.answer_url = None);
        body["text"] = json!(text(&shown));
    }
    body
}

/// Plain text: without a parse mode, nothing in it is markup.
fn text(message: &Message) -> String {
    let content = Content::of(message);
    let plain = content.plain(TEXT_BYTES_MAX - content.headline.len() - 2);
    format!("{}\n\n{plain}", content.headline)
}

/// Rows of buttons. Each names the incidents by a token.
fn keyboard(message: &Message) -> Vec<Vec<Value>> {
    let button = |label: String, choice: &str, token: &str| {
        let data = format!("{choice} {token}");
        (data.len() <= BUTTON_BYTES_MAX).then(|| json!({"text": label, "callback_data": data}))
    };
    let choices = choices(message);
    let (Some(token), Some(first)) = (&message.token, choices.first()) else { return Vec::new() };
    let all = choices.iter().map(|it| button(it.label.to_owned(), it.choice, token));
    if let Some(all) = all.collect::<Option<Vec<_>>>() {
        return all.chunks(2).map(<[Value]>::to_vec).collect();
    }
    let one = |about: &AboutIncident| {
        let (_, token) = about.answer_url.as_ref()?.rsplit_once('/')?;
        Some(vec![button(format!("{} #{}", first.label, about.incident.number), first.choice, token)?])
    };
    message.about().iter().filter_map(one).take(INCIDENT_BUTTONS_MAX).collect()
}

/// The buttons that still change something.
fn choices(message: &Message) -> Vec<Button> {
    let is = |open: fn(&Status) -> bool| message.about().iter().any(|about| open(&about.incident.status));
    let is_triggered = is(|status| *status == Status::Triggered);
    let is_open = is_triggered || is(|status| *status == Status::Acknowledged);
    let changes =
        |button: &Button| is_triggered || (is_open && !matches!(button.choice, "acknowledge" | "escalate"));
    buttons(message).iter().copied().filter(changes).collect()
}

/// What an answer means for the request.
fn outcome(answer: &Answer) -> Outcome {
    let (status, json) = (answer.status, answer.json());
    let reason = json["description"].as_str().map_or_else(|| status.to_string(), str::to_owned);
    let after = json["parameters"]["retry_after"].as_u64().map(Duration::from_secs).or(answer.retry_after);
    let unavailable = |todo| Outcome::Retry { reason: reason.clone(), after, todo };
    match status {
        _ if status.is_success() && json["ok"] == true => {
            let id = &json["result"]["message_id"];
            Outcome::Sent { receipt: id.as_i64().map_or_else(|| "accepted".to_owned(), |id| id.to_string()) }
        }
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => unavailable(None),
        StatusCode::UNAUTHORIZED | StatusCode::NOT_FOUND => unavailable(Some(WRONG_TOKEN)),
        // Processes of one installation take turns; a webhook takes all.
        StatusCode::CONFLICT => unavailable(reason.contains("webhook").then_some(OTHER_READER)),
        // The chat does not exist, its user has blocked the bot, or the text is refused.
        _ if status.is_client_error() && json["ok"] == false => Outcome::Permanent { reason },
        _ if status.is_client_error() || status.is_redirection() => {
            unavailable(Some("let this server reach the address in `url` of [deliver.telegram]"))
        }
        _ => Outcome::Unknown { reason },
    }
}

/// What somebody did in a chat with the bot.
#[derive(Clone, PartialEq, Debug)]
enum Update {
    Answered(Received),
    /// Somebody else's button, or none of ours.
    Foreign {
        query: String,
    },
    /// A new user needs the id of the chat.
    Started {
        chat: i64,
    },
}

impl Update {
    /// `None`: it is for nobody.
    fn read(update: &Value) -> Option<Self> {
        let query = &update["callback_query"];
        if let Some(id) = query["id"].as_str() {
            let chosen = || {
                let (choice, token) = query["data"].as_str()?.split_once(' ')?;
                let choice = Choice::parse(choice).filter(|_| is_private(query, &query["message"]))?;
                Some(Received::Choice { id: format!("{ID}{id}"), token: token.to_owned(), choice })
            };
            return Some(chosen().map_or_else(|| Self::Foreign { query: id.to_owned() }, Self::Answered));
        }
        let message = &update["message"];
        let (chat, text) = (message["chat"]["id"].as_i64()?, message["text"].as_str()?);
        if !is_private(message, message) {
            return None;
        }
        if text.starts_with("/start") {
            return Some(Self::Started { chat });
        }
        Some(Self::Answered(Received::Text {
            id: format!("{ID}{chat}:{}", message["message_id"].as_i64()?),
            channel: Channel::Telegram,
            from: chat.to_string(),
            text: text.to_owned(),
            written_at: message["date"]
                .as_i64()
                .map(|seconds| Timestamp::from_millis(seconds.saturating_mul(1000))),
            reply_to: message["reply_to_message"]["message_id"].as_i64().map(|id| receipt(id, chat)),
        }))
    }
}

/// Whether the chat of a message is that of whoever did something there: it has the id of its user.
fn is_private(done: &Value, message: &Value) -> bool {
    done["from"]["id"].as_i64().is_some_and(|user| message["chat"]["id"].as_i64() == Some(user))
}

#[async_trait]
impl Polled for Telegram {
    fn name(&self) -> Option<&'static str> {
        Some("telegram")
    }

    /// The position is the first update that is not handled yet.
    async fn next(&self, awaited: &Awaited<'_>) -> Poll {
        let updates = match self.updates(awaited.position.and_then(|it| it.parse().ok())).await {
            Ok(updates) => updates,
            Err((reason, todo)) => {
                self.pause.after_failure(&reason, todo).await;
                return Poll::failed();
            }
        };
        self.pause.succeeded();
        let mut received = Vec::new();
        for update in &updates {
            match Update::read(update) {
                Some(Update::Answered(answer)) => received.push(answer),
                Some(Update::Foreign { query }) => {
                    self.notice(&query, "Only the person whom this message was for can answer it.").await;
                }
                Some(Update::Started { chat }) => {
                    let text = format!(
                        "The id of this chat is {chat}. In pd, add it to your contact methods, with the type Telegram."
                    );
                    self.tell(chat, &text).await;
                }
                None => {}
            }
        }
        let latest = updates.iter().filter_map(|update| update["update_id"].as_i64()).max();
        Poll { position: latest.map(|latest| (latest + 1).to_string()), ..Poll::of(received) }
    }

    async fn respond(&self, to: &Received, said: &str) {
        match to {
            Received::Choice { id, .. } => self.notice(id.strip_prefix(ID).unwrap_or(id), said).await,
            Received::Text { from, .. } => self.tell(from.parse().unwrap_or_default(), said).await,
            Received::Question { .. } | Received::Undelivered { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests;
