//! The Pushover channel, which sends push notifications. High-urgency pages and test messages ring repeatedly until
//! they are acknowledged on a phone or canceled.
//!
//! Pushover allows two concurrent requests, and blocks clients that repeat requests it has rejected.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::address::AddressError;
use pd_base::clock::{SharedClock, within};
use pd_base::config::{Section, non_empty, path, url, within as duration_within};
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::id::UserId;
use pd_domain::incident::{Incident, Status};
use pd_domain::notification::reply::Choice;
use pd_domain::user::Urgency;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{AboutIncident, Message, Outcome, Transport};
use reqwest::StatusCode;
use reqwest::header::HeaderMap;
use serde_json::Value;
use tokio::sync::{Notify, Semaphore};
use url::Url;

use super::content::Content;
use super::driver::{Addresses, Configured, Connection, Deps, Driver, Setup};
use super::poll_backoff::PollPause;
use super::preview::Preview;
use super::provider_client::{ProviderClient, ProviderResponse, read_secret};
use super::providers::Provider;
use super::replies::{Awaited, Poll, PollProblem, Polled, Received, RingingMessage, Rings, Silence};
use super::summary::confirm_url;
use crate::Proxy;

/// Length of Pushover keys and receipts.
const KEY_CHARS: usize = 30;
/// Maximum number of recipients per message.
const KEYS_MAX: usize = 50;
/// Maximum text length in bytes. Pushover's limit is 1,024 characters, so a text of this many bytes always fits.
const TEXT_BYTES_MAX: usize = 1024;
const URL_CHARS_MAX: usize = 512;
/// Maximum number of incident tags on a message. Any further incidents get no tag, so they cannot be used to cancel
/// the message. Canceling by receipt still works.
const TAGS_MAX: usize = 10;
/// How long a message waits for a free request slot.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(8);
/// The minimum delay that Pushover requires before a request is retried.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Minimum interval between polls of one receipt.
const RECEIPT_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Delay before polling a receipt again after it was acknowledged, or after Pushover did not recognize it.
const RECEIPT_RECHECK_DELAY: Duration = Duration::from_secs(60);
const IDLE_MAX: Duration = Duration::from_secs(60);
const WRONG_TOKEN: &str =
    "save your application's API token from pushover.net to `token_file` in [deliver.pushover]";
const NO_DEVICE: &str =
    "Pushover has no active device for this key: sign in to the Pushover app and enable the device";
const QUOTA: &str = "the monthly message quota is used up: buy more capacity at pushover.net";

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Pushover,
    addresses: Addresses::Text(check_address),
    preview: |message| Preview::titled(message, |content| content.plain(TEXT_BYTES_MAX)),
    setup: Setup::Section(|section, _| Some(Configured::new(Settings::read(section)?, connect))),
};

/// The `[deliver.pushover]` configuration section.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Settings {
    /// Path to the file containing the application's API token.
    token_file: PathBuf,
    url: Url,
    /// The sound for high-urgency pages, or `None` to use each recipient's default.
    sound: Option<String>,
    /// Interval at which a high-urgency page rings until it is acknowledged.
    retry: Duration,
    /// How long a high-urgency page keeps ringing.
    expire: Duration,
    /// Timeout for one request.
    timeout: Duration,
}

impl Settings {
    /// Reads the settings, or returns `None` if no token is configured.
    fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        const URL: &str = "expected the API URL, such as \"https://api.pushover.net\"";
        let limits = |text: &str| {
            duration_within(text, Duration::from_secs(30), Duration::from_secs(10_800), "30s to 3h")
        };
        let token_file = section.text("token_file", path);
        let api = section.text("url", |text| url(text, URL));
        let sound = section.text("sound", non_empty);
        let retry = section.text("retry", limits).unwrap_or(Duration::from_secs(30));
        let expire = section.text("expire", limits).unwrap_or(Duration::from_secs(1500));
        // Capped so that the request plus the wait for a request slot fits within the standard provider timeout.
        let short = |text: &str| {
            duration_within(text, Duration::from_millis(100), Duration::from_secs(20), "100ms to 20s")
        };
        let timeout = section.text("timeout", short).unwrap_or(Duration::from_secs(10));
        section.finish();
        if section.is_present() && !section.has("token_file") {
            let hint = "expected `token_file`, the file with your application's API token";
            section.report_key("token_file", "[deliver.pushover] is incomplete", hint);
        }
        let api = api.or_else(|| Url::parse("https://api.pushover.net").ok());
        Some(Self { token_file: token_file?, url: api?, sound, retry, expire, timeout })
    }
}

