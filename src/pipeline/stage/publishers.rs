//! The channels on which a stage publishes its progress. A [`Handle`](super::Handle) holds the receiving ends.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::{Replica, ReplicaHistory, Stage, Status};

pub(super) struct Publishers<S: Stage> {
    pub(super) replica: watch::Sender<Arc<Replica<S>>>,
    pub(super) state: watch::Sender<Arc<S::State>>,
    pub(super) status: watch::Sender<Status>,
    pub(super) synced_at: watch::Sender<Duration>,
    pub(super) history: watch::Sender<Arc<ReplicaHistory<S>>>,
}

impl<S: Stage> Publishers<S> {
    pub(super) fn new(replica: &Replica<S>) -> Self {
        Self {
            replica: watch::Sender::new(Arc::new(replica.clone())),
            state: watch::Sender::new(Arc::clone(&replica.state)),
            status: watch::Sender::new(Status { next: replica.next, ..Status::default() }),
            synced_at: watch::Sender::new(Duration::ZERO),
            history: watch::Sender::new(Arc::default()),
        }
    }
}
