//! Sends messages to members of a Slack workspace, and updates them later.
//!
//! Slack does not deduplicate requests. After a server error or a missing response, the message may have been
//! delivered, so the outcome is unknown.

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

/// The interval that Slack requires between messages in one conversation.
const MESSAGE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum time that a message waits for the rate limit before it is deferred.
const WAIT_MAX: Duration = Duration::from_secs(4);
/// The character between the conversation ID and Slack's message ID in a receipt. Only messages that may be updated
/// later use this separator.
const SEPARATOR: char = ':';
/// Maximum number of cached conversation IDs.
const CONVERSATIONS_MAX: usize = 10_000;

pub(super) struct Messenger {
    api: WebApi,
    /// Whether `pd` can receive button presses.
    has_buttons: bool,
    rate_limiter: RateLimiter,
    /// Caches the ID of the app's conversation with each member.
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

    /// Posts a message. Returns a receipt that consists of the conversation ID and Slack's message ID.
    async fn post(&self, message: &Message) -> Result<String, Outcome> {
        let now = self.clock.monotonic();
        let wait =
            self.rate_limiter.reserve(&message.to.address, now).map_err(|after| Outcome::Deferred {
                reason: "Slack allows only one message per second to each user".to_owned(),
                after,
            })?;
        self.clock.sleep(wait).await;
        let conversation = self.conversation(&message.to.address).await?;
        let target =
            json!({"channel": conversation, "unfurl_links": false, "unfurl_media": false, "mrkdwn": false});
        let posted = self.call_with_fallback("chat.postMessage", &target, message).await?;
        let (Some(conversation), Some(message_id)) = (posted["channel"].as_str(), posted["ts"].as_str())
        else {
            return Err(Outcome::Unknown { reason: "Slack did not return a message ID".to_owned() });
        };
        let is_update =
            message.about().iter().any(|about| matches!(about.purpose, Purpose::StatusUpdate { .. }));
        // A status update must never be edited, so its receipt uses a separator that `update` does not recognize.
        let separator = if is_update { ' ' } else { SEPARATOR };
        Ok(format!("{conversation}{separator}{message_id}"))
    }

    /// Calls `method` with the message's blocks and the fields of `target`. Falls back to short plain text if Slack
    /// rejects the blocks.
    async fn call_with_fallback(
        &self,
        method: &str,
        target: &Value,
        message: &Message,
    ) -> Result<Value, CallError> {
        let with_target = |mut body: Value| {
            target.as_object().into_iter().flatten().for_each(|(name, value)| body[name] = value.clone());
            body
        };
        match self.api.call(method, &with_target(blocks::message(message, self.has_buttons))).await {
            Err(CallError::Rejected { error, .. }) if is_about_content(&error) => {
                tracing::warn!(%error, "Slack rejected a message; falling back to a short plain-text version");
                self.api.call(method, &with_target(blocks::short(message))).await
            }
            result => result,
        }
    }

    /// Returns the ID of the app's conversation with a member, opening the conversation if necessary. A channel ID
    /// is returned unchanged, because it is already a conversation ID.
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
            // No message has been sent yet, so retrying is safe.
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
            let Some((conversation, message_id)) = receipt.split_once(SEPARATOR) else {
                return UpdateOutcome::Done;
            };
            let target = json!({"channel": conversation, "ts": message_id});
            let Err(error) = self.call_with_fallback("chat.update", &target, message).await else {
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

/// The earliest monotonic time at which each member may be sent another message. Times in the past are pruned.
#[derive(Default)]
struct RateLimiter(Mutex<BTreeMap<String, Duration>>);

impl RateLimiter {
    /// Reserves the member's next send time and returns how long to wait for it. If the wait would be too long,
    /// reserves nothing and returns the wait as an error.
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
    fn messages_to_each_member_are_limited_to_one_per_second() {
        let limiter = RateLimiter::default();
        let second = Duration::from_secs;
        let reserve = |member: &str, now| limiter.reserve(member, second(now));
        for wait in 0..=4 {
            assert_eq!(reserve("U1", 100), Ok(second(wait)));
        }
        assert_eq!(reserve("U1", 100), Err(second(5)));
        assert_eq!(reserve("U2", 100), Ok(second(0)));
        assert_eq!(reserve("U1", 102), Ok(second(3)));
        assert_eq!(reserve("U1", 200), Ok(second(0)));
        assert_eq!(limiter.0.lock().len(), 1);
    }
}