/// Validates a user key, a group key, or a comma-separated list of user keys.
fn check_address(text: &str) -> Result<String, AddressError> {
    let keys: Vec<_> = text.split(',').map(str::trim).collect();
    if keys.len() <= KEYS_MAX && keys.iter().all(|key| is_key(key)) {
        return Ok(keys.join(","));
    }
    Err(AddressError::new(
        text,
        "a Pushover key",
        "expected 30 letters and digits",
        "use your user key from pushover.net, a group key, or up to 50 comma-separated user keys",
    ))
}

fn is_key(text: &str) -> bool {
    text.len() == KEY_CHARS && text.chars().all(|c| c.is_ascii_alphanumeric())
}

struct Pushover {
    client: ProviderClient,
    settings: Settings,
    /// The application's API token. Never logged.
    token: String,
    clock: SharedClock,
    /// Limits the number of requests in flight.
    permits: Semaphore,
    /// Allows only one receipt poll or cancellation at a time. This keeps a request slot free for sending messages.
    background_request: tokio::sync::Mutex<()>,
    /// The messages that are waiting to be acknowledged, by receipt.
    ringing: Mutex<BTreeMap<Arc<str>, Confirmable>>,
    ringing_changed: Notify,
    pause: PollPause,
}

struct Confirmable {
    token: String,
    /// When the receipt may be read next.
    read_at: Duration,
}

fn connect(settings: &Settings, deps: &Deps<'_>) -> Result<Connection, String> {
    let pushover = Arc::new(Pushover::new(settings, &deps.settings.proxy, Arc::clone(deps.clock))?);
    let provider = Provider::new("pushover", Arc::<Pushover>::clone(&pushover));
    Ok(Connection { polled: vec![pushover], ..Connection::providers(vec![provider]) })
}

impl Pushover {
    /// Creates the transport. Fails if the token or the system's certificates cannot be read.
    fn new(settings: &Settings, proxy: &Proxy, clock: SharedClock) -> Result<Self, String> {
        Ok(Self {
            client: ProviderClient::new(settings.timeout, proxy, Arc::clone(&clock))?,
            settings: settings.clone(),
            token: read_secret(&settings.token_file)?,
            permits: Semaphore::new(2),
            background_request: tokio::sync::Mutex::new(()),
            ringing: Mutex::default(),
            ringing_changed: Notify::new(),
            pause: PollPause::new("pushover", Arc::clone(&clock)),
            clock,
        })
    }

    fn url(&self, path: &str) -> String {
        format!("{}/1/{path}.json", self.settings.url.as_str().trim_end_matches('/'))
    }

    async fn post(&self, path: &str, fields: &[(&str, String)]) -> Outcome {
        let fields = fields.iter().map(|(name, value)| (*name, value.as_str()));
        let form: Vec<_> = std::iter::once(("token", self.token.as_str())).chain(fields).collect();
        match self.client.post_form(self.url(path), &form, |request| request).await {
            Ok(response) => outcome(&response, self.clock.now()),
            Err(failure) => failure,
        }
    }

    /// Returns the next receipt to poll, along with its message's reply token and the time at which it may be
    /// polled.
    fn next_awaited(&self) -> Option<(Arc<str>, String, Duration)> {
        let ringing = self.ringing.lock();
        let first = ringing.iter().min_by_key(|(_, awaited)| awaited.read_at);
        first.map(|(receipt, awaited)| (Arc::clone(receipt), awaited.token.clone(), awaited.read_at))
    }

    /// Polls a receipt and returns whether the message has been acknowledged.
    async fn read_receipt(&self, receipt: &str) -> Result<bool, Outcome> {
        let _guard = self.background_request.lock().await;
        let _permit = self.permits.acquire().await;
        let request = self.client.http().get(self.url(&format!("receipts/{receipt}")));
        let response = self.client.send(request.query(&[("token", &self.token)])).await?;
        match outcome(&response, self.clock.now()) {
            Outcome::Sent { .. } => Ok(response.json()["acknowledged"] == 1),
            failure => Err(failure),
        }
    }

    fn postpone(&self, receipt: &str, pause: Option<Duration>) {
        let now = self.clock.monotonic();
        let mut ringing = self.ringing.lock();
        if let Some(awaited) = ringing.get_mut(receipt) {
            awaited.read_at = now + pause.unwrap_or(RECEIPT_POLL_INTERVAL);
        }
    }
}

