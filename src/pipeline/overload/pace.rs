//! Paces scheduled work, so that it yields to the appends that callers are waiting for.

use std::time::Duration;

use super::Pressure;

/// After a step, scheduled work pauses for this multiple of the step's duration.
pub(crate) const REST_FACTOR: u32 = 10;

/// The store is considered degraded if appends take this many times as long as usual.
const SLOW_FACTOR: u32 = 4;
/// Appends count as slow only if they take at least this much longer than usual, because even a fast store's
/// latency varies by milliseconds.
const SLOW_MIN: Duration = Duration::from_millis(50);

/// Maximum time that a step is delayed, even if the store stays degraded. Scheduled work must run eventually,
/// because it includes the journal truncation that keeps the disk from filling up.
pub(crate) const DELAY_MAX: Duration = Duration::from_secs(300);

/// The health of foreground appends, which are the ones that callers wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Foreground {
    /// The current append latency, or `None` if there have been no recent appends.
    pub recent: Option<Duration>,
    /// The typical append latency.
    pub usual: Option<Duration>,
    /// Whether appends are currently failing.
    pub failing: bool,
    pub pressure: Pressure,
}

impl Foreground {
    /// Returns the ratio of current to typical append latency, or 1 if appends are not slower than usual.
    fn slowness(&self) -> f64 {
        match (self.recent, self.usual) {
            (Some(recent), Some(usual)) if recent > usual + SLOW_MIN => {
                recent.as_secs_f64() / usual.as_secs_f64().max(0.001)
            }
            _ => 1.0,
        }
    }
}

/// Returns the reason why the next step must be delayed, or `None` if it may run. `waited` is how long the step has
/// already been delayed.
pub(crate) fn delay_reason(foreground: &Foreground, waited: Duration) -> Option<String> {
    if waited >= DELAY_MAX {
        return None;
    }
    if foreground.failing {
        return Some("writes to the store are failing".to_owned());
    }
    if foreground.pressure == Pressure::Overloaded {
        return Some("the process is overloaded".to_owned());
    }
    let slow = foreground.slowness() >= f64::from(SLOW_FACTOR);
    let recent = foreground.recent.unwrap_or_default();
    let usual = foreground.usual.unwrap_or_default();
    slow.then(|| {
        format!("store write latency is {} ms (normally {} ms)", recent.as_millis(), usual.as_millis())
    })
}

/// Returns how long to pause after a step. This is a multiple of the step's duration, and is longer while appends
/// are slower than usual or the process is busy.
pub fn rest(foreground: &Foreground, took: Duration, max: Duration) -> Duration {
    let pressure_factor = if foreground.pressure == Pressure::None { 1.0 } else { 4.0 };
    let factor = foreground.slowness().max(pressure_factor);
    (took * REST_FACTOR).mul_f64(factor.min(1000.0)).min(max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn appends(recent: u64, usual: u64) -> Foreground {
        Foreground { recent: Some(ms(recent)), usual: Some(ms(usual)), ..Foreground::default() }
    }

    #[test]
    fn scheduled_work_slows_and_then_stops_as_store_degrades() {
        for (name, foreground, expected_rest_ms, expected_reason) in [
            ("work runs at the normal pace on an idle store", Foreground::default(), 1000, None),
            ("work runs at the normal pace at normal write latency", appends(10, 10), 1000, None),
            ("latency jitter on a fast store does not slow work", appends(40, 1), 1000, None),
            ("doubled write latency doubles the pause between runs", appends(200, 100), 2000, None),
            (
                "quadrupled write latency slows and defers work",
                appends(400, 100),
                4000,
                Some("store write latency is 400 ms (normally 100 ms)"),
            ),
            (
                "a busy process slows work without deferring it",
                Foreground { pressure: Pressure::Busy, ..appends(10, 10) },
                4000,
                None,
            ),
            (
                "an overloaded process slows and defers work",
                Foreground { pressure: Pressure::Overloaded, ..appends(10, 10) },
                4000,
                Some("the process is overloaded"),
            ),
            (
                "failing store writes defer work",
                Foreground { failing: true, ..Foreground::default() },
                1000,
                Some("writes to the store are failing"),
            ),
        ] {
            assert_eq!(rest(&foreground, ms(100), ms(60_000)), ms(expected_rest_ms), "{name}");
            assert_eq!(delay_reason(&foreground, ms(0)).as_deref(), expected_reason, "{name}");
            assert_eq!(delay_reason(&foreground, DELAY_MAX), None, "{name}");
        }
        assert_eq!(rest(&appends(10, 10), ms(100_000), ms(60_000)), ms(60_000));
    }
}
