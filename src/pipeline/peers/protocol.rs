//! The calls between servers. Two releases exchange them during a rolling upgrade, so only add to them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use pd_domain::command::{Command, CommandResult};
use pd_domain::decide::outage::{Change, SyncPoint};
use pd_store::journal::{Entry, Error, JournalName, Seq};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{StoreCall, StoreResult};
use crate::intake_journal::Slot;

/// For each buffer log or intake, the first entry that has not been decided during the outage.
pub type Cursors = BTreeMap<Uuid, Seq>;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Introduces the caller, and asks for the peer's status.
    Hello {
        node: String,
        url: String,
    },
    Sync(SyncRequest),
    /// Asks the peer to fetch the latest changes before it responds.
    Refresh,
    /// Asks the peer to read and save the database's latest decisions before it responds.
    CatchUp,
    /// Gives the peer a copy of events that the caller has just stored in the database.
    KeepCopy(Slot, Entry),
    /// Passes on events that the caller has buffered, in case it stops before they are decided.
    KeepBuffered(BufferedEntry),
    /// Asks the peer to decide a command on its local state. `node` is the caller.
    Command {
        node: String,
        command: Box<Command>,
    },
    /// Asks for an entry of the peer's buffer, to show an event's details.
    Entry {
        log: Uuid,
        seq: Seq,
    },
    /// Asks the peer to access the database on the caller's behalf.
    Store(JournalName, StoreCall),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    Status(PeerStatus),
    Sync(Box<SyncResponse>),
    Command(Option<CommandResult>),
    Entry(Option<Entry>),
    Store(Result<StoreResult, Error>),
}

impl Response {
    pub(crate) fn status(&self) -> Option<&PeerStatus> {
        match self {
            Self::Status(status) => Some(status),
            Self::Sync(sync) => Some(&sync.status),
            Self::Command(_) | Self::Entry(_) | Self::Store(_) => None,
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PeerStatus {
    pub node: String,
    pub process: Uuid,
    /// Whether the server reaches the database directly.
    pub has_database: bool,
    /// Whether the server works on the database's state, and so pages for the incidents in it.
    pub has_recovered: bool,
    /// Whether the server could page without the database.
    pub is_candidate: bool,
    /// Whether the server is paging without the database, or is handing that work back.
    pub is_leader: bool,
    pub synced: SyncPoint,
    #[serde(default)]
    pub pending: PendingEvents,
}

/// The events that a server has accepted, and that the database's state does not include yet.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct PendingEvents {
    /// Whether some are in the outage buffer, and have not been replayed.
    pub has_buffered: bool,
    /// Whether a paging server cannot fetch some of them, because they are in the database, or because this server has
    /// no local state.
    pub has_unshared: bool,
}

impl PeerStatus {
    /// The candidate with the highest rank pages. That is the one that knows most.
    pub(crate) fn rank(&self) -> (u64, u64, Reverse<String>) {
        (self.synced.position, self.synced.notify_position, Reverse(self.node.clone()))
    }
}

/// Asks what the peer has done and received during an outage.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SyncRequest {
    /// The `version` of the previous response.
    pub version: Option<(Uuid, u64)>,
    /// Set if the caller is paging, and therefore needs the peer's events.
    pub events_from: Option<Cursors>,
    /// Tells what the caller has missed before the outage.
    pub synced: SyncPoint,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct SyncResponse {
    pub status: PeerStatus,
    pub version: (Uuid, u64),
    pub changes: Vec<Change>,
    /// The events that the changes account for, or `None` if more changes follow.
    pub cursors: Option<Cursors>,
    pub events: Vec<BufferedEntry>,
}

/// An entry of a buffer log, or a copy of an intake's entry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BufferedEntry {
    pub log: Uuid,
    pub seq: Seq,
    pub entry: Entry,
    /// Where the database may have stored the same events.
    pub stored_at: Option<Slot>,
    /// The server that has the log, if this is another server's copy.
    pub copied_from: Option<String>,
}

impl BufferedEntry {
    pub(crate) fn is_decided(&self, cursors: &Cursors) -> bool {
        cursors.get(&self.log) > Some(&self.seq) || cursors.contains_key(&self.entry.id)
    }

    /// The cursor that records its decision. A copy has its own, because earlier entries may not have been copied.
    pub(crate) fn cursor_key(&self) -> Uuid {
        if self.copied_from.is_some() { self.entry.id } else { self.log }
    }
}
