//! An alert: the events that share a dedup key.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::rule::AmendedFields;
use crate::event::{DedupKey, EventAddress, EventExcerpt, Severity};
use crate::id::{AlertPosition, IntegrationId};

/// A problem of one sender: all events of one dedup key from the trigger to the resolve.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Alert {
    /// Receives its events.
    pub integration: IntegrationId,
    pub dedup_key: DedupKey,
    /// From its first event, cut.
    pub digest: EventExcerpt,
    /// `None`: open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at: Option<Timestamp>,
    /// When its first event was accepted.
    pub created_at: Timestamp,
    /// Where its first event is stored.
    pub first: EventAddress,
    /// Where its latest trigger is stored.
    pub latest: EventAddress,
    /// When its latest trigger was accepted.
    pub latest_at: Timestamp,
    /// When another door accepted a trigger that may really be later than a replayed `latest`. From format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "other_door_at")]
    pub other_intake_at: Option<Timestamp>,
    /// Number of triggers.
    pub events: u64,
    /// Where a merge moved it. This copy is outdated then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved: Option<AlertPosition>,
    /// What event rules and repeats changed. `digest` stays as received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amended: Option<Arc<AmendedFields>>,
}

impl Alert {
    /// The alert that a trigger opens.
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

    /// Whether it is neither resolved nor moved.
    pub fn is_open(&self) -> bool {
        self.resolved_at.is_none() && self.moved.is_none()
    }

    /// As changed by event rules.
    pub fn summary(&self) -> &str {
        self.amended.as_ref().and_then(|amended| amended.summary.as_deref()).unwrap_or(&self.digest.summary)
    }

    /// As changed by event rules.
    pub fn severity(&self) -> Severity {
        self.amended.as_ref().and_then(|amended| amended.severity).unwrap_or(self.digest.severity)
    }
}

/// An event as received.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredEvent {
    /// Where the door had stored it.
    pub address: EventAddress,
    pub accepted_at: Timestamp,
    /// JSON text.
    pub body: Arc<str>,
}