impl Transport for Pushover {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some(Ok(_permit)) = within(&*self.clock, PERMIT_TIMEOUT, self.permits.acquire()).await else {
                let reason = "timed out waiting for other messages to be sent".to_owned();
                return Outcome::Retry { reason, after: Some(RETRY_DELAY), todo: None };
            };
            self.post("messages", &fields(message, &self.settings)).await
        })
    }
}

/// Returns the form fields for a message, except for the API token.
fn fields(message: &Message, settings: &Settings) -> Vec<(&'static str, String)> {
    let content = Content::of(message);
    let text = content.plain(TEXT_BYTES_MAX);
    let mut fields =
        vec![("user", message.to.address.clone()), ("title", content.headline), ("message", text)];
    if let Some(url) = reply_url(message) {
        fields.extend([("url", url), ("url_title", "Respond".to_owned())]);
    }
    let tags = ringing_tags(message);
    let priority = if tags.is_empty() {
        i32::from(message.is_loud())
    } else {
        fields.extend([
            ("retry", settings.retry.as_secs().to_string()),
            ("expire", settings.expire.as_secs().to_string()),
            ("tags", tags.join(",")),
        ]);
        2
    };
    fields.push(("priority", priority.to_string()));
    fields.extend(settings.sound.clone().filter(|_| priority > 0).map(|sound| ("sound", sound)));
    fields
}

/// Returns the tags used to cancel a message that has no receipt. The list is empty if the message should not keep
/// ringing.
fn ringing_tags(message: &Message) -> Vec<String> {
    // Ring only for triggered incidents. For an incident that someone is already working on, the ringing would be
    // canceled immediately.
    let rings = |about: &AboutIncident| {
        let Incident { urgency, status, .. } = &*about.incident;
        *urgency == Urgency::High && about.purpose.escalates() && *status == Status::Triggered
    };
    if message.about().iter().any(rings) {
        return message.about().iter().take(TAGS_MAX).map(|about| about.id.clone()).collect();
    }
    let tested = message.to.recipient.user().filter(|_| message.is_test() && message.is_loud());
    Vec::from_iter(tested.map(test_tag))
}

fn test_tag(user: UserId) -> String {
    format!("test{user}")
}

/// Returns the URL of the reply page that covers all of the message's incidents. Falls back to the first incident's
/// reply page.
fn reply_url(message: &Message) -> Option<String> {
    let Some(first) = message.about().first() else { return confirm_url(message) };
    message
        .reply_url()
        .into_iter()
        .chain(first.reply_url.clone())
        .find(|url| url.chars().count() <= URL_CHARS_MAX)
}

