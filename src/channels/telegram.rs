//! The Telegram channel, which sends bot messages with buttons. Replies are polled, so no public address is needed.
//! Messages are edited when their incident changes.
//!
//! In a private chat, only the chat's owner can reply. In a group, any member could press a button, so group
//! messages have no buttons.

mod chat;
mod updates;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::config::{Section, path, url, within};
use pd_base::mutex::Mutex;
use pd_domain::incident::Status;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{AboutIncident, Message, Outcome, Transport, UpdateOutcome};
use reqwest::StatusCode;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use url::Url;

use self::chat::{Address, Chat, Receipt, check_team_address, check_user_address};
use self::updates::{HintLimiter, POLL_BYTES_MAX, POLL_TIME};
use super::buttons::{Button, buttons};
use super::content::Content;
use super::driver::{Addresses, Configured, Connection, Deps, Driver, Setup};
use super::poll_backoff::PollPause;
use super::preview::Preview;
use super::provider_client::{ProviderClient, ProviderResponse, read_secret};
use super::providers::Provider;
use super::shared_room;
use crate::Proxy;

/// Maximum text length in bytes. Telegram's limit is 4,096 characters, so a text of this many bytes always fits, no
/// matter how Telegram counts characters.
const TEXT_BYTES_MAX: usize = 4_096;
const BUTTON_BYTES_MAX: usize = 64;
/// Maximum number of per-incident buttons. These are used when a message covers too many incidents for a single
/// button.
const INCIDENT_BUTTONS_MAX: usize = 8;
const WRONG_TOKEN: &str = "save the token from @BotFather to `token_file` in [deliver.telegram]";
const OTHER_READER: &str =
    "create a dedicated bot for pd: another application has set a webhook that receives all replies";

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Telegram,
    addresses: Addresses::Separate { user: check_user_address, team: check_team_address },
    preview: |message| Preview::text(text(message)),
    setup: Setup::Section(|section, _| Some(Configured::new(Settings::read(section)?, connect))),
};

/// The `[deliver.telegram]` configuration section.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Settings {
    /// Path to the file containing the bot's token.
    token_file: PathBuf,
    url: Url,
    /// Timeout for one request.
    timeout: Duration,
}

impl Settings {
    /// Reads the settings, or returns `None` if no token is configured.
    fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        const URL: &str = "expected the Bot API URL, such as \"https://api.telegram.org\"";
        let token_file = section.text("token_file", path);
        let api = section.text("url", |text| url(text, URL));
        // Sending a message can take two requests. Cap the timeout so that both fit within the standard provider
        // timeout.
        let limits =
            |text: &str| within(text, Duration::from_millis(100), Duration::from_secs(14), "100ms to 14s");
        let timeout = section.text("timeout", limits).unwrap_or(Duration::from_secs(10));
        section.finish();
        if section.is_present() && !section.has("token_file") {
            let hint = "expected `token_file`, the file with your bot's token";
            section.report_key("token_file", "[deliver.telegram] is incomplete", hint);
        }
        let api = api.or_else(|| Url::parse("https://api.telegram.org").ok());
        Some(Self { token_file: token_file?, url: api?, timeout })
    }
}

struct Telegram {
    client: ProviderClient,
    poller: ProviderClient,
    /// The base URL of the API. It contains the bot's token, so it is never logged.
    base: String,
    /// The bot's ID, which is the number at the start of its token.
    bot: i64,
    /// Distinguishes this bot's updates from those of another bot, or of the same bot on another API server.
    queue: String,
    pause: PollPause,
    hinted: Mutex<HintLimiter>,
    clock: SharedClock,
}

fn connect(settings: &Settings, deps: &Deps<'_>) -> Result<Connection, String> {
    let telegram = Arc::new(Telegram::new(settings, &deps.settings.proxy, Arc::clone(deps.clock))?);
    let provider = Provider::new("telegram", Arc::<Telegram>::clone(&telegram));
    Ok(Connection { polled: vec![telegram], ..Connection::providers(vec![provider]) })
}

