//! Keeps replicas at fixed journal positions, which are the same in every process. When one process takes a
//! snapshot at such a position, the other processes can compare the snapshot with their own replicas.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_store::journal::Seq;

use super::{Replica, Stage};

/// The intervals, in entries, at which replicas are kept. Only the newest replica is kept for each interval. Long
/// intervals keep a replica around for longer, and short intervals provide a replica even on a quiet system.
const STEPS: [u64; 3] = [64, 1024, 16 * 1024];

/// One replica per interval. The replicas share their unchanged data.
pub struct ReplicaHistory<S: Stage> {
    /// The newest replica for each interval.
    newest: BTreeMap<u64, Arc<Replica<S>>>,
}

impl<S: Stage> Clone for ReplicaHistory<S> {
    fn clone(&self) -> Self {
        Self { newest: self.newest.clone() }
    }
}

impl<S: Stage> Default for ReplicaHistory<S> {
    fn default() -> Self {
        Self { newest: BTreeMap::new() }
    }
}

impl<S: Stage> ReplicaHistory<S> {
    /// Keeps the replica if its position is a multiple of one of the intervals. Returns whether it was kept.
    pub(super) fn record(&mut self, replica: &Replica<S>) -> bool {
        let at = replica.next.0;
        let steps = STEPS.iter().filter(|step| at > 0 && at.is_multiple_of(**step));
        let value = std::cell::OnceCell::new();
        for step in steps {
            let value = value.get_or_init(|| Arc::new(replica.clone()));
            self.newest.insert(*step, Arc::clone(value));
        }
        value.get().is_some()
    }

    pub fn at(&self, at: Seq) -> Option<&Arc<Replica<S>>> {
        self.newest.values().find(|replica| replica.next == at)
    }

    /// Returns a replica that is past position `at`. It prefers the longest interval, because other processes keep
    /// that replica the longest.
    pub fn beyond(&self, at: Seq) -> Option<&Arc<Replica<S>>> {
        self.newest.values().rev().find(|replica| replica.next > at)
    }
}
