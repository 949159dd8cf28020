//! What was sent to each user lately, and which of their answers were decided.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{REPLY_LIFETIME, ReplyResult};
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::notification::id::NotificationId;
use crate::user::channel::Channel;

/// Maximum number of messages, and of answers, that are kept of one user.
pub const KEPT_MAX: usize = 200;

/// A message that its recipient may have got.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SentMessage {
    /// Its first notification. `None`: it is known from timelines only.
    pub id: Option<NotificationId>,
    pub channel: Channel,
    pub contact_method: ContactMethodId,
    /// When it was claimed: it was not sent earlier.
    pub at: Timestamp,
    pub about: About,
    pub delivery: Delivery,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum About {
    /// Both in order.
    Incidents {
        /// Those that its reader can answer about.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        asks: Vec<IncidentNumber>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        informs: Vec<IncidentNumber>,
    },
    Test,
    /// Or another notice that needs no answer.
    Shift,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Delivery {
    /// It is being sent, or its outcome is unknown.
    Unconfirmed,
    /// The provider accepted it with this receipt, and has not reported a failure.
    Accepted(Arc<str>),
    /// The provider has reported that the message with this receipt did not arrive.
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

    /// Whether it has a token.
    pub fn accepts_replies(&self) -> bool {
        !matches!(&self.about, About::Incidents { asks, .. } if asks.is_empty())
    }
}

/// The notify stage has claimed a message to a user, or learned its outcome.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MessageNote {
    /// Counts the notes of an epoch, from 1.
    pub n: u64,
    pub epoch: u32,
    pub user: UserId,
    /// The notifications that have an outcome. The message that one of them names is replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ends: Vec<NotificationId>,
    /// `None`: they were certainly not sent.
    pub message: Option<Arc<SentMessage>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DecidedReply {
    pub id: Option<Arc<str>>,
    pub written_at: Timestamp,
    pub at: Timestamp,
    /// Whether it came from an address, to which a reply is sent.
    pub is_text: bool,
    pub result: ReplyResult,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Conversations {
    /// Oldest first.
    pub messages: OrdMap<UserId, Vector<Arc<SentMessage>>>,
    /// In order of decision. `None`: those of all strangers, which so cannot displace a user's.
    pub replies: OrdMap<Option<UserId>, Vector<Arc<DecidedReply>>>,
    /// The number of the latest [`MessageNote`].
    pub notes: u64,
}

impl Conversations {
    /// Oldest first.
    pub fn messages_to(&self, user: UserId) -> impl DoubleEndedIterator<Item = &Arc<SentMessage>> {
        self.messages.get(&user).into_iter().flatten()
    }

    /// The messages to all users within this time.
    pub fn recent(&self, now: Timestamp, time: Duration) -> impl Iterator<Item = (UserId, &SentMessage)> {
        self.messages.iter().flat_map(move |(user, messages)| {
            messages.iter().rev().take_while(move |it| now.since(it.at) < time).map(|it| (*user, &**it))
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
        if let Some(messages) = self.messages.get_mut(&note.user).filter(|_| !note.ends.is_empty()) {
            let is_ended = |it: &Arc<SentMessage>| it.id.is_some_and(|id| note.ends.contains(&id));
            if let Some(at) = messages.iter().rposition(is_ended) {
                messages.remove(at);
            }
            if messages.is_empty() {
                self.messages.remove(&note.user);
            }
        }
        if let Some(message) = &note.message {
            self.add_message(note.user, Arc::clone(message));
        }
    }

    pub(crate) fn add_message(&mut self, user: UserId, message: Arc<SentMessage>) {
        let messages = self.messages.entry(user).or_default();
        let later = messages.iter().rev().take_while(|it| (it.at, it.id) > (message.at, message.id)).count();
        messages.insert(messages.len() - later, message);
        expire(messages, |it| it.at);
    }

    pub(crate) fn add_reply(&mut self, reply: Arc<DecidedReply>) {
        let replies = self.replies.entry(reply.result.user).or_default();
        replies.push_back(reply);
        expire(replies, |it| it.at);
    }

    pub(crate) fn mark_undelivered(&mut self, user: UserId, to: ContactMethodId, receipt: &Arc<str>) {
        let mut messages = self.messages.get_mut(&user).into_iter().flat_map(Vector::iter_mut);
        if let Some(message) = messages.find(|it| it.contact_method == to && it.receipt() == Some(receipt)) {
            Arc::make_mut(message).delivery = Delivery::Undelivered(Arc::clone(receipt));
        }
    }

    pub(crate) fn remove_user(&mut self, user: UserId) {
        self.messages.remove(&user);
        self.replies.remove(&Some(user));
    }
}

/// Removes the oldest of a list that is too long, or reaches further back than answers do.
fn expire<T: Clone>(list: &mut Vector<T>, at: fn(&T) -> Timestamp) {
    let Some(latest) = list.back().map(at) else { return };
    while list.len() > KEPT_MAX || list.front().is_some_and(|it| latest.since(at(it)) > REPLY_LIFETIME) {
        list.pop_front();
    }
}
