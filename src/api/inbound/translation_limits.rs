//! Runs long translations beside the threads that take events, so that one sender delays no other.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use pd_base::clock::within;
use pd_base::mutex::Mutex;
use pd_domain::id::IntegrationId;
use pd_pipeline::ingest::{IngestError, RejectReason};
use tokio::sync::Semaphore;

use super::Inbound;

/// Translations at the same time; of one integration only one.
const CONCURRENCY_MAX: usize = 4;
/// After this wait for a turn, the sender is told to come again.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct Permits {
    all: Arc<Semaphore>,
    /// Of the integrations that compute or wait.
    per_integration: Mutex<BTreeMap<IntegrationId, Weak<Semaphore>>>,
}

impl Default for Permits {
    fn default() -> Self {
        Self { all: Arc::new(Semaphore::new(CONCURRENCY_MAX)), per_integration: Mutex::default() }
    }
}

impl Permits {
    fn of(&self, integration: IntegrationId) -> Arc<Semaphore> {
        let mut each = self.per_integration.lock();
        each.retain(|_, turn| turn.strong_count() > 0);
        let turn =
            each.get(&integration).and_then(Weak::upgrade).unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        each.insert(integration, Arc::downgrade(&turn));
        turn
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
        let (own, all) = (self.permits.of(integration), Arc::clone(&self.permits.all));
        let turn = async { (own.acquire_owned().await, all.acquire_owned().await) };
        let turn = within(&*self.deps.clock, PERMIT_TIMEOUT, turn).await.ok_or(IngestError::Overloaded)?;
        // The turn lasts as long as the work, also if the sender hangs up.
        let done = tokio::task::spawn_blocking(move || (work(), turn).0).await;
        done.map_err(|error| RejectReason::unavailable(error.to_string()))
    }
}
