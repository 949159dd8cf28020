//! Lets a server that is cut off alone reach the journals through a peer. It then works as usual, on current data,
//! and the journals' guarantees still apply.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_store::journal::{
    AppendResult, Entry, Error, Extent, FailureKind, JournalName, JournalStore, ReadResult, Seq, Snapshot,
    base64_bytes,
};
use serde::{Deserialize, Serialize};

use super::{Peers, Request, Response};

const TIMEOUT: Duration = Duration::from_secs(5);

/// The operations that a peer performs for another server. Cleanup is left to the servers that have the database.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreCall {
    Append(Seq, Entry),
    Read { from: Seq, bytes_max: usize, is_urgent: bool },
    Extent,
    Close,
    Snapshots,
    SnapshotPart(Seq, u32),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreResult {
    Append(AppendResult),
    Read(ReadResult),
    Extent(Extent),
    Close(Seq),
    Snapshots(Vec<Snapshot>),
    SnapshotPart(Option<Part>),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Part(#[serde(with = "base64_bytes")] Bytes);

impl StoreCall {
    pub(crate) async fn run(self, store: &dyn JournalStore, log: &JournalName) -> Result<StoreResult, Error> {
        Ok(match self {
            Self::Append(at, entry) => StoreResult::Append(store.append(log, at, entry).await?),
            Self::Read { from, bytes_max, is_urgent: false } => {
                StoreResult::Read(store.read(log, from, bytes_max).await?)
            }
            Self::Read { from, bytes_max, is_urgent: true } => {
                StoreResult::Read(store.read_urgently(log, from, bytes_max).await?)
            }
            Self::Extent => StoreResult::Extent(store.extent(log).await?),
            Self::Close => StoreResult::Close(store.close(log).await?),
            Self::Snapshots => StoreResult::Snapshots(store.snapshots(log).await?),
            Self::SnapshotPart(at, part) => {
                StoreResult::SnapshotPart(store.snapshot_part(log, at, part).await?.map(Part))
            }
        })
    }
}

impl Peers {
    /// Wraps a store, so that it goes through [`Self::relay`] while there is one.
    pub fn with_relay(&self, direct: &Arc<dyn JournalStore>) -> Arc<dyn JournalStore> {
        Arc::new(RelayedStore { direct: Arc::clone(direct), peers: self.clone() })
    }
}

struct RelayedStore {
    direct: Arc<dyn JournalStore>,
    peers: Peers,
}

fn unknown_outcome(reason: impl ToString) -> Error {
    Error::unavailable(reason, FailureKind::Unknown)
}

fn wrong_response() -> Error {
    unknown_outcome("another server sent an unexpected response")
}

impl RelayedStore {
    async fn call(&self, log: &JournalName, call: StoreCall) -> Result<StoreResult, Error> {
        let relay = &self.peers.0.relay;
        let Some(node) = relay.get() else {
            // Do not wait for a hanging connection once there is another way.
            return tokio::select! {
                biased;
                result = call.run(&*self.direct, log) => result,
                () = relay.wait_for(Option::is_some) => Err(unknown_outcome("the database is not responding")),
            };
        };
        match self.peers.call(&node, Request::Store(log.clone(), call), TIMEOUT).await {
            Ok(Response::Store(result)) => result,
            Ok(_) => Err(wrong_response()),
            Err(reason) => {
                Err(unknown_outcome(format!("cannot reach the database through {node}: {reason}")))
            }
        }
    }

    async fn read_entries(&self, log: &JournalName, call: StoreCall) -> Result<ReadResult, Error> {
        let StoreResult::Read(result) = self.call(log, call).await? else { return Err(wrong_response()) };
        Ok(result)
    }
}

type Reply<'a, T> = BoxFuture<'a, Result<T, Error>>;

impl JournalStore for RelayedStore {
    fn append<'a>(&'a self, log: &'a JournalName, at: Seq, entry: Entry) -> Reply<'a, AppendResult> {
        Box::pin(async move {
            match self.call(log, StoreCall::Append(at, entry)).await? {
                StoreResult::Append(result) => Ok(result),
                _ => Err(wrong_response()),
            }
        })
    }

    fn read<'a>(&'a self, log: &'a JournalName, from: Seq, bytes_max: usize) -> Reply<'a, ReadResult> {
        Box::pin(self.read_entries(log, StoreCall::Read { from, bytes_max, is_urgent: false }))
    }

    fn read_urgently<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> Reply<'a, ReadResult> {
        Box::pin(self.read_entries(log, StoreCall::Read { from, bytes_max, is_urgent: true }))
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> Reply<'a, Extent> {
        Box::pin(async move {
            match self.call(log, StoreCall::Extent).await? {
                StoreResult::Extent(extent) => Ok(extent),
                _ => Err(wrong_response()),
            }
        })
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> Reply<'a, Seq> {
        Box::pin(async move {
            match self.call(log, StoreCall::Close).await? {
                StoreResult::Close(tail) => Ok(tail),
                _ => Err(wrong_response()),
            }
        })
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> Reply<'a, Vec<Snapshot>> {
        Box::pin(async move {
            match self.call(log, StoreCall::Snapshots).await? {
                StoreResult::Snapshots(snapshots) => Ok(snapshots),
                _ => Err(wrong_response()),
            }
        })
    }

    fn snapshot_part<'a>(&'a self, log: &'a JournalName, at: Seq, part: u32) -> Reply<'a, Option<Bytes>> {
        Box::pin(async move {
            match self.call(log, StoreCall::SnapshotPart(at, part)).await? {
                StoreResult::SnapshotPart(part) => Ok(part.map(|Part(bytes)| bytes)),
                _ => Err(wrong_response()),
            }
        })
    }

    fn segment_slots(&self) -> u64 {
        self.direct.segment_slots()
    }

    fn journals(&self) -> Reply<'_, Vec<JournalName>> {
        self.direct.journals()
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> Reply<'a, Seq> {
        self.direct.truncate(log, below)
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> Reply<'a, ()> {
        self.direct.drop_closed(log)
    }

    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> Reply<'a, ()> {
        self.direct.put_snapshot_part(log, at, part, bytes)
    }

    fn seal_snapshot<'a>(&'a self, log: &'a JournalName, snapshot: Snapshot) -> Reply<'a, ()> {
        self.direct.seal_snapshot(log, snapshot)
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> Reply<'a, ()> {
        self.direct.drop_snapshots(log, below)
    }
}
