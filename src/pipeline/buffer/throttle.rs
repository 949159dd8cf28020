//! Limits the work that a server spends on preparing for an outage.

use std::time::Duration;

/// A token bucket for work whose cost is known only afterward. Times are monotonic.
pub(crate) struct Throttle {
    /// How much unpaid cost is tolerated.
    burst: Duration,
    repaid_at: Duration,
}

impl Throttle {
    pub(crate) const fn new(burst: Duration) -> Self {
        Self { burst, repaid_at: Duration::ZERO }
    }

    pub(crate) fn allows(&self, now: Duration) -> bool {
        self.repaid_at <= now + self.burst
    }

    /// Records work. `cost` is the time after which it would be back within its average rate.
    pub(crate) fn charge(&mut self, now: Duration, cost: Duration) {
        self.repaid_at = self.repaid_at.max(now) + cost;
    }
}
