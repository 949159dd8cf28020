//! All stores of one side of a move; files are opened exclusively.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_base::config::{CassandraUrl, StoreUrl, Stores};
use pd_base::disk;
use pd_base::ids::SharedIds;
use pd_store::archive::{Archive, Filter};
use pd_store::cassandra::archive::CassandraArchive;
use pd_store::cassandra::journal::{CassandraJournalStore, Namespace};
use pd_store::cassandra::{Access, Store};
use pd_store::journal::{JournalName, JournalStore, Seq, StoreRole, StoreUnusable, find_unusable};
use pd_store::sqlite::archive::SqliteArchive;
use pd_store::sqlite::journal::{Options, SqliteStore};

use crate::offline::{Error, files};
use crate::{archive_path, journal_path};

/// Concurrent appends to a file, which commits them together. `join_all` polls no more than these in order.
const CONCURRENT_APPENDS: usize = 30;

pub(super) struct OpenStores {
    /// URLs without duplicates; the archive's is the last, unless it shares a store with journals.
    pub(super) names: Vec<String>,
    pub(super) stores: Vec<OpenStore>,
    /// `None`: the installation never had one.
    pub(super) archive: Option<Arc<dyn Archive>>,
}

/// A journal store and its roles.
pub(super) struct OpenStore {
    pub(super) name: String,
    roles: Vec<&'static str>,
    kind: Kind,
}

enum Kind {
    File(SqliteStore),
    Cluster(CassandraJournalStore),
}

impl OpenStore {
    fn has(&self, role: StoreRole) -> bool {
        self.roles.contains(&role.into())
    }

    pub(super) fn journal(&self) -> &dyn JournalStore {
        match &self.kind {
            Kind::File(store) => store,
            Kind::Cluster(journal) => journal,
        }
    }

    pub(super) fn cluster(&self) -> Option<&Arc<Store>> {
        match &self.kind {
            Kind::File(_) => None,
            Kind::Cluster(journal) => Some(journal.store()),
        }
    }

    pub(super) async fn begin_at(
        &self,
        log: &JournalName,
        first: Seq,
    ) -> Result<(), pd_store::journal::Error> {
        match &self.kind {
            Kind::File(store) => store.begin_at(log, first).await,
            Kind::Cluster(journal) => journal.begin_at(log, first).await,
        }
    }

    /// Concurrent appends that the store takes: a cluster decides one slot after the other.
    pub(super) fn concurrent_appends(&self) -> usize {
        match &self.kind {
            Kind::File(_) => CONCURRENT_APPENDS,
            Kind::Cluster(_) => 1,
        }
    }
}

impl OpenStores {
    /// Opens all stores; creates missing files only if `make` is set.
    pub(super) async fn open(
        urls: &Stores,
        data: &Path,
        make: bool,
        (clock, ids): (&SharedClock, &SharedIds),
    ) -> Result<Self, Error> {
        let mut side = Self { names: Vec::new(), stores: Vec::new(), archive: None };
        for (role, url) in urls.journals() {
            let name = store_url(url, data)?;
            if let Some(held) = side.stores.iter_mut().find(|held| held.name == name) {
                held.roles.push(role);
                continue;
            }
            let kind = match url {
                StoreUrl::Sqlite(_) => {
                    let path = journal_path(url, data)?;
                    prepare_file(&path, make)?;
                    Kind::File(SqliteStore::open(&path, Options::default(), Arc::clone(clock))?)
                }
                StoreUrl::Cassandra(url) => {
                    let store = open_cluster(url, urls, (clock, ids)).await?;
                    Kind::Cluster(CassandraJournalStore::open(store, Namespace::JOURNALS).await?)
                }
            };
            side.names.push(name.clone());
            side.stores.push(OpenStore { name, roles: vec![role], kind });
        }
        side.open_archive(urls, data, make, (clock, ids)).await?;
        Ok(side)
    }

