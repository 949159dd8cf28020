//! The queue of events that are waiting to be forwarded.
//!
//! An event is sent only after the previous event with the same dedup key is recorded as done. This makes it safe
//! to resend an event after a crash. The duplicate repeats the last event that the receiver got for that key, so it
//! has no effect.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::{DedupKey, EventAction, EventAddress, EventExcerpt};
use crate::id::ObjectId;

/// Maximum age of a queued event. The oldest events are skipped when the backlog exceeds this age or `BACKLOG_MAX`
/// events.
pub const BACKLOG_AGE_MAX: Duration = Duration::from_secs(24 * 60 * 60);
pub(crate) const BACKLOG_MAX: usize = 10_000;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QueuedEvent {
    pub at: Timestamp,
    pub action: EventAction,
    pub dedup_key: DedupKey,
    /// An excerpt of the alert's first event.
    pub excerpt: EventExcerpt,
    /// Where the original trigger is stored. `None` if the incident has no alerts.
    pub trigger: Option<EventAddress>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Queue {
    /// The queued events, keyed by sequence number.
    pub events: OrdMap<u64, Arc<QueuedEvent>>,
    pub status: QueueStatus,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct QueueStatus {
    /// The sequence number of the next event.
    pub next: u64,
    pub sent: u64,
    /// Number of events that were permanently rejected or exceeded the backlog limits.
    pub skipped: u64,
    pub last_skipped: Option<(Timestamp, Arc<str>)>,
    /// The error from the last attempt. It is set only while events are waiting to be retried.
    pub failure: Option<Arc<str>>,
    /// The node that has the exclusive right to send, and when its claim expires. If two nodes sent at the same
    /// time, events could be delivered out of order.
    pub claim: Option<(Arc<str>, Timestamp)>,
}

/// A node's report of the events that it has handled. Reporting progress also claims the queue.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Progress {
    pub forward: ObjectId,
    pub node: Arc<str>,
    pub claim_for: Duration,
    pub done: Vec<(u64, Done)>,
    pub failure: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Done {
    Sent,
    /// The event was not sent, because it came from the receiver or does not apply to the receiver.
    NotNeeded,
    #[serde(rename = "refused")]
    Rejected(Arc<str>),
}

impl Queue {
    pub fn push(&mut self, event: Arc<QueuedEvent>) {
        let at = event.at;
        self.events.insert(self.status.next, event);
        self.status.next += 1;
        self.expire(at);
    }

    pub fn advance(&mut self, progress: &Progress, at: Timestamp) {
        for (number, done) in &progress.done {
            match (self.events.remove(number), done) {
                (Some(_), Done::Sent) => self.status.sent += 1,
                (Some(_), Done::Rejected(reason)) => self.skip(at, Arc::clone(reason)),
                (None, _) | (_, Done::NotNeeded) => {}
            }
        }
        self.expire(at);
        self.status.failure = progress.failure.clone().filter(|_| !self.events.is_empty());
        if self.is_free_for(&progress.node, at) {
            self.status.claim = Some((Arc::clone(&progress.node), at.plus(progress.claim_for)));
        }
    }

    pub fn is_free_for(&self, node: &str, now: Timestamp) -> bool {
        self.status.claim.as_ref().is_none_or(|(holder, until)| **holder == *node || *until <= now)
    }

    pub fn is_claimed_by(&self, node: &str, at: Timestamp) -> bool {
        self.status.claim.as_ref().is_some_and(|(holder, until)| **holder == *node && at < *until)
    }

    /// Returns the oldest event for each dedup key. The returned events may be sent in any order.
    pub fn sendable(&self) -> impl Iterator<Item = (u64, Arc<QueuedEvent>)> {
        let mut seen = BTreeSet::new();
        self.events
            .iter()
            .filter(move |(_, event)| {
                seen.insert(event.dedup_key.clone()) || mutants::is(Mutant::ForwardOvertakes)
            })
            .map(|(number, event)| (*number, Arc::clone(event)))
    }

    fn expire(&mut self, now: Timestamp) {
        while let Some((number, oldest)) = self.events.get_min().cloned() {
            let reason = match (now.since(oldest.at) > BACKLOG_AGE_MAX, self.events.len() > BACKLOG_MAX) {
                (true, _) => "the event was queued for more than a day",
                (false, true) => "the backlog was full",
                (false, false) => break,
            };
            self.events.remove(&number);
            self.skip(now, reason.into());
        }
    }

    fn skip(&mut self, at: Timestamp, reason: Arc<str>) {
        self.status.skipped += 1;
        self.status.last_skipped = Some((at, reason));
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;
    use crate::evolve::snapshot;
    use crate::state::State;

    const START: Timestamp = Timestamp::EPOCH;
    const MINUTE: Duration = Duration::from_secs(60);

    fn queue(keys: &[&str]) -> Queue {
        let excerpt: EventExcerpt =
            serde_json::from_str(r#"{"summary":"s","source":"s","severity":"info"}"#).unwrap();
        let mut queue = Queue::default();
        for key in keys {
            queue.push(Arc::new(QueuedEvent {
                at: START,
                action: EventAction::Trigger,
                dedup_key: DedupKey::new(*key),
                excerpt: excerpt.clone(),
                trigger: None,
            }));
        }
        queue
    }

    fn progress(node: &str, done: Vec<(u64, Done)>) -> Progress {
        Progress { forward: ObjectId::FIRST, node: node.into(), claim_for: MINUTE, done, failure: None }
    }

    #[test]
    fn event_waits_only_for_earlier_events_with_same_dedup_key() {
        let mut queue = queue(&["a", "b", "a", "b"]);
        let sendable = |queue: &Queue| queue.sendable().map(|(number, _)| number).collect::<Vec<_>>();
        assert_eq!(sendable(&queue), [0, 1]);
        queue.advance(&progress("n", vec![(1, Done::Sent), (1, Done::Sent)]), START);
        assert_eq!((sendable(&queue), queue.status.sent), (vec![0, 3], 1));
    }

    #[test]
    fn queue_survives_snapshot_round_trip() {
        let mut state = State::default();
        let mut queue = queue(&["a", "b", "c"]);
        queue.advance(&progress("n", vec![(1, Done::Rejected("400".into()))]), START);
        state.forward_queues.insert(ObjectId::FIRST, queue);
        let stored = snapshot::records(&state).map(|record| serde_json::to_string(&record).unwrap());
        assert_eq!(snapshot::restore(stored.map(|json| serde_json::from_str(&json).unwrap())), state);
    }

    #[test]
    fn backlog_is_bounded_by_size_and_age() {
        let mut queue = queue(&vec!["a"; BACKLOG_MAX + 2]);
        queue.advance(&progress("n", Vec::new()), START.plus(BACKLOG_AGE_MAX));
        assert_eq!((queue.events.len(), queue.status.skipped), (BACKLOG_MAX, 2));
        queue.advance(&progress("n", Vec::new()), START.plus(BACKLOG_AGE_MAX + MINUTE));
        assert_eq!((queue.events.len(), queue.status.skipped), (0, BACKLOG_MAX as u64 + 2));
    }

    #[test]
    fn another_node_takes_over_only_after_claim_expires() {
        let mut queue = queue(&["a"]);
        for (node, after, holder) in [("a", 0, "a"), ("b", 59, "a"), ("b", 60, "b"), ("a", 61, "b")] {
            let now = START.plus(Duration::from_secs(after));
            queue.advance(&progress(node, Vec::new()), now);
            assert!(queue.is_claimed_by(holder, now), "{after}");
        }
    }
}
