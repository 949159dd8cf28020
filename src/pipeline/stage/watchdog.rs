//! Detects when deciding a batch takes too long. A process that is stuck on a batch is unresponsive and should
//! exit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Time limit for deciding one batch. Most batches take a few milliseconds.
pub const DECIDE_MAX: Duration = Duration::from_secs(10);

/// Tracks when the rules started running on the current batch. A stage's loop shares it with the monitoring thread.
#[derive(Clone, Debug, Default)]
pub struct Watchdog {
    /// The start time in monotonic milliseconds plus one, or 0 if the rules are not running.
    since: Arc<AtomicU64>,
}

impl Watchdog {
    pub(super) fn begin(&self, now: Duration) {
        self.since.store(millis(now) + 1, Ordering::Relaxed);
    }

    pub(super) fn end(&self) {
        self.since.store(0, Ordering::Relaxed);
    }

    /// Returns how long the rules have been running on the current batch.
    pub fn running(&self, now: Duration) -> Duration {
        match self.since.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            since => Duration::from_millis((millis(now) + 1).saturating_sub(since)),
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchdog_measures_elapsed_time_only_between_begin_and_end() {
        let watchdog = Watchdog::default();
        let at = Duration::from_secs;
        assert_eq!(watchdog.running(at(5)), Duration::ZERO);
        watchdog.begin(at(5));
        assert_eq!(watchdog.running(at(17)), at(12));
        watchdog.end();
        assert_eq!(watchdog.running(at(20)), Duration::ZERO);
    }
}