    async fn open_archive(
        &mut self,
        urls: &Stores,
        data: &Path,
        make: bool,
        (clock, ids): (&SharedClock, &SharedIds),
    ) -> Result<(), Error> {
        let name = store_url(&urls.archive, data)?;
        if !self.names.contains(&name) {
            self.names.push(name.clone());
        }
        match &urls.archive {
            StoreUrl::Sqlite(_) => {
                let path = archive_path(&urls.archive, data)?;
                if make || path.is_file() {
                    prepare_file(&path, make)?;
                    let archive = SqliteArchive::open(&path, Arc::clone(clock));
                    let archive = archive.map_err(|reason| Error::Archive { path, reason })?;
                    self.archive = Some(Arc::new(archive));
                }
            }
            StoreUrl::Cassandra(url) => {
                let shared = self.stores.iter().find(|held| held.name == name).and_then(OpenStore::cluster);
                let store = match shared {
                    Some(store) => Arc::clone(store),
                    None => open_cluster(url, urls, (clock, ids)).await?,
                };
                self.archive = Some(Arc::new(CassandraArchive::open(store, Namespace::ARCHIVE).await?));
            }
        }
        Ok(())
    }

    pub(super) fn of(&self, log: &JournalName) -> &OpenStore {
        let role = log.role().unwrap_or(StoreRole::Doors);
        self.stores.iter().find(|held| held.has(role)).expect("every role has a store")
    }

    /// The installation's journals, without those in a store with another role.
    pub(super) async fn journal_names(&self) -> Result<Vec<JournalName>, Error> {
        let mut logs = Vec::new();
        for held in &self.stores {
            let there = held.journal().journals().await?;
            logs.extend(there.into_iter().filter(|log| log.role().is_some_and(|role| held.has(role))));
        }
        Ok(logs)
    }

    /// Whether this is an unfinished copy. Any other mark is an error.
    pub(super) async fn is_unfinished(&self) -> Result<bool, Error> {
        let mut unfinished = false;
        for held in &self.stores {
            match find_unusable(held.journal()).await? {
                Some(StoreUnusable::Unfinished(_)) => unfinished = true,
                Some(refused) => return Err(Error::Unusable { store: held.name.clone(), refused }),
                None => {}
            }
        }
        Ok(unfinished)
    }

    /// Whether these stores were never used.
    pub(super) async fn is_empty(&self) -> Result<bool, Error> {
        for held in &self.stores {
            if !held.journal().journals().await?.is_empty() {
                return Ok(false);
            }
        }
        Ok(self.archived_count().await? == 0)
    }

    /// Number of archived incidents.
    pub(super) async fn archived_count(&self) -> Result<u64, Error> {
        match &self.archive {
            Some(archive) => Ok(archive.count(&Filter::default()).await?),
            None => Ok(0),
        }
    }
}

/// Creates the directory of a new file; otherwise the file must exist.
fn prepare_file(path: &Path, make: bool) -> Result<(), Error> {
    match make {
        true => files::create_dir(disk::parent_dir(path)),
        false if path.is_file() => Ok(()),
        false => Err(Error::NoInstallation(path.to_owned())),
    }
}

/// URL of a store, with an absolute path for a file.
pub(super) fn store_url(url: &StoreUrl, data: &Path) -> Result<String, Error> {
    Ok(match url {
        StoreUrl::Sqlite(_) => {
            let path: PathBuf = journal_path(url, data)?;
            let absolute = std::path::absolute(&path).map_err(Error::at(&path))?;
            StoreUrl::Sqlite(absolute).to_string()
        }
        StoreUrl::Cassandra(url) => url.to_string(),
    })
}

async fn open_cluster(
    url: &CassandraUrl,
    urls: &Stores,
    (clock, ids): (&SharedClock, &SharedIds),
) -> Result<Arc<Store>, Error> {
    let access = Access { url: url.clone(), cassandra: urls.cassandra.clone() };
    Ok(Store::open(&access, Arc::clone(clock), Arc::clone(ids)).await?)
}
