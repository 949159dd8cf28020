//! All stores of an installation, of any kind; files are opened exclusively.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Clock as _, SharedClock, SystemClock};
use pd_base::config::{StoreUrl, Stores};
use pd_base::disk;
use pd_base::ids::SystemIds;
use pd_store::archive::{Archive, Filter};
use pd_store::journal::{JournalName, JournalStore, Seq, StoreRole, StoreUnusable, find_unusable};
use pd_store::postgres::{self, Purpose};
use pd_store::shared::{Database, Namespace, SharedJournals};
use pd_store::sqlite::archive::SqliteArchive;
use pd_store::sqlite::journal::{Options, SqliteStore};

use super::stores::StoresByRole;
use super::{Error, files};
use crate::{archive_path, journal_path};
use pd_wire::status::Process;

/// Concurrent appends to a file, which commits them together. `join_all` polls no more than these in order.
const CONCURRENT_APPENDS: usize = 30;

/// A process that has reported this recently is assumed to run.
const RECENTLY_SEEN: Duration = Duration::from_secs(60);

pub(super) struct OpenStores {
    /// URLs without duplicates; the archive's is the last, unless it shares a store with journals.
    pub(super) names: Vec<String>,
    pub(super) stores: Vec<OpenStore>,
    /// `None`: the installation never had one.
    pub(super) archive: Option<Arc<dyn Archive>>,
    /// The shared ones among all of them, by name.
    pub(super) databases: Vec<(String, Database)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Missing {
    Create,
    Fail,
}

/// A journal store and its roles.
pub(super) struct OpenStore {
    pub(super) name: String,
    roles: Vec<&'static str>,
    kind: Kind,
}

enum Kind {
    File(Arc<SqliteStore>),
    Shared(Arc<dyn SharedJournals>),
}

impl OpenStore {
    fn has(&self, role: StoreRole) -> bool {
        self.roles.contains(&role.into())
    }

    pub(super) fn journal(&self) -> &dyn JournalStore {
        match &self.kind {
            Kind::File(store) => &**store,
            Kind::Shared(journals) => &**journals,
        }
    }

    pub(super) fn shared_journal(&self) -> Arc<dyn JournalStore> {
        match &self.kind {
            Kind::File(store) => Arc::clone(store) as _,
            Kind::Shared(journals) => Arc::clone(journals) as _,
        }
    }

    pub(super) async fn begin_at(
        &self,
        log: &JournalName,
        first: Seq,
    ) -> Result<(), pd_store::journal::Error> {
        match &self.kind {
            Kind::File(store) => store.begin_at(log, first).await,
            Kind::Shared(journal) => journal.begin_at(log, first).await,
        }
    }

    /// Concurrent appends that the store takes: a shared one decides one slot after the other.
    pub(super) fn concurrent_appends(&self) -> usize {
        match &self.kind {
            Kind::File(_) => CONCURRENT_APPENDS,
            Kind::Shared(_) => 1,
        }
    }
}

impl OpenStores {
    /// Opens all stores; `purpose` is for those on PostgreSQL.
    pub(super) async fn open(
        urls: &Stores,
        data: &Path,
        missing: Missing,
        purpose: Purpose,
    ) -> Result<Self, Error> {
        let clock: SharedClock = Arc::new(SystemClock::new());
        let mut side = Self { names: Vec::new(), stores: Vec::new(), archive: None, databases: Vec::new() };
        // A reader before what it reads, so that no cursor is newer than its journal; the archive is read by all.
        for (_, url) in urls.journals().into_iter().rev().chain([("archive", &urls.archive)]) {
            if !matches!(url, StoreUrl::Sqlite(_)) && side.database(url).is_none() {
                let database =
                    Database::open(url, urls, purpose, Arc::clone(&clock), Arc::new(SystemIds)).await?;
                side.databases.push((url.to_string(), database));
            }
        }
        for (role, url) in urls.journals() {
            let name = store_url(url, data)?;
            if let Some(held) = side.stores.iter_mut().find(|held| held.name == name) {
                held.roles.push(role);
                continue;
            }
            let kind = match side.database(url) {
                Some(database) => Kind::Shared(database.journals(Namespace::JOURNALS).await?),
                None => {
                    let path = journal_path(url, data)?;
                    prepare_file(&path, missing)?;
                    Kind::File(Arc::new(SqliteStore::open(&path, Options::default(), Arc::clone(&clock))?))
                }
            };
            side.names.push(name.clone());
            side.stores.push(OpenStore { name, roles: vec![role], kind });
        }
        let name = store_url(&urls.archive, data)?;
        if !side.names.contains(&name) {
            side.names.push(name);
        }
        side.archive = match side.database(&urls.archive) {
            Some(database) => Some(Arc::new(database.archive(Namespace::ARCHIVE).await?)),
            None => open_archive_file(archive_path(&urls.archive, data)?, missing, clock)?,
        };
        Ok(side)
    }

