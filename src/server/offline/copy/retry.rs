//! Retries store operations: every step of a copy may be repeated.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_store::journal;

use super::Migration;

/// Attempts per operation; a store also retries by itself before it reports an error.
const ATTEMPTS_MAX: u32 = 6;
/// Longest pause before the second attempt; doubles with each.
const PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(8);

impl Migration<'_> {
    /// Repeats an operation for some seconds while the store is unavailable.
    pub(super) async fn retry<T, F>(&self, attempt: impl Fn() -> F + Send) -> Result<T, journal::Error>
    where
        F: Future<Output = Result<T, journal::Error>> + Send,
    {
        let mut backoff = Backoff::new(PAUSE, PAUSE_MAX);
        for _ in 1..ATTEMPTS_MAX {
            match attempt().await {
                Err(journal::Error::Unavailable { .. }) => {
                    self.clock.sleep(backoff.next_pause(&*self.ids)).await;
                }
                result => return result,
            }
        }
        attempt().await
    }
}
