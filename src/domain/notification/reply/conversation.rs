//! The messages that were recently sent to each user, and the user's processed replies.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{REPLY_LIFETIME, ReplyResult};
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::notification::id::NotificationId;
use crate::user::channel::Channel;

/// Maximum number of messages kept per user. The same limit applies to replies.
pub const KEPT_MAX: usize = 200;

/// A message that its recipient may have received.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SentMessage {
    /// The message's first notification. `None` if the message was reconstructed from timelines.
    pub id: Option<NotificationId>,
    pub channel: Channel,
    pub contact_method: ContactMethodId,
    /// When the message was claimed. It cannot have been sent before this time.
    pub at: Timestamp,
    pub about: About,
    pub delivery: Delivery,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum About {
    /// A message about incidents. Both lists are sorted.
    Incidents {
        /// The incidents that the recipient can reply about.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        asks: Vec<IncidentNumber>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        informs: Vec<IncidentNumber>,
    },
    Test,
    /// A shift notice, or any other notice that needs no reply.
    Shift,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Delivery {
    /// The message is being sent, or its outcome is unknown.
    Unconfirmed,
    /// The provider accepted the message with this receipt, and has not reported a failure.
    Accepted(Arc<str>),
    /// The provider reported that the message with this receipt was not delivered.
    Undelivered(Arc<str>),
}

impl SentMessage {
    pub fn asks(&self) -> &[IncidentNumber] {
        match &self.about {
            About::Incidents { asks, .. } => asks,
            About::Test | About::Shift => &[],
        }
    }

    pub fn receipt(&self) -> Option<&Arc<str>> {
        match &self.delivery {
            Delivery::Accepted(receipt) | Delivery::Undelivered(receipt) => Some(receipt),
            Delivery::Unconfirmed => None,
        }
    }

    pub fn is_accepted(&self) -> bool {
        matches!(self.delivery, Delivery::Accepted(_))
    }

    /// Whether the message has a reply token.
    pub fn accepts_replies(&self) -> bool {
        !matches!(&self.about, About::Incidents { asks, .. } if asks.is_empty())
    }
}

/// Records that the notify stage claimed a message to a user or learned the message's outcome.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MessageNote {
    /// Sequence number within the epoch, starting at 1.
    pub n: u64,
    pub epoch: u32,
    pub user: UserId,
    /// The notifications that now have an outcome. If one of them identifies a stored message, that message is
    /// replaced with `message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ends: Vec<NotificationId>,
    /// The message to store, or `None` if the notifications were definitely not sent.
    pub message: Option<Arc<SentMessage>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DecidedReply {
    pub id: Option<Arc<str>>,
    pub written_at: Timestamp,
    pub at: Timestamp,
    /// Whether the author was identified by an address rather than by a token. If so, confirmations are sent back
    /// to that address.
    pub is_text: bool,
    pub result: ReplyResult,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Conversations {
    /// The messages sent to each user, oldest first.
    pub messages: OrdMap<UserId, Vector<Arc<SentMessage>>>,
    /// Each user's replies, in the order in which they were decided. Replies from unknown senders all share the
    /// `None` key, so they cannot evict a user's replies.
    pub replies: OrdMap<Option<UserId>, Vector<Arc<DecidedReply>>>,
    /// The sequence number of the latest [`MessageNote`].
    pub notes: u64,
}

impl Conversations {
    /// Returns the messages sent to this user, oldest first.
    pub fn messages_to(&self, user: UserId) -> impl DoubleEndedIterator<Item = &Arc<SentMessage>> {
        self.messages.get(&user).into_iter().flatten()
    }

    /// Returns the messages that were sent to any user in the period of length `time` that ends at `now`.
    pub fn recent(&self, now: Timestamp, time: Duration) -> impl Iterator<Item = (UserId, &SentMessage)> {
        self.messages.iter().flat_map(move |(user, messages)| {
            messages
                .iter()
                .rev()
                .take_while(move |message| now.since(message.at) < time)
                .map(|message| (*user, &**message))
        })
    }

    pub(crate) fn replies_from(
        &self,
        user: Option<UserId>,
    ) -> impl DoubleEndedIterator<Item = &Arc<DecidedReply>> {
        self.replies.get(&user).into_iter().flatten()
    }

    pub(crate) fn note(&mut self, note: &MessageNote) {
        self.notes = note.n;
        let ended = self.remove_message(note.user, &note.ends);
        let Some(mut message) = note.message.clone() else { return };
        // An outcome's time is derived from the claim's deadline, which moves when the clock is set back. The message
        // must not appear older than it is, or a reply that was written before it would apply to it.
        if let Some(claimed) = ended.filter(|claimed| claimed.at > message.at) {
            Arc::make_mut(&mut message).at = claimed.at;
        }
        self.add_message(note.user, message);
    }

    /// Removes the user's latest message that one of `ids` identifies.
    fn remove_message(&mut self, user: UserId, ids: &[NotificationId]) -> Option<Arc<SentMessage>> {
        let messages = self.messages.get_mut(&user).filter(|_| !ids.is_empty())?;
        let index = messages.iter().rposition(|message| message.id.is_some_and(|id| ids.contains(&id)))?;
        let removed = messages.remove(index);
        if messages.is_empty() {
            self.messages.remove(&user);
        }
        Some(removed)
    }

    pub(crate) fn add_message(&mut self, user: UserId, message: Arc<SentMessage>) {
        let messages = self.messages.entry(user).or_default();
        let later = messages
            .iter()
            .rev()
            .take_while(|existing| (existing.at, existing.id) > (message.at, message.id))
            .count();
        messages.insert(messages.len() - later, message);
        expire(messages, |message| message.at);
    }

    pub(crate) fn add_reply(&mut self, reply: Arc<DecidedReply>) {
        let replies = self.replies.entry(reply.result.user).or_default();
        replies.push_back(reply);
        expire(replies, |reply| reply.at);
    }

    pub(crate) fn mark_undelivered(&mut self, user: UserId, to: ContactMethodId, receipt: &Arc<str>) {
        let mut messages = self.messages.get_mut(&user).into_iter().flat_map(Vector::iter_mut);
        if let Some(message) =
            messages.find(|message| message.contact_method == to && message.receipt() == Some(receipt))
        {
            Arc::make_mut(message).delivery = Delivery::Undelivered(Arc::clone(receipt));
        }
    }

    pub(crate) fn remove_user(&mut self, user: UserId) {
        self.messages.remove(&user);
        self.replies.remove(&Some(user));
    }
}

/// Removes the oldest entries while the list is too long or spans more than the reply lifetime.
fn expire<T: Clone>(list: &mut Vector<T>, at: fn(&T) -> Timestamp) {
    let Some(latest) = list.back().map(at) else { return };
    while list.len() > KEPT_MAX
        || list.front().is_some_and(|oldest| latest.since(at(oldest)) > REPLY_LIFETIME)
    {
        list.pop_front();
    }
}
