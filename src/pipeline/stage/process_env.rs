//! The environment and settings that a process provides to a stage, and the handle that the process gets in return.

use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::mutex::Mutex;
use pd_domain::system::budget::Budget;
use pd_store::journal::{ENTRY_BYTES_MAX, JournalName, JournalStore, Seq, StoreRole};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::publishers::View;
use super::recent_entries::RecentEntries;
use super::{Error, ReadBarrier, Replica, ReplicaHistory, Sharing, Stage, Status, Watchdog};

/// The clock, randomness, stores and shutdown signal that a process provides to its stages.
#[derive(Clone)]
pub struct ProcessEnv {
    pub clock: SharedClock,
    pub ids: SharedIds,
    pub process: Uuid,
    /// Holds the intake journals.
    pub intakes: Arc<dyn JournalStore>,
    /// Holds the journal of the incidents stage.
    pub incidents: Arc<dyn JournalStore>,
    /// Holds the journal of the notify stage.
    pub notify: Arc<dyn JournalStore>,
    /// Canceled when the process shuts down. An append in progress is allowed to finish.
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

    /// Sleeps for `pause`. Returns `false` early if the process shuts down.
    pub(super) async fn sleep(&self, pause: Duration) -> bool {
        self.shutdown.run_until_cancelled(self.clock.sleep(pause)).await.is_some()
    }
}

/// Maximum backoff before the first retry of a store operation. The backoff doubles with each attempt.
const RETRY_FIRST: Duration = Duration::from_millis(50);

#[derive(Clone, Debug)]
pub struct Settings {
    /// How often sources are polled if there is no wakeup.
    pub poll: Duration,
    /// Minimum time between two entries, unless there is a large backlog. Inputs that arrive in the meantime share
    /// the next entry, so the store gets fewer, larger commits. An idle stage does not wait at all.
    pub append_interval: Duration,
    /// Maximum number of inputs in one entry.
    pub batch_max: usize,
    pub entry_bytes_max: usize,
    /// The budget for one decision. It is reduced when the result would not fit in an entry.
    pub budget: Budget,
    /// Maximum backoff between attempts to reach a store.
    pub retry_cap: Duration,
    /// Aborts the process if the rules run for too long.
    pub watchdog: Watchdog,
    pub sharing: Sharing,
    /// How often the sources' cursors are checked against their journals.
    pub check_every: Duration,
    /// Whether the stage is frozen. A frozen stage follows other processes' entries but does no work itself.
    pub frozen: watch::Receiver<bool>,
}

impl Settings {
    /// Returns the backoff for retrying store operations.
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
    /// The same state without its journal position, which is all that most readers need.
    pub state: watch::Receiver<Arc<S::State>>,
    pub view: Arc<View<S::State>>,
    pub status: watch::Receiver<Status>,
    /// On a shared store, the replica has every entry that was appended before this monotonic time.
    pub synced_at: watch::Receiver<Duration>,
    pub barrier: ReadBarrier,
    /// Accepts local inputs.
    pub local: mpsc::Sender<S::Input>,
    /// Past replicas, used to compare this process's state with that of other processes. Every process keeps its
    /// replicas at the same positions. The history is empty if this is the only process.
    pub history: watch::Receiver<Arc<ReplicaHistory<S>>>,
    pub recent_entries: Arc<Mutex<RecentEntries>>,
    /// Sending an error stops the stage and signals that its state must not be used.
    pub halt: mpsc::Sender<Error>,
}

impl<S: Stage> Handle<S> {
    /// The state to show to users and to compose messages from. It differs from `state` only during a hold.
    pub fn view(&self) -> watch::Receiver<Arc<S::State>> {
        self.view.state.subscribe()
    }

    /// Freezes the stage during a database outage, and shows a local state in its place.
    pub(crate) fn hold(&self, local: Arc<S::State>) {
        self.view.set(true, || local);
    }

    pub(crate) fn release(&self) {
        self.view.set(false, || Arc::clone(&self.replica.borrow().state));
    }

    /// Calls [`Replica::consumed`] on the newest replica.
    pub fn consumed(&self, log: &JournalName) -> Seq {
        self.replica.borrow().consumed(log)
    }
}

impl<S: Stage> Clone for Handle<S> {
    fn clone(&self) -> Self {
        Self {
            replica: self.replica.clone(),
            state: self.state.clone(),
            view: Arc::clone(&self.view),
            status: self.status.clone(),
            synced_at: self.synced_at.clone(),
            barrier: self.barrier.clone(),
            local: self.local.clone(),
            history: self.history.clone(),
            recent_entries: Arc::clone(&self.recent_entries),
            halt: self.halt.clone(),
        }
    }
}
