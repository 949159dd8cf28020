//! Alerts. Each alert groups the events that share a dedup key.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::rule::AmendedFields;
use crate::event::{DedupKey, EventAddress, EventExcerpt, Severity};
use crate::id::{AlertPosition, IntegrationId};

/// A problem reported by one alert source. It covers all events with the same dedup key, from trigger to resolve.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Alert {
    /// The integration that receives the alert's events.
    pub integration: IntegrationId,
    pub dedup_key: DedupKey,
    /// A truncated excerpt of the first event.
    pub digest: EventExcerpt,
    /// When the alert was resolved, or `None` while it is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at: Option<Timestamp>,
    /// When the alert's first event was accepted.
    pub created_at: Timestamp,
    /// Where the alert's first event is stored.
    pub first: EventAddress,
    /// Where the alert's latest trigger is stored.
    pub latest: EventAddress,
    /// When the alert's latest trigger was accepted.
    pub latest_at: Timestamp,
    /// The latest time at which an intake other than `latest.intake` accepted a trigger for this alert. If `latest`
    /// was replayed from an outage buffer, this time may be later than `latest_at`. Since format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "other_door_at")]
    pub other_intake_at: Option<Timestamp>,
    /// Number of triggers.
    pub events: u64,
    /// Where a merge moved the alert. If this is set, the alert at that position is current and this copy is stale.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved: Option<AlertPosition>,
    /// The fields that event rules and repeated triggers changed. `digest` keeps the values as received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amended: Option<Arc<AmendedFields>>,
}

impl Alert {
    /// Creates an alert from its first trigger.
    pub fn new(
        integration: IntegrationId,
        dedup_key: DedupKey,
        digest: EventExcerpt,
        accepted_at: Timestamp,
        address: EventAddress,
    ) -> Self {
        Self {
            integration,
            dedup_key,
            digest,
            resolved_at: None,
            created_at: accepted_at,
            first: address,
            latest: address,
            latest_at: accepted_at,
            other_intake_at: None,
            events: 1,
            moved: None,
            amended: None,
        }
    }

    /// Whether the alert is neither resolved nor moved.
    pub fn is_open(&self) -> bool {
        self.resolved_at.is_none() && self.moved.is_none()
    }

    /// Returns the summary, including any change made by event rules.
    pub fn summary(&self) -> &str {
        self.amended.as_ref().and_then(|amended| amended.summary.as_deref()).unwrap_or(&self.digest.summary)
    }

    /// Returns the severity, including any change made by event rules.
    pub fn severity(&self) -> Severity {
        self.amended.as_ref().and_then(|amended| amended.severity).unwrap_or(self.digest.severity)
    }
}

/// An event as received.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredEvent {
    /// Where the intake stored the event.
    pub address: EventAddress,
    pub accepted_at: Timestamp,
    /// The event's body, as JSON text.
    pub body: Arc<str>,
}
