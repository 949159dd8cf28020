//! Replies to notifications: what a channel passes on, and the result.
//!
//! [`conversation`] records what was sent and replied, and `parser` and `quotation` parse the text. What a reply means depends
//! on the state, so that is in [`crate::query::replies`].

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

/// For a snooze without a duration.
pub const SNOOZE_DEFAULT: Duration = Duration::from_secs(3600);

/// A result names so many incidents, and counts the others.
pub const LISTED_MAX: usize = 5;

/// An answer as a channel passes it on.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Reply {
    /// A hash of the provider's id of it. `None`: repetitions cannot be recognised.
    pub id: Option<Arc<str>>,
    pub from: Author,
    /// By the provider's clock; when it came, if the provider does not say.
    pub written_at: Timestamp,
    pub said: ReplyContent,
    /// Whether a server may have sent outage pages that are not recorded yet. From format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub during_outage: bool,
}

impl Reply {
    pub fn decided(&self, result: ReplyResult, at: Timestamp) -> conversation::DecidedReply {
        let is_text = matches!(self.from, Author::Address { .. });
        conversation::DecidedReply { id: self.id.clone(), written_at: self.written_at, at, is_text, result }
    }
}

/// How an answer shows whose it is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Author {
    /// By the token of a message, whose signature was checked.
    Token(ReplyGrant),
    Address {
        address: Address,
        /// The receipt of the message that it replies to.
        reply_to: Option<Arc<str>>,
    },
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplyContent {
    /// By a button or a key.
    Choice(Choice),
    /// See [`strip_quotation`].
    Text(Arc<str>),
}

/// What somebody who got a message chose to do.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    Acknowledge,
    Resolve,
    /// Page the next level.
    Escalate,
    Snooze(Duration),
    Note(Arc<str>),
    /// Help with the incident, as somebody asked for. From a user who was paged: acknowledge it.
    Join,
    /// Not to help. From a user who was paged: page the next level.
    Decline,
    /// Whether it was worth the page.
    Rate(bool),
}

/// What came of an answer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplyResult {
    /// `None`: nobody that is known.
    pub user: Option<UserId>,
    pub effect: Effect,
    pub reply: Confirmation,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// It was understood.
    Applied {
        incidents: Listed,
        /// Empty: there was nothing to change.
        done: Vec<Done>,
    },
    /// It shows that a test has arrived.
    Tested,
    /// Nothing was changed.
    #[serde(rename = "refused")]
    Rejected(ReplyRejection),
}

impl Effect {
    /// Whether it has ended somebody's wait. No program that answers automatically can do that again and again.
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

/// The first [`LISTED_MAX`] of some incidents.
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

/// Why an answer does nothing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplyRejection {
    /// Its token is too old, or all links were revoked.
    Expired,
    /// Its token is from before a restore: the numbers in it may be those of other incidents now.
    OtherEpoch,
    /// The contact method of its token was removed, or the user.
    Removed,
    /// No user has its address.
    Stranger,
    NotUnderstood,
    /// Nothing that can be answered was sent before it was written.
    NothingSent,
    /// It names an incident that its message was not about.
    NotAbout(IncidentNumber),
    /// It replies to a message that only informs.
    OnlyInforms,
    /// It could mean several things. With the open incidents that its writer can name.
    Ambiguous(Listed),
    NoRight(IncidentNumber),
    /// The rules of incidents do not allow it, for this reason.
    Rejected(Arc<str>),
}

/// Whether the writer is told the result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Confirmation {
    Due,
    /// It was decided before. Only whoever asks again has not got the reply.
    Repeated,
    /// Some telephones answer each text, and replies cost money.
    Withheld,
}
