//! Measures how fast queued inputs become durable, and uses that to decide when a rejected client should retry.

use std::time::Duration;

/// The time constant of the moving average of the throughput.
const SMOOTHING_PERIOD: Duration = Duration::from_secs(5);

/// Maximum retry delay that a client is given, in seconds.
pub const RETRY_AFTER_MAX: u64 = 60;

/// The number of inputs per second that become durable while the queue is not empty.
#[derive(Clone, Debug, Default)]
pub struct Throughput {
    per_second: f64,
    last_end: Duration,
    failing_since: Option<Duration>,
}

impl Throughput {
    /// Records a successful append of `inputs` inputs, the oldest of which arrived at `first`.
    pub fn appended(&mut self, now: Duration, first: Duration, inputs: usize) {
        // Exclude idle time, so that it does not count as slowness.
        let busy = now.saturating_sub(self.last_end.max(first)).max(Duration::from_micros(100));
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let rate = inputs as f64 / busy.as_secs_f64();
        let weight = (busy.as_secs_f64() / SMOOTHING_PERIOD.as_secs_f64()).clamp(0.02, 1.0);
        self.per_second =
            if self.per_second == 0.0 { rate } else { self.per_second + (rate - self.per_second) * weight };
        self.last_end = now;
        self.failing_since = None;
    }

    pub fn failed(&mut self, now: Duration) {
        self.failing_since.get_or_insert(now);
    }

    /// Returns when the current run of failed appends began, or `None` if appends are succeeding.
    pub fn failing_since(&self) -> Option<Duration> {
        self.failing_since
    }

    /// Returns the recent rate in inputs per second, or 0 before the first append.
    pub fn per_second(&self) -> f64 {
        self.per_second
    }

    /// Returns the number of seconds after which a rejected client should retry, between 1 and [`RETRY_AFTER_MAX`].
    ///
    /// The base delay is the largest of three values: the time needed to drain the queue, the duration of the
    /// current outage, and `min_seconds`. Random jitter of up to the base delay is added, so that clients do not
    /// all retry together.
    pub fn retry_after(&self, now: Duration, waiting: usize, min_seconds: f64, random: u64) -> u64 {
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let queue = if self.per_second > 0.0 { waiting as f64 / self.per_second } else { 1.0 };
        let outage = self.failing_since.map_or(0.0, |since| now.saturating_sub(since).as_secs_f64());
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "within 1 and 60")]
        let base = queue.max(outage).max(min_seconds).ceil().clamp(1.0, RETRY_AFTER_MAX as f64) as u64;
        (base + random % (base + 1)).min(RETRY_AFTER_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secs(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    /// Returns the retry delay for a queue of `waiting` inputs, at a throughput of 1000 inputs per second.
    fn retry_after(waiting: usize, random: u64) -> u64 {
        let mut throughput = Throughput::default();
        for second in 1..=20 {
            throughput.appended(secs(second), secs(second - 1), 1000);
        }
        throughput.retry_after(secs(20), waiting, 0.0, random)
    }

    #[test]
    fn retry_delay_depends_on_queue_length_and_throughput() {
        for (waiting, random, expected) in [
            (0, 0, 1),
            (0, 1, 2),
            (500, 0, 1),
            (3000, 0, 3),
            (3000, 2, 5),
            (3000, 3, 6),
            (3000, 4, 3),
            (50_000, 0, 50),
            (50_000, 50, 60),
            (10_000_000, 0, 60),
        ] {
            assert_eq!(retry_after(waiting, random), expected, "{waiting} {random}");
        }
        assert_eq!(Throughput::default().retry_after(secs(5), 10, 0.0, 0), 1);
        assert_eq!(
            Throughput::default().retry_after(secs(5), 10, 4.2, 0),
            5,
            "the caller's minimum delay should apply when it is the longest"
        );
    }

    #[test]
    fn retry_delay_grows_with_outage_duration() {
        let mut throughput = Throughput::default();
        throughput.appended(secs(1), secs(0), 10);
        throughput.failed(secs(10));
        throughput.failed(secs(12));
        for (at, expected) in [(10, 1), (14, 4), (40, 30), (600, 60)] {
            assert_eq!(throughput.retry_after(secs(at), 0, 0.0, 0), expected, "{at}");
        }
        throughput.appended(secs(700), secs(699), 10);
        assert_eq!(throughput.retry_after(secs(701), 0, 0.0, 0), 1);
    }

    #[test]
    fn idle_time_does_not_lower_throughput() {
        let mut throughput = Throughput::default();
        throughput.appended(secs(10), Duration::from_millis(9_990), 10);
        throughput.appended(secs(500), Duration::from_millis(499_990), 10);
        assert!(throughput.per_second() > 900.0, "{}", throughput.per_second());
    }
}
