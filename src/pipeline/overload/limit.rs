//! How much may wait for the next append: more while the store keeps up, less when inputs queue.
//!
//! The sign of overload is the time that inputs wait before their append starts, and of that the minimum in a window.
//! One slow append (a conditional write with a conflict takes several times as long, a hedged one longer still) makes
//! some inputs wait, and means nothing; only if even the luckiest had to wait, there is a standing queue. Then the
//! limit shrinks by a factor, at most once a window, and grows again in equal steps. It never falls below two full
//! batches, the one being written and the next: what is limited is the wait, never the throughput.

use std::time::Duration;

/// Maximum age of a standing queue. Senders wait for some seconds.
const STANDING_MAX: Duration = Duration::from_millis(500);

/// A window is at least this long…
const WINDOW: Duration = Duration::from_millis(500);
/// …and has at least so many appends…
const WINDOW_APPENDS: u32 = 4;
/// …unless it is as long as this.
const WINDOW_MAX: Duration = Duration::from_secs(5);

/// Factor for the share after a window with a standing queue.
const SHRINK: f64 = 0.7;
/// What a window without one adds to the share, if the limit was used.
const GROW: f64 = 1.0 / 16.0;

/// An amount that may wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bound {
    pub bytes: usize,
    pub inputs: usize,
}

/// A limit between two batches and what the configuration allows.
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
    /// Starts at `most`; never falls below `least`, unless `most` is lower.
    pub fn new(least: Bound, most: Bound, now: Duration) -> Self {
        let least = Bound { bytes: least.bytes.min(most.bytes), inputs: least.inputs.min(most.inputs) };
        Self { min: least, max: most, share: 1.0, window: Window::at(now), standing: false }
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

    /// An append succeeded. The oldest of its inputs had waited for `waited` when the append started; `used` means that
    /// at least half of the limit was used then.
    pub fn appended(&mut self, now: Duration, waited: Duration, used: bool) {
        self.window.appends += 1;
        self.window.wait_min = self.window.wait_min.min(waited);
        self.window.used |= used;
        self.close_window_if_due(now);
    }

    /// An append failed. Its inputs continue to wait, so this counts as a standing queue.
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

    /// The share of the bytes after so many appends of 100 ms each, whose oldest inputs waited as `waits` says in turn.
    fn share_after(appends: u64, waits: &[u64]) -> f64 {
        let mut limit = Limit::new(MIN, MAX, Duration::ZERO);
        for n in 0..appends {
            let waited = Duration::from_millis(waits[usize::try_from(n).unwrap_or(0) % waits.len()]);
            limit.appended(Duration::from_millis(100 * (n + 1)), waited, true);
        }
        limit.share
    }

    #[test]
    fn a_standing_line_shrinks_it_and_slow_appends_do_not() {
        for (name, waits, low) in [
            ("all are quick", &[5][..], false),
            ("some are slow, as conditional writes are", &[5, 5, 5, 1200], false),
            ("most are slow, but a line does not stand", &[1200, 1200, 1200, 1200, 90], false),
            ("everybody stands in line", &[700, 900, 1200], true),
        ] {
            let share = share_after(200, waits);
            assert_eq!(share < 0.1, low, "{name}: {share}");
            assert_eq!(share > 0.9, !low, "{name}: {share}");
        }
    }

    #[test]
    fn it_never_falls_below_two_batches_and_comes_back_by_itself() {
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
            assert!(now - before < Duration::from_secs(60), "not back after a minute");
        }
        assert!(!limit.is_standing());
    }

    #[test]
    fn what_is_not_used_does_not_grow() {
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
