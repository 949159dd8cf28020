//! Tracks current append latency (the median of recent appends) and typical latency (a slow moving average of that
//! median).
//!
//! The median is used because the latency of conditional writes is bimodal, with and without a conflict, and a mean
//! would fall between the two peaks.

use std::time::Duration;

use pd_base::latency_window::LatencyWindow;

/// Number of recent appends that the median is taken over.
const RECENT: usize = 15;

/// The time constant of the moving average that gives the typical latency.
const USUAL_OVER: Duration = Duration::from_secs(600);

/// After this long without an append, the current latency is considered unknown.
const STALE: Duration = Duration::from_secs(30);

/// The latency of one store's appends.
#[derive(Clone, Debug, Default)]
pub struct Latency {
    recent: LatencyWindow<RECENT>,
    usual: Option<Duration>,
    last: Duration,
    failing_since: Option<Duration>,
}

impl Latency {
    /// Records a successful append and its duration.
    pub fn appended(&mut self, now: Duration, took: Duration) {
        let passed = now.saturating_sub(self.last).min(STALE);
        self.recent.record(took);
        let median = self.recent.percentile(50);
        self.usual = Some(match self.usual {
            None => median,
            // When the store gets faster, the typical latency drops almost immediately.
            Some(usual) if median < usual => median + (usual - median) / 2,
            Some(usual) => usual + (median - usual).mul_f64(passed.as_secs_f64() / USUAL_OVER.as_secs_f64()),
        });
        self.last = now;
        self.failing_since = None;
    }

    pub fn failed(&mut self, now: Duration) {
        self.failing_since.get_or_insert(now);
    }

    /// Returns when the current run of failed appends began, or `None` if appends are not known to be failing.
    pub fn failing_since(&self) -> Option<Duration> {
        self.failing_since
    }

    /// Returns the median latency of recent appends, or `None` if there have been none recently.
    pub fn recent(&self, now: Duration) -> Option<Duration> {
        let fresh = now.saturating_sub(self.last) < STALE;
        (fresh && self.usual.is_some()).then(|| self.recent.percentile(50))
    }

    /// Returns the typical append latency, or `None` before the first append.
    pub fn usual(&self) -> Option<Duration> {
        self.usual
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn after(latencies_ms: impl IntoIterator<Item = u64>) -> (Latency, Duration) {
        let mut latency = Latency::default();
        let mut now = Duration::ZERO;
        for took in latencies_ms {
            now += ms(100);
            latency.appended(now, ms(took));
        }
        (latency, now)
    }

    #[test]
    fn median_ignores_outliers_but_follows_sustained_slowdown() {
        let bimodal = (0..1000).map(|n| if n % 3 == 0 { 400 } else { 10 });
        let (latency, now) = after(bimodal);
        assert_eq!((latency.recent(now), latency.usual()), (Some(ms(10)), Some(ms(10))));
        let (latency, now) = after((0..1000).map(|n| if n < 900 { 10 } else { 400 }));
        assert_eq!(latency.recent(now), Some(ms(400)));
        assert!(latency.usual() < Some(ms(40)), "{:?}", latency.usual());
    }

    #[test]
    fn baseline_adapts_to_sustained_latency_change() {
        let (latency, _) = after((0..40_000).map(|n| if n < 100 { 10 } else { 100 }));
        assert!(latency.usual() > Some(ms(90)), "{:?}", latency.usual());
        let (latency, _) = after((0..200).map(|n| if n < 100 { 100 } else { 10 }));
        assert!(latency.usual() < Some(ms(11)), "{:?}", latency.usual());
    }

    #[test]
    fn recent_latency_is_unknown_for_an_idle_store() {
        let (latency, now) = after([10; 20]);
        assert_eq!(latency.recent(now + STALE), None);
        assert_eq!(Latency::default().recent(now), None);
    }
}
