//! An installation's stores: their paths, and read-only access to all of them at one moment.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use pd_store::journal::{JournalName, JournalStore, StoreRole};
use pd_store::postgres::Purpose;
use pd_store::sqlite::journal::ReadOnlyStore;
use tokio::runtime::Runtime;

use super::open_stores::{Missing, OpenStores};
use super::{Error, Installation};
use crate::{archive_path, journal_path};

/// Roles of a store, in the order in which stores are opened: a reader before what it reads, so that no cursor is newer
/// than the journal that it points into. The two stages read each other; see [`super::backup`].
const ROLES: [&str; 3] = ["notify", "incidents", "doors"];

/// The journals' files, each with its roles.
pub(super) fn journal_files(of: &Installation) -> Result<Vec<(PathBuf, Vec<String>)>, Error> {
    let urls = &of.config.store;
    let mut files: Vec<(PathBuf, Vec<String>)> = Vec::new();
    for (role, url) in ROLES.into_iter().zip([&urls.notify, &urls.incidents, &urls.intakes]) {
        let path = journal_path(url, &of.data)?;
        match files.iter_mut().find(|(other, _)| *other == path) {
            Some((_, roles)) => roles.push(role.to_owned()),
            None => files.push((path, vec![role.to_owned()])),
        }
    }
    Ok(files)
}

pub(super) fn archive_file(of: &Installation) -> Result<PathBuf, Error> {
    Ok(archive_path(&of.config.store.archive, &of.data)?)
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

    /// Each store once, in the order of [`ROLES`].
    pub(super) fn distinct(&self) -> Vec<&Arc<dyn JournalStore>> {
        let mut distinct: Vec<&Arc<dyn JournalStore>> = Vec::new();
        for store in [&self.notify, &self.incidents, &self.intakes] {
            if !distinct.iter().any(|other| Arc::ptr_eq(other, store)) {
                distinct.push(store);
            }
        }
        distinct
    }

    /// From open stores and their roles. Each role must have a store.
    pub(super) fn new<J: JournalStore>(stores: &[(Arc<J>, Vec<String>)]) -> Self {
        let of = |role: &str| {
            let found = stores.iter().find(|(_, roles)| roles.iter().any(|held| held == role));
            let (store, _) = found.expect("every role has a file");
            Arc::clone(store) as Arc<dyn JournalStore>
        };
        Self { intakes: of("doors"), incidents: of("incidents"), notify: of("notify") }
    }
}

/// A journal store and its roles.
pub(super) type StoreWithRoles = (Arc<ReadOnlyStore>, Vec<String>);

/// Opens all journal stores read-only, at nearly the same moment.
pub(super) fn open_read_only(of: &Installation) -> Result<Vec<StoreWithRoles>, Error> {
    let mut looks = Vec::new();
    for (path, roles) in journal_files(of)? {
        if !path.is_file() {
            return Err(Error::NoInstallation(path));
        }
        looks.push((Arc::new(ReadOnlyStore::open(&path)?), roles));
    }
    Ok(looks)
}

/// All journal stores, to be read while a server may run. Those on PostgreSQL show one moment.
pub(super) fn open_for_reading(of: &Installation) -> Result<StoresByRole, Error> {
    if !of.config.store.are_shared() {
        return Ok(StoresByRole::new(&open_read_only(of)?));
    }
    block_on_local(async || {
        Ok(OpenStores::open(&of.config.store, &of.data, Missing::Fail, Purpose::Reading).await?.by_role())
    })
}

/// Runs a future on a thread of its own, so that this works inside a runtime, too.
pub(super) fn block_on<T: Send>(work: impl Future<Output = Result<T, Error>> + Send) -> Result<T, Error> {
    block_on_local(async || work.await)
}

/// As [`block_on`], for work that cannot move between threads.
pub(super) fn block_on_local<T: Send>(
    work: impl AsyncFnOnce() -> Result<T, Error> + Send,
) -> Result<T, Error> {
    // One for all calls: a connection to a database ends with the runtime on which it was made.
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    let runtime = match RUNTIME.get() {
        Some(runtime) => runtime,
        None => {
            // The worker answers Cassandra's keepalives while the caller is busy with files.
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
