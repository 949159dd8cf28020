//! Ingestion: stores events and commands durably before responding.
//!
//! An intake has two journals, one for events and one for commands. Each is owned by one task, which writes all
//! queued inputs as a single entry. Inputs are validated only enough to reject those that could never be accepted.

mod admission;
mod buffered_header;
mod commands;
mod events;
mod heartbeat;
mod http;
mod ingest_records;
mod registration;
mod tally;
mod translated;
mod writer;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_domain::state::State;
use pd_store::journal::{JournalName, JournalStore, Seq};
use tokio::sync::watch;
use uuid::Uuid;

use crate::buffer::Buffer;
use crate::overload::StageProgress;
use crate::stage::{WakeReason, Wakeup};

pub use admission::{Admission, Gauge, Limits};
pub use buffered_header::with_buffered_header;
pub use commands::{CommandIntake, SubmitError};
pub use events::{EventIntake, IncomingEvent, InvalidEvent, RejectReason};
pub use http::{charset, enqueue, events_router, router};
pub use ingest_records::Origin;
pub(crate) use registration::register_for_replay;
pub use registration::{FirstIntake, close_others, register};
pub use tally::Tally;
pub use translated::{Content, Translated};
pub use writer::{Writer, Written};

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum IngestError {
    /// Too many requests are queued, although the store is healthy.
    #[error("too many requests are waiting to be stored")]
    Overloaded,
    /// The store failed, and nothing was stored.
    #[error("{0}")]
    Store(String),
    /// The request waited too long in the queue, and nothing was stored.
    #[error("not stored: the store timed out; try again")]
    QueueTimeout,
    /// The store did not respond in time, so the request may or may not have been stored.
    #[error("the store timed out, so the request may or may not have been stored; retry with the same key")]
    Unknown,
    /// The store is down, and the alert source has used up its share of the outage buffer.
    #[error("the database is unavailable, and this routing key's share of the outage buffer is full")]
    BufferFull,
    #[error("this process is shutting down")]
    ShuttingDown,
}

/// Provides the latest state, which may be newer than this process's copy.
pub trait LatestState: Send + Sync + 'static {
    /// Returns the state after applying all entries that are currently in the incidents journal, or `None` on
    /// timeout.
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>>;
    /// Returns the slot up to which an intake journal is known to have been consumed.
    fn consumed(&self, log: &JournalName) -> Seq;
    /// Returns how far the stages have progressed in an intake journal.
    fn stage_progress(&self, log: &JournalName) -> StageProgress;
}

#[derive(Clone)]
pub struct Deps {
    /// The store that holds the intake journals.
    pub store: Arc<dyn JournalStore>,
    pub clock: SharedClock,
    pub ids: SharedIds,
    /// ID of this process.
    pub process: Uuid,
    pub node: String,
    /// Wakes the incidents stage.
    pub wakeup: Wakeup,
    /// The latest state that this process has seen.
    pub state: watch::Receiver<Arc<State>>,
    /// Provides the latest state, which is checked before an unknown routing key is rejected.
    pub latest: Arc<dyn LatestState>,
    /// The reason why events are currently being rejected, or `None` if they are accepted.
    pub closed: watch::Receiver<Option<String>>,
    /// Accepts events while the store is unavailable.
    pub buffer: Option<Buffer>,
}

impl Deps {
    /// Returns the outage buffer, if it can currently accept events.
    fn usable_buffer(&self) -> Option<&Buffer> {
        self.buffer.as_ref().filter(|buffer| buffer.is_usable())
    }

    /// Returns why the store is known to be unusable, unless a peer provides access to it.
    fn store_problem(&self) -> Option<String> {
        let problem = self.closed.borrow().clone();
        problem.filter(|_| self.buffer.as_ref().is_none_or(|buffer| buffer.peers().relay().is_none()))
    }

    pub(crate) fn wake(&self, signal: WakeReason) {
        self.wakeup.wake(signal);
    }
}
