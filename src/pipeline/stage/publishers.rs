//! The channels on which a stage publishes its progress. A [`Handle`](super::Handle) holds the receiving ends.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pd_base::mutex::Mutex;
use tokio::sync::watch;

use super::recent_entries::RecentEntries;
use super::{Replica, ReplicaHistory, Stage, Status};

pub(super) struct Publishers<S: Stage> {
    pub(super) replica: watch::Sender<Arc<Replica<S>>>,
    pub(super) state: watch::Sender<Arc<S::State>>,
    pub(super) view: Arc<View<S::State>>,
    pub(super) status: watch::Sender<Status>,
    pub(super) synced_at: watch::Sender<Duration>,
    pub(super) history: watch::Sender<Arc<ReplicaHistory<S>>>,
    pub(super) recent_entries: Arc<Mutex<RecentEntries>>,
}

/// See [`Handle::view`](super::Handle::view()).
#[derive(Default)]
pub struct View<State> {
    pub(super) state: watch::Sender<Arc<State>>,
    /// Changed only under the lock of `state`, so that the stage cannot overwrite a local state.
    is_held: AtomicBool,
}

impl<State> View<State> {
    pub(super) fn is_held(&self) -> bool {
        self.is_held.load(Ordering::Relaxed)
    }

    pub(super) fn set(&self, is_held: bool, state: impl FnOnce() -> Arc<State>) {
        self.state.send_modify(|view| {
            self.is_held.store(is_held, Ordering::Relaxed);
            *view = state();
        });
    }
}

impl<S: Stage> Publishers<S> {
    pub(super) fn publish_state(&self, state: Arc<S::State>) {
        // The view comes first, because a request that has waited for `state` then reads the view.
        self.view.state.send_if_modified(|view| {
            let is_shown = !self.view.is_held();
            if is_shown {
                *view = Arc::clone(&state);
            }
            is_shown
        });
        self.state.send_replace(state);
    }

    pub(super) fn new(replica: &Replica<S>) -> Self {
        Self {
            replica: watch::Sender::new(Arc::new(replica.clone())),
            state: watch::Sender::new(Arc::clone(&replica.state)),
            view: Arc::new(View {
                state: watch::Sender::new(Arc::clone(&replica.state)),
                is_held: AtomicBool::new(false),
            }),
            status: watch::Sender::new(Status { next: replica.next, ..Status::default() }),
            synced_at: watch::Sender::new(Duration::ZERO),
            history: watch::Sender::new(Arc::default()),
            recent_entries: Arc::default(),
        }
    }
}