/// Maps a response to an outcome. A rejected user key or text is a permanent failure. Other errors are attributed
/// to Pushover or to the configuration.
fn outcome(response: &ProviderResponse, now: Timestamp) -> Outcome {
    let status = response.status;
    let json = response.json();
    let errors: Vec<_> = json["errors"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let reason = if errors.is_empty() { status.to_string() } else { errors.join("; ") };
    let unavailable = |after, todo| Outcome::Retry { reason: reason.clone(), after, todo };
    match status {
        // Pushover reports this case as a success.
        _ if json["info"].as_str().is_some_and(|info| info.contains("no active devices")) => {
            Outcome::Permanent { reason: NO_DEVICE.to_owned() }
        }
        _ if status.is_success() && json["status"] == 1 => {
            let receipt = json["receipt"].as_str().or(json["request"].as_str()).unwrap_or("accepted");
            Outcome::sent(receipt)
        }
        StatusCode::TOO_MANY_REQUESTS => match quota_reset(&response.headers) {
            Some(reset) => unavailable(Some(reset.since(now).max(RETRY_DELAY)), Some(QUOTA)),
            None => unavailable(Some(response.retry_after.unwrap_or(RETRY_DELAY)), None),
        },
        StatusCode::SERVICE_UNAVAILABLE => unavailable(Some(RETRY_DELAY), None),
        _ if status.is_server_error() || (status.is_success() && json.is_null()) => {
            Outcome::Unknown { reason }
        }
        _ if json["token"] == "invalid" => unavailable(Some(IDLE_MAX), Some(WRONG_TOKEN)),
        _ if json["status"].is_number() => Outcome::Permanent { reason },
        // The response came from an intermediary, not from Pushover.
        _ => {
            unavailable(Some(IDLE_MAX), Some("check that this server can reach `url` in [deliver.pushover]"))
        }
    }
}

/// Returns when the account can send again, if its message quota is exhausted.
fn quota_reset(headers: &HeaderMap) -> Option<Timestamp> {
    let number = |name| headers.get(name)?.to_str().ok()?.trim().parse::<i64>().ok();
    (number("x-limit-app-remaining")? <= 0)
        .then(|| Timestamp::from_millis(number("x-limit-app-reset").unwrap_or_default().saturating_mul(1000)))
}

impl Polled for Pushover {
    fn name(&self) -> Option<&'static str> {
        Some("pushover")
    }

    fn problem(&self) -> Option<PollProblem> {
        self.pause.problem()
    }

    fn next<'a>(&'a self, _: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            let now = self.clock.monotonic();
            let wait = match self.next_awaited() {
                Some((receipt, token, read_at)) if read_at <= now => {
                    match self.read_receipt(&receipt).await {
                        Ok(true) => {
                            self.pause.succeeded();
                            // Poll again later, in case the reply cannot be stored now.
                            self.postpone(&receipt, Some(RECEIPT_RECHECK_DELAY));
                            let id = format!("pushover:{receipt}");
                            return Poll::of(vec![Received::Choice {
                                id,
                                token,
                                choice: Choice::Acknowledge,
                            }]);
                        }
                        Ok(false) => {
                            self.pause.succeeded();
                            self.postpone(&receipt, None);
                        }
                        Err(Outcome::Permanent { .. }) => {
                            self.postpone(&receipt, Some(RECEIPT_RECHECK_DELAY))
                        }
                        Err(Outcome::Retry { reason, todo, .. }) => {
                            self.pause.after_failure(&reason, todo).await;
                            return Poll::failed();
                        }
                        Err(Outcome::Deferred { reason, .. } | Outcome::Unknown { reason }) => {
                            self.pause.after_failure(&reason, None).await;
                            return Poll::failed();
                        }
                        Err(Outcome::Sent { .. }) => {}
                    }
                    return Poll::default();
                }
                Some((_, _, read_at)) => read_at - now,
                None => IDLE_MAX,
            };
            within(&*self.clock, wait.min(IDLE_MAX), self.ringing_changed.notified()).await;
            Poll::default()
        })
    }

    /// Does nothing. The user needs no confirmation, because the phone stops ringing.
    fn respond<'a>(&'a self, _: &'a Received, _: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {})
    }

    fn rings(&self) -> Option<&dyn Rings> {
        Some(self)
    }
}

impl Rings for Pushover {
    fn channel(&self) -> Channel {
        Channel::Pushover
    }

    fn duration(&self) -> Duration {
        self.settings.expire
    }

    fn watch(&self, messages: Vec<RingingMessage>) {
        let now = self.clock.monotonic();
        let mut ringing = self.ringing.lock();
        let known = std::mem::take(&mut *ringing);
        let awaited = |RingingMessage { receipt, token }: RingingMessage| {
            let read_at = known.get(&receipt).map_or(now + RECEIPT_POLL_INTERVAL, |known| known.read_at);
            (receipt, Confirmable { token, read_at })
        };
        // Messages without a real receipt do not ring.
        *ringing = messages.into_iter().filter(|message| is_key(&message.receipt)).map(awaited).collect();
        drop(ringing);
        self.ringing_changed.notify_one();
    }

    fn silence<'a>(&'a self, target: &'a Silence) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            let path = match target {
                Silence::Message(receipt) if !is_key(receipt) => return true,
                Silence::Message(receipt) => format!("receipts/{receipt}/cancel"),
                Silence::Incident(id) => format!("receipts/cancel_by_tag/{id}"),
                Silence::Tests(user) => format!("receipts/cancel_by_tag/{}", test_tag(*user)),
            };
            let _guard = self.background_request.lock().await;
            let _permit = self.permits.acquire().await;
            match self.post(&path, &[]).await {
                // If the message is unknown or has already stopped ringing, retrying the cancellation would not
                // help.
                Outcome::Sent { .. } | Outcome::Permanent { .. } => true,
                Outcome::Retry { reason, .. }
                | Outcome::Deferred { reason, .. }
                | Outcome::Unknown { reason } => {
                    tracing::warn!(reason, "cannot cancel repeating Pushover notifications; retrying");
                    false
                }
            }
        })
    }
}

#[cfg(test)]
pub(crate) mod tests;
