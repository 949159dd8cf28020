//! What waits for the next append, by sender; and whether one more input may join.
//!
//! A sender may hold as much as is free, times a factor: the more it holds already, and the less is free, the sooner it
//! is rejected. Alone it may take two thirds of the space; ten noisy ones take all but a twentieth, and another sender
//! still finds space. While little waits, the rule never applies.

use std::collections::BTreeMap;

use pd_domain::event::routing_key::RoutingKey;

use super::Bound;

/// A sender holds at most this many times what is free.
const HELD_TO_FREE_RATIO_MAX: usize = 2;

/// Whose share an input counts for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SourceId {
    /// All unknown keys count as one, since there is no end of them.
    Unknown,
    /// An integration or a heartbeat.
    Known(RoutingKey),
}

/// Why an input may not wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum QuotaExceeded {
    /// All space is taken, for every sender.
    Total,
    /// This sender has taken its share; others are still accepted.
    Source,
}

/// What waits. Senders without waiting inputs are not remembered, so memory is as bounded as what waits.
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
    /// Whether an input of so many bytes may wait within this limit. Without a sender, only the total counts.
    pub fn check(&self, bound: Bound, source: Option<SourceId>, bytes: usize) -> Result<(), QuotaExceeded> {
        let free = Held {
            bytes: bound.bytes.saturating_sub(self.all.bytes),
            inputs: bound.inputs.saturating_sub(self.all.inputs),
        };
        // An input that is larger than the limit may wait alone: it could never be accepted otherwise.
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

    /// Removes an input, which was added with the same values.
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

    /// Number of waiting inputs of this sender.
    pub(super) fn inputs_of(&self, source: SourceId) -> usize {
        self.sources.get(&source).map_or(0, |held| held.inputs)
    }

    pub fn bytes(&self) -> usize {
        self.all.bytes
    }

    pub fn inputs(&self) -> usize {
        self.all.inputs
    }

    /// Number of senders with waiting inputs.
    pub fn sources(&self) -> usize {
        self.sources.len()
    }

    /// How full it is: 1 is full, and more is possible after the limit has shrunk.
    #[expect(clippy::cast_precision_loss, reason = "bytes in memory are far fewer than 2^52")]
    pub fn fill(&self, bound: Bound) -> f64 {
        let of = |held: usize, bound: usize| held as f64 / bound.max(1) as f64;
        of(self.all.bytes, bound.bytes).max(of(self.all.inputs, bound.inputs))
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

    /// Adds inputs of each sender in turn until all are rejected; returns how many each holds.
    fn fill(room: &mut SourceQuota, sources: &[u8], bytes: usize) -> Vec<usize> {
        let mut held = vec![0; sources.len()];
        loop {
            let before = held.clone();
            for (source, held) in sources.iter().zip(&mut held) {
                if room.check(BOUND, key(*source), bytes).is_ok() {
                    room.enter(key(*source), bytes);
                    *held += 1;
                }
            }
            if held == before {
                return held;
            }
        }
    }

    #[test]
    fn noisy_senders_share_and_leave_room_for_others() {
        for (noisy, each, free) in [(1_u8, 667, 333), (2, 400, 200), (10, 96, 40), (100, 9, 3)] {
            let mut room = SourceQuota::default();
            let sources: Vec<u8> = (0..noisy).collect();
            let held = fill(&mut room, &sources, 10);
            let average = held.iter().sum::<usize>() / held.len();
            assert!(average.abs_diff(each) <= 1, "{noisy}: {average}");
            assert!(held.iter().all(|held| held.abs_diff(average) <= 1), "{noisy}: {held:?}");
            assert!(1000 - room.inputs() >= free, "{noisy}: {}", room.inputs());
            assert_eq!(room.check(BOUND, key(0), 10), Err(QuotaExceeded::Source), "{noisy}");
            assert_eq!(room.check(BOUND, key(200), 10), Ok(()), "{noisy}");
        }
    }

    #[test]
    fn bytes_are_shared_as_well() {
        let mut room = SourceQuota::default();
        fill(&mut room, &[1], 100_000);
        assert!((600_000..=700_000).contains(&room.bytes()), "{}", room.bytes());
        assert_eq!(room.check(BOUND, key(1), 100_000), Err(QuotaExceeded::Source));
        assert_eq!(room.check(BOUND, key(2), 100_000), Ok(()));
        assert_eq!(room.check(BOUND, key(2), 500_000), Err(QuotaExceeded::Total));
        assert_eq!(room.check(BOUND, None, 100_000), Ok(()));
    }

    #[test]
    fn a_large_input_may_wait_alone_and_nothing_is_remembered_of_who_left() {
        let mut room = SourceQuota::default();
        assert_eq!(room.check(BOUND, key(1), 2 << 20), Ok(()));
        room.enter(key(1), 2 << 20);
        assert_eq!(room.check(BOUND, key(2), 1), Err(QuotaExceeded::Total));
        assert!(room.fill(BOUND) > 1.9);
        room.leave(key(1), 2 << 20);
        assert_eq!((room.bytes(), room.inputs(), room.sources()), (0, 0, 0));
        assert!(room.fill(BOUND) < 0.01);
    }
}
