//! Journals: totally ordered lists of entries, and what every store promises about them.
//!
//! # Promises
//!
//! - **A slot is written at most once, ever**, slots that truncation has removed included.
//! - **[`AppendResult::Appended`] means durable**: synced to disk here, on a quorum of synced disks on a cluster.
//! - **No holes**: an append takes the slot after the last. A gap in what a reader sees means "not yet".
//! - **Repeating an append settles an unknown result**: `append` is idempotent by the entry's id and may always be
//!   repeated. A slot that holds this entry's id is success, even where the journal is sealed by now; another entry
//!   there is [`AppendResult::Taken`].
//! - **[`AppendResult::Sealed`] for a repeated append does not mean "not written"**: the entry may have been written,
//!   consumed and truncated meanwhile. The caller has to settle that by other means (a door by the consumer's cursor, a
//!   command by its id).
//! - **A delayed write may arrive late**, after later operations of the same caller, too. For appends that is harmless
//!   (a slot is written once). A part of a snapshot must be a function of its position and number alone.
//! - **A read below the truncation returns [`ReadResult::Truncated`]**, never "nothing new".
//! - **Truncation** removes whole segments of [`SEGMENT_SLOTS`] slots, and seals what it removes.
//! - **Closing is final**: nothing is appended after the tail that `close` returned.
//! - **A snapshot becomes visible when it is sealed**, complete, never before.
//!
//! The conformance suite in `tests/` holds every implementation to them.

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

/// Slots in a segment: what truncation removes at a time, and a partition on a cluster.
pub const SEGMENT_SLOTS: u64 = 256;

/// Maximum size of an entry's body. Batches aim far below it.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;

/// The position of an entry in its journal, from 0 without holes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Seq(pub u64);

impl Seq {
    pub const FIRST: Seq = Seq(0);

    pub const fn next(self) -> Seq {
        Seq(self.0 + 1)
    }

    /// Number of the segment that holds this slot.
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

/// What one append writes: a batch, with its writer and time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// UUID v7, created once per entry: distinguishes a repeated append from another writer's entry.
    pub id: Uuid,
    pub writer: Uuid,
    /// When it was written, by the writer's clock. Never used for safety.
    pub at: Timestamp,
    pub format: u16,
    /// At most [`ENTRY_BYTES_MAX`].
    pub body: Bytes,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AppendResult {
    /// This entry is in this slot, durably.
    Appended,
    /// Another entry is in this slot.
    Taken(Entry),
    /// The journal is closed, or this slot was truncated. See the module's promises.
    Sealed,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReadResult {
    /// The unbroken run of entries from the requested slot on; empty when there is nothing yet.
    Run {
        /// The first one is in the requested slot.
        entries: Vec<Entry>,
        /// Nothing will ever follow this run: the journal is closed and this run reaches its tail.
        closed: bool,
    },
    /// The requested slot was truncated: load a snapshot.
    Truncated {
        /// The first slot that can still be read.
        first: Seq,
    },
}

/// A sealed snapshot.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    /// The state includes every entry below this slot.
    pub at: Seq,
    /// Id of the entry before `at`, to detect a restored store; nil if `at` is 0.
    pub previous: Uuid,
    /// How many parts it has, numbered from 0.
    pub parts: u32,
    /// SHA-256 over all parts, in order.
    pub digest: [u8; 32],
    pub taken_at: Timestamp,
}

/// Where a journal starts and ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Extent {
    /// The first slot that is not truncated, or the next one to be written.
    pub first: Seq,
    /// The slot that the next append goes to.
    pub next: Seq,
    /// Approximate size of all bodies.
    pub bytes: u64,
    pub closed: bool,
}

impl Extent {
    /// The result of a read that found these entries from `from` on.
    pub fn run(&self, from: Seq, entries: Vec<Entry>) -> ReadResult {
        let after = from.0 + entries.len() as u64;
        ReadResult::Run { entries, closed: self.closed && after >= self.next.0 }
    }
}

