//! Sends messages to members and channels of a Slack workspace, and updates them later.
//!
//! Slack does not deduplicate requests. After a server error or a missing response, the message may have been
//! delivered, so the outcome is unknown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;
use pd_domain::notification::recipient::Recipient;
use pd_pipeline::notify::transport::{Message, Outcome, Transport, UNCONFIRMED_POST, UpdateOutcome};
use serde_json::{Value, json};

use super::blocks::{self, Buttons};
use super::directory::Directory;
use super::methods::UPDATE;
use super::pacing::{Pace, Pacer};
use super::requests::Requests;
use super::threads::{self, is_status_update};
use super::web_api::{CallError, WebApi, is_about_content};

/// The interval that Slack requires between messages in one conversation.
const MESSAGE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum time that a message waits for the rate limit before it is deferred.
const WAIT_MAX: Duration = Duration::from_secs(4);
/// The character between the conversation ID and Slack's message ID in a receipt. Only messages that may be updated
/// later use this separator.
pub(super) const SEPARATOR: char = ':';
/// Maximum number of cached conversation IDs.
const CONVERSATIONS_MAX: usize = 10_000;

pub(super) struct Messenger {
    api: Arc<WebApi>,
    directory: Arc<Directory>,
    /// Whether `pd` can receive button presses.
    has_buttons: bool,
    /// Paces updates, and posts in team channels.
    pacer: Arc<Pacer>,
    rate_limiter: RateLimiter,
    /// Caches the ID of the app's conversation with each member.
    conversations: Mutex<BTreeMap<String, String>>,
    clock: SharedClock,
}

impl Messenger {
    pub(super) fn new(requests: &Requests, pacer: Arc<Pacer>, has_buttons: bool, clock: SharedClock) -> Self {
        Self {
            api: Arc::clone(&requests.api),
            directory: Arc::clone(&requests.directory),
            has_buttons,
            pacer,
            rate_limiter: RateLimiter::default(),
            conversations: Mutex::default(),
            clock,
        }
    }

    /// Posts a message. Returns a receipt that consists of the conversation ID and Slack's message ID.
    async fn post(&self, message: &Message) -> Result<String, Outcome> {
        let thread = threads::thread_of(&self.api, message).await?;
        self.wait_for_turn(&message.to.address).await?;
        let conversation = self.conversation(&message.to.address).await?;
        let mut target =
            json!({"channel": conversation, "unfurl_links": false, "unfurl_media": false, "mrkdwn": false});
        if let Some(thread) = &thread {
            target["thread_ts"] = json!(thread);
        }
        let posted = self.call_with_fallback("chat.postMessage", &target, message).await?;
        let (Some(conversation), Some(message_id)) = (posted["channel"].as_str(), posted["ts"].as_str())
        else {
            return Err(Outcome::Unknown { reason: "Slack did not return a message ID".to_owned() });
        };
        if thread.is_some() || message.about().iter().any(is_status_update) {
            // These must never be edited, so their receipt uses a separator that `update` does not recognize.
            return Ok(format!("{conversation} {message_id}"));
        }
        Ok(editable_receipt(conversation, message_id))
    }

    /// Replaces a message's content. `known` has the IDs of its conversation and of the message, if they were recorded.
    async fn edit(&self, known: Option<(&str, &str)>, message: &Message) -> Result<(), CallError> {
        let target = match known {
            Some((conversation, message_id)) => json!({"channel": conversation, "ts": message_id}),
            None => match threads::find_post(&self.api, message).await? {
                Some(message_id) => json!({"channel": message.to.address, "ts": message_id}),
                None => return Ok(()),
            },
        };
        self.call_with_fallback("chat.update", &target, message).await.map(drop)
    }

    async fn wait_for_turn(&self, address: &str) -> Result<(), Outcome> {
        let deferred = |after| Outcome::Deferred {
            reason: "Slack allows only one message per second in each conversation".to_owned(),
            after,
        };
        // A post does not wait, because it would keep other channels' posts waiting as well.
        if super::is_channel(address) {
            return self.pacer.take(address, Pace::MESSAGES).map_err(deferred);
        }
        let wait = self.rate_limiter.reserve(address, self.clock.monotonic()).map_err(deferred)?;
        self.clock.sleep(wait).await;
        Ok(())
    }

