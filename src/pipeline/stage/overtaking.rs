//! Pure logic that selects the events that overtake a backlog, so that a flood from some routing keys does not
//! delay a critical trigger from another.
//!
//! Events with the same routing key never overtake each other. All of a key's pending events move ahead together.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::event::routing_key::RoutingKey;

/// A routing key with more waiting events than this is considered part of a flood.
const QUIET_EVENTS_MAX: usize = 32;

/// Maximum number of inputs that may be consumed ahead of a cursor. A limit is needed because every entry lists the
/// positions of these inputs until the cursor passes them.
pub(super) const AHEAD_MAX: usize = 256;

/// How long overtaking is disabled after a panic or a crash. The stage can isolate the offending input only while
/// inputs are processed in order.
pub(super) const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(300);

const THROTTLED_BATCH_MAX: usize = 512;
const THROTTLE_FOR: Duration = Duration::from_secs(10);
/// Batches are not throttled if more inputs than this qualify for overtaking. That many candidates indicate a slow
/// store rather than a flood.
const THROTTLE_CANDIDATES_MAX: usize = 64;

/// Keeps batches small while quiet keys are overtaking a flood. Claimed notifications are sent in order, so with
/// large batches, a quiet key's pages would wait behind those of the flood. The throttle is off at other times,
/// because a slow store needs large batches to keep up.
#[derive(Default)]
pub(super) struct BatchThrottle {
    /// The monotonic time at which throttling ends.
    until: Duration,
}

impl BatchThrottle {
    pub(super) fn observe(&mut self, candidates: usize, now: Duration) {
        if (1..=THROTTLE_CANDIDATES_MAX).contains(&candidates) {
            self.until = now + THROTTLE_FOR;
        }
    }

    pub(super) fn limit(&self, limit: usize, now: Duration) -> usize {
        if now < self.until { limit.min(THROTTLED_BATCH_MAX) } else { limit }
    }
}

/// The properties of an input that determine whether it may overtake a backlog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Priority {
    pub routing_key: RoutingKey,
    pub is_critical_trigger: bool,
}

#[derive(Default)]
struct Waiting {
    events: usize,
    has_critical_trigger: bool,
}

/// Selects the inputs that overtake the backlog.
///
/// `queues` holds each source's pending inputs, with a time and priority for those that are events. Returns pairs
/// of source index and position within that source, in the order in which to decide them.
pub(super) fn select<Queue>(queues: impl Iterator<Item = Queue> + Clone) -> Vec<(usize, usize)>
where
    Queue: Iterator<Item = Option<(Timestamp, Priority)>>,
{
    let mut by_key: BTreeMap<RoutingKey, Waiting> = BTreeMap::new();
    for (_, priority) in queues.clone().flatten().flatten() {
        let waiting = by_key.entry(priority.routing_key).or_default();
        waiting.events += 1;
        waiting.has_critical_trigger |= priority.is_critical_trigger;
    }
    by_key.retain(|_, waiting| waiting.has_critical_trigger && waiting.events <= QUIET_EVENTS_MAX);
    if by_key.is_empty() {
        return Vec::new();
    }

    let mut selected = Vec::new();
    for (source, queue) in queues.enumerate() {
        // Within a source, journal order takes precedence over timestamps.
        let mut latest = Timestamp::MIN;
        for (position, event) in queue.enumerate() {
            let Some((accepted_at, priority)) = event else { continue };
            if let Some(waiting) = by_key.get(&priority.routing_key) {
                latest = latest.max(accepted_at);
                selected.push((waiting.events, latest, source, position));
            }
        }
    }
    // Put the keys with the fewest events first. While the backlog is short, a flooding key can still look quiet
    // enough to be selected.
    selected.sort_unstable();
    selected.into_iter().map(|(_, _, source, position)| (source, position)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates an event with this routing key, accepted at `at` milliseconds.
    fn event(key: u8, at: i64, is_critical_trigger: bool) -> Option<(Timestamp, Priority)> {
        let routing_key = RoutingKey::from_random([key; 16]);
        Some((Timestamp::from_millis(at), Priority { routing_key, is_critical_trigger }))
    }

    fn selected(queues: &[Vec<Option<(Timestamp, Priority)>>]) -> Vec<(usize, usize)> {
        select(queues.iter().map(|queue| queue.iter().copied()))
    }

    #[test]
    fn only_low_volume_key_with_critical_trigger_bypasses_backlog() {
        let mut queue = vec![event(1, 0, true); QUIET_EVENTS_MAX + 1];
        queue.extend([event(2, 1, false), None, event(3, 2, true)]);
        assert_eq!(selected(&[queue]), [(0, QUIET_EVENTS_MAX + 3)]);
    }

    #[test]
    fn batch_limit_drops_briefly_when_a_few_events_bypass_backlog() {
        let now = Duration::from_secs(100);
        for (candidates, seconds_later, expected) in
            [(0, 0, 4096), (1, 0, 512), (64, 9, 512), (1, 10, 4096), (65, 0, 4096)]
        {
            let mut throttle = BatchThrottle::default();
            throttle.observe(candidates, now);
            let limit = throttle.limit(4096, now + Duration::from_secs(seconds_later));
            assert_eq!(limit, expected, "wrong limit for {candidates} candidates after {seconds_later} s");
        }
    }

    #[test]
    fn key_with_fewest_events_is_selected_first() {
        let queue = vec![event(1, 0, true), event(1, 1, true), event(2, 2, true)];
        assert_eq!(selected(&[queue]), [(0, 2), (0, 0), (0, 1)]);
    }

    #[test]
    fn flood_is_detected_across_servers() {
        let half = vec![event(1, 0, true); QUIET_EVENTS_MAX / 2 + 1];
        assert_eq!(selected(&[half.clone(), half]), []);
    }

    #[test]
    fn all_events_for_selected_key_bypass_backlog_in_order() {
        let first_server = vec![event(1, 20, false), event(1, 15, true), event(2, 30, false)];
        let second_server = vec![event(1, 10, false), event(1, 40, false)];
        assert_eq!(selected(&[first_server, second_server]), [(1, 0), (0, 0), (0, 1), (1, 1)]);
    }
}
