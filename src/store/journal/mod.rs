//! Journals, which are totally ordered lists of entries, and the guarantees that every store gives for them.
//!
//! # Guarantees
//!
//! - **A slot is written at most once, ever.** This includes slots that have been truncated.
//! - **[`AppendResult::Appended`] means durable.** The entry is synced to the local disk, or to a quorum of disks
//!   in a cluster.
//! - **There are no gaps.** An append writes the slot after the last one. A gap that a reader sees only means that
//!   the entry is not visible yet.
//! - **Retrying an append resolves an unknown result.** `append` is idempotent by entry ID and can always be
//!   retried. If the slot holds an entry with the same ID, the append succeeds, even if the journal has since been
//!   sealed. If it holds a different entry, the result is [`AppendResult::Taken`].
//! - **[`AppendResult::Sealed`] on a retry does not mean "not written".** The entry may have been written, consumed
//!   and truncated in the meantime. The caller must find out in another way: an intake checks the consumer's
//!   cursor, and a command is looked up by its ID.
//! - **A delayed write may arrive late**, even after later operations by the same caller. This is harmless for
//!   appends, because a slot is written once. The content of a snapshot part must depend only on its position and
//!   number.
//! - **Reading a truncated slot returns [`ReadResult::Truncated`]**, never "nothing new".
//! - **Truncation** removes whole segments of [`SEGMENT_SLOTS`] slots and seals them.
//! - **Closing is final.** Nothing is appended after the tail that `close` returned.
//! - **A snapshot becomes visible only when it is sealed**, at which point it is complete.
//!
//! The conformance suite in `tests/` checks every implementation against these guarantees.

pub mod base64_bytes;
mod name;
mod store_marker;
pub mod validation;

use std::fmt;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub use self::name::{IntakeJournal, InvalidJournalName, JournalName, StoreRole};
pub use self::store_marker::{StoreMarker, StoreUnusable, find_unusable};
use pd_base::time::Timestamp;

/// Number of slots per segment. A segment is the unit of truncation and, on Cassandra, a partition.
pub const SEGMENT_SLOTS: u64 = 256;

/// Maximum size of an entry's body. Batches normally stay far below it.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;

/// The position of an entry in its journal. Positions start at 0 and have no gaps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Seq(pub u64);

impl Seq {
    pub const FIRST: Seq = Seq(0);

    pub const fn next(self) -> Seq {
        Seq(self.0 + 1)
    }

    /// Returns the number of the segment that holds this slot.
    pub const fn segment(self) -> u64 {
        self.0 / SEGMENT_SLOTS
    }
}

impl fmt::Display for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The data written by one append: a batch, with its writer and timestamp.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// A UUID v7 that is generated once per entry. It distinguishes a retried append from another writer's entry.
    pub id: Uuid,
    pub writer: Uuid,
    /// When the entry was written, by the writer's clock. Correctness never depends on it.
    pub at: Timestamp,
    pub format: u16,
    /// At most [`ENTRY_BYTES_MAX`] bytes.
    #[serde(with = "base64_bytes")]
    pub body: Bytes,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum AppendResult {
    /// The entry is durably stored in the slot.
    Appended,
    /// The slot already holds a different entry.
    Taken(Entry),
    /// The journal is closed, or the slot was truncated. See the guarantees in the module documentation.
    Sealed,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ReadResult {
    /// Consecutive entries starting at the requested slot. The run is empty if that slot is not written yet.
    Run {
        /// The entries, starting with the one in the requested slot.
        entries: Vec<Entry>,
        /// Whether the journal is closed and this run reaches its tail, so that no entries will ever follow.
        closed: bool,
    },
    /// The requested slot was truncated. The caller must load a snapshot instead.
    Truncated {
        /// The first slot that can still be read.
        first: Seq,
    },
}

/// A sealed snapshot.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    /// The snapshot's position. The saved state includes every entry below this slot.
    pub at: Seq,
    /// ID of the entry before `at`, or nil if `at` is 0. It is used to detect that the store was restored from a
    /// backup.
    pub previous: Uuid,
    /// Number of parts. Parts are numbered from 0.
    pub parts: u32,
    /// SHA-256 over all parts, in order.
    pub digest: [u8; 32],
    pub taken_at: Timestamp,
}

/// Where a journal starts and ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Extent {
    /// The first slot that is not truncated. If the journal has no entries, this is the next slot to be written.
    pub first: Seq,
    /// The slot that the next append goes to.
    pub next: Seq,
    /// Approximate total size of all bodies, in bytes.
    pub bytes: u64,
    pub closed: bool,
}

