//! What a process gives a stage's loop, and what it sees of it.

use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_domain::system::budget::Budget;
use pd_store::journal::{ENTRY_BYTES_MAX, JournalName, JournalStore, Seq, StoreRole};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::{Error, Replica, ReplicaHistory, Sharing, Stage, Status, Watchdog};

/// What a process gives its stages: time, randomness, stores and shutdown.
#[derive(Clone)]
pub struct ProcessEnv {
    pub clock: SharedClock,
    pub ids: SharedIds,
    pub process: Uuid,
    /// Holds the doors' journals.
    pub intakes: Arc<dyn JournalStore>,
    /// Holds the journal of the incidents stage.
    pub incidents: Arc<dyn JournalStore>,
    /// Holds the journal of the notify stage.
    pub notify: Arc<dyn JournalStore>,
    /// Cancelled when the process shuts down; an append in progress is finished first.
    pub shutdown: CancellationToken,
}

impl ProcessEnv {
    pub fn store(&self, log: &JournalName) -> Arc<dyn JournalStore> {
        Arc::clone(match log.role() {
            Some(StoreRole::Incidents) => &self.incidents,
            Some(StoreRole::Notify) => &self.notify,
            Some(StoreRole::Doors) | None => &self.intakes,
        })
    }

    /// Returns after `pause`, or false as soon as the process shuts down.
    pub(super) async fn sleep(&self, pause: Duration) -> bool {
        self.shutdown.run_until_cancelled(self.clock.sleep(pause)).await.is_some()
    }
}

/// Longest pause before the second attempt to reach a store; doubles with each attempt.
const RETRY_FIRST: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub struct Settings {
    /// How often sources are read without a wakeup.
    pub poll: Duration,
    /// Minimum time between two entries, unless much waits: what arrives meanwhile shares the next entry, and the store
    /// has fewer, larger commits. An idle stage does not wait at all.
    pub append_interval: Duration,
    /// Maximum number of inputs in one entry.
    pub batch_max: usize,
    pub entry_bytes_max: usize,
    /// The budget of a decision, unless it has to be smaller to fit into an entry.
    pub budget: Budget,
    /// Longest pause between two attempts to reach a store.
    pub retry_cap: Duration,
    /// Ends a process whose rules run for too long.
    pub watchdog: Watchdog,
    pub sharing: Sharing,
    /// How often the sources' cursors are checked against their journals.
    pub check_every: Duration,
    /// A frozen stage follows what others append, and does nothing itself.
    pub frozen: watch::Receiver<bool>,
}

impl Settings {
    /// The pauses between attempts to reach a store.
    pub(super) fn backoff(&self) -> Backoff {
        Backoff::new(RETRY_FIRST, self.retry_cap)
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            poll: Duration::from_secs(1),
            append_interval: Duration::from_millis(5),
            batch_max: 4096,
            entry_bytes_max: ENTRY_BYTES_MAX,
            budget: Budget::FULL,
            retry_cap: Duration::from_secs(2),
            watchdog: Watchdog::default(),
            sharing: Sharing::Exclusive,
            check_every: Duration::from_secs(60),
            frozen: watch::channel(false).1,
        }
    }
}

/// A running stage, as the rest of the process sees it.
pub struct Handle<S: Stage> {
    /// The newest state that is known to be durable.
    pub replica: watch::Receiver<Arc<Replica<S>>>,
    /// The same without its position: what most readers need.
    pub state: watch::Receiver<Arc<S::State>>,
    pub status: watch::Receiver<Status>,
    /// On a shared store, the replica has every entry that was appended before this monotonic time.
    pub synced_at: watch::Receiver<Duration>,
    /// Accepts local inputs.
    pub local: mpsc::Sender<S::Input>,
    /// Replicas at positions that other processes remember, too; empty if there is no other process.
    pub history: watch::Receiver<Arc<ReplicaHistory<S>>>,
    /// Stops the stage with this error: its state must not be used.
    pub halt: mpsc::Sender<Error>,
}

impl<S: Stage> Handle<S> {
    /// The stage has consumed every entry of this journal below this position.
    pub fn consumed(&self, log: &JournalName) -> Seq {
        self.replica.borrow().cursors.get(log).map_or(Seq::FIRST, |cursor| cursor.next)
    }
}

impl<S: Stage> Clone for Handle<S> {
    fn clone(&self) -> Self {
        Self {
            replica: self.replica.clone(),
            state: self.state.clone(),
            status: self.status.clone(),
            synced_at: self.synced_at.clone(),
            local: self.local.clone(),
            history: self.history.clone(),
            halt: self.halt.clone(),
        }
    }
}
