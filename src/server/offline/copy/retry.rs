//! Retries store operations. This is safe because every step of a copy is idempotent.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_store::journal;

use super::Migration;

/// Maximum number of attempts per operation, on top of the store's own internal retries.
const ATTEMPTS_MAX: u32 = 6;
/// Maximum delay before the second attempt. The delay doubles with each further attempt.
const PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(8);

impl Migration<'_> {
    /// Runs an operation, retrying for several seconds while the store is unavailable.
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
