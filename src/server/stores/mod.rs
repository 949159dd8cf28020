//! Opens the configured stores. A file that serves several purposes is opened only once.

pub(crate) mod append_timings;
pub(crate) mod clusters;
pub(crate) mod disk_space;
pub(crate) mod lazy_store;
pub(crate) mod outage_buffer;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_base::config::{StoreUrl, Stores as Urls};
use pd_base::ids::SharedIds;
use pd_store::archive::Archive;
use pd_store::journal::{JournalStore, StoreUnusable, find_unusable};
use pd_store::shared::Database;
use pd_store::sqlite::archive::SqliteArchive;
use pd_store::sqlite::journal::{Options, SqliteStore};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::stores::append_timings::AppendTimings;
use crate::stores::clusters::{Cluster, Clusters};
use crate::stores::lazy_store::OpenState;

/// Why a store cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot open the store: {reason}")]
    Journal { path: PathBuf, reason: pd_store::sqlite::journal::OpenError },
    #[error("cannot open the archive {}: {reason}", path.display())]
    Archive { path: PathBuf, reason: pd_store::sqlite::archive::OpenError },
    #[error(
        "cannot open the outage buffer {}: {reason}; to start without it, move the file away, which discards any events \
         in it",
        path.display()
    )]
    Buffer { path: PathBuf, reason: String },
    #[error(transparent)]
    NotAFile(#[from] NotAFile),
    #[error("{0}")]
    Cluster(String),
    /// A password or certificate file cannot be used.
    #[error(transparent)]
    ClusterFile(pd_store::shared::FileError),
    #[error("{store}: {reason}")]
    Rejected { store: String, reason: StoreUnusable },
    /// The marker that indicates whether a store may be used cannot be read.
    #[error("cannot read the store: {0}")]
    Unreadable(#[from] pd_store::journal::Error),
    /// SQLite files belong to one process, whereas databases are shared by many, so the two cannot be mixed.
    #[error(
        "[store] mixes SQLite ({file}) and a database cluster ({cluster}): doors, incidents, notify and archive \
         must all use SQLite or all use clusters"
    )]
    Mixed { file: &'static str, cluster: &'static str },
}

pub(super) struct Stores {
    pub(super) intakes: Arc<dyn JournalStore>,
    pub(super) incidents: Arc<dyn JournalStore>,
    pub(super) notify: Arc<dyn JournalStore>,
    pub(super) archive: Arc<dyn Archive>,
    pub(super) kind: StoreKind,
    /// The SQLite stores that hold journals.
    pub(super) files: Vec<Arc<SqliteStore>>,
}

#[derive(Clone)]
pub(super) enum StoreKind {
    /// SQLite files, which no other process uses. The value is the intake store, whose free space determines
    /// whether events are accepted.
    Files(Arc<SqliteStore>),
    /// Databases that may be shared with other processes.
    Clusters(Vec<Cluster>),
}

impl StoreKind {
    pub(super) fn clusters(&self) -> &[Cluster] {
        match self {
            Self::Files(_) => &[],
            Self::Clusters(clusters) => clusters,
        }
    }

    /// Returns the shared stores that are currently open.
    pub(super) fn databases(&self) -> Vec<Database> {
        self.clusters().iter().filter_map(Cluster::database).collect()
    }
}

impl Stores {
    /// Opens the stores. Blocks while SQLite files are recovered after a crash. Clusters that do not respond are
    /// opened in the background.
    pub(super) async fn open(
        urls: &Urls,
        data: &Path,
        (clock, ids): (&SharedClock, &SharedIds),
        appends: &AppendTimings,
        shutdown: &CancellationToken,
        controls: bool,
    ) -> Result<Self, Error> {
        check_settings(urls)?;
        match urls.intakes {
            StoreUrl::Sqlite(_) => {
                let stores = Self::open_files(urls, data, clock, appends)?;
                for (url, journal) in [
                    (&urls.intakes, &stores.intakes),
                    (&urls.incidents, &stores.incidents),
                    (&urls.notify, &stores.notify),
                ] {
                    if let Some(reason) = find_unusable(&**journal).await? {
                        return Err(Error::Rejected { store: url.to_string(), reason });
                    }
                }
                Ok(stores)
            }
            StoreUrl::Cassandra(_) | StoreUrl::Postgres(_) => {
                let clock_and_ids = (Arc::clone(clock), Arc::clone(ids));
                let clusters = Clusters::open(urls, clock_and_ids, appends, shutdown.clone(), controls).await;
                let clusters = clusters.map_err(Error::Cluster)?;
                let Clusters { intakes, incidents, notify, archive, all } = clusters;
                Ok(Self {
                    intakes,
                    incidents,
                    notify,
                    archive,
                    kind: StoreKind::Clusters(all),
                    files: Vec::new(),
                })
            }
        }
    }

