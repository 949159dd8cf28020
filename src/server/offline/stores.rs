//! Locates an installation's stores, and provides read-only access to all of them at a single point in time.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use pd_store::journal::{JournalName, JournalStore, StoreRole, find_unusable};
use pd_store::postgres::Purpose;
use pd_store::sqlite::journal::ReadOnlyStore;
use tokio::runtime::Runtime;

use super::open_stores::{Missing, OpenStores};
use super::{Error, Installation};
use crate::{archive_path, journal_path};

/// The store roles, in the order in which stores are opened. Each stage comes before the journal that it reads, so
/// that no cursor points past the end of a journal. No order is right for the two stages, because they read each
/// other's journals; [`super::backup`] handles that case.
const ROLES: [&str; 3] = ["notify", "incidents", "doors"];

/// Returns the journal files, each with its roles.
pub(super) fn journal_files(installation: &Installation) -> Result<Vec<(PathBuf, Vec<String>)>, Error> {
    let urls = &installation.config.store;
    let mut files: Vec<(PathBuf, Vec<String>)> = Vec::new();
    for (role, url) in ROLES.into_iter().zip([&urls.notify, &urls.incidents, &urls.intakes]) {
        let path = journal_path(url, &installation.data)?;
        match files.iter_mut().find(|(other, _)| *other == path) {
            Some((_, roles)) => roles.push(role.to_owned()),
            None => files.push((path, vec![role.to_owned()])),
        }
    }
    Ok(files)
}

pub(super) fn archive_file(installation: &Installation) -> Result<PathBuf, Error> {
    Ok(archive_path(&installation.config.store.archive, &installation.data)?)
}

pub(super) struct StoresByRole {
    pub(super) intakes: Arc<dyn JournalStore>,
    pub(super) incidents: Arc<dyn JournalStore>,
    pub(super) notify: Arc<dyn JournalStore>,
}

impl StoresByRole {
    pub(super) fn store_for(&self, log: &JournalName) -> &dyn JournalStore {
        match log.role() {
            Some(StoreRole::Incidents) => &*self.incidents,
            Some(StoreRole::Notify) => &*self.notify,
            Some(StoreRole::Doors) | None => &*self.intakes,
        }
    }

    /// Returns each distinct store once, in the order of [`ROLES`].
    pub(super) fn distinct(&self) -> Vec<&Arc<dyn JournalStore>> {
        let mut distinct: Vec<&Arc<dyn JournalStore>> = Vec::new();
        for store in [&self.notify, &self.incidents, &self.intakes] {
            if !distinct.iter().any(|other| Arc::ptr_eq(other, store)) {
                distinct.push(store);
            }
        }
        distinct
    }

    /// Builds the mapping from open stores and their roles. Each role must have a store.
    pub(super) fn new<J: JournalStore>(stores: &[(Arc<J>, Vec<String>)]) -> Self {
        let store_with_role = |role: &str| {
            let found = stores.iter().find(|(_, roles)| roles.iter().any(|held| held == role));
            let (store, _) = found.expect("every role has a file");
            Arc::clone(store) as Arc<dyn JournalStore>
        };
        Self {
            intakes: store_with_role("doors"),
            incidents: store_with_role("incidents"),
            notify: store_with_role("notify"),
        }
    }
}

/// A journal store and its roles.
pub(super) type StoreWithRoles = (Arc<ReadOnlyStore>, Vec<String>);

/// Opens all journal stores read-only, at nearly the same moment.
pub(super) fn open_read_only(installation: &Installation) -> Result<Vec<StoreWithRoles>, Error> {
    let mut stores = Vec::new();
    for (path, roles) in journal_files(installation)? {
        if !path.is_file() {
            return Err(Error::NoInstallation(path));
        }
        stores.push((Arc::new(ReadOnlyStore::open(&path)?), roles));
    }
    Ok(stores)
}

/// Fails if the SQLite store was moved elsewhere or is an unfinished copy. A server would refuse to use it too.
pub(super) fn check_files_are_usable(installation: &Installation) -> Result<(), Error> {
    for (path, _) in journal_files(installation)? {
        // A missing or damaged file is reported by whatever needs its contents.
        let Ok(store) = ReadOnlyStore::open(&path) else { continue };
        if let Ok(Some(rejected)) = block_on(async { Ok(find_unusable(&store).await?) }) {
            return Err(Error::Unusable { store: path.display().to_string(), rejected });
        }
    }
    Ok(())
}

/// Opens all journal stores for reading while a server may be running. On PostgreSQL, the stores show a consistent
/// snapshot.
pub(super) fn open_for_reading(installation: &Installation) -> Result<StoresByRole, Error> {
    if !installation.config.store.are_shared() {
        return Ok(StoresByRole::new(&open_read_only(installation)?));
    }
    block_on_local(async || {
        Ok(OpenStores::open(&installation.config.store, &installation.data, Missing::Fail, Purpose::Reading)
            .await?
            .by_role())
    })
}

/// Runs a future to completion on a separate thread, so that this can also be called from within a runtime.
pub(super) fn block_on<T: Send>(work: impl Future<Output = Result<T, Error>> + Send) -> Result<T, Error> {
    block_on_local(async || work.await)
}

/// Like [`block_on`], but for a future that cannot move between threads.
pub(super) fn block_on_local<T: Send>(
    work: impl AsyncFnOnce() -> Result<T, Error> + Send,
) -> Result<T, Error> {
    // All calls share one runtime, because a database connection lives only as long as the runtime that created it.
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    let runtime = match RUNTIME.get() {
        Some(runtime) => runtime,
        None => {
            // The worker thread responds to Cassandra's keepalives while the caller is blocked on file I/O.
            let new = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
            if let Err(surplus) = RUNTIME.set(new) {
                surplus.shutdown_background();
            }
            RUNTIME.wait()
        }
    };
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| runtime.block_on(work()));
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
