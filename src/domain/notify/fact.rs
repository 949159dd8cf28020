//! Facts about notifications: the entries of the notify journal. The meaning of a name never changes.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{EnumDiscriminants, EnumString, VariantNames};
use uuid::Uuid;

use crate::id::{ContactMethodId, IncidentNumber, RecipientId, UserId, zero_if_none};
use crate::incident::{CancelReason, NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::page::{PageContact, UserPaged};
use crate::notification::purpose::Purpose;
use crate::notification::reply::conversation::MessageNote;
use crate::user::Channel;

/// A recorded change of a page or its notifications.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, VariantNames, EnumDiscriminants)]
#[strum_discriminants(name(FactName), derive(EnumString))]
pub enum Fact {
    /// A page came from the incidents stage. Its notifications are planned as its steps say.
    PagePlanned(Box<UserPaged>),
    /// Another notification of a page was planned: the next contact method, as the outcome of an earlier one is
    /// unknown.
    NotificationPlanned {
        id: NotificationId,
        due: Timestamp,
        contact: PageContact,
        /// Whether the user may know already.
        may_repeat: bool,
    },
    /// A process sends these once, before the deadline, or not at all. Several to one user by one channel make one
    /// bundled message.
    NotificationsClaimed {
        /// The first one identifies the message.
        ids: Vec<NotificationId>,
        process: Uuid,
        /// Sending must begin before this.
        deadline: Timestamp,
        at: Timestamp,
    },
    /// The clock was set back since the claim. From format 8.
    ClaimShortened { id: NotificationId, deadline: Timestamp },
    /// A planned notification is due earlier: it is the user's next contact method and an earlier one failed or has an
    /// unknown outcome, or the clock was set back.
    NotificationAdvanced { id: NotificationId, due: Timestamp },
    /// The provider surely did not accept it, or the receiver recognises repeats. It is sent again.
    NotificationPostponed {
        ids: Vec<NotificationId>,
        /// When it is due again.
        due: Timestamp,
        /// Whether a provider was asked to send it. Only then it counts as an attempt.
        tried: bool,
        /// The provider's answer.
        reason: Arc<str>,
        at: Timestamp,
    },
    /// A notification that asks a user to respond has failed for the first time, and is retried. The incidents stage writes
    /// it into the timeline. From format 8.
    AttemptFailed { number: IncidentNumber, user: UserId, channel: Channel, reason: Arc<str>, at: Timestamp },
    /// A notification has ended. The incidents stage writes it into the timeline.
    NotificationEnded {
        id: NotificationId,
        #[serde(with = "zero_if_none")]
        number: Option<IncidentNumber>,
        #[serde(rename = "user")]
        recipient: RecipientId,
        channel: Channel,
        contact_method: ContactMethodId,
        outcome: NotifyOutcome,
        /// See [`Purpose::informs`].
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        informs: bool,
        at: Timestamp,
    },
    /// Notifications of a page were no longer needed.
    NotificationsCancelled {
        ids: Vec<NotificationId>,
        #[serde(with = "zero_if_none")]
        number: Option<IncidentNumber>,
        #[serde(rename = "user")]
        recipient: RecipientId,
        reason: CancelReason,
        at: Timestamp,
    },
    /// A provider accepted the first message of a page, or all notifications ended without that. The incidents stage
    /// escalates at once when nobody was reached. It is repeated after a `DeliveryFailed` of the page, or if a
    /// retry reaches the user after all.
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
    /// A provider reported that a message of a page did not arrive, which it had accepted. If no other message of the page
    /// may have arrived, it continues, and is settled again.
    DeliveryFailed {
        page: PageId,
        /// The provider's id of the message.
        receipt: Arc<str>,
    },
    /// Unless a page has reached its user by then, it is checked for a provider that keeps it waiting.
    PageCheckPlanned {
        page: PageId,
        /// `None`: no other contact method is left.
        due: Option<Timestamp>,
    },
    /// The bundling windows of a contact method end early, since the clock was set back.
    WindowsEnded { channel: Channel, contact: ContactMethodId },
    /// A message that may not have arrived no longer counts toward the hourly limit of its contact method, and holds back no
    /// other message. From format 8.
    MessageDiscounted { channel: Channel, contact: ContactMethodId },
    /// For the incidents stage, which decides answers.
    MessageNoted(Box<MessageNote>),
    /// From now on, entries and snapshots may use this format, which older releases cannot read.
    FormatEnabled {
        /// See [`crate::format`].
        format: u16,
        at: Timestamp,
    },
    /// The store was restored from a backup: the outcome of claims that were open then is unknown.
    EpochStarted {
        /// From 1.
        epoch: u32,
        at: Timestamp,
    },
}

impl FactName {
    /// Whether the incidents stage records it. The others are about providers.
    pub fn concerns_incidents(self) -> bool {
        match self {
            Self::NotificationEnded
            | Self::AttemptFailed
            | Self::NotificationsCancelled
            | Self::PageSettled
            | Self::MessageNoted => true,
            Self::PagePlanned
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
