//! A sliding window of the latencies of recent operations.

use std::collections::VecDeque;
use std::time::Duration;

/// The `N` most recent latencies.
#[derive(Clone, Debug, Default)]
pub struct LatencyWindow<const N: usize>(VecDeque<Duration>);

impl<const N: usize> LatencyWindow<N> {
    pub fn record(&mut self, latency: Duration) {
        if self.0.len() == N {
            self.0.pop_front();
        }
        self.0.push_back(latency);
    }

    /// Returns the given percentile, where 50 is the median. Returns zero if nothing has been recorded.
    pub fn percentile(&self, percent: usize) -> Duration {
        let mut sorted: Vec<_> = self.0.iter().copied().collect();
        let Some(last) = sorted.len().checked_sub(1) else { return Duration::ZERO };
        *sorted.select_nth_unstable((last * percent).div_ceil(100)).1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_cover_only_recent_latencies() {
        let check = |samples: &[u64], p50: u64, p99: u64| {
            let mut latencies = LatencyWindow::<128>::default();
            samples.iter().for_each(|ms| latencies.record(Duration::from_millis(*ms)));
            let found = [50, 99].map(|percent| latencies.percentile(percent));
            assert_eq!(found, [p50, p99].map(Duration::from_millis), "{samples:?}");
        };
        check(&[], 0, 0);
        check(&[7], 7, 7);
        check(&[3, 9, 4], 4, 9);
        check(&(1..=100).collect::<Vec<_>>(), 51, 100);
        check(&(1..=128).collect::<Vec<_>>(), 65, 127);
        check(&[&[5000][..], &[2; 128]].concat(), 2, 2);
    }
}
