//! A retry budget. It limits retries to a small share of all attempts, so that they cannot cause an overload
//! themselves.

use std::sync::Arc;
use std::time::Duration;

/// Maximum number of tokens. Each failure costs one, and retries stop while half or fewer remain.
const TOKENS_MAX: f64 = 10.0;

/// Tokens added by each success. At this rate, about one in ten attempts may be a retry.
const PER_SUCCESS: f64 = 0.1;

/// The interval at which one token is added. This allows an occasional retry even if nothing succeeds, so that a
/// recovery is noticed.
const REFILL_EVERY: Duration = Duration::from_secs(10);

/// Cap on the count of consecutive successes.
const STREAK_MAX: u32 = 1024;

/// A token bucket that is shared by everything that uses the same provider or store.
#[derive(Debug)]
pub struct RetryBudget {
    tokens: f64,
    refilled_at: Duration,
    /// Counts the retries in progress, each of which holds a clone.
    in_flight: Arc<()>,
    /// Successes since the last failure.
    streak: u32,
}

/// A retry in progress.
#[derive(Debug)]
pub struct RetryPermit {
    _counted: Arc<()>,
}

impl Default for RetryBudget {
    fn default() -> Self {
        Self { tokens: TOKENS_MAX, refilled_at: Duration::ZERO, in_flight: Arc::default(), streak: 0 }
    }
}

impl RetryBudget {
    /// Whether a retry is currently allowed. A retry only costs a token if it fails.
    pub fn allows(&mut self, now: Duration) -> bool {
        self.refill(now);
        self.tokens > TOKENS_MAX / 2.0
    }

    /// Like `allows`, but for retries that can run concurrently. Hold the returned permit until the retry's result
    /// is known.
    ///
    /// This prevents postponed attempts from all being retried at once, before any of them is known to have failed.
    /// The number of concurrent retries is limited so that the bucket would stay half full if they all failed. Each
    /// consecutive success raises that limit by one.
    pub fn begin(&mut self, now: Duration) -> Option<RetryPermit> {
        let in_flight = u32::try_from(Arc::strong_count(&self.in_flight) - 1).unwrap_or(u32::MAX);
        let spare = |tokens: f64| tokens - TOKENS_MAX / 2.0;
        let is_allowed =
            self.allows(now) && f64::from(in_flight) < spare(self.tokens) + f64::from(self.streak);
        is_allowed.then(|| RetryPermit { _counted: Arc::clone(&self.in_flight) })
    }

    /// Records a failed attempt, whether it was a first attempt or a retry.
    pub fn failed(&mut self, now: Duration) {
        self.refill(now);
        self.tokens = (self.tokens - 1.0).max(0.0);
        self.streak = 0;
    }

    pub fn succeeded(&mut self, now: Duration) {
        self.refill(now);
        self.tokens = (self.tokens + PER_SUCCESS).min(TOKENS_MAX);
        self.streak = (self.streak + 1).min(STREAK_MAX);
    }

    /// Returns the minimum time until a retry is allowed, assuming that nothing happens in the meantime.
    pub fn wait(&self, now: Duration) -> Duration {
        let deficit = TOKENS_MAX / 2.0 - self.tokens;
        if deficit < 0.0 {
            return Duration::ZERO;
        }
        let at = self.refilled_at + REFILL_EVERY.mul_f64(deficit.floor() + 1.0);
        at.saturating_sub(now)
    }

    fn refill(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.refilled_at);
        let tokens = passed.as_millis() / REFILL_EVERY.as_millis();
        let whole = u32::try_from(tokens).unwrap_or(u32::MAX);
        self.tokens = (self.tokens + f64::from(whole)).min(TOKENS_MAX);
        self.refilled_at = if whole == u32::MAX { now } else { self.refilled_at + REFILL_EVERY * whole };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of retries made in `seconds` if every attempt fails. A retry is made every 10 ms if the
    /// budget allows it.
    fn retries(seconds: u64) -> u32 {
        let mut budget = RetryBudget::default();
        let mut retries = 0;
        for ms in (0..seconds * 1000).step_by(10) {
            let now = Duration::from_millis(ms);
            if budget.allows(now) {
                retries += 1;
                budget.failed(now);
            }
        }
        retries
    }

    #[test]
    fn retries_are_rare_when_every_attempt_fails() {
        assert_eq!(retries(1), 5);
        let minute = retries(60);
        let hour = retries(3600);
        assert!((5..=12).contains(&minute), "{minute}");
        assert!((360..=370).contains(&hour), "{hour}");
    }

    #[test]
    fn retries_are_limited_to_a_tenth_of_attempts() {
        // There are 100 attempts per second, and every other one fails. Each failure is retried if the budget
        // allows it.
        let mut budget = RetryBudget::default();
        let mut first = 0;
        let mut retries = 0;
        for ms in (0..100_000).step_by(10) {
            let now = Duration::from_millis(ms);
            first += 1;
            if ms % 20 == 0 {
                budget.succeeded(now);
                continue;
            }
            budget.failed(now);
            if budget.allows(now) {
                retries += 1;
                budget.succeeded(now);
            }
        }
        assert!(
            retries * 10 <= first + 100,
            "retry budget exceeded: {retries} retries for {first} first attempts"
        );
    }

    #[test]
    fn concurrent_retries_ramp_up_with_consecutive_successes() {
        let mut budget = RetryBudget::default();
        let at = Duration::from_secs(1);
        for _ in 0..4 {
            budget.failed(at);
        }
        // With six tokens left, the bucket can absorb one failed retry and still be half full.
        let begun: Vec<_> = (0..1000).filter_map(|_| budget.begin(at)).collect();
        assert_eq!(begun.len(), 1);
        budget.failed(at);
        drop(begun);
        assert!(budget.begin(at).is_none());
        // Once retries succeed again, concurrency ramps up as fast as responses arrive.
        let mut concurrency = Vec::new();
        for round in 1..=6 {
            let at = at + REFILL_EVERY * round;
            let begun: Vec<_> = (0..1000).filter_map(|_| budget.begin(at)).collect();
            begun.iter().for_each(|_| budget.succeeded(at));
            concurrency.push(begun.len());
        }
        assert_eq!(concurrency, [1, 4, 9, 19, 38, 76]);
        // A single failure resets the ramp-up.
        budget.failed(at + REFILL_EVERY * 6);
        assert!((0..1000).filter_map(|_| budget.begin(at + REFILL_EVERY * 6)).collect::<Vec<_>>().len() <= 5);
    }

    #[test]
    fn wait_returns_time_until_next_allowed_retry() {
        let mut budget = RetryBudget::default();
        assert_eq!(budget.wait(Duration::ZERO), Duration::ZERO);
        for _ in 0..100 {
            budget.failed(Duration::from_secs(3));
        }
        let wait = budget.wait(Duration::from_secs(3));
        assert!(!budget.allows(Duration::from_secs(3) + wait - Duration::from_millis(1)));
        assert!(budget.allows(Duration::from_secs(3) + wait));
        // After days of idling, the bucket is full but still enforces its limit.
        assert!(budget.allows(Duration::from_secs(1_000_000)));
        for _ in 0..5 {
            budget.failed(Duration::from_secs(1_000_000));
        }
        assert!(!budget.allows(Duration::from_secs(1_000_000)));
    }
}
