//! Runs slow translations off the threads that accept events, so that one alert source cannot delay another.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use pd_base::clock::within;
use pd_base::mutex::Mutex;
use pd_domain::id::IntegrationId;
use pd_pipeline::ingest::{IngestError, RejectReason};
use tokio::sync::Semaphore;

use super::Inbound;

/// Maximum number of concurrent translations. Each integration can run only one at a time.
const CONCURRENCY_MAX: usize = 4;
/// How long to wait for a permit before telling the source to retry.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct Permits {
    all: Arc<Semaphore>,
    /// A semaphore for each integration that is running or waiting to run a translation.
    per_integration: Mutex<BTreeMap<IntegrationId, Weak<Semaphore>>>,
}

impl Default for Permits {
    fn default() -> Self {
        Self { all: Arc::new(Semaphore::new(CONCURRENCY_MAX)), per_integration: Mutex::default() }
    }
}

impl Permits {
    fn of(&self, integration: IntegrationId) -> Arc<Semaphore> {
        let mut semaphores = self.per_integration.lock();
        semaphores.retain(|_, weak| weak.strong_count() > 0);
        let semaphore = semaphores
            .get(&integration)
            .and_then(Weak::upgrade)
            .unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        semaphores.insert(integration, Arc::downgrade(&semaphore));
        semaphore
    }
}

impl Inbound {
    pub(super) async fn compute<T: Send + 'static>(
        &self,
        integration: IntegrationId,
        is_long: bool,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, RejectReason> {
        if !is_long {
            return Ok(work());
        }
        let own = self.permits.of(integration);
        let global = Arc::clone(&self.permits.all);
        let permits = async { (own.acquire_owned().await, global.acquire_owned().await) };
        let permits =
            within(&*self.deps.clock, PERMIT_TIMEOUT, permits).await.ok_or(IngestError::Overloaded)?;
        // Hold the permits until the work finishes, even if the source disconnects.
        let result = tokio::task::spawn_blocking(move || (work(), permits).0).await;
        result.map_err(|error| RejectReason::unavailable(error.to_string()))
    }
}
