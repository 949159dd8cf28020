//! The only source of randomness in `pd` (IDs, keys, jitter), so that a simulation can repeat a run from its seed.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::time::Timestamp;

/// A source of randomness.
pub trait Ids: Debug + Send + Sync + 'static {
    /// Fills `bytes` with random data that is suitable for keys.
    fn fill(&self, bytes: &mut [u8]);

    fn random(&self) -> u64 {
        let mut bytes = [0; 8];
        self.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }

    /// Generates a UUID v7, which sorts roughly by time.
    fn uuid(&self, now: Timestamp) -> Uuid {
        let mut random = [0; 10];
        self.fill(&mut random);
        uuid::Builder::from_unix_timestamp_millis(u64::try_from(now.as_millis()).unwrap_or(0), &random)
            .into_uuid()
    }

    /// Returns random bytes for a new key, such as an integration key.
    fn key(&self) -> [u8; 16] {
        let mut random = [0; 16];
        self.fill(&mut random);
        random
    }

    /// Returns a uniformly random duration in `0..=limit` (full jitter).
    fn jitter(&self, limit: Duration) -> Duration {
        let limit = u64::try_from(limit.as_micros()).unwrap_or(u64::MAX - 1);
        Duration::from_micros(self.random() % (limit + 1))
    }
}

pub type SharedIds = Arc<dyn Ids>;

/// Randomness from the operating system.
#[derive(Debug, Default)]
pub struct SystemIds;

impl Ids for SystemIds {
    #[expect(clippy::disallowed_methods, reason = "this is the seam")]
    fn fill(&self, bytes: &mut [u8]) {
        // Ask the kernel directly. The TLS library's generator spends 30 ms collecting jitter entropy before it
        // returns anything, and most commands finish in less time than that.
        getrandom::fill(bytes).expect("the operating system gives random numbers");
    }
}
