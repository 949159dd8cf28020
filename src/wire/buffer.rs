//! The status of a server's outage buffer. This is a `pd` extension to the PagerDuty API.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The events that a server keeps on its own disk while the database is unavailable.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "OutageBuffer")]
pub struct Buffer {
    /// Whether the server would buffer new events. If false, it only replays what it buffered earlier.
    pub enabled: bool,
    /// Whether the database is storing the buffered events.
    pub replaying: bool,
    /// The number of events and heartbeat pings that are waiting for replay.
    pub events: u64,
    /// When the first event was buffered, in ISO 8601 format. Null if the buffer is empty.
    pub since: Option<String>,
    /// The space in use, in bytes. It is freed when the replay has finished.
    pub bytes: u64,
    pub bytes_max: u64,
    /// The number of requests that were rejected in this outage, because their routing key had used its share.
    pub rejected: u64,
    /// The number of outage pages that providers have accepted since the process started, or since the start of the
    /// outage in which it started.
    pub outage_pages: u64,
    /// The most important unresolved alerts in the buffer.
    pub alerts: Vec<BufferedAlert>,
    /// The number of unresolved alerts that are not listed. An estimate during an alert storm.
    pub more_alerts: u64,
}

/// An alert that is waiting in an outage buffer.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct BufferedAlert {
    pub title: String,
    /// The name of the service.
    pub service: String,
    /// When the server received it, in ISO 8601 format.
    pub arrived_at: String,
    /// `paging`, `held`, `suppressed`, `low urgency` or `acknowledged`.
    pub status: String,
}

impl Buffer {
    /// Returns a one-line banner message, or `None` if the buffer is empty.
    pub fn banner(&self, node: &str) -> Option<String> {
        let events = match self.events {
            0 => return None,
            1 => "1 event".to_owned(),
            count => format!("{count} events"),
        };
        Some(if self.replaying {
            format!("The database is back: {node} is replaying {events}")
        } else {
            format!("{node} cannot reach the database and has buffered {events}; you cannot acknowledge yet")
        })
    }
}
