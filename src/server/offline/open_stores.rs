//! Opens all of an installation's stores, whatever their kind. SQLite files are opened exclusively.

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

/// Number of concurrent appends to SQLite, which commits them together. This must not be raised, because `join_all`
/// polls futures in order only if there are at most 30 of them.
const CONCURRENT_APPENDS: usize = 30;

/// A process that has written a status report within this time is assumed to be running.
const RECENTLY_SEEN: Duration = Duration::from_secs(60);

pub(super) struct OpenStores {
    /// The distinct store URLs. The archive's URL comes last, unless the archive shares a store with journals.
    pub(super) names: Vec<String>,
    pub(super) stores: Vec<OpenStore>,
    /// `None` if the installation has never had an archive.
    pub(super) archive: Option<Arc<dyn Archive>>,
    /// The shared databases among the stores, with their names.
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

    /// Returns how many concurrent appends the store can handle. A shared store commits only one slot at a time.
    pub(super) fn concurrent_appends(&self) -> usize {
        match &self.kind {
            Kind::File(_) => CONCURRENT_APPENDS,
            Kind::Shared(_) => 1,
        }
    }
}

impl OpenStores {
    /// Opens all stores. `purpose` applies only to PostgreSQL.
    pub(super) async fn open(
        urls: &Stores,
        data: &Path,
        missing: Missing,
        purpose: Purpose,
    ) -> Result<Self, Error> {
        let clock: SharedClock = Arc::new(SystemClock::new());
        let mut opened = Self { names: Vec::new(), stores: Vec::new(), archive: None, databases: Vec::new() };
        // Open the store of each consuming journal before the store of the journal that it consumes, so that no
        // cursor points past the end of a journal. The archive comes last, because all the journals refer to it.
        for (_, url) in urls.journals().into_iter().rev().chain([("archive", &urls.archive)]) {
            if !matches!(url, StoreUrl::Sqlite(_)) && opened.database(url).is_none() {
                let database =
                    Database::open(url, urls, purpose, Arc::clone(&clock), Arc::new(SystemIds)).await?;
                opened.databases.push((url.to_string(), database));
            }
        }
        for (role, url) in urls.journals() {
            let name = store_url(url, data)?;
            if let Some(store) = opened.stores.iter_mut().find(|store| store.name == name) {
                store.roles.push(role);
                continue;
            }
            let kind = match opened.database(url) {
                Some(database) => Kind::Shared(database.journals(Namespace::JOURNALS).await?),
                None => {
                    let path = journal_path(url, data)?;
                    prepare_file(&path, missing)?;
                    Kind::File(Arc::new(SqliteStore::open(&path, Options::default(), Arc::clone(&clock))?))
                }
            };
            opened.names.push(name.clone());
            opened.stores.push(OpenStore { name, roles: vec![role], kind });
        }
        let name = store_url(&urls.archive, data)?;
        if !opened.names.contains(&name) {
            opened.names.push(name);
        }
        opened.archive = match opened.database(&urls.archive) {
            Some(database) => Some(Arc::new(database.archive(Namespace::ARCHIVE).await?)),
            None => open_archive_file(archive_path(&urls.archive, data)?, missing, clock)?,
        };
        Ok(opened)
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
        let journal_for = |log| self.store_for(&log).shared_journal();
        let intakes = journal_for(JournalName::intake_index());
        let incidents = journal_for(JournalName::incidents());
        StoresByRole { intakes, incidents, notify: journal_for(JournalName::notify()) }
    }

    /// Fails if any process has recently written a status report to one of the shared stores.
    pub(super) async fn check_no_processes(&self) -> Result<(), Error> {
        let since = SystemClock::new().now().minus(RECENTLY_SEEN);
        for (name, database) in &self.databases {
            let reports = database.presence().await?.reports().await?;
            let recent = reports.iter().filter(|report| report.at >= since);
            let nodes: Vec<String> = recent.map(|report| node_name(&report.text)).collect();
            if !nodes.is_empty() {
                return Err(Error::ProcessesRunning { store: name.clone(), nodes });
            }
            // If a server stopped while replaying its outage buffer, its last report shows the remaining events.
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
        self.stores.iter().find(|store| store.has(role)).expect("every role has a store")
    }

    /// Returns the names of the installation's journals. A journal is ignored if its store is not configured for
    /// that journal's role.
    pub(super) async fn journal_names(&self) -> Result<Vec<JournalName>, Error> {
        let mut logs = Vec::new();
        for store in &self.stores {
            let names = store.journal().journals().await?;
            logs.extend(names.into_iter().filter(|log| log.role().is_some_and(|role| store.has(role))));
        }
        Ok(logs)
    }

    /// Whether the stores are marked as an unfinished copy. Fails if a store was moved elsewhere.
    pub(super) async fn is_unfinished(&self) -> Result<bool, Error> {
        let mut unfinished = false;
        for store in &self.stores {
            match find_unusable(store.journal()).await? {
                Some(StoreUnusable::Unfinished(_)) => unfinished = true,
                Some(StoreUnusable::Moved(_)) => return Err(Error::AbandonedTarget(store.name.clone())),
                None => {}
            }
        }
        Ok(unfinished)
    }

    /// Whether these stores have never been used.
    pub(super) async fn is_empty(&self) -> Result<bool, Error> {
        for store in &self.stores {
            if !store.journal().journals().await?.is_empty() {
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

/// Creates the file's parent directory if `missing` allows a new file. Otherwise, checks that the file exists.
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

/// Extracts the node name from a process's status report.
fn node_name(text: &str) -> String {
    let report = serde_json::from_str::<serde_json::Value>(text).ok();
    report
        .and_then(|report| report["node"].as_str().map(str::to_owned))
        .unwrap_or_else(|| "an unknown server".to_owned())
}
