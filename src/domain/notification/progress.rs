//! Pages and notifications that are not finished.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::page::PageContact;
use super::purpose::Purpose;
use crate::id::{ContactMethodId, IncidentNumber, PageSourceId, RecipientId, zero_if_none};
use crate::incident::PageId;
use crate::user::Urgency;

/// A request to a user to respond to an incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Page {
    /// The incident, or `None` for a test message or a message about a shift.
    #[serde(with = "zero_if_none")]
    pub number: Option<IncidentNumber>,
    #[serde(rename = "service")]
    pub source: PageSourceId,
    #[serde(rename = "user")]
    pub recipient: RecipientId,
    /// The incident's urgency at the time of the page. A page without an incident has high urgency, unless it only
    /// delivers a code.
    pub urgency: Urgency,
    #[serde(default, skip_serializing_if = "Purpose::is_triggered")]
    pub purpose: Purpose,
    pub at: Timestamp,
    /// Whether the user may already have been notified, because a message for this or another page has an unknown
    /// outcome.
    pub may_repeat: bool,
    /// The indexes of the page's open notifications, in ascending order.
    pub open: Vec<u32>,
    /// The index of the next notification.
    pub next: u32,
    /// Unused contact methods to fall back on if a message's outcome is unknown.
    pub spare: Vec<PageContact>,
    /// Contact methods whose notification has ended.
    pub tried: Vec<ContactMethodId>,
    /// Whether a provider accepted a message.
    pub reached: bool,
    /// Whether a message has an unknown outcome.
    pub unknown: bool,
    /// Whether the result was reported to the incidents stage.
    pub settled: bool,
    /// Accepted messages that the provider may still report as not delivered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub awaiting: Vec<AwaitedReport>,
    /// Whether a message was accepted and is considered delivered, because no failure report can arrive for it
    /// anymore.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delivered: bool,
    /// When to check whether a slow provider is delaying the page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_at: Option<Timestamp>,
    /// The ID that receivers know, if the page was renumbered after a database outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_id: Option<PageId>,
}

/// A message that is waiting for a delivery report.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AwaitedReport {
    /// The provider's message ID.
    pub receipt: Arc<str>,
    /// If no report arrives by this time, the message counts as delivered.
    pub until: Timestamp,
}

/// An open notification: one planned message to one contact method.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Notification {
    pub contact: PageContact,
    /// Whether the notification is sent immediately and unbundled, like a service's first page.
    pub alone: bool,
    /// Whether the user may already have been notified by a message with an unknown outcome.
    pub may_repeat: bool,
    pub due: Timestamp,
    /// Number of attempts to send the notification, including any attempt in progress.
    pub attempts: u32,
    /// When the notification was first claimed.
    pub first_tried: Option<Timestamp>,
    /// Why the latest attempt failed or, if there has been no attempt, why the notification was postponed. Older
    /// releases drop this field from snapshots. At worst, losing the field causes one extra retry of a superseded
    /// page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<Arc<str>>,
    pub progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Progress {
    /// The notification is waiting for its due time.
    Planned,
    /// A process is sending the notification.
    Claimed {
        process: Uuid,
        /// Sending must begin before this time.
        deadline: Timestamp,
    },
}

/// A page together with its open notifications.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct OpenPage {
    pub id: PageId,
    pub page: Page,
    /// One notification for each index in [`Page::open`].
    pub notifications: Vec<Notification>,
}

/// Pages that a server began during a database outage, and that are continued here.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PageTransfer {
    pub number: IncidentNumber,
    pub replaces: ReplacedPages,
    /// Exceptions to `replaces`, which the next transfers update in place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub continued: Vec<PageId>,
    pub pages: Vec<OpenPage>,
    /// The number of page IDs that have been used, including those for this transfer.
    pub pages_total: u64,
}

/// Which of an incident's pages are dropped, because another server has taken them over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplacedPages {
    None,
    Escalation,
    All,
}

impl ReplacedPages {
    pub fn includes(self, purpose: Purpose) -> bool {
        self == Self::All || (self == Self::Escalation && purpose.escalates())
    }
}