impl Telegram {
    /// Creates the transport. Fails if the token or the system's certificates cannot be read.
    fn new(settings: &Settings, proxy: &Proxy, clock: SharedClock) -> Result<Self, String> {
        let token = read_secret(&settings.token_file)?;
        let bot: i64 = token.split(':').next().and_then(|id| id.parse().ok()).unwrap_or_default();
        Ok(Self {
            client: ProviderClient::new(settings.timeout, proxy, Arc::clone(&clock))?,
            poller: ProviderClient::new(POLL_TIME + settings.timeout, proxy, Arc::clone(&clock))?
                .with_response_limit(POLL_BYTES_MAX),
            base: format!("{}/bot{token}", settings.url.as_str().trim_end_matches('/')),
            bot,
            queue: HEXLOWER.encode(&Sha256::digest(format!("{} {bot}", settings.url))[..8]),
            pause: PollPause::new("telegram", Arc::clone(&clock)),
            hinted: Mutex::default(),
            clock,
        })
    }

    async fn request(
        &self,
        client: &ProviderClient,
        method: &str,
        body: &Value,
    ) -> Result<ProviderResponse, Outcome> {
        client.send(client.http().post(format!("{}/{method}", self.base)).json(body)).await
    }

    async fn call(&self, method: &str, body: &Value) -> Result<Value, Outcome> {
        result(&self.request(&self.client, method, body).await?)
    }

    async fn post(&self, message: &Message) -> Result<Receipt, Outcome> {
        let permanent = |reason: &str| Outcome::Permanent { reason: reason.to_owned() };
        let mut address = Address::parse(&message.to.address)
            .ok_or_else(|| permanent("the address is not a valid chat ID"))?;
        // A group gets a new chat ID when it grows. The error for the old ID includes the new ID, so retry once
        // with that.
        for _ in 0..2 {
            let body = addressed(message_body(message, &address.chat), &address);
            let response = self.request(&self.client, "sendMessage", &body).await?;
            if let Some(moved) = moved_to(&response) {
                address.chat = moved;
                continue;
            }
            let missing_id =
                || Outcome::Unknown { reason: "Telegram did not return a message ID".to_owned() };
            let id = result(&response)?["message_id"].as_i64().ok_or_else(missing_id)?;
            return Ok(Receipt::new(id, &address.chat, self.bot));
        }
        Err(permanent("the group was migrated more than once"))
    }

    /// Edits a message. Does nothing if the receipt is from another chat, because message IDs are unique only
    /// within a chat.
    async fn edit(&self, receipt: Receipt, mut chat: Chat, message: &Message) -> Result<(), Outcome> {
        if !receipt.is_in(&chat) {
            // The group may have migrated to a new chat ID. The error from `getChatMemberCount` includes the new
            // ID, but the error from an edit does not.
            let response =
                self.request(&self.client, "getChatMemberCount", &json!({"chat_id": chat.json()})).await?;
            match moved_to(&response).filter(|moved| receipt.is_in(moved)) {
                Some(moved) => chat = moved,
                None => return result(&response).map(drop),
            }
        }
        let mut body = message_body(message, &chat);
        body["chat_id"] = chat.json();
        body["message_id"] = json!(receipt.message);
        self.call("editMessageText", &body).await.map(drop)
    }
}

impl Transport for Telegram {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            match self.post(message).await {
                Ok(receipt) => Outcome::sent(receipt.to_string()),
                Err(failure) => failure,
            }
        })
    }

    fn update<'a>(&'a self, receipt: &'a str, message: &'a Message) -> BoxFuture<'a, UpdateOutcome> {
        Box::pin(async move {
            let receipt = Receipt::parse(receipt).filter(|receipt| receipt.may_be_from(self.bot));
            let Some((receipt, address)) = receipt.zip(Address::parse(&message.to.address)) else {
                return UpdateOutcome::Done;
            };
            match self.edit(receipt, address.chat, message).await {
                Err(Outcome::Retry { after, todo: None, .. }) => UpdateOutcome::Retry { after },
                Err(Outcome::Deferred { after, .. }) => UpdateOutcome::Retry { after: Some(after) },
                Err(Outcome::Unknown { .. }) => UpdateOutcome::Retry { after: None },
                // A rejection means that the message already has this content, or that the user deleted it.
                Ok(()) | Err(Outcome::Sent { .. } | Outcome::Permanent { .. } | Outcome::Retry { .. }) => {
                    UpdateOutcome::Done
                }
            }
        })
    }
}

