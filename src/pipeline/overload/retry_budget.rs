//! A retry budget: retries are a small share of all attempts, so that they cannot become the load.

use std::sync::Arc;
use std::time::Duration;

/// Maximum number of tokens. A failure costs one; nothing is retried while half of them or fewer remain.
const TOKENS_MAX: f64 = 10.0;

/// Tokens that a success adds: about one of ten attempts may be a retry.
const PER_SUCCESS: f64 = 0.1;

/// Time that adds one token: if nothing succeeds at all, one retry in this time is still made, or a recovery would
/// never be noticed.
const REFILL_EVERY: Duration = Duration::from_secs(10);

/// Maximum number of successes in a row that are counted.
const STREAK_MAX: u32 = 1024;

/// A token bucket. Everything that uses the same path (a provider, a store) shares one.
#[derive(Debug)]
pub struct RetryBudget {
    tokens: f64,
    refilled_at: Duration,
    /// Each retry in progress holds a clone.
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
    /// Whether a retry is allowed now. It costs nothing by itself: its failure does.
    pub fn allows(&mut self, now: Duration) -> bool {
        self.refill(now);
        self.tokens > TOKENS_MAX / 2.0
    }

    /// The same for retries that can run at once, so that what was postponed together does not come back together
    /// before its failures are known: allows no more than would leave the bucket half full if all of them failed, and
    /// one more for each success in a row. Hold the returned value until the result of the retry is known.
    pub fn begin(&mut self, now: Duration) -> Option<RetryPermit> {
        let under_way = u32::try_from(Arc::strong_count(&self.in_flight) - 1).unwrap_or(u32::MAX);
        let spare = |tokens: f64| tokens - TOKENS_MAX / 2.0;
        let may = self.allows(now) && f64::from(under_way) < spare(self.tokens) + f64::from(self.streak);
        may.then(|| RetryPermit { _counted: Arc::clone(&self.in_flight) })
    }

    /// An attempt failed, whether it was the first or a retry.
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

    /// Minimum time until a retry is allowed, if nothing happens meanwhile.
    pub fn wait(&self, now: Duration) -> Duration {
        let lacks = TOKENS_MAX / 2.0 - self.tokens;
        if lacks < 0.0 {
            return Duration::ZERO;
        }
        let at = self.refilled_at + REFILL_EVERY.mul_f64(lacks.floor() + 1.0);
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

    /// Everything fails, and is retried every 10 ms if that is allowed: returns the number of retries in so many
    /// seconds.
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
    fn where_nothing_works_there_are_hardly_any_retries() {
        assert_eq!(retries(1), 5);
        let (minute, hour) = (retries(60), retries(3600));
        assert!((5..=12).contains(&minute), "{minute}");
        assert!((360..=370).contains(&hour), "{hour}");
    }

    #[test]
    fn retries_are_about_a_tenth_of_what_is_tried() {
        // Every other attempt fails, a hundred a second: each failure is retried if that is allowed.
        let mut budget = RetryBudget::default();
        let (mut first, mut retries) = (0, 0);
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
        assert!(retries * 10 <= first + 100, "{retries} retries of {first}");
    }

    #[test]
    fn what_was_postponed_together_does_not_come_back_together() {
        let mut budget = RetryBudget::default();
        let at = Duration::from_secs(1);
        for _ in 0..4 {
            budget.failed(at);
        }
        // Six tokens: one may fail without leaving less than half.
        let begun: Vec<_> = (0..1000).filter_map(|_| budget.begin(at)).collect();
        assert_eq!(begun.len(), 1);
        budget.failed(at);
        drop(begun);
        assert!(budget.begin(at).is_none());
        // They work again: more and more at once, as fast as answers come.
        let mut at_once = Vec::new();
        for round in 1..=6 {
            let at = at + REFILL_EVERY * round;
            let begun: Vec<_> = (0..1000).filter_map(|_| budget.begin(at)).collect();
            begun.iter().for_each(|_| budget.succeeded(at));
            at_once.push(begun.len());
        }
        assert_eq!(at_once, [1, 4, 9, 19, 38, 76]);
        // One failure ends that.
        budget.failed(at + REFILL_EVERY * 6);
        assert!((0..1000).filter_map(|_| budget.begin(at + REFILL_EVERY * 6)).collect::<Vec<_>>().len() <= 5);
    }

    #[test]
    fn it_says_when_to_come_again() {
        let mut budget = RetryBudget::default();
        assert_eq!(budget.wait(Duration::ZERO), Duration::ZERO);
        for _ in 0..100 {
            budget.failed(Duration::from_secs(3));
        }
        let wait = budget.wait(Duration::from_secs(3));
        assert!(!budget.allows(Duration::from_secs(3) + wait - Duration::from_millis(1)));
        assert!(budget.allows(Duration::from_secs(3) + wait));
        // After idle days it is full, and still counts.
        assert!(budget.allows(Duration::from_secs(1_000_000)));
        for _ in 0..5 {
            budget.failed(Duration::from_secs(1_000_000));
        }
        assert!(!budget.allows(Duration::from_secs(1_000_000)));
    }
}
