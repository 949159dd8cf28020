//! Sends messages to members of a Slack workspace, and changes them later.
//!
//! Slack recognises no repeats. So after an error of its servers, or without an answer, a message may have arrived.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;
use pd_domain::notification::purpose::Purpose;
use pd_pipeline::notify::transport::{Message, Outcome, Transport, UpdateOutcome};
use serde_json::{Value, json};

use super::blocks;
use super::web_api::{CallError, WebApi, is_about_content};

/// The pause that Slack asks for between messages in one conversation.
const MESSAGE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a message waits for its turn.
const WAIT_MAX: Duration = Duration::from_secs(4);
/// Between the conversation and Slack's name for a message, if the message is to be changed later.
const SEPARATOR: char = ':';
/// Maximum number of conversations that are remembered.
const CONVERSATIONS_MAX: usize = 10_000;

pub(super) struct Messenger {
    api: WebApi,
    /// Whether answers of buttons arrive.
    has_buttons: bool,
    rate_limiter: RateLimiter,
    /// The conversation with each member.
    conversations: Mutex<BTreeMap<String, String>>,
    clock: SharedClock,
}

impl Messenger {
    pub(super) fn new(api: WebApi, has_buttons: bool, clock: SharedClock) -> Self {
        Self {
            api,
            has_buttons,
            rate_limiter: RateLimiter::default(),
            conversations: Mutex::default(),
            clock,
        }
    }

    /// Returns the conversation and Slack's name for the message.
    async fn post(&self, message: &Message) -> Result<String, Outcome> {
        let now = self.clock.monotonic();
        let wait =
            self.rate_limiter.reserve(&message.to.address, now).map_err(|after| Outcome::Deferred {
                reason: "Slack allows only one message per second to each user".to_owned(),
                after,
            })?;
        self.clock.sleep(wait).await;
        let conversation = self.conversation(&message.to.address).await?;
        let place =
            json!({"channel": conversation, "unfurl_links": false, "unfurl_media": false, "mrkdwn": false});
        let posted = self.call_with_fallback("chat.postMessage", &place, message).await?;
        let (Some(conversation), Some(name)) = (posted["channel"].as_str(), posted["ts"].as_str()) else {
            return Err(Outcome::Unknown { reason: "Slack did not return a message ID".to_owned() });
        };
        let is_update = message.about().iter().any(|it| matches!(it.purpose, Purpose::StatusUpdate { .. }));
        // A status update keeps its text.
        let separator = if is_update { ' ' } else { SEPARATOR };
        Ok(format!("{conversation}{separator}{name}"))
    }

    /// Calls a method with the fields of `place` and the blocks; with a short text if Slack refuses those.
    async fn call_with_fallback(
        &self,
        method: &str,
        place: &Value,
        message: &Message,
    ) -> Result<Value, CallError> {
        let placed = |mut body: Value| {
            place.as_object().into_iter().flatten().for_each(|(name, value)| body[name] = value.clone());
            body
        };
        match self.api.call(method, &placed(blocks::message(message, self.has_buttons))).await {
            Err(CallError::Rejected { error, .. }) if is_about_content(&error) => {
                tracing::warn!(%error, "Slack rejected a message; falling back to a short plain-text version");
                self.api.call(method, &placed(blocks::short(message))).await
            }
            shown => shown,
        }
    }

    /// The conversation of the app with a member, which is opened if there is none. A channel is one itself.
    async fn conversation(&self, member: &str) -> Result<String, Outcome> {
        if super::is_channel(member) {
            return Ok(member.to_owned());
        }
        let known = || self.conversations.lock();
        if let Some(conversation) = known().get(member) {
            return Ok(conversation.clone());
        }
        let unavailable = |reason| Outcome::Retry { reason, after: None, todo: None };
        let opened = self.api.call("conversations.open", &json!({"users": member})).await;
        let opened = opened.map_err(|error| match error.into() {
            // No message was sent so far.
            Outcome::Unknown { reason } => unavailable(reason),
            outcome => outcome,
        })?;
        let Some(conversation) = opened["channel"]["id"].as_str() else {
            return Err(unavailable("Slack did not return a conversation ID".to_owned()));
        };
        let mut known = known();
        if known.len() >= CONVERSATIONS_MAX {
            known.clear();
        }
        known.insert(member.to_owned(), conversation.to_owned());
        Ok(conversation.to_owned())
    }
}

impl Transport for Messenger {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            match self.post(message).await {
                Ok(receipt) => Outcome::sent(receipt),
                Err(outcome) => outcome,
            }
        })
    }

    fn update<'a>(&'a self, receipt: &'a str, message: &'a Message) -> BoxFuture<'a, UpdateOutcome> {
        Box::pin(async move {
            let Some((conversation, name)) = receipt.split_once(SEPARATOR) else {
                return UpdateOutcome::Done;
            };
            let place = json!({"channel": conversation, "ts": name});
            let Err(error) = self.call_with_fallback("chat.update", &place, message).await else {
                return UpdateOutcome::Done;
            };
            match error.into() {
                Outcome::Retry { after, todo: None, .. } => UpdateOutcome::Retry { after },
                Outcome::Deferred { after, .. } => UpdateOutcome::Retry { after: Some(after) },
                Outcome::Unknown { .. } => UpdateOutcome::Retry { after: None },
                Outcome::Retry { reason, .. } | Outcome::Permanent { reason } => {
                    tracing::warn!(reason, "cannot update a Slack message; it will show an outdated status");
                    UpdateOutcome::Done
                }
                Outcome::Sent { .. } => UpdateOutcome::Done,
            }
        })
    }
}

/// When the next message may be sent to each member, in monotonic time. Those in the past are forgotten.
#[derive(Default)]
struct RateLimiter(Mutex<BTreeMap<String, Duration>>);

impl RateLimiter {
    /// How long to wait before the next message; as an error if that is too long.
    fn reserve(&self, member: &str, now: Duration) -> Result<Duration, Duration> {
        let mut next = self.0.lock();
        next.retain(|_, at| *at > now);
        let at = next.get(member).copied().unwrap_or(now);
        let wait = at.saturating_sub(now);
        if wait > WAIT_MAX {
            return Err(wait);
        }
        next.insert(member.to_owned(), at + MESSAGE_INTERVAL);
        Ok(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_gets_one_message_a_second() {
        let (turns, second) = (RateLimiter::default(), Duration::from_secs);
        let taken = |member: &str, now| turns.reserve(member, second(now));
        for wait in 0..=4 {
            assert_eq!(taken("U1", 100), Ok(second(wait)));
        }
        assert_eq!(taken("U1", 100), Err(second(5)));
        assert_eq!(taken("U2", 100), Ok(second(0)));
        assert_eq!(taken("U1", 102), Ok(second(3)));
        assert_eq!(taken("U1", 200), Ok(second(0)));
        assert_eq!(turns.0.lock().len(), 1);
    }
}