    fn database(&self, url: &StoreUrl) -> Option<&Database> {
        self.databases.iter().find(|(name, _)| *name == url.to_string()).map(|(_, database)| database)
    }

    pub(super) fn on_postgres(&self) -> impl Iterator<Item = &Arc<postgres::Store>> {
        self.databases.iter().filter_map(|(_, database)| database.postgres())
    }

    pub(super) fn on_cassandra(&self) -> impl Iterator<Item = &Arc<pd_store::cassandra::Store>> {
        self.databases.iter().filter_map(|(_, database)| database.cassandra())
    }

    pub(super) fn by_role(&self) -> StoresByRole {
        let of = |log| self.store_for(&log).shared_journal();
        let (intakes, incidents) = (of(JournalName::intake_index()), of(JournalName::incidents()));
        StoresByRole { intakes, incidents, notify: of(JournalName::notify()) }
    }

    /// Refuses shared stores on which a process has reported recently.
    pub(super) async fn check_no_processes(&self) -> Result<(), Error> {
        let since = SystemClock::new().now().minus(RECENTLY_SEEN);
        for (name, database) in &self.databases {
            let reports = database.presence().await?.reports().await?;
            let recent = reports.iter().filter(|report| report.at >= since);
            let nodes: Vec<String> = recent.map(|report| node_name(&report.text)).collect();
            if !nodes.is_empty() {
                return Err(Error::ProcessesRunning { store: name.clone(), nodes });
            }
            // A server that stopped during its replay says so in its last report.
            for report in &reports {
                let process: Process = serde_json::from_str(&report.text).unwrap_or_default();
                if let Some(events @ 1..) = process.buffer.map(|buffer| buffer.events) {
                    return Err(Error::UndrainedBuffer { server: process.node, events });
                }
            }
        }
        Ok(())
    }

    pub(super) fn store_for(&self, log: &JournalName) -> &OpenStore {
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
                Some(rejected) => return Err(Error::Unusable { store: held.name.clone(), rejected }),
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
fn prepare_file(path: &Path, missing: Missing) -> Result<(), Error> {
    match missing {
        Missing::Create => files::create_dir(disk::parent_dir(path)),
        Missing::Fail if path.is_file() => Ok(()),
        Missing::Fail => Err(Error::NoInstallation(path.to_owned())),
    }
}

/// URL of a store, with an absolute path for a file.
fn store_url(url: &StoreUrl, data: &Path) -> Result<String, Error> {
    Ok(match url {
        StoreUrl::Sqlite(_) => {
            let path: PathBuf = journal_path(url, data)?;
            let absolute = std::path::absolute(&path).map_err(Error::at(&path))?;
            StoreUrl::Sqlite(absolute).to_string()
        }
        StoreUrl::Cassandra(_) | StoreUrl::Postgres(_) => url.to_string(),
    })
}

fn open_archive_file(
    path: PathBuf,
    missing: Missing,
    clock: SharedClock,
) -> Result<Option<Arc<dyn Archive>>, Error> {
    if missing == Missing::Fail && !path.is_file() {
        return Ok(None);
    }
    prepare_file(&path, missing)?;
    let archive = SqliteArchive::open(&path, clock).map_err(|reason| Error::Archive { path, reason })?;
    Ok(Some(Arc::new(archive)))
}

/// The node's name in a process's status.
fn node_name(text: &str) -> String {
    let told = serde_json::from_str::<serde_json::Value>(text).ok();
    told.and_then(|told| told["node"].as_str().map(str::to_owned))
        .unwrap_or_else(|| "an unknown server".to_owned())
}
