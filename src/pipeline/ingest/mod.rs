//! Intake: stores events and commands, then answers.
//!
//! A door has two journals, of events and of commands; one task owns each, and writes all waiting inputs as one entry.
//! Inputs are checked only as far as it takes to refuse what can never be accepted.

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
pub use http::{charset, events_router, router};
pub use ingest_records::Origin;
pub(crate) use registration::register_for_replay;
pub use registration::{FirstIntake, close_others, register};
pub use tally::Tally;
pub use translated::{Content, Translated};
pub use writer::{Writer, Written};

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum IngestError {
    /// Too much is waiting, although the store is healthy.
    #[error("too many requests are waiting to be stored")]
    Overloaded,
    /// Nothing was stored because of the store.
    #[error("{0}")]
    Store(String),
    /// It waited too long in the queue; nothing was stored.
    #[error("not stored: the store timed out; try again")]
    QueueTimeout,
    /// The store did not answer in time: it may or may not be stored.
    #[error("the store timed out, so the request may or may not have been stored; retry with the same key")]
    Unknown,
    /// The store is down, and the sender's share of the outage buffer is used up.
    #[error("the database is unavailable, and this routing key's share of the outage buffer is full")]
    BufferFull,
    #[error("this process is shutting down")]
    ShuttingDown,
}

/// Access to a newer state than this process has seen.
pub trait LatestState: Send + Sync + 'static {
    /// The state after all entries that the incidents journal holds now; `None` on timeout.
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>>;
    /// The slot up to which a door's journal was certainly consumed.
    fn consumed(&self, log: &JournalName) -> Seq;
    /// The progress of the stages in a door's journal.
    fn stage_progress(&self, log: &JournalName) -> StageProgress;
}

#[derive(Clone)]
pub struct Deps {
    /// The store of the doors' journals.
    pub store: Arc<dyn JournalStore>,
    pub clock: SharedClock,
    pub ids: SharedIds,
    /// Id of this process.
    pub process: Uuid,
    pub node: String,
    /// Wakes the incidents stage.
    pub wakeup: Wakeup,
    /// The latest state that this process has seen.
    pub state: watch::Receiver<Arc<State>>,
    /// Checked before an unknown routing key is refused.
    pub latest: Arc<dyn LatestState>,
    /// Why no events are accepted at present; `None`: they are.
    pub closed: watch::Receiver<Option<String>>,
    /// Takes events while the store is unavailable.
    pub buffer: Option<Buffer>,
}

impl Deps {
    /// The buffer, if it would take events now.
    fn usable_buffer(&self) -> Option<&Buffer> {
        self.buffer.as_ref().filter(|buffer| buffer.is_usable())
    }

    pub(crate) fn wake(&self, signal: WakeReason) {
        self.wakeup.wake(signal);
    }
}
