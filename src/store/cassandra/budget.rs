//! The token bucket that pays for every retry and every hedge.
//!
//! The numbers: the driver detects a frozen node after 1 s of silence and 2 s of waiting. Until then each caller that
//! meets it pays one token and marks it, and nobody tries a marked node first; with two frozen nodes in the preferred
//! datacenter a caller pays two. A process has about a dozen callers at once (two doors, two stages, and the journals
//! that they follow), so [`TOKENS_MAX`] covers them all, twice. When the whole cluster is slow, marks do not help, and
//! every statement would like a hedge: then the bucket is empty after as many, and at most [`PER_SUCCESS`] of the
//! answered statements are sent twice.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use pd_base::mutex::Mutex;

/// Maximum number of tokens, and their number at the start.
const TOKENS_MAX: f64 = 48.0;
/// Tokens that an answered statement gives back.
const PER_SUCCESS: f64 = 0.1;

#[derive(Debug)]
pub(super) struct Budget {
    tokens: Mutex<f64>,
    lifted: AtomicBool,
}

impl Budget {
    pub(super) fn new() -> Self {
        Self { tokens: Mutex::new(TOKENS_MAX), lifted: AtomicBool::new(false) }
    }

    /// Makes everything free from now on.
    pub(super) fn lift(&self) {
        self.lifted.store(true, Relaxed);
    }

    /// Pays for one retry or hedge; false: there are no tokens.
    pub(super) fn take(&self) -> bool {
        if self.lifted.load(Relaxed) {
            return true;
        }
        let mut tokens = self.tokens.lock();
        let enough = *tokens >= 1.0;
        if enough {
            *tokens -= 1.0;
        }
        enough
    }

    /// Adds tokens for an answered statement.
    pub(super) fn earn(&self) {
        let mut tokens = self.tokens.lock();
        *tokens = (*tokens + PER_SUCCESS).min(TOKENS_MAX);
    }

    /// The remaining share of the tokens, from 0 to 1.
    pub(super) fn remaining(&self) -> f64 {
        *self.tokens.lock() / TOKENS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn covers_a_dozen_callers_twice_and_is_then_a_tenth_of_what_succeeds() {
        let budget = Budget::new();
        assert_eq!((0..1000).filter(|_| budget.take()).count(), 48);
        let mut taken = 0;
        for _ in 0..1000 {
            budget.earn();
            taken += u32::from(budget.take());
        }
        assert!((99..=100).contains(&taken), "{taken}");
        (0..10_000).for_each(|_| budget.earn());
        assert!((budget.remaining() - 1.0).abs() < f64::EPSILON);
    }
}