    fn open_files(
        urls: &Urls,
        data_dir: &Path,
        clock: &SharedClock,
        appends: &AppendTimings,
    ) -> Result<Self, Error> {
        let mut open: BTreeMap<PathBuf, Arc<SqliteStore>> = BTreeMap::new();
        let mut journal = |url: &StoreUrl| -> Result<Arc<SqliteStore>, Error> {
            let path = journal_path(url, data_dir)?;
            if let Some(store) = open.get(&path) {
                return Ok(Arc::clone(store));
            }
            let store = SqliteStore::open(&path, Options::default(), Arc::clone(clock))
                .map_err(|reason| Error::Journal { path: path.clone(), reason })?;
            let store = Arc::new(store);
            open.insert(path, Arc::clone(&store));
            Ok(store)
        };
        let intakes = journal(&urls.intakes)?;
        let incidents = journal(&urls.incidents)?;
        let notify = journal(&urls.notify)?;
        let path = archive_path(&urls.archive, data_dir)?;
        let archive = SqliteArchive::open_with(&path, Arc::clone(clock), Arc::new(abort_process))
            .map_err(|reason| Error::Archive { path: path.clone(), reason })?;
        let timed = |name, store: &Arc<SqliteStore>| {
            let store = Arc::clone(store) as Arc<dyn JournalStore>;
            appends.timed(name, watch::channel(OpenState::Open(store)).1)
        };
        Ok(Self {
            intakes: timed("doors", &intakes),
            incidents: timed("incidents", &incidents),
            notify: timed("notify", &notify),
            archive: Arc::new(archive),
            kind: StoreKind::Files(intakes),
            files: open.into_values().collect(),
        })
    }
}

/// Validates the settings that can be checked without opening a store.
pub(crate) fn check_settings(urls: &Urls) -> Result<(), Error> {
    let all = urls.all();
    let is_file = |url: &StoreUrl| matches!(url, StoreUrl::Sqlite(_));
    match (all.iter().find(|(_, url)| is_file(url)), all.iter().find(|(_, url)| !is_file(url))) {
        (Some((file, _)), Some((cluster, _))) => Err(Error::Mixed { file, cluster }),
        (_, None) => Ok(()),
        (None, Some(_)) => pd_store::shared::check_files(urls).map_err(Error::ClusterFile),
    }
}

/// Aborts the process, just as a failed journal sync does. After such a failure, the contents of the disk are
/// unknown until the store is reopened.
fn abort_process(reason: &str) {
    tracing::error!(reason, "fatal error; exiting");
    std::process::abort();
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is a Cassandra cluster, but this operation supports only SQLite and PostgreSQL")]
pub struct NotAFile(String);

/// Returns the path of a journal store's file.
pub(crate) fn journal_path(url: &StoreUrl, data_dir: &Path) -> Result<PathBuf, NotAFile> {
    match url {
        StoreUrl::Sqlite(path) => Ok(data_dir.join(path)),
        StoreUrl::Cassandra(_) | StoreUrl::Postgres(_) => Err(NotAFile(url.to_string())),
    }
}

/// Returns the path of the archive's file. The archive always has its own file, next to the journal file that `url`
/// names.
pub(crate) fn archive_path(url: &StoreUrl, data_dir: &Path) -> Result<PathBuf, NotAFile> {
    let path = journal_path(url, data_dir)?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    Ok(path.with_file_name(format!("{stem}-archive.db")))
}
