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
    pub mode: Mode,
    /// The server that is paging in `standby` mode, or that provides the database in `relayed` mode.
    pub peer: Option<String>,
    /// The URL at which other servers reach this one.
    pub peer_url: Option<String>,
    /// The other servers that responded to this server's last call.
    pub reachable_peers: Vec<String>,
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
    /// The number of pages that this server has sent without the database since the process started, or since the
    /// start of the outage in which it started.
    pub outage_pages: u64,
    /// The first unresolved incidents that were opened during the outage.
    pub alerts: Vec<BufferedAlert>,
    /// The number of such incidents that are not listed.
    pub more_alerts: u64,
}

/// How a server is working.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OutageMode")]
pub enum Mode {
    /// It reaches the database through another server.
    Relayed,
    /// It has no database, and either waits for it or leaves paging to another server.
    Standby,
    /// It has no database, and pages from its local state.
    Paging,
    /// It is storing what happened during an outage.
    Recovering,
    #[default]
    #[serde(other)]
    Normal,
}

impl Mode {
    /// Whether the server has no way to reach the database.
    pub fn is_cut_off(self) -> bool {
        matches!(self, Self::Standby | Self::Paging)
    }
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
    /// Returns a one-line banner message, or `None` if there is no outage.
    pub fn banner(&self, node: &str) -> Option<String> {
        let events = if self.events == 1 { "1 event".to_owned() } else { format!("{} events", self.events) };
        let peer = self.peer.as_deref();
        Some(match self.mode {
            Mode::Standby if peer.is_none() => {
                format!("{node} cannot reach the database, and is about to page without it")
            }
            Mode::Standby | Mode::Paging => {
                format!(
                    "The database is unavailable: {} is paging without it, and the configuration is read-only",
                    peer.unwrap_or(node)
                )
            }
            Mode::Relayed => {
                format!("{node} cannot reach the database directly, and is working through {}", peer?)
            }
            Mode::Recovering => {
                format!("The database is back: {node} is storing what happened during the outage")
            }
            Mode::Normal if self.events == 0 => return None,
            Mode::Normal if self.replaying => format!("The database is back: {node} is replaying {events}"),
            Mode::Normal => format!("{node} has buffered {events} during a database outage"),
        })
    }
}
