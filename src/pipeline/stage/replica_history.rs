//! Remembers replicas at positions that every process passes: when one takes a snapshot there, the others can compare
//! it with their own state.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_store::journal::Seq;

use super::{Replica, Stage};

/// A replica is remembered at every so many entries, and only the newest for each interval: coarse ones last for long,
/// fine ones exist where little happens.
const STEPS: [u64; 3] = [64, 1024, 16 * 1024];

/// One replica for each interval. They share what has not changed between them.
pub struct ReplicaHistory<S: Stage> {
    /// By interval.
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
    /// Remembers the replica if it is at such a position. Returns whether it is.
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

    /// The coarsest remembered replica after this position: the one that others remember for longest.
    pub fn beyond(&self, at: Seq) -> Option<&Arc<Replica<S>>> {
        self.newest.values().rev().find(|replica| replica.next > at)
    }
}
