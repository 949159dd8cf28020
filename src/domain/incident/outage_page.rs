//! The record of a page that a server sent from its local buffer while the database was down.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::id::{ContactMethodId, IntegrationId, NotificationRuleId, ServiceId, UserId};
use crate::incident::NotifyOutcome;
use crate::user::Channel;

/// A message that a server sent to one contact method during a database outage.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct OutagePage {
    /// The server that sent the page.
    pub node: Arc<str>,
    pub sent_at: Timestamp,
    pub user: UserId,
    pub channel: Channel,
    pub contact_method: ContactMethodId,
    pub outcome: NotifyOutcome,
}

impl OutagePage {
    pub fn was_sent(&self) -> bool {
        matches!(self.outcome, NotifyOutcome::Sent { .. })
    }
}

/// Identifies an alert before it has an incident number.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct BufferedAlert {
    pub service: ServiceId,
    /// The alert's integration, or `None` if `key` is an incident key, as it is for a heartbeat.
    pub integration: Option<IntegrationId>,
    /// The key after event rules have rewritten it.
    pub key: DedupKey,
    /// When the alert's first buffered trigger arrived.
    pub arrived_at: Timestamp,
}

/// One notification in an outage page.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct PageItem {
    pub alert: BufferedAlert,
    /// The escalation level, starting at 1, or 0 for the last resort.
    pub level: u8,
    pub round: u8,
    /// The user's notification rule that caused this notification, if any.
    pub rule: Option<NotificationRuleId>,
}

/// An outage page and the alerts that it listed. The report is used to add the page to the timelines of those
/// alerts' incidents.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct OutagePageReport {
    pub page: Arc<OutagePage>,
    pub alerts: Vec<BufferedAlert>,
}
