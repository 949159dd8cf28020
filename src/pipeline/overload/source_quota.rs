//! Tracks the inputs queued for the next append, per alert source, and decides whether another may be added.
//!
//! A source's queued inputs are limited to a multiple of the queue's free space. The more a source has queued and
//! the fuller the queue is, the sooner the source is rejected. A single source can fill two thirds of the queue.
//! Ten noisy sources can fill 95%, which still leaves room for another source. While the queue is short, the rule
//! has no effect.

use std::collections::BTreeMap;

use pd_domain::event::routing_key::RoutingKey;

use super::Bound;

/// A source may hold at most this multiple of the free space.
const HELD_TO_FREE_RATIO_MAX: usize = 2;

/// Identifies the alert source whose quota an input counts against.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SourceId {
    /// Any unknown routing key. These keys share one quota, because there is no limit on how many there can be.
    Unknown,
    /// An integration or a heartbeat.
    Known(RoutingKey),
}

/// The reason why an input cannot be queued.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum QuotaExceeded {
    /// The queue is full for all sources.
    Total,
    /// This source has used up its share, but inputs from other sources are still accepted.
    Source,
}

/// The usage of the queue, in total and per source. Sources without queued inputs are not tracked, so memory use is
/// bounded by the size of the queue.
#[derive(Clone, Debug, Default)]
pub struct SourceQuota {
    all: Held,
    sources: BTreeMap<SourceId, Held>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Held {
    bytes: usize,
    inputs: usize,
}

impl SourceQuota {
    /// Checks whether an input of this size may be queued within `bound`. If the source is not given, only the
    /// total is checked.
    pub fn check(&self, bound: Bound, source: Option<SourceId>, bytes: usize) -> Result<(), QuotaExceeded> {
        let free = Held {
            bytes: bound.bytes.saturating_sub(self.all.bytes),
            inputs: bound.inputs.saturating_sub(self.all.inputs),
        };
        // An input that is larger than the limit is allowed into an empty queue, because it could never be accepted
        // otherwise.
        if free.inputs == 0 || (bytes > free.bytes && self.all.inputs > 0) {
            return Err(QuotaExceeded::Total);
        }
        let Some(held) = source.and_then(|source| self.sources.get(&source)) else { return Ok(()) };
        if held.inputs >= HELD_TO_FREE_RATIO_MAX * free.inputs
            || held.bytes + bytes > HELD_TO_FREE_RATIO_MAX * free.bytes
        {
            return Err(QuotaExceeded::Source);
        }
        Ok(())
    }

    /// Adds an input that [`check`](Self::check) has allowed.
    pub fn enter(&mut self, source: Option<SourceId>, bytes: usize) {
        self.all.add(bytes);
        if let Some(source) = source {
            self.sources.entry(source).or_default().add(bytes);
        }
    }

    /// Removes an input. The arguments must be the same as when it was added.
    pub fn leave(&mut self, source: Option<SourceId>, bytes: usize) {
        self.all.remove(bytes);
        let Some(source) = source else { return };
        if let Some(held) = self.sources.get_mut(&source) {
            held.remove(bytes);
            if held.inputs == 0 {
                self.sources.remove(&source);
            }
        }
    }

    /// Returns the number of queued inputs from this source.
    pub(super) fn inputs_of(&self, source: SourceId) -> usize {
        self.sources.get(&source).map_or(0, |held| held.inputs)
    }

    pub fn bytes(&self) -> usize {
        self.all.bytes
    }

    pub fn inputs(&self) -> usize {
        self.all.inputs
    }

    /// Returns the number of sources with queued inputs.
    pub fn sources(&self) -> usize {
        self.sources.len()
    }

    /// Returns the fraction of the limit that is in use. It can exceed 1 after the limit has shrunk.
    #[expect(clippy::cast_precision_loss, reason = "bytes in memory are far fewer than 2^52")]
    pub fn fill(&self, bound: Bound) -> f64 {
        let fraction = |held: usize, bound: usize| held as f64 / bound.max(1) as f64;
        fraction(self.all.bytes, bound.bytes).max(fraction(self.all.inputs, bound.inputs))
    }
}

impl Held {
    fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.inputs += 1;
    }

    fn remove(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes);
        self.inputs = self.inputs.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUND: Bound = Bound { bytes: 1 << 20, inputs: 1000 };

    fn key(n: u8) -> Option<SourceId> {
        Some(SourceId::Known(RoutingKey::from_random([n; 16])))
    }

    /// Adds inputs from the sources round-robin until every source is rejected, and returns how many inputs each
    /// one queued.
    fn fill(quota: &mut SourceQuota, sources: &[u8], bytes: usize) -> Vec<usize> {
        let mut held = vec![0; sources.len()];
        loop {
            let before = held.clone();
            for (source, held) in sources.iter().zip(&mut held) {
                if quota.check(BOUND, key(*source), bytes).is_ok() {
                    quota.enter(key(*source), bytes);
                    *held += 1;
                }
            }
            if held == before {
                return held;
            }
        }
    }

    #[test]
    fn noisy_sources_get_equal_shares_without_starving_others() {
        for (noisy, each, free) in [(1_u8, 667, 333), (2, 400, 200), (10, 96, 40), (100, 9, 3)] {
            let mut quota = SourceQuota::default();
            let sources: Vec<u8> = (0..noisy).collect();
            let held = fill(&mut quota, &sources, 10);
            let average = held.iter().sum::<usize>() / held.len();
            assert!(average.abs_diff(each) <= 1, "{noisy}: {average}");
            assert!(held.iter().all(|held| held.abs_diff(average) <= 1), "{noisy}: {held:?}");
            assert!(1000 - quota.inputs() >= free, "{noisy}: {}", quota.inputs());
            assert_eq!(quota.check(BOUND, key(0), 10), Err(QuotaExceeded::Source), "{noisy}");
            assert_eq!(quota.check(BOUND, key(200), 10), Ok(()), "{noisy}");
        }
    }

    #[test]
    fn quota_also_applies_to_bytes() {
        let mut quota = SourceQuota::default();
        fill(&mut quota, &[1], 100_000);
        assert!((600_000..=700_000).contains(&quota.bytes()), "{}", quota.bytes());
        assert_eq!(quota.check(BOUND, key(1), 100_000), Err(QuotaExceeded::Source));
        assert_eq!(quota.check(BOUND, key(2), 100_000), Ok(()));
        assert_eq!(quota.check(BOUND, key(2), 500_000), Err(QuotaExceeded::Total));
        assert_eq!(quota.check(BOUND, None, 100_000), Ok(()));
    }

    #[test]
    fn oversized_input_is_accepted_into_empty_queue() {
        let mut quota = SourceQuota::default();
        assert_eq!(quota.check(BOUND, key(1), 2 << 20), Ok(()));
        quota.enter(key(1), 2 << 20);
        assert_eq!(quota.check(BOUND, key(2), 1), Err(QuotaExceeded::Total));
        assert!(quota.fill(BOUND) > 1.9);
        quota.leave(key(1), 2 << 20);
        assert_eq!((quota.bytes(), quota.inputs(), quota.sources()), (0, 0, 0));
        assert!(quota.fill(BOUND) < 0.01);
    }
}