impl Extent {
    /// Builds the result of a read that found `entries` starting at `from`.
    pub fn run(&self, from: Seq, entries: Vec<Entry>) -> ReadResult {
        let after = from.0 + entries.len() as u64;
        ReadResult::Run { entries, closed: self.closed && after >= self.next.0 }
    }
}

/// Whether a failed operation may have taken effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum FailureKind {
    /// The operation did not take effect and never will.
    NotDone,
    /// The operation may have taken effect, or may still do so. To find out, append the same entry again.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, Serialize, Deserialize)]
pub enum Error {
    /// The store is unreachable or did not respond in time. The caller should retry.
    #[error("the store is unavailable: {reason}")]
    Unavailable { reason: String, kind: FailureKind },
    /// The disk is full or read-only; nothing was written. Reads still work.
    #[error("cannot write to the store: {reason}")]
    NoSpace { reason: String },
    /// The entry is larger than [`ENTRY_BYTES_MAX`], or the slot is not the next one. This is a bug in the caller.
    #[error("invalid operation: {0}")]
    Invalid(String),
    /// The stored data is corrupt.
    #[error("the store is damaged: {0}")]
    Damaged(String),
}

impl Error {
    pub fn unavailable(reason: impl ToString, kind: FailureKind) -> Self {
        Self::Unavailable { reason: reason.to_string(), kind }
    }

    pub fn failure_kind(&self) -> FailureKind {
        match self {
            Self::Unavailable { kind: outcome, .. } => *outcome,
            Self::NoSpace { .. } | Self::Invalid(_) | Self::Damaged(_) => FailureKind::NotDone,
        }
    }
}

/// A store for journals and their snapshots. See the module documentation for its guarantees.
pub trait JournalStore: Send + Sync + 'static {
    /// Writes `entry` to slot `at`, which must be the one after the last. A later slot results in
    /// [`Error::Invalid`], or in [`AppendResult::Sealed`] if the journal is closed.
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>>;

    /// Returns the number of slots that truncation removes at a time.
    fn segment_slots(&self) -> u64 {
        SEGMENT_SLOTS
    }

    /// Reads consecutive entries starting at `from`. Returns the first entry regardless of its size, followed by as
    /// many as fit in `bytes_max`. A read may stop early, so the caller has reached the end of the journal only if
    /// the returned run is empty or `closed`.
    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>>;

    /// Like [`read`](Self::read), but for use while a client is waiting. This method always takes a single round
    /// trip, whereas on some stores `read` first runs a cheaper query to check for new entries.
    fn read_urgently<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        self.read(log, from, bytes_max)
    }

    /// Returns the entry in a slot, or `None` if the slot is truncated or not written yet.
    fn entry<'a>(&'a self, log: &'a JournalName, at: Seq) -> BoxFuture<'a, Result<Option<Entry>, Error>> {
        Box::pin(async move {
            Ok(match self.read(log, at, 1).await? {
                ReadResult::Run { entries, .. } => entries.into_iter().next(),
                ReadResult::Truncated { .. } => None,
            })
        })
    }

    /// Returns the journal's extent, which is all zeros if the journal was never written.
    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>>;

    /// Returns the sorted names of all journals that have been written and not dropped.
    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>>;

    /// Removes and seals all segments that lie entirely before slot `below`. Returns the first remaining slot.
    /// Entries that are not written yet cannot be truncated. Idempotent.
    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>>;

    /// Closes the journal permanently and returns its tail, the first slot that will never be written. Idempotent.
    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>>;

    /// Removes a closed journal and its snapshots, keeping only the record that it is closed. Appends still return
    /// [`AppendResult::Sealed`], and the extent is an empty range at the tail. Returns [`Error::Invalid`] if the
    /// journal is not closed. Idempotent.
    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>>;

    /// Stores one part of an unsealed snapshot. A part may be up to [`ENTRY_BYTES_MAX`] bytes long. Returns
    /// [`Error::Invalid`] if this would change a part of a sealed snapshot. Idempotent.
    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>>;

    /// Makes a snapshot visible. Returns [`Error::Invalid`] if a part is missing, or if a different snapshot is
    /// already sealed at this position. Idempotent. The digest is stored here, but only verified when the snapshot
    /// is loaded.
    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>>;

    /// Returns the sealed snapshots, newest first.
    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>>;

    /// Returns one part of a sealed snapshot, or `None` if it no longer exists.
    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>>;

    /// Removes every snapshot, sealed or not, whose position is before `below`.
    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>>;
}
