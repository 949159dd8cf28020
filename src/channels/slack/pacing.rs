//! Keeps calls within Slack's rate limits, which apply to each method separately.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;

/// A rate limit. In any minute, it allows at most `burst` calls plus one for each `interval`.
#[derive(Clone, Copy)]
pub(super) struct Pace {
    burst: u32,
    interval: Duration,
}

impl Pace {
    /// Slack's tier 2 guarantees 20 calls per minute.
    pub(super) const TIER_2: Self = Self { burst: 5, interval: Duration::from_secs(4) };
    /// Slack's tier 3 guarantees 50 calls per minute.
    pub(super) const TIER_3: Self = Self { burst: 20, interval: Duration::from_secs(2) };
    /// For a tier 3 method that pages also need.
    pub(super) const HALF_OF_TIER_3: Self = Self { burst: 10, interval: Duration::from_secs(4) };
    /// Slack allows one message per second in a conversation, and short bursts.
    pub(super) const MESSAGES: Self = Self { burst: 3, interval: Duration::from_secs(1) };

    fn tolerance(self) -> Duration {
        self.interval * (self.burst - 1)
    }
}

pub(super) struct Pacer {
    /// For each method or conversation, the monotonic time at which its full burst is available again.
    rested_at: Mutex<BTreeMap<String, Duration>>,
    clock: SharedClock,
}

impl Pacer {
    pub(super) fn new(clock: SharedClock) -> Self {
        Self { rested_at: Mutex::default(), clock }
    }

    /// Checks that a call is allowed now, without counting one. The error is the time until it is.
    pub(super) fn check(&self, key: &str, pace: Pace) -> Result<(), Duration> {
        let rested_at = self.rested_at.lock().get(key).copied().unwrap_or_default();
        allowed(rested_at, pace, self.clock.monotonic())
    }

    /// Like [`Self::check`], but counts the call.
    pub(super) fn take(&self, key: &str, pace: Pace) -> Result<(), Duration> {
        let now = self.clock.monotonic();
        let mut all = self.rested_at.lock();
        all.retain(|_, rested_at| *rested_at > now);
        let rested_at = all.entry(key.to_owned()).or_insert(now);
        allowed(*rested_at, pace, now)?;
        *rested_at += pace.interval;
        Ok(())
    }

    /// Allows no call for the time that Slack has asked for.
    pub(super) fn pause(&self, key: &str, pace: Pace, duration: Duration) {
        self.rested_at.lock().insert(key.to_owned(), self.clock.monotonic() + duration + pace.tolerance());
    }
}

fn allowed(rested_at: Duration, pace: Pace, now: Duration) -> Result<(), Duration> {
    let wait = rested_at.saturating_sub(now + pace.tolerance());
    if wait.is_zero() { Ok(()) } else { Err(wait) }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use pd_base::clock::VirtualClock;
    use pd_base::time::Timestamp;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn no_minute_has_more_calls_than_slack_guarantees() {
        for (pace, per_minute) in [(Pace::TIER_2, 20), (Pace::TIER_3, 50), (Pace::HALF_OF_TIER_3, 25)] {
            let clock: SharedClock = Arc::new(VirtualClock::new(Timestamp::EPOCH));
            let pacer = Pacer::new(Arc::clone(&clock));
            let mut calls = 0;
            while clock.monotonic() <= Duration::from_secs(60) {
                match pacer.take("method", pace) {
                    Ok(()) => calls += 1,
                    Err(wait) => clock.sleep(wait).await,
                }
            }
            assert_eq!(calls, per_minute);
            pacer.pause("method", pace, Duration::from_secs(30));
            assert_eq!(pacer.check("method", pace), Err(Duration::from_secs(30)));
        }
    }
}
