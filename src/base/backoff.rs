//! Exponential backoff. The delay between attempts is random. Its upper limit doubles after each attempt, up to a
//! maximum.

use std::time::Duration;

use crate::ids::Ids;

/// The backoff state of one series of attempts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    /// Upper limit of the next pause.
    limit: Duration,
}

impl Backoff {
    /// Creates a backoff whose upper limit starts at `first` and grows to at most `max`.
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, limit: first }
    }

    /// Returns the state after `pauses` pauses, for callers that store only an attempt count.
    #[must_use]
    pub fn after(self, pauses: u32) -> Self {
        let limit = self.first.saturating_mul(2_u32.saturating_pow(pauses)).min(self.max);
        Self { limit, ..self }
    }

    /// Returns the next pause. It uses full jitter, so that callers that failed at the same time do not retry at
    /// the same time.
    pub fn next_pause(&mut self, ids: &dyn Ids) -> Duration {
        ids.jitter(self.next_limit())
    }

    /// Returns the upper limit of the next pause and advances the backoff, for callers that apply their own jitter.
    pub fn next_limit(&mut self) -> Duration {
        let next = self.limit.saturating_mul(2).min(self.max);
        std::mem::replace(&mut self.limit, next)
    }

    /// Resets the limit to its initial value.
    pub const fn reset(&mut self) {
        self.limit = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::SystemIds;

    #[test]
    fn delay_doubles_until_capped() {
        let start = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));
        let mut backoff = start;
        let mut limits = |n| (0..n).map(|_| backoff.next_limit().as_secs()).collect::<Vec<_>>();
        assert_eq!(limits(5), [1, 2, 4, 5, 5]);
        backoff.reset();
        assert_eq!(backoff, start);
        for pauses in 0..5 {
            assert_eq!(start.after(pauses), backoff, "{pauses}");
            let mut copy = backoff;
            assert!(copy.next_pause(&SystemIds) <= backoff.next_limit());
        }
        assert_eq!(start.after(u32::MAX).next_limit(), Duration::from_secs(5));
    }
}
