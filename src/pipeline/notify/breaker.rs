//! A circuit breaker. It pauses messages to an unresponsive receiver, and later probes it with a single message.

use std::time::Duration;

/// The circuit opens after this many consecutive failures.
pub(crate) const FAILURES_MAX: u32 = 5;

/// How long the circuit stays open initially. Each failed probe doubles this.
pub(crate) const PAUSE_FIRST: Duration = Duration::from_secs(5);

/// Maximum time that the circuit stays open.
pub(crate) const PAUSE_CAP: Duration = Duration::from_secs(60);

/// Maximum time that an open circuit delays an urgent page. This is short so that the page arrives soon after its
/// receiver recovers.
pub(crate) const URGENT_PAUSE_CAP: Duration = Duration::from_secs(20);

/// How long other messages wait while a probe is being sent.
pub(crate) const PROBE_PAUSE: Duration = Duration::from_secs(1);

/// If a probe has no result after this long, another probe is admitted.
pub(crate) const PROBE_MAX: Duration = Duration::from_secs(60);

/// A circuit breaker for one destination. All times come from [`pd_base::clock::Clock::monotonic`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Breaker {
    failures: u32,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum State {
    /// Every message is admitted.
    #[default]
    Closed,
    /// No message is admitted before `until`. After that, one is admitted as a probe.
    Open { until: Duration, pause: Duration },
    /// A probe is being sent. If it has no result by `until`, another probe is admitted.
    Probing { until: Duration, pause: Duration },
}

impl Breaker {
    /// Admits a message, or returns how long to wait before the next attempt. If the message is admitted, the
    /// caller must report its result with `succeeded`, `failed` or `not_sent`.
    pub(crate) fn admit(&mut self, now: Duration) -> Result<(), Duration> {
        match self.state {
            State::Closed => Ok(()),
            State::Open { until, .. } if now < until => Err(until.saturating_sub(now)),
            State::Probing { until, .. } if now < until => Err(PROBE_PAUSE),
            State::Open { pause, .. } | State::Probing { pause, .. } => {
                self.state = State::Probing { until: now + PROBE_MAX, pause };
                Ok(())
            }
        }
    }

    /// Like [`Self::admit`], but caps the pause at `pause_max`, so that a page is not delayed for a minute after
    /// its receiver has recovered.
    pub(crate) fn admit_early(&mut self, now: Duration, pause_max: Duration) -> Result<(), Duration> {
        if let State::Open { until, pause } = self.state {
            let early = until.min(until.saturating_sub(pause) + pause_max);
            if now < early {
                return Err(early.saturating_sub(now));
            }
            self.state = State::Open { until: now, pause };
        }
        self.admit(now)
    }

    /// Records that the receiver responded.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::default();
    }

    /// Records that the receiver did not respond, or deferred the message.
    pub(crate) fn failed(&mut self, now: Duration) {
        self.failures = self.failures.saturating_add(1);
        let pause = match self.state {
            State::Closed if self.failures < FAILURES_MAX => return,
            State::Closed => PAUSE_FIRST,
            State::Probing { pause, .. } => (pause * 2).min(PAUSE_CAP),
            // This message was admitted before the circuit opened.
            State::Open { .. } => return,
        };
        self.state = State::Open { until: now + pause, pause };
    }

    /// Records that an admitted message was not sent after all.
    pub(crate) fn not_sent(&mut self, now: Duration) {
        if let State::Probing { pause, .. } = self.state {
            self.state = State::Open { until: now, pause };
        }
    }

    /// Returns the time until which no messages are admitted, or `None` if the circuit is closed. A time in the
    /// past means that messages are admitted one at a time, as probes. The time is zero while a probe is in flight.
    pub(crate) fn open_until(&self) -> Option<Duration> {
        match self.state {
            State::Closed => None,
            State::Open { until, .. } => Some(until),
            State::Probing { .. } => Some(Duration::ZERO),
        }
    }

    /// Whether the breaker is in its initial state, and can therefore be discarded.
    pub(crate) fn is_fresh(&self) -> bool {
        *self == Self::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    #[test]
    fn circuit_opens_after_failures_and_closes_after_successful_probe() {
        let mut breaker = Breaker::default();
        for _ in 0..FAILURES_MAX {
            assert_eq!(breaker.admit(secs(1)), Ok(()));
            breaker.failed(secs(1));
        }
        assert_eq!(breaker.admit(secs(2)), Err(secs(4)));
        breaker.failed(secs(3)); // This message was already in flight.
        assert_eq!(breaker.admit(secs(6)), Ok(()));
        assert_eq!(breaker.admit(secs(6)), Err(PROBE_PAUSE));
        assert_eq!(breaker.clone().admit(secs(66)), Ok(()));
        breaker.failed(secs(7));
        assert_eq!(breaker.open_until(), Some(secs(17)));
        assert_eq!(breaker.admit(secs(17)), Ok(()));
        breaker.not_sent(secs(18));
        assert_eq!(breaker.admit(secs(18)), Ok(()));
        breaker.succeeded();
        assert!(breaker.is_fresh());
        assert_eq!(breaker.open_until(), None);
    }

    #[test]
    fn only_consecutive_failures_open_the_circuit() {
        let mut breaker = Breaker::default();
        for _ in 0..3 * FAILURES_MAX {
            breaker.failed(secs(1));
            breaker.succeeded();
        }
        assert_eq!(breaker.admit(secs(1)), Ok(()));
    }

    #[test]
    fn open_circuit_duration_is_capped() {
        let mut breaker = Breaker::default();
        let mut now = secs(0);
        for _ in 0..FAILURES_MAX + 10 {
            if breaker.admit(now).is_ok() {
                breaker.failed(now);
            }
            now = breaker.open_until().unwrap_or(now);
        }
        assert_eq!(breaker.admit(now), Ok(()));
        breaker.failed(now);
        assert_eq!(breaker.open_until(), Some(now + PAUSE_CAP));
    }
}
