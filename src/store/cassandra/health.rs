//! Tracks nodes that recently failed to respond in time. Such nodes are marked, and are tried last until they
//! respond again.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::mutex::Mutex;
use uuid::Uuid;

/// How long a node stays marked as unresponsive. This is long enough for the driver to detect a frozen node on its
/// own.
const MARK_TTL: Duration = Duration::from_secs(3);

/// Maps the ID of each marked node to the monotonic time at which its mark expires.
#[derive(Debug, Default)]
pub(super) struct Health(Mutex<BTreeMap<Uuid, Duration>>);

impl Health {
    /// Marks a node that did not respond in time.
    pub(super) fn mark(&self, node: Uuid, now: Duration) {
        self.0.lock().insert(node, now + MARK_TTL);
    }

    /// Clears the mark of a node that has responded.
    pub(super) fn clear(&self, node: Uuid) {
        self.0.lock().remove(&node);
    }

    pub(super) fn marked(&self, now: Duration) -> Vec<Uuid> {
        let mut marks = self.0.lock();
        marks.retain(|_, until| *until > now);
        marks.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unresponsive_node_stays_marked_until_it_responds_or_mark_expires() {
        let health = Health::default();
        let at = Duration::from_secs;
        let a = Uuid::from_u128(1);
        let b = Uuid::from_u128(2);
        health.mark(a, at(10));
        health.mark(b, at(11));
        assert_eq!(health.marked(at(12)), [a, b]);
        assert_eq!(health.marked(at(13)), [b]);
        health.clear(b);
        assert!(health.marked(at(13)).is_empty());
    }
}
