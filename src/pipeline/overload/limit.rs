//! An adaptive limit on the append queue. It grows while the store keeps up, and shrinks when inputs are delayed.
//!
//! The overload signal is queueing delay: the time that inputs wait before their append starts. A single slow
//! append delays some inputs, but does not indicate overload. For example, a conditional write takes several times
//! as long if it conflicts, and a hedged write takes longer still. The queue therefore counts as a standing queue
//! only if even the shortest delay in a window was long.
//!
//! With a standing queue, the limit shrinks multiplicatively, at most once per window. It later grows back
//! additively. It never falls below two full batches (the one being written and the next), so it bounds the delay
//! without reducing throughput.

use std::time::Duration;

/// There is a standing queue if the minimum delay in a window exceeds this value. For comparison, clients time out
/// after a few seconds.
const STANDING_MAX: Duration = Duration::from_millis(500);

/// Minimum duration of a window.
const WINDOW: Duration = Duration::from_millis(500);
/// Minimum number of appends in a window, unless the window has reached `WINDOW_MAX`.
const WINDOW_APPENDS: u32 = 4;
/// After this long, a window ends regardless of its number of appends.
const WINDOW_MAX: Duration = Duration::from_secs(5);

/// The factor by which `Limit::share` is multiplied after a window with a standing queue.
const SHRINK: f64 = 0.7;
/// The amount added to `Limit::share` after a window without a standing queue, provided that the limit was in use.
const GROW: f64 = 1.0 / 16.0;

/// A bound on the queue, in bytes and in number of inputs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bound {
    pub bytes: usize,
    pub inputs: usize,
}

/// A queue limit that adapts to the load, ranging from two batches up to the configured maximum.
#[derive(Clone, Debug)]
pub struct Limit {
    min: Bound,
    max: Bound,
    /// Where the limit is between `min` and `max`, from 0 to 1.
    share: f64,
    window: Window,
    /// Whether there was a standing queue in the last complete window.
    standing: bool,
}

#[derive(Clone, Copy, Debug)]
struct Window {
    began: Duration,
    appends: u32,
    wait_min: Duration,
    used: bool,
}

impl Window {
    fn at(now: Duration) -> Self {
        Self { began: now, appends: 0, wait_min: Duration::MAX, used: false }
    }
}

impl Limit {
    /// Creates a limit that starts at the maximum. It never falls below the minimum, unless the maximum is lower.
    pub fn new(min: Bound, max: Bound, now: Duration) -> Self {
        let min = Bound { bytes: min.bytes.min(max.bytes), inputs: min.inputs.min(max.inputs) };
        Self { min, max, share: 1.0, window: Window::at(now), standing: false }
    }

    pub fn bound(&self) -> Bound {
        let between = |least: usize, most: usize| {
            #[expect(clippy::cast_precision_loss, reason = "bytes in memory are far fewer than 2^52")]
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "between 0 and `most`"
            )]
            let more = ((most - least) as f64 * self.share) as usize;
            least + more
        };
        Bound {
            bytes: between(self.min.bytes, self.max.bytes),
            inputs: between(self.min.inputs, self.max.inputs),
        }
    }

    /// Whether there was a standing queue in the last window.
    pub(crate) fn is_standing(&self) -> bool {
        self.standing
    }

    /// Records a successful append. `waited` is how long its oldest input had been queued when the append started,
    /// and `used` is whether at least half of the limit was in use at that time.
    pub fn appended(&mut self, now: Duration, waited: Duration, used: bool) {
        self.window.appends += 1;
        self.window.wait_min = self.window.wait_min.min(waited);
        self.window.used |= used;
        self.close_window_if_due(now);
    }

    /// Records a failed append. Its inputs are still waiting, so a window with only failures counts as a standing
    /// queue.
    pub fn failed(&mut self, now: Duration) {
        self.window.appends += 1;
        self.close_window_if_due(now);
    }

    fn close_window_if_due(&mut self, now: Duration) {
        let Window { began, appends, wait_min: least_wait, used } = self.window;
        let age = now.saturating_sub(began);
        if age < WINDOW || (appends < WINDOW_APPENDS && age < WINDOW_MAX) {
            return;
        }
        self.standing = least_wait > STANDING_MAX;
        if self.standing {
            self.share *= SHRINK;
        } else if used {
            self.share = (self.share + GROW).min(1.0);
        }
        self.window = Window::at(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIN: Bound = Bound { bytes: 1 << 20, inputs: 4096 };
    const MAX: Bound = Bound { bytes: 64 << 20, inputs: 16384 };

    /// Returns the limit's share after `appends` appends of 100 ms each, whose queueing delays cycle through
    /// `waits`.
    fn share_after(appends: u64, waits: &[u64]) -> f64 {
        let mut limit = Limit::new(MIN, MAX, Duration::ZERO);
        for n in 0..appends {
            let waited = Duration::from_millis(waits[usize::try_from(n).unwrap_or(0) % waits.len()]);
            limit.appended(Duration::from_millis(100 * (n + 1)), waited, true);
        }
        limit.share
    }

    #[test]
    fn limit_shrinks_on_queue_delay_not_append_latency() {
        for (name, waits, low) in [
            ("the limit stays high when all queue delays are short", &[5][..], false),
            ("the limit stays high when occasional queue delays are long", &[5, 5, 5, 1200], false),
            (
                "the limit stays high when most delays are long but the queue drains",
                &[1200, 1200, 1200, 1200, 90],
                false,
            ),
            ("the limit shrinks when all queue delays are long", &[700, 900, 1200], true),
        ] {
            let share = share_after(200, waits);
            assert_eq!(share < 0.1, low, "{name}: {share}");
            assert_eq!(share > 0.9, !low, "{name}: {share}");
        }
    }

    #[test]
    fn limit_recovers_from_its_minimum_within_a_minute() {
        let mut limit = Limit::new(MIN, MAX, Duration::ZERO);
        let mut now = Duration::ZERO;
        for _ in 0..1000 {
            now += Duration::from_millis(600);
            limit.failed(now);
        }
        assert_eq!(limit.bound(), MIN);
        assert!(limit.is_standing());
        let before = now;
        while limit.bound() != MAX {
            now += Duration::from_millis(50);
            limit.appended(now, Duration::from_millis(10), true);
            assert!(now - before < Duration::from_secs(60), "the limit should recover within a minute");
        }
        assert!(!limit.is_standing());
    }

    #[test]
    fn unused_limit_does_not_grow() {
        let mut limit = Limit::new(MIN, MAX, Duration::ZERO);
        let at = Duration::from_secs;
        limit.failed(at(6));
        let small = limit.bound();
        assert!(small.bytes < MAX.bytes);
        for n in 0..100 {
            limit.appended(at(12 + 6 * n), Duration::ZERO, false);
        }
        assert_eq!(limit.bound(), small);
    }
}
