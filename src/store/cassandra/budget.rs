//! The token bucket that limits retries and hedged requests.
//!
//! The bucket is sized to cover the time it takes the driver to detect a frozen node: 1 s of silence plus a 2 s
//! keepalive timeout. During that time, each caller that hits the node spends one token and marks the node as slow.
//! A marked node is no longer tried first. If two nodes in the preferred datacenter are frozen, each caller spends
//! two tokens. A process has about a dozen concurrent callers (two intake journals, two stages, and the journals
//! that the stages follow). They need about 24 tokens in total, and [`TOKENS_MAX`] is twice that.
//!
//! When the whole cluster is slow, marking nodes does not help, and without a limit every statement would be
//! hedged. In that case the bucket drains. From then on, the fraction of successful statements that are sent twice
//! is at most [`PER_SUCCESS`].

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use pd_base::mutex::Mutex;

/// Capacity of the bucket, which starts full.
const TOKENS_MAX: f64 = 48.0;
/// Tokens earned by each successful statement.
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

    /// Disables the limit, so that all further retries and hedges are allowed.
    pub(super) fn lift(&self) {
        self.lifted.store(true, Relaxed);
    }

    /// Takes a token for one retry or hedge. Returns `false` if none are left.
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

    /// Adds the tokens earned by a successful statement.
    pub(super) fn earn(&self) {
        let mut tokens = self.tokens.lock();
        *tokens = (*tokens + PER_SUCCESS).min(TOKENS_MAX);
    }

    /// Returns the fraction of tokens remaining, from 0 to 1.
    pub(super) fn remaining(&self) -> f64 {
        *self.tokens.lock() / TOKENS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_allows_one_retry_per_ten_successes_after_initial_burst() {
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
