//! Journals on Cassandra, with one partition per segment and one conditional write per append.
//!
//! # How the guarantees are met
//!
//! - **A slot is written once.** An append is a conditional update that requires both the slot and the segment's
//!   seal to be empty. If the append is rejected, the response contains the existing entry.
//! - **There are no gaps.** For each journal, a handle tracks a slot below which all slots are known to be written,
//!   based on its own reads, appends and rejected appends. It needs to check with the store only before appending
//!   beyond that slot.
//! - **Truncating and closing** seal a segment in the same conditional batch that deletes its rows, and leave an
//!   end marker row after its last slot. The query that a follower uses to read new entries therefore also shows
//!   whether the journal is closed or the entries were truncated. A follower never mistakes a truncated segment for
//!   an idle one, and never scans tombstones, because it starts in the segment that is being written.
//! - **`first`** is the first segment that is not marked as truncated. To limit the number of segments that must be
//!   checked, the `journals` table holds a lower bound for `first`, which is written after the segments are sealed.
//!   The markers are kept forever, at about 100 bytes per 256 entries, because an expired marker would let a late
//!   append write to a truncated slot.
//! - **Reads use a quorum and read repair**, so an entry never disappears once it has been seen. An append that
//!   Paxos accepted but did not commit stays invisible until the next conditional write in its segment completes
//!   it.

mod append;
mod extent;
mod extent_cache;
mod read;
mod registry;
mod segment;
mod snapshots;
mod statements;
mod truncate;

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;

use self::extent_cache::ExtentCache;
use self::statements::Statements;
use crate::cassandra::{self, Failure, OpenError, Store};
use crate::journal::{
    AppendResult, Entry, Error, Extent, FailureKind, JournalName, JournalStore, ReadResult, Seq, Snapshot,
};
use crate::shared::{Namespace, SharedJournals};

/// The journals in a keyspace. Clones share their cache of journal extents.
#[derive(Clone, Debug)]
pub struct CassandraJournalStore {
    store: Arc<Store>,
    namespace: Namespace,
    statements: Arc<Statements>,
    extents: Arc<ExtentCache>,
}

impl CassandraJournalStore {
    pub fn open(store: Arc<Store>, namespace: Namespace) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(async move {
            let statements = Arc::new(Statements::prepare(&store).await?);
            Ok(Self { store, namespace, statements, extents: Arc::default() })
        })
    }
}

impl SharedJournals for CassandraJournalStore {
    fn begin_at<'a>(&'a self, log: &'a JournalName, first: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.start_at(log, first))
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        let outcome = match failure.kind {
            cassandra::FailureKind::NotDone => FailureKind::NotDone,
            cassandra::FailureKind::Unknown => FailureKind::Unknown,
        };
        match failure {
            Failure { retryable: false, reason, kind: cassandra::FailureKind::Unknown } => {
                Self::Damaged(reason)
            }
            Failure { reason, .. } => Self::Unavailable { reason, kind: outcome },
        }
    }
}

impl JournalStore for CassandraJournalStore {
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>> {
        Box::pin(self.append_entry(log, at, entry))
    }

    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        Box::pin(self.read_run(log, from, bytes_max))
    }

    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>> {
        Box::pin(self.find_extent(log))
    }

    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>> {
        Box::pin(self.registered())
    }

    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(self.truncate_segments(log, below))
    }

    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>> {
        Box::pin(self.seal_tail(log))
    }

    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.drop_journal(log))
    }

    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.put_part(log, at, part, bytes))
    }

    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.seal_parts(log, snapshot))
    }

    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>> {
        Box::pin(self.sealed_snapshots(log))
    }

    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>> {
        Box::pin(self.sealed_part(log, at, part))
    }

    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.drop_parts(log, below))
    }
}