/// Whether a failed operation may have been done.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureKind {
    /// It was not, and will not be.
    NotDone,
    /// It may have been, or may still be. Append the same entry again to find out.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The store cannot be reached or does not answer in time: retry.
    #[error("the store is unavailable: {reason}")]
    Unavailable { reason: String, kind: FailureKind },
    /// The disk is full or read-only; nothing was written. Reads still work.
    #[error("cannot write to the store: {reason}")]
    NoSpace { reason: String },
    /// The entry is larger than [`ENTRY_BYTES_MAX`], or the slot is not the next one: a bug in the caller.
    #[error("invalid operation: {0}")]
    Invalid(String),
    /// What was read is not what was written.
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

/// A store of journals and their snapshots. See the module for its promises.
pub trait JournalStore: Send + Sync + 'static {
    /// Writes `entry` into the slot `at`, which must be the one after the last. A later slot is [`Error::Invalid`], or
    /// [`AppendResult::Sealed`] if the journal is closed.
    fn append<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        entry: Entry,
    ) -> BoxFuture<'a, Result<AppendResult, Error>>;

    /// How many slots truncation removes at a time.
    fn segment_slots(&self) -> u64 {
        SEGMENT_SLOTS
    }

    /// The unbroken run of entries from `from` on: at least one entry if there is one, then as many as fit into
    /// `bytes_max`. A run may be shorter than possible; it has reached the end only if it is empty, or `closed`.
    fn read<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>>;

    /// Like [`read`](Self::read), for a caller that a client waits for. It takes one round trip, even on a store where
    /// `read` first checks with a cheaper query whether anything is new.
    fn read_urgently<'a>(
        &'a self,
        log: &'a JournalName,
        from: Seq,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<ReadResult, Error>> {
        self.read(log, from, bytes_max)
    }

    /// The entry in a slot; `None` if it is truncated or not written yet.
    fn entry<'a>(&'a self, log: &'a JournalName, at: Seq) -> BoxFuture<'a, Result<Option<Entry>, Error>> {
        Box::pin(async move {
            Ok(match self.read(log, at, 1).await? {
                ReadResult::Run { entries, .. } => entries.into_iter().next(),
                ReadResult::Truncated { .. } => None,
            })
        })
    }

    /// All zero for a journal that was never written.
    fn extent<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Extent, Error>>;

    /// Names of all journals that were ever written and not dropped, in order.
    fn journals(&self) -> BoxFuture<'_, Result<Vec<JournalName>, Error>>;

    /// Removes all whole segments below `below` and seals them. Returns the first remaining slot. Entries that are not
    /// written yet cannot be truncated. Idempotent.
    fn truncate<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<Seq, Error>>;

    /// Closes the journal for ever. Returns its tail: the slot that will never be written. Idempotent.
    fn close<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Seq, Error>>;

    /// Removes a closed journal with its snapshots, except for the record that it is closed: appends are still
    /// [`AppendResult::Sealed`], and its extent is empty at its tail. [`Error::Invalid`] if it is not closed.
    /// Idempotent.
    fn drop_closed<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<(), Error>>;

    /// Stores one part of an unsealed snapshot; at most [`ENTRY_BYTES_MAX`]. Idempotent. [`Error::Invalid`] if it would
    /// change a part of a sealed snapshot.
    fn put_snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> BoxFuture<'a, Result<(), Error>>;

    /// Makes a snapshot visible. [`Error::Invalid`] if a part is missing, or if another one is sealed at this position.
    /// Idempotent. The digest is stored, not checked: whoever loads the snapshot checks it.
    fn seal_snapshot<'a>(
        &'a self,
        log: &'a JournalName,
        snapshot: Snapshot,
    ) -> BoxFuture<'a, Result<(), Error>>;

    /// Sealed snapshots, newest first.
    fn snapshots<'a>(&'a self, log: &'a JournalName) -> BoxFuture<'a, Result<Vec<Snapshot>, Error>>;

    /// One part of a sealed snapshot; `None` if it is gone.
    fn snapshot_part<'a>(
        &'a self,
        log: &'a JournalName,
        at: Seq,
        part: u32,
    ) -> BoxFuture<'a, Result<Option<Bytes>, Error>>;

    /// Removes every snapshot, sealed or not, below `below`.
    fn drop_snapshots<'a>(&'a self, log: &'a JournalName, below: Seq) -> BoxFuture<'a, Result<(), Error>>;
}
