//! Wakes a stage early. A wakeup carries no data: a stage that misses one finds the work at its next poll.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use pd_store::journal::{JournalName, StoreRole};
use tokio::sync::Notify;

/// Which journals may have new entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum WakeReason {
    /// Events and commands.
    Intakes = 1,
    /// The journal of the other stage.
    OtherStage = 2,
    /// The intake index.
    Index = 4,
    /// The stage's own journal, because a request is waiting at the [`ReadBarrier`](super::ReadBarrier).
    Reader = 8,
}

impl WakeReason {
    pub(crate) fn for_journal(log: &JournalName) -> Self {
        match log.role() {
            Some(StoreRole::Incidents | StoreRole::Notify) => Self::OtherStage,
            _ if log.is_intake_index() => Self::Index,
            Some(StoreRole::Doors) | None => Self::Intakes,
        }
    }
}

/// A signal from a journal's writer to the stage that consumes the journal.
#[derive(Clone, Debug, Default)]
pub struct Wakeup(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    reasons: AtomicU8,
    notify: Notify,
}

impl Wakeup {
    pub fn wake(&self, reason: WakeReason) {
        self.0.reasons.fetch_or(reason as u8, Ordering::Release);
        self.0.notify.notify_one();
    }

    /// Waits until there has been a wakeup since the last call to [`Wakeup::take`].
    pub(crate) async fn woken(&self) {
        while self.0.reasons.load(Ordering::Acquire) == 0 {
            self.0.notify.notified().await;
        }
    }

    /// Returns and clears the reasons accumulated since the last call.
    pub fn take(&self) -> WakeReasons {
        WakeReasons(self.0.reasons.swap(0, Ordering::AcqRel))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WakeReasons(u8);

impl WakeReasons {
    pub fn has(self, reason: WakeReason) -> bool {
        self.0 & reason as u8 != 0
    }
}