fn moved_to(response: &ProviderResponse) -> Option<Chat> {
    response.json()["parameters"]["migrate_to_chat_id"].as_i64().map(Chat::Id)
}

fn addressed(mut body: Value, address: &Address) -> Value {
    body["chat_id"] = address.chat.json();
    if let Some(topic) = address.topic {
        body["message_thread_id"] = json!(topic);
    }
    body
}

/// Builds a message body with its text and buttons.
fn message_body(message: &Message, chat: &Chat) -> Value {
    let message = if chat.is_private() { message } else { &shared_room::read_only(message) };
    let mut body = json!({"text": text(message), "link_preview_options": {"is_disabled": true}});
    let rows = keyboard(message);
    if !rows.is_empty() {
        body["reply_markup"] = json!({"inline_keyboard": rows});
    }
    body
}

/// Returns the message as plain text. No parse mode is set, so nothing in it is treated as markup.
fn text(message: &Message) -> String {
    let content = Content::of(message);
    let plain = content.plain(TEXT_BYTES_MAX - content.headline.len() - 2);
    format!("{}\n\n{plain}", content.headline)
}

/// Builds the rows of buttons. Each button identifies its incidents with a token.
fn keyboard(message: &Message) -> Vec<Vec<Value>> {
    let button = |label: String, choice: &str, token: &str| {
        // Abbreviate the longest action name to leave more room for the token, which lists the incidents.
        let data = format!("{} {token}", if choice == "acknowledge" { "ack" } else { choice });
        (data.len() <= BUTTON_BYTES_MAX).then(|| json!({"text": label, "callback_data": data}))
    };
    let about = message.about();
    let is_useful =
        |button: &&Button| about.is_empty() || about.iter().any(|about| has_effect(**button, about));
    let choices: Vec<_> = buttons(message).iter().filter(is_useful).collect();
    let (Some(token), Some(first)) = (&message.token, choices.first()) else { return Vec::new() };
    let all = choices.iter().map(|choice| button(choice.label.to_owned(), choice.choice, token));
    if let Some(all) = all.collect::<Option<Vec<_>>>() {
        return all.chunks(2).map(<[Value]>::to_vec).collect();
    }
    let one = |about: &AboutIncident| {
        let (_, token) = about.reply_url.as_ref().filter(|_| has_effect(**first, about))?.rsplit_once('/')?;
        Some(vec![button(format!("{} #{}", first.label, about.incident.number), first.choice, token)?])
    };
    about.iter().filter_map(one).take(INCIDENT_BUTTONS_MAX).collect()
}

fn has_effect(button: Button, about: &AboutIncident) -> bool {
    match about.incident.status {
        Status::Triggered => true,
        Status::Acknowledged => !matches!(button.choice, "acknowledge" | "escalate"),
        Status::Resolved { .. } => false,
    }
}

/// Returns the `result` field of a successful response. An error response is mapped to an outcome.
fn result(response: &ProviderResponse) -> Result<Value, Outcome> {
    let status = response.status;
    let mut json = response.json();
    if status.is_success() && json["ok"] == true {
        return Ok(json["result"].take());
    }
    let reason = match json["description"].as_str() {
        Some(description) => description.to_owned(),
        None => format!("{status} with an unreadable response body"),
    };
    let after = json["parameters"]["retry_after"].as_u64().map(Duration::from_secs).or(response.retry_after);
    let unavailable = |todo| Outcome::Retry { reason: reason.clone(), after, todo };
    Err(match status {
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => unavailable(None),
        StatusCode::UNAUTHORIZED | StatusCode::NOT_FOUND => unavailable(Some(WRONG_TOKEN)),
        // A conflict between this installation's processes is harmless, because they take turns polling. A conflict
        // with a webhook must be fixed, because the webhook receives all updates.
        StatusCode::CONFLICT => unavailable(reason.contains("webhook").then_some(OTHER_READER)),
        // The chat does not exist, the user has blocked the bot, or the text was rejected.
        _ if status.is_client_error() && json["ok"] == false => Outcome::Permanent { reason },
        _ if status.is_client_error() || status.is_redirection() => {
            unavailable(Some("check that this server can reach `url` in [deliver.telegram]"))
        }
        _ => Outcome::Unknown { reason },
    })
}

#[cfg(test)]
mod tests;
