//! Opens stores in the background. Until an archive is open, its operations fail as unavailable.
//! `append_timings.rs` does the same for journals.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, ServiceId};
use pd_domain::incident::{ClosedIncident, StoredEvent};
use pd_store::archive::{Archive, Filter, Row, Sort};
use pd_store::journal::{Error, FailureKind};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Maximum delay before the first retry. The delay doubles with each further retry, up to `RETRY_DELAY_MAX`.
const RETRY_DELAY_INITIAL: Duration = Duration::from_millis(500);
/// This is short because a server that started during an outage may sleep this long after the database is back.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(3);

/// Timeout for one attempt. It is needed because a cluster's nodes may accept connections and never respond.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Debug)]
pub(crate) enum OpenState<T> {
    /// No attempt has finished yet.
    Pending,
    /// The last attempt failed for this reason and will be retried.
    Retrying(Arc<str>),
    /// The store is permanently unusable for this reason.
    Unusable(Arc<str>),
    Open(T),
}

impl<T: Clone> OpenState<T> {
    /// Returns the store, or an "unavailable" error if it is not open.
    pub(crate) fn store(&self) -> Result<T, Error> {
        match self {
            Self::Open(store) => Ok(store.clone()),
            Self::Pending => Err(unavailable("the store is still being opened")),
            Self::Retrying(reason) | Self::Unusable(reason) => Err(unavailable(reason)),
        }
    }
}

fn unavailable(reason: &str) -> Error {
    Error::Unavailable { reason: reason.to_owned(), kind: FailureKind::NotDone }
}

pub(crate) struct LazyArchive(pub(crate) watch::Receiver<OpenState<Arc<dyn Archive>>>);

impl LazyArchive {
    fn store(&self) -> Result<Arc<dyn Archive>, Error> {
        self.0.borrow().store()
    }
}

/// Why an attempt to open a store failed, and whether a retry may succeed.
pub(crate) struct OpenFailure {
    pub(crate) retry: bool,
    pub(crate) reason: String,
}

/// Tries to open a store until it opens, it proves permanently unusable, or the process shuts down. Publishes the
/// result of each attempt.
pub(crate) async fn open_with_retries<T, F>(
    name: String,
    publish: watch::Sender<OpenState<T>>,
    (clock, ids): (SharedClock, SharedIds),
    shutdown: CancellationToken,
    attempt: impl Fn() -> F + Send,
) where
    F: Future<Output = Result<T, OpenFailure>> + Send,
{
    let mut backoff = Backoff::new(RETRY_DELAY_INITIAL, RETRY_DELAY_MAX);
    loop {
        let attempted = shutdown.run_until_cancelled(within(&*clock, ATTEMPT_TIMEOUT, attempt())).await;
        let Some(attempted) = attempted else { return };
        let failure = match attempted {
            Some(Ok(store)) => {
                tracing::info!(store = name, "store opened");
                publish.send_replace(OpenState::Open(store));
                return;
            }
            Some(Err(failure)) => failure,
            None => OpenFailure { retry: true, reason: format!("{name} did not respond in time") },
        };
        let reason: Arc<str> = Arc::from(failure.reason);
        if !failure.retry {
            tracing::error!(store = name, %reason, "cannot use the store");
            publish.send_replace(OpenState::Unusable(reason));
            return;
        }
        tracing::warn!(store = name, %reason, "cannot open the store yet; retrying");
        publish.send_replace(OpenState::Retrying(reason));
        if shutdown.run_until_cancelled(clock.sleep(backoff.next_pause(&*ids))).await.is_none() {
            return;
        }
    }
}

/// Waits until `dependency` is open, forwarding its failures to `publish` in the meantime so that errors report the
/// real cause. Returns `None` if the dependency is unusable or the process shuts down.
pub(crate) async fn wait_until_open<D: Clone, T>(
    mut dependency: watch::Receiver<OpenState<D>>,
    publish: &watch::Sender<OpenState<T>>,
) -> Option<D> {
    loop {
        let state = dependency.borrow_and_update().clone();
        match state {
            OpenState::Pending => {}
            OpenState::Retrying(reason) => {
                publish.send_replace(OpenState::Retrying(reason));
            }
            OpenState::Unusable(reason) => {
                publish.send_replace(OpenState::Unusable(reason));
                return None;
            }
            OpenState::Open(opened) => {
                publish.send_replace(OpenState::Pending);
                return Some(opened);
            }
        }
        dependency.changed().await.ok()?;
    }
}

impl Archive for LazyArchive {
    fn put(&self, incidents: Vec<Arc<ClosedIncident>>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.store()?.put(incidents).await })
    }

    fn get(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(async move { self.store()?.get(number).await })
    }

    fn get_latest(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(async move { self.store()?.get_latest(number).await })
    }

    fn by_key<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>> {
        Box::pin(async move { self.store()?.by_key(key, max).await })
    }

    fn rows<'a>(
        &'a self,
        filter: &'a Filter,
        sort: Sort,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<Row>, Error>> {
        Box::pin(async move { self.store()?.rows(filter, sort, max).await })
    }

    fn latest<'a>(
        &'a self,
        services: &'a [ServiceId],
    ) -> BoxFuture<'a, Result<BTreeMap<ServiceId, Timestamp>, Error>> {
        Box::pin(async move { self.store()?.latest(services).await })
    }

    fn count<'a>(&'a self, filter: &'a Filter) -> BoxFuture<'a, Result<u64, Error>> {
        Box::pin(async move { self.store()?.count(filter).await })
    }

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.store()?.put_events(events).await })
    }

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>> {
        Box::pin(async move { self.store()?.event(address).await })
    }

    fn expire(&self, before: Timestamp, max: usize) -> BoxFuture<'_, Result<u64, Error>> {
        Box::pin(async move { self.store()?.expire(before, max).await })
    }
}

#[cfg(test)]
mod tests {
    use pd_base::clock::VirtualClock;
    use pd_base::ids::SystemIds;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn store_opens_soon_after_a_long_outage() {
        for minutes in 1..=50 {
            let outage = Duration::from_secs(60 * minutes);
            let clock: SharedClock = Arc::new(VirtualClock::new(Timestamp::from_millis(0)));
            let (publish, state) = watch::channel(OpenState::Pending);
            let attempt = || async {
                let is_back = clock.monotonic() >= outage;
                is_back.then_some(()).ok_or(OpenFailure { retry: true, reason: "down".to_owned() })
            };
            let seams = (Arc::clone(&clock), Arc::new(SystemIds) as SharedIds);
            open_with_retries("test".to_owned(), publish, seams, CancellationToken::new(), attempt).await;

            assert!(matches!(*state.borrow(), OpenState::Open(())));
            assert!(clock.monotonic() < outage + Duration::from_secs(4), "after {minutes} minutes");
        }
    }
}
