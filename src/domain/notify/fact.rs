//! The facts stored in the notify journal. Variant and field names are persisted, so their meaning must never
//! change.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{EnumDiscriminants, EnumString, VariantNames};
use uuid::Uuid;

use crate::id::{ContactMethodId, IncidentNumber, RecipientId, UserId, zero_if_none};
use crate::incident::{CancelReason, NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::page::{PageContact, UserPaged};
use crate::notification::progress::PageTransfer;
use crate::notification::purpose::Purpose;
use crate::notification::reply::conversation::MessageNote;
use crate::user::Channel;

/// A recorded change to a page or its notifications.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, VariantNames, EnumDiscriminants)]
#[strum_discriminants(name(FactName), derive(EnumString))]
pub enum Fact {
    /// The incidents stage requested a page. One notification is planned for each of its steps.
    PagePlanned(Box<UserPaged>),
    /// Pages were taken over from a server that ran without the database. Since format 8.
    PagesTransferred(Box<PageTransfer>),
    /// A notification to the page's next contact method was planned, because an earlier notification has an unknown
    /// outcome.
    NotificationPlanned {
        id: NotificationId,
        due: Timestamp,
        contact: PageContact,
        /// Whether the user may already have been notified.
        may_repeat: bool,
    },
    /// A process claimed these notifications. It will send them at most once, and only before the deadline. Several
    /// notifications to one user on one channel form a single bundled message.
    NotificationsClaimed {
        /// The claimed notifications. The first ID also identifies the message.
        ids: Vec<NotificationId>,
        process: Uuid,
        /// Sending must begin before this time.
        deadline: Timestamp,
        at: Timestamp,
    },
    /// A claim's deadline was moved earlier because the clock was set back. Since format 8.
    ClaimShortened { id: NotificationId, deadline: Timestamp },
    /// A planned notification was moved earlier. This happens when the notification to the user's previous contact
    /// method failed or has an unknown outcome, or when the clock was set back.
    NotificationAdvanced { id: NotificationId, due: Timestamp },
    /// These notifications will be retried. A retry is safe because either the provider definitely did not accept
    /// them, or the receiver deduplicates.
    NotificationPostponed {
        ids: Vec<NotificationId>,
        /// When the retry is due.
        due: Timestamp,
        /// Whether a provider was asked to send the message. If not, this does not count as an attempt.
        tried: bool,
        /// The provider's response.
        reason: Arc<str>,
        at: Timestamp,
    },
    /// The first attempt to send a notification failed, and the notification is being retried. This fact is emitted
    /// only for notifications that ask a user to respond. The incidents stage records it in the timeline. Since
    /// format 8.
    AttemptFailed { number: IncidentNumber, user: UserId, channel: Channel, reason: Arc<str>, at: Timestamp },
    /// A notification has a final outcome. The incidents stage records it in the timeline.
    NotificationEnded {
        id: NotificationId,
        #[serde(with = "zero_if_none")]
        number: Option<IncidentNumber>,
        #[serde(rename = "user")]
        recipient: RecipientId,
        channel: Channel,
        contact_method: ContactMethodId,
        outcome: NotifyOutcome,
        /// Whether the message only reports the incident's status. See [`Purpose::informs`].
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        informs: bool,
        at: Timestamp,
    },
    /// Some of a page's notifications were no longer needed.
    NotificationsCancelled {
        ids: Vec<NotificationId>,
        #[serde(with = "zero_if_none")]
        number: Option<IncidentNumber>,
        #[serde(rename = "user")]
        recipient: RecipientId,
        reason: CancelReason,
        at: Timestamp,
    },
    /// A page has a result: either a provider accepted one of its messages, or all of its notifications ended
    /// without any being accepted. If no one was reached, the incidents stage escalates immediately. This fact is
    /// emitted again after a `DeliveryFailed` for the page, or if a later retry does reach the user.
    PageSettled {
        #[serde(with = "zero_if_none")]
        number: Option<IncidentNumber>,
        page: PageId,
        /// Whether a provider accepted at least one message.
        reached: bool,
        /// Whether at least one message has an unknown outcome.
        unknown: bool,
        #[serde(default, skip_serializing_if = "Purpose::is_triggered")]
        purpose: Purpose,
        at: Timestamp,
    },
    /// A provider reported that it could not deliver a message that it had accepted. Unless another of the page's
    /// messages may have arrived, the page resumes and is later settled again.
    DeliveryFailed {
        page: PageId,
        /// The provider's message ID.
        receipt: Arc<str>,
    },
    /// A check was scheduled to find out whether a slow provider is delaying the page. The check is skipped if the
    /// page has reached its user by then.
    PageCheckPlanned {
        page: PageId,
        /// When the check is due, or `None` if there is no other contact method left to try.
        due: Option<Timestamp>,
    },
    /// A contact method's bundling windows ended early, because the clock was set back or a bundle was full.
    WindowsEnded { channel: Channel, contact: ContactMethodId },
    /// A message that may not have arrived no longer counts toward its contact method's hourly limit, and no longer
    /// holds back other messages. Since format 8.
    MessageDiscounted { channel: Channel, contact: ContactMethodId },
    /// Reports a sent message to the incidents stage, which needs the record to interpret replies.
    MessageNoted(Box<MessageNote>),
    /// A newer storage format was enabled. Later entries and snapshots may use it, and older releases cannot read
    /// them.
    FormatEnabled {
        /// See [`crate::format`].
        format: u16,
        at: Timestamp,
    },
    /// The store was restored from a backup. Claims that were open in the backup have an unknown outcome.
    EpochStarted {
        /// The new epoch, which is greater than the previous one.
        epoch: u32,
        at: Timestamp,
    },
}

impl FactName {
    /// Whether the incidents stage records this kind of fact. The other kinds matter only for sending messages to
    /// providers.
    pub fn concerns_incidents(self) -> bool {
        match self {
            Self::NotificationEnded
            | Self::AttemptFailed
            | Self::NotificationsCancelled
            | Self::PageSettled
            | Self::MessageNoted => true,
            Self::PagePlanned
            | Self::PagesTransferred
            | Self::PageCheckPlanned
            | Self::WindowsEnded
            | Self::MessageDiscounted
            | Self::NotificationPlanned
            | Self::NotificationsClaimed
            | Self::ClaimShortened
            | Self::NotificationAdvanced
            | Self::NotificationPostponed
            | Self::FormatEnabled
            | Self::EpochStarted
            | Self::DeliveryFailed => false,
        }
    }
}
