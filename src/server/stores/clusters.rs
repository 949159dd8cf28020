//! Opens stores that are keyspaces of a cluster: each once, as soon as it answers, and without delaying the others.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::config::{CassandraUrl, StoreUrl, Stores as Urls};
use pd_base::ids::SharedIds;
use pd_store::archive::Archive;
use pd_store::cassandra::archive::{ArchiveError, CassandraArchive};
use pd_store::cassandra::journal::{CassandraJournalStore, Namespace};
use pd_store::cassandra::{Access, OpenError, Store};
use pd_store::journal::{self, JournalStore};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::append_timings::AppendTimings;
use super::lazy_store::{LazyArchive, OpenFailure, OpenState, open_with_retries};

/// How long a start waits for its stores; it continues without those that do not answer.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// A keyspace, and what it is used for.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) url: CassandraUrl,
    /// `doors`, `incidents`, `notify`, `archive`.
    pub(crate) uses: Vec<&'static str>,
    pub(crate) store: watch::Receiver<OpenState<Arc<Store>>>,
}

pub(crate) struct Clusters {
    pub(crate) doors: Arc<dyn JournalStore>,
    pub(crate) incidents: Arc<dyn JournalStore>,
    pub(crate) notify: Arc<dyn JournalStore>,
    pub(crate) archive: Arc<dyn Archive>,
    pub(crate) all: Vec<Cluster>,
}

#[derive(Clone)]
struct Opener {
    clock: SharedClock,
    ids: SharedIds,
    shutdown: CancellationToken,
    cassandra: pd_base::config::Cassandra,
    /// Whether retries and hedges have a budget.
    controls: bool,
}

impl Clusters {
    /// Starts to open them, and waits a little for the first attempt at each. A store that does not answer is tried
    /// again until the shutdown; until it is open, its operations fail as unavailable.
    ///
    /// # Errors
    /// Why one of them can never be used.
    pub(crate) async fn open(
        urls: &Urls,
        (clock, ids): (SharedClock, SharedIds),
        appends: &AppendTimings,
        shutdown: CancellationToken,
        controls: bool,
    ) -> Result<Self, String> {
        let cassandra = urls.cassandra.clone();
        let opener = Opener { clock: Arc::clone(&clock), ids, shutdown, cassandra, controls };
        let mut all: Vec<Cluster> = Vec::new();
        for (usage, url) in urls.all() {
            let StoreUrl::Cassandra(url) = url else { continue };
            match all.iter_mut().find(|cluster| cluster.url == *url) {
                Some(cluster) => cluster.uses.push(usage),
                None => {
                    let store = opener.store(url.clone());
                    all.push(Cluster { url: url.clone(), uses: vec![usage], store });
                }
            }
        }
        let of = |usage| {
            let used = all.iter().find(|cluster| cluster.uses.contains(&usage));
            used.expect("every store is a cluster when one is").store.clone()
        };
        let archive = opener.archive(of("archive"));
        let opening: Vec<_> = all.iter().map(|cluster| opener.journal(cluster.store.clone())).collect();
        for (cluster, journal) in all.iter().zip(&opening) {
            let first_words = async {
                if first_attempt(cluster.store.clone()).await? {
                    first_attempt(journal.clone()).await?;
                }
                Ok::<(), String>(())
            };
            within(&*clock, OPEN_TIMEOUT, first_words).await.unwrap_or(Ok(()))?;
        }
        let journal = |usage| {
            let mut held = all.iter().zip(&opening);
            let (_, journal) = held.find(|(cluster, _)| cluster.uses.contains(&usage)).expect("as above");
            appends.timed(usage, journal.clone())
        };
        Ok(Self {
            doors: journal("doors"),
            incidents: journal("incidents"),
            notify: journal("notify"),
            archive: Arc::new(LazyArchive(archive)),
            all: all.clone(),
        })
    }
}

impl Opener {
    fn store(&self, url: CassandraUrl) -> watch::Receiver<OpenState<Arc<Store>>> {
        let access = Arc::new(Access { url: url.clone(), cassandra: self.cassandra.clone() });
        let of = self.clone();
        self.begin(url.to_string(), move || {
            let (access, of) = (Arc::clone(&access), of.clone());
            async move {
                let store = Store::open(&access, of.clock, of.ids).await.map_err(failed)?;
                if !of.controls {
                    store.lift_budget();
                }
                Ok(store)
            }
        })
    }

