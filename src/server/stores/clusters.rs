//! Opens shared stores. Each store is opened once, as soon as it responds, without delaying the others.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use pd_base::clock::{SharedClock, within};
use pd_base::config::{StoreUrl, Stores as Urls};
use pd_base::ids::SharedIds;
use pd_store::archive::Archive;
use pd_store::journal::{self, JournalStore};
use pd_store::postgres::{Halt, Purpose};
use pd_store::shared::{Database, Namespace, OpenError};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::append_timings::AppendTimings;
use super::lazy_store::{LazyArchive, OpenFailure, OpenState, open_with_retries, wait_until_open};

/// How long startup waits for a store to respond before continuing without it.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// A shared store, and what it is used for.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) url: StoreUrl,
    /// The store's roles: one or more of `doors` (the intakes), `incidents`, `notify` and `archive`.
    pub(crate) uses: Vec<&'static str>,
    pub(crate) store: watch::Receiver<OpenState<Database>>,
}

impl Cluster {
    /// Returns the database, or `None` if it is not open yet.
    pub(crate) fn database(&self) -> Option<Database> {
        self.store.borrow().store().ok()
    }

    /// Waits for the database to open. Returns `None` if it will never open.
    pub(crate) async fn opened(&self) -> Option<Database> {
        let mut store = self.store.clone();
        let settled = store.wait_for(|state| matches!(state, OpenState::Open(_) | OpenState::Unusable(_)));
        settled.await.ok()?.store().ok()
    }

    /// Returns any known reason that the store cannot currently be written to. This does not attempt a write.
    pub(crate) fn problem(&self) -> Option<String> {
        match self.store.borrow().store() {
            Ok(database) => database.postgres()?.problem(),
            Err(error) => Some(error.to_string()),
        }
    }
}

pub(crate) struct Clusters {
    pub(crate) intakes: Arc<dyn JournalStore>,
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
    settings: Arc<Urls>,
    /// Whether retries and hedged requests are limited by a budget.
    controls: bool,
}

impl Clusters {
    /// Starts opening the stores, and waits briefly for the first attempt on each. A store that does not respond is
    /// retried until shutdown, and its operations fail as unavailable until it is open.
    ///
    /// # Errors
    /// Returns the reason if one of the stores is permanently unusable.
    pub(crate) async fn open(
        urls: &Urls,
        (clock, ids): (SharedClock, SharedIds),
        appends: &AppendTimings,
        shutdown: CancellationToken,
        controls: bool,
    ) -> Result<Self, String> {
        let settings = Arc::new(urls.clone());
        let opener = Opener { clock: Arc::clone(&clock), ids, shutdown, settings, controls };
        let mut all: Vec<Cluster> = Vec::new();
        for (usage, url) in urls.all() {
            match all.iter_mut().find(|cluster| cluster.url == *url) {
                Some(cluster) => cluster.uses.push(usage),
                None => {
                    let store = opener.store(url.clone());
                    all.push(Cluster { url: url.clone(), uses: vec![usage], store });
                }
            }
        }
        let store_for = |usage| {
            let used = all.iter().find(|cluster| cluster.uses.contains(&usage));
            used.expect("every store is a cluster when one is").store.clone()
        };
        let archive = opener.archive(store_for("archive"));
        let opening: Vec<_> = all.iter().map(|cluster| opener.journal(cluster)).collect();
        for (cluster, journal) in all.iter().zip(&opening) {
            let first_attempts = async {
                if first_attempt(cluster.store.clone()).await? {
                    first_attempt(journal.clone()).await?;
                }
                Ok::<(), String>(())
            };
            within(&*clock, OPEN_TIMEOUT, first_attempts).await.unwrap_or(Ok(()))?;
        }
        let journal = |usage| {
            let mut stores = all.iter().zip(&opening);
            let (_, journal) = stores.find(|(cluster, _)| cluster.uses.contains(&usage)).expect("as above");
            appends.timed(usage, journal.clone())
        };
        Ok(Self {
            intakes: journal("doors"),
            incidents: journal("incidents"),
            notify: journal("notify"),
            archive: Arc::new(LazyArchive(archive)),
            all: all.clone(),
        })
    }
}

impl Opener {
    fn store(&self, url: StoreUrl) -> watch::Receiver<OpenState<Database>> {
        let (publish, opening) = watch::channel(OpenState::Pending);
        let name = url.to_string();
        let opener = self.clone();
        let attempt = move || {
            let url = url.clone();
            let opener = opener.clone();
            async move {
                let database =
                    Database::open(&url, &opener.settings, Purpose::Serving, opener.clock, opener.ids)
                        .await
                        .map_err(open_failure)?;
                if let (Some(store), false) = (database.cassandra(), opener.controls) {
                    store.lift_budget();
                }
                Ok(database)
            }
        };
        let clock_and_ids = (Arc::clone(&self.clock), Arc::clone(&self.ids));
        tokio::spawn(open_with_retries(name, publish, clock_and_ids, self.shutdown.clone(), attempt));
        opening
    }

