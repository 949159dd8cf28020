//! The simulation's only source of randomness. Everything random in a run derives from its seed.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pd_base::ids::Ids;

/// A SplitMix64 generator. Sharing it by reference does not break determinism, because a run uses a single thread.
#[derive(Debug)]
pub(super) struct Rng(AtomicU64);

const STEP: u64 = 0x9E37_79B9_7F4A_7C15;

fn mixed(state: u64) -> u64 {
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}

impl Rng {
    pub(super) fn new(seed: u64) -> Self {
        Self(AtomicU64::new(mixed(seed.wrapping_add(STEP))))
    }

    /// Returns an independent generator, so that one component's draws do not affect another's.
    pub(super) fn fork(&self) -> Self {
        Self::new(self.next_u64())
    }

    pub(super) fn next_u64(&self) -> u64 {
        mixed(self.0.fetch_add(STEP, Ordering::Relaxed))
    }

    /// Returns a number in `0..limit`.
    pub(super) fn below(&self, limit: u64) -> u64 {
        self.next_u64() % limit.max(1)
    }

    /// Returns a random index into a list of this length.
    pub(super) fn index(&self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap_or(0)
    }

    /// Returns `true` with a probability of `n` in 1,000.
    pub(super) fn permille(&self, n: u64) -> bool {
        self.below(1000) < n
    }

    /// Returns a duration between `from` and `to` milliseconds, inclusive.
    pub(super) fn millis(&self, from: u64, to: u64) -> Duration {
        Duration::from_millis(from + self.below(to.saturating_sub(from) + 1))
    }

    /// Returns a duration that is usually less than `mean`, but is sometimes well above it.
    pub(super) fn duration_around(&self, mean: Duration) -> Duration {
        let mean = u64::try_from(mean.as_millis()).unwrap_or(u64::MAX / 8);
        // Choosing a random upper limit for the next draw produces a long tail using only integer arithmetic.
        let tail = 1 + self.below(8);
        Duration::from_millis(self.below(mean / 2 * tail + 1) / 2 + self.below(mean / 2 + 1))
    }

    pub(super) fn pick<'a, T>(&self, items: &'a [T]) -> &'a T {
        &items[self.index(items.len())]
    }
}

impl Ids for Rng {
    fn fill(&self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(8) {
            let drawn = self.next_u64().to_le_bytes();
            chunk.copy_from_slice(&drawn[..chunk.len()]);
        }
    }
}