    fn journal(
        &self,
        store: watch::Receiver<OpenState<Arc<Store>>>,
    ) -> watch::Receiver<OpenState<Arc<dyn JournalStore>>> {
        self.begin("journals".to_owned(), move || {
            let store = store.clone();
            async move {
                let store = wait_until_open(store).await?;
                let name = store.name().to_owned();
                let journal =
                    CassandraJournalStore::open(store, Namespace::JOURNALS).await.map_err(failed)?;
                match journal::find_unusable(&journal).await {
                    Ok(None) => Ok(Arc::new(journal) as Arc<dyn JournalStore>),
                    Ok(Some(refused)) => {
                        Err(OpenFailure { retry: false, reason: format!("{name}: {refused}") })
                    }
                    Err(error) => Err(of_read(&error)),
                }
            }
        })
    }

    fn archive(
        &self,
        store: watch::Receiver<OpenState<Arc<Store>>>,
    ) -> watch::Receiver<OpenState<Arc<dyn Archive>>> {
        self.begin("archive".to_owned(), move || {
            let store = store.clone();
            async move {
                let archive = CassandraArchive::open(wait_until_open(store).await?, Namespace::ARCHIVE)
                    .await
                    .map_err(of_archive)?;
                Ok(Arc::new(archive) as Arc<dyn Archive>)
            }
        })
    }

    fn begin<T, F>(
        &self,
        name: String,
        attempt: impl Fn() -> F + Send + 'static,
    ) -> watch::Receiver<OpenState<T>>
    where
        T: Send + Sync + 'static,
        F: Future<Output = Result<T, OpenFailure>> + Send + 'static,
    {
        let (publish, opening) = watch::channel(OpenState::Pending);
        let by = (Arc::clone(&self.clock), Arc::clone(&self.ids));
        tokio::spawn(open_with_retries(name, publish, by, self.shutdown.clone(), attempt));
        opening
    }
}

/// Waits for the first attempt; returns whether the store is open.
///
/// # Errors
/// Why it never will be.
async fn first_attempt<T>(mut of: watch::Receiver<OpenState<T>>) -> Result<bool, String> {
    match of.wait_for(|opening| !matches!(opening, OpenState::Pending)).await.as_deref() {
        Ok(OpenState::Unusable(reason)) => Err(reason.to_string()),
        Ok(OpenState::Open(_)) => Ok(true),
        Ok(OpenState::Pending | OpenState::Retrying(_)) | Err(_) => Ok(false),
    }
}

/// The store, once it is open.
async fn wait_until_open(
    mut store: watch::Receiver<OpenState<Arc<Store>>>,
) -> Result<Arc<Store>, OpenFailure> {
    let away = |again, reason: &str| OpenFailure { retry: again, reason: reason.to_owned() };
    let ended =
        |opening: &OpenState<Arc<Store>>| matches!(opening, OpenState::Open(_) | OpenState::Unusable(_));
    match store.wait_for(ended).await.as_deref() {
        Ok(OpenState::Open(store)) => Ok(Arc::clone(store)),
        Ok(OpenState::Unusable(reason)) => Err(away(false, reason)),
        Ok(OpenState::Pending | OpenState::Retrying(_)) | Err(_) => Err(away(true, "the process ends")),
    }
}

fn of_archive(error: ArchiveError) -> OpenFailure {
    match error {
        ArchiveError::Open(error) => failed(error),
        ArchiveError::Index(error) => of_read(&error),
    }
}

fn of_read(error: &journal::Error) -> OpenFailure {
    OpenFailure { retry: matches!(error, journal::Error::Unavailable { .. }), reason: error.to_string() }
}

/// A store that does not answer may do so later. One that answers, but cannot be used, needs an operator.
fn failed(error: OpenError) -> OpenFailure {
    let again = match &error {
        OpenError::Unreachable { .. } => true,
        OpenError::Failed { failure, .. } => failure.retryable,
        OpenError::File { .. }
        | OpenError::NoDatacenter { .. }
        | OpenError::NoSchema { .. }
        | OpenError::Volatile { .. }
        | OpenError::OtherSchema { .. }
        | OpenError::Node { .. } => false,
    };
    OpenFailure { retry: again, reason: error.to_string() }
}

/// Publishes why no events are accepted, until the shutdown.
pub(crate) async fn watch_doors(
    clusters: Vec<Cluster>,
    publish: watch::Sender<Option<String>>,
    shutdown: CancellationToken,
) {
    let Some(doors) = clusters.into_iter().find(|cluster| cluster.uses.contains(&"doors")) else { return };
    let mut store = doors.store;
    let follow = async {
        loop {
            let why_not = store.borrow_and_update().problem();
            publish.send_replace(why_not);
            if store.changed().await.is_err() {
                return;
            }
        }
    };
    shutdown.run_until_cancelled(follow).await;
}