    fn journal(&self, cluster: &Cluster) -> watch::Receiver<OpenState<Arc<dyn JournalStore>>> {
        let url = cluster.url.clone();
        self.open_in(cluster.store.clone(), "journals", move |database| {
            let url = url.clone();
            async move {
                let journals = database.journals(Namespace::JOURNALS).await.map_err(open_failure)?;
                match journal::find_unusable(&*journals).await {
                    Ok(None) => Ok(journals as Arc<dyn JournalStore>),
                    Ok(Some(rejected)) => {
                        Err(OpenFailure { retry: false, reason: format!("{url}: {rejected}") })
                    }
                    Err(error) => Err(read_failure(&error)),
                }
            }
        })
    }

    fn archive(
        &self,
        store: watch::Receiver<OpenState<Database>>,
    ) -> watch::Receiver<OpenState<Arc<dyn Archive>>> {
        self.open_in(store, "archive", |database| async move {
            let archive = database.archive(Namespace::ARCHIVE).await.map_err(open_failure)?;
            Ok(Arc::new(archive) as Arc<dyn Archive>)
        })
    }

    /// Runs `attempt` in the background to open a database's journals or archive, as soon as the database itself is
    /// open.
    fn open_in<T, F>(
        &self,
        database: watch::Receiver<OpenState<Database>>,
        name: &'static str,
        attempt: impl Fn(Database) -> F + Send + 'static,
    ) -> watch::Receiver<OpenState<T>>
    where
        T: Send + Sync + 'static,
        F: Future<Output = Result<T, OpenFailure>> + Send + 'static,
    {
        let (publish, opening) = watch::channel(OpenState::Pending);
        let clock_and_ids = (Arc::clone(&self.clock), Arc::clone(&self.ids));
        let shutdown = self.shutdown.clone();
        tokio::spawn(async move {
            let Some(database) = wait_until_open(database, &publish).await else { return };
            open_with_retries(name.to_owned(), publish, clock_and_ids, shutdown, move || {
                attempt(database.clone())
            })
            .await;
        });
        opening
    }
}

/// Waits for the first attempt to open a store, and returns whether it succeeded.
///
/// # Errors
/// Returns the reason if the store is permanently unusable.
async fn first_attempt<T>(mut state: watch::Receiver<OpenState<T>>) -> Result<bool, String> {
    match state.wait_for(|opening| !matches!(opening, OpenState::Pending)).await.as_deref() {
        Ok(OpenState::Unusable(reason)) => Err(reason.to_string()),
        Ok(OpenState::Open(_)) => Ok(true),
        Ok(OpenState::Pending | OpenState::Retrying(_)) | Err(_) => Ok(false),
    }
}

fn read_failure(error: &journal::Error) -> OpenFailure {
    match error {
        // Keep only the reason, because `OpenState::store` wraps it in the same error again.
        journal::Error::Unavailable { reason, .. } => OpenFailure { retry: true, reason: reason.clone() },
        other => OpenFailure { retry: false, reason: other.to_string() },
    }
}

fn open_failure(error: OpenError) -> OpenFailure {
    OpenFailure { retry: error.is_retryable(), reason: error.to_string() }
}

/// Keeps `publish` updated with the reason, if any, that the intake store cannot accept events. Runs until
/// shutdown.
pub(crate) async fn watch_intakes(
    clusters: Vec<Cluster>,
    publish: watch::Sender<Option<String>>,
    shutdown: CancellationToken,
) {
    let Some(intakes) = clusters.into_iter().find(|cluster| cluster.uses.contains(&"doors")) else { return };
    let update = || drop(publish.send_replace(intakes.problem()));
    let follow = async {
        let mut opening = intakes.store.clone();
        update();
        while opening.changed().await.is_ok() {
            update();
        }
        if let Some(Database::Postgres(store)) = intakes.database() {
            store.follow_problem(&update).await;
        }
    };
    shutdown.run_until_cancelled(follow).await;
}

/// Waits until one of the stores is recovered or restored while this process is running.
pub(crate) async fn replaced(clusters: &[Cluster]) -> Halt {
    let waits = clusters.iter().map(|cluster| async move {
        match cluster.opened().await {
            Some(Database::Postgres(store)) => store.replaced().await,
            Some(Database::Cassandra(_)) | None => std::future::pending().await,
        }
    });
    if waits.collect::<FuturesUnordered<_>>().next().await.is_none() {
        std::future::pending::<()>().await;
    }
    Halt::Replaced
}