    fn buttons(&self) -> Buttons {
        if !self.has_buttons {
            Buttons::None
        } else if self.api.may_have_scope("users:read") && self.api.may_have_scope("users:read.email") {
            Buttons::All
        } else {
            Buttons::Personal
        }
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
        let is_reply = target["thread_ts"].is_string();
        let mut content =
            if is_reply { blocks::thread_reply(message) } else { blocks::message(message, self.buttons()) };
        let is_post = matches!(message.to.recipient, Recipient::TeamChannel(_))
            && !is_reply
            && !message.about().iter().any(is_status_update);
        if let Some(marker) = threads::marker(message.about()).filter(|_| is_post) {
            content["blocks"][0]["block_id"] = json!(marker);
        }
        match self.api.call(method, &with_target(content)).await {
            Err(CallError::Rejected { error, .. }) if is_about_content(&error) => {
                tracing::warn!(%error, "Slack rejected a message; falling back to a short plain-text version");
                self.api.call(method, &with_target(blocks::short(message))).await
            }
            result => result,
        }
    }

    /// Returns the ID of the app's conversation with a member, opening the conversation if necessary. A channel ID
    /// is returned unchanged, because it is already a conversation ID.
    async fn conversation(&self, address: &str) -> Result<String, Outcome> {
        if super::is_channel(address) {
            return Ok(address.to_owned());
        }
        let member = self.member_id(address).await?;
        let known = || self.conversations.lock();
        if let Some(conversation) = known().get(&member) {
            return Ok(conversation.clone());
        }
        let opened =
            self.api.call("conversations.open", &json!({"users": member})).await.map_err(before_sending)?;
        let Some(conversation) = opened["channel"]["id"].as_str() else {
            let reason = "Slack did not return a conversation ID".to_owned();
            return Err(Outcome::Retry { reason, after: None, todo: None });
        };
        let mut known = known();
        if known.len() >= CONVERSATIONS_MAX {
            known.clear();
        }
        known.insert(member, conversation.to_owned());
        Ok(conversation.to_owned())
    }

    /// Returns the member ID for a contact method's address, which is either that ID or an email address.
    async fn member_id(&self, address: &str) -> Result<String, Outcome> {
        if !address.contains('@') {
            return Ok(address.to_owned());
        }
        if let Some(Some(member)) = self.directory.known(address) {
            return Ok(member.id);
        }
        let permanent = |reason: &str| Outcome::Permanent { reason: reason.to_owned() };
        match self.directory.find(address).await {
            Ok(Some(member)) => Ok(member.id),
            Ok(None) => {
                Err(permanent("no Slack member has this email address; use the one in the Slack profile"))
            }
            // Pages to member IDs still work, so this is no failure of the provider.
            Err(error) if error.code() == "missing_scope" => {
                Err(permanent(&error.for_chat("users:read.email").to_string()))
            }
            Err(error) => Err(before_sending(error)),
        }
    }
}

/// Converts the error of a call that precedes the message. Retrying is safe, whatever became of that call.
pub(super) fn before_sending(error: CallError) -> Outcome {
    match error.into() {
        Outcome::Unknown { reason } => Outcome::Retry { reason, after: None, todo: None },
        outcome => outcome,
    }
}

pub(super) fn editable_receipt(conversation: &str, message_id: &str) -> String {
    format!("{conversation}{SEPARATOR}{message_id}")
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
            let known = receipt.split_once(SEPARATOR);
            if known.is_none() && !receipt.starts_with(UNCONFIRMED_POST) {
                return UpdateOutcome::Done;
            }
            if let Err(after) = self.pacer.take(UPDATE.name, UPDATE.pace) {
                return UpdateOutcome::Retry { after: Some(after) };
            }
            let Err(error) = self.edit(known, message).await else { return UpdateOutcome::Done };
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
