//! Replies to notifications, as received from a channel, and their results.
//!
//! [`conversation`] records sent messages and their replies, and `parser` and `quotation` parse reply text. Replies
//! are interpreted in [`crate::query::replies`], because interpreting them requires the state.

pub mod conversation;
pub(crate) mod grant;
pub(crate) mod parser;
pub mod poll;
mod quotation;

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{IncidentNumber, UserId};
use crate::user::consent::Address;

pub use self::grant::{REPLY_LIFETIME, ReplyGrant, TOKEN_CHARS_MIN};
pub use self::parser::{Target, Words};
pub use self::quotation::strip_quotation;

/// How long a snooze lasts if the reply gives no duration.
pub const SNOOZE_DEFAULT: Duration = Duration::from_secs(3600);

/// Maximum number of incidents that a result lists. The rest are only counted.
pub const LISTED_MAX: usize = 5;

/// A reply as received from a channel.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Reply {
    /// A hash of the provider's ID for the reply, used for deduplication. If it is `None`, duplicates cannot be
    /// detected.
    pub id: Option<Arc<str>>,
    pub from: Author,
    /// When the reply was written, according to the provider's clock. If the provider gives no time, this is when
    /// the reply was received.
    pub written_at: Timestamp,
    pub said: ReplyContent,
    /// Whether a server may have sent outage pages that are not recorded yet. Since format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub during_outage: bool,
}

impl Reply {
    pub fn decided(&self, result: ReplyResult, at: Timestamp) -> conversation::DecidedReply {
        let is_text = matches!(self.from, Author::Address { .. });
        conversation::DecidedReply { id: self.id.clone(), written_at: self.written_at, at, is_text, result }
    }
}

/// How the author of a reply is identified.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Author {
    /// The author is identified by the reply token of a message. The token's signature has been verified.
    Token(ReplyGrant),
    Address {
        address: Address,
        /// The receipt of the message being replied to.
        reply_to: Option<Arc<str>>,
    },
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplyContent {
    /// A button or key press.
    Choice(Choice),
    /// Free text, without any quoted message. See [`strip_quotation`].
    Text(Arc<str>),
}

/// The action that the recipient of a message chose.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    Acknowledge,
    Resolve,
    /// Page the next level.
    Escalate,
    Snooze(Duration),
    Note(Arc<str>),
    /// Accept a request to help with the incident. For a user who was paged, this acknowledges the incident.
    Join,
    /// Decline a request to help. For a user who was paged, this pages the next level.
    Decline,
    /// Rate whether the incident was worth a page.
    Rate(bool),
}

/// The result of a reply.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplyResult {
    /// The author, or `None` if the author is not a known user.
    pub user: Option<UserId>,
    pub effect: Effect,
    pub reply: Confirmation,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// The reply was understood.
    Applied {
        incidents: Listed,
        /// The actions that were taken. Empty if there was nothing to change.
        done: Vec<Done>,
    },
    /// The reply confirms that a test message arrived.
    Tested,
    /// Nothing was changed.
    #[serde(rename = "refused")]
    Rejected(ReplyRejection),
}

impl Effect {
    /// Whether the reply acknowledged, resolved or escalated an incident. These actions cannot be repeated
    /// indefinitely, so such replies cannot sustain a loop with an auto-responder.
    pub(crate) fn is_progress(&self) -> bool {
        let counts = |done: &Done| matches!(done, Done::Acknowledged | Done::Resolved | Done::Escalated);
        matches!(self, Self::Applied { done, .. } if done.iter().any(counts))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Done {
    Acknowledged,
    Resolved,
    Escalated,
    Snoozed,
    Joined,
    Declined,
    Rated,
    Noted,
}

/// The first [`LISTED_MAX`] incidents of a set, and the number of remaining ones.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Listed {
    pub first: Vec<IncidentNumber>,
    pub more: usize,
}

impl FromIterator<IncidentNumber> for Listed {
    fn from_iter<I: IntoIterator<Item = IncidentNumber>>(numbers: I) -> Self {
        let mut numbers = numbers.into_iter().fuse();
        Self { first: numbers.by_ref().take(LISTED_MAX).collect(), more: numbers.count() }
    }
}

/// Why a reply had no effect.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplyRejection {
    /// The token has expired, or all links were revoked.
    Expired,
    /// The token predates a restore, so its incident numbers may have been reused.
    OtherEpoch,
    /// The token's contact method or user was removed.
    Removed,
    /// The address does not belong to any user.
    Stranger,
    NotUnderstood,
    /// No message that accepts replies was sent before the reply was written.
    NothingSent,
    /// The reply names an incident that the original message was not about.
    NotAbout(IncidentNumber),
    /// The reply is to an informational message.
    OnlyInforms,
    /// The reply could apply to several incidents. The list contains the open incidents that the author can choose
    /// from.
    Ambiguous(Listed),
    NoRight(IncidentNumber),
    /// The rules for changing an incident do not allow the action. The string explains why.
    Rejected(Arc<str>),
}

/// Whether the author is sent a confirmation of the result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Confirmation {
    Due,
    /// The reply is a duplicate of one that was already processed. A confirmation is only needed if the author sent
    /// the request again because they missed the first confirmation.
    Repeated,
    /// No confirmation is sent. Some phones auto-reply to every SMS, which could start a loop in which each
    /// confirmation costs money.
    Withheld,
}
