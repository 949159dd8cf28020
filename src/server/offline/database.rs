//! Backup and restore on PostgreSQL and Cassandra, and recovery on PostgreSQL.
//!
//! Every backup consists of SQLite files, so it can be verified and restored to any store. The data passes through
//! temporary SQLite stores in both directions.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::config::{StoreUrl, Stores};
use pd_base::ids::SystemIds;
use pd_store::journal::{self, JournalStore};
use pd_store::postgres::{Halt, Purpose};
use pd_store::sqlite::journal::ReadOnlyStore;

use super::backup::{OPEN_ATTEMPTS_MAX, copy_all};
use super::copy::Migration;
use super::manifest::Manifest;
use super::open_stores::{Missing, OpenStores};
use super::recover::{Mismatch, find_mismatches, start_epoch, write_cursors};
use super::restore::replace_files;
use super::stores::block_on_local;
use super::{Error, Finding, Installation, Summary, files};

/// Maximum number of attempts to copy from a live Cassandra cluster. A copy fails if a server deletes expired data
/// while that data is being read. This is unlikely to happen twice.
const LIVE_COPY_ATTEMPTS: u32 = 3;
const LIVE_COPY_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));

/// The name of a file that exists in the data directory during a restore. It names the directory that holds the
/// replaced data.
const REPLACED_POINTER: &str = "restore-replaces";

async fn open(installation: &Installation, purpose: Purpose) -> Result<OpenStores, Error> {
    OpenStores::open(&installation.config.store, &installation.data, Missing::Fail, purpose).await
}

/// Returns the same configuration with different stores and a different data directory.
fn with_stores(installation: &Installation, stores: Stores, data: &Path) -> Installation {
    let mut other = Installation { config: installation.config.clone(), data: data.to_owned() };
    other.config.store = stores;
    other
}

/// Runs `work` with a new staging directory, which is removed afterward.
fn in_staging<T>(staging: &Path, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    drop(std::fs::remove_dir_all(staging));
    files::create_dir(staging)?;
    let result = work();
    drop(std::fs::remove_dir_all(staging));
    result
}

/// Writes a backup into the directory `to`.
pub(super) fn backup(installation: &Installation, to: &Path) -> Result<Summary, Error> {
    let staging = to.join("staging");
    let attempt = || {
        in_staging(&staging, || {
            files::copy(&installation.data.join("key"), &staging.join("key"))?;
            let copy = copy_to_files(installation, &staging)?;
            super::check_key(&copy, &installation.data.join("key"))?;
            copy_all(&copy, to)
        })
    };
    let mut backoff = LIVE_COPY_BACKOFF;
    for _ in 1..LIVE_COPY_ATTEMPTS {
        match attempt() {
            Err(Error::Truncated { .. } | Error::Store(journal::Error::Damaged(_)))
                if installation.config.store.has_cassandra() =>
            {
                block_on_local(async || {
                    SystemClock::new().sleep(backoff.next_pause(&SystemIds)).await;
                    Ok(())
                })?;
            }
            result => return result,
        }
    }
    attempt()
}

/// Copies a point-in-time snapshot of the stores into `to`, as an installation with the default SQLite files.
fn copy_to_files(installation: &Installation, to: &Path) -> Result<Installation, Error> {
    let copy = with_stores(installation, Stores::from_default(StoreUrl::Sqlite("pd.db".into())), to);
    block_on_local(async || {
        let mut source = open(installation, Purpose::Reading).await?;
        let is_live = installation.config.store.has_cassandra();
        for _ in 1..OPEN_ATTEMPTS_MAX {
            if is_live || source.stores.len() == 1 || find_mismatches(&source.by_role()).await?.is_empty() {
                break;
            }
            source = open(installation, Purpose::Reading).await?;
        }
        let target = OpenStores::open(&copy.config.store, to, Missing::Create, Purpose::Serving).await?;
        let migration = Migration::new(&source, &target, &|_| ());
        if is_live { migration.duplicate_live().await } else { migration.duplicate().await }
    })?;
    Ok(copy)
}

/// Restores a backup to a shared database. An interrupted restore must be run again. Depending on when it was
/// interrupted, it leaves behind the old data, empty tables, or an unfinished copy that no server will accept.
pub(super) fn restore(installation: &Installation, from: &Path, replace: bool) -> Result<Summary, Error> {
    let manifest = Manifest::verify(from)?;
    files::create_dir(&installation.data)?;
    let _lock = files::lock(&installation.data.join("lock"))?;
    let key = installation.data.join("key");
    let staging = installation.data.join("restoring");
    let now = SystemClock::new().now();
    let holds_data = block_on_local(async || {
        let target = open(installation, Purpose::Repairing).await?;
        target.check_no_processes().await?;
        let holds_data = !target.is_unfinished().await.unwrap_or(false) && !target.is_empty().await?;
        if holds_data && !replace {
            return Err(Error::HoldsData(target.names.join(", ")));
        }
        if !target.is_empty().await? {
            check_all_nodes_up(&target)?;
        }
        Ok(holds_data)
    })?;
    let token_list = installation.data.join(crate::REVOKED_TOKENS);
    let revoked_tokens = match std::fs::read_to_string(&token_list) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
        read => read.map_err(Error::at(&token_list))?,
    };
    in_staging(&staging, || {
        let unpacked = with_stores(installation, stores_of(&manifest), &staging);
        let summary = replace_files(&unpacked, from, false)?;
        // Keep the current key file if it can decrypt the backup, since the other servers already have that file. A
        // key file can still decrypt older backups after a key rotation.
        let keeps_key = super::check_key(&unpacked, &key).is_ok();
        let replaces_anything = holds_data || (key.exists() && !keeps_key);
        let replaced =
            replaces_anything.then(|| installation.data.join(format!("replaced-{}", now.as_millis())));
        if let Some(aside) = &replaced {
            set_aside(installation, aside, holds_data)
                .map_err(|error| Error::NotSetAside(Box::new(error)))?;
            if holds_data {
                let name = aside.file_name().unwrap_or_default();
                files::write(&installation.data.join(REPLACED_POINTER), name.as_encoded_bytes())?;
                files::sync_dir(&installation.data)?;
            }
        }
        block_on_local(async || {
            let source = open(&unpacked, Purpose::Serving).await?;
            // Write the token revocations into the restored data, because servers on other machines never see the
            // list of revoked tokens on this machine.
            start_epoch(&source.by_role(), &Vec::from_iter(revoked_tokens.lines()), now).await?;
            clear(&open(installation, Purpose::Repairing).await?).await?;
            if !keeps_key {
                std::fs::rename(staging.join("key"), &key).map_err(Error::at(&key))?;
                files::sync_dir(&installation.data)?;
            }
            Migration::new(&source, &open(installation, Purpose::Serving).await?, &|_| ())
                .restoring()
                .run()
                .await
        })?;
        drop(std::fs::remove_file(installation.data.join(REPLACED_POINTER)));
        let new_key = (!keeps_key).then(|| key.clone());
        Ok(Summary { path: installation.data.clone(), replaced, new_key, ..summary })
    })
}

fn check_all_nodes_up(stores: &OpenStores) -> Result<(), Error> {
    for store in stores.on_cassandra() {
        if let Some(node) = store.report().nodes.iter().find(|node| node.info.is_none()) {
            return Err(Error::NodeDown(node.address.clone()));
        }
    }
    Ok(())
}

async fn clear(stores: &OpenStores) -> Result<(), Error> {
    // Skip clearing a new keyspace, so that a backup can be restored to it while a datacenter is down.
    if !stores.is_empty().await? {
        for store in stores.on_cassandra() {
            store.clear().await?;
        }
    }
    for store in stores.on_postgres() {
        // Begin a new generation before clearing the tables. Otherwise a suspended process could wake up and write
        // into the emptied tables.
        store.resume().await?;
        store.clear().await?;
    }
    Ok(())
}

/// Returns the store that holds the incidents journal that a restore would replace, or `None` if there is none.
///
/// After an interrupted restore, the database holds only part of the backup, so this returns the original data that
/// was set aside.
pub(super) fn replaced_journal(installation: &Installation) -> Result<Option<Arc<dyn JournalStore>>, Error> {
    block_on_local(async || {
        let stores = open(installation, Purpose::Reading).await?;
        if !stores.is_unfinished().await.unwrap_or(false) && !stores.is_empty().await? {
            return Ok(Some(stores.by_role().incidents));
        }
        let Ok(aside) = std::fs::read_to_string(installation.data.join(REPLACED_POINTER)) else {
            return Ok(None);
        };
        let store: Arc<dyn JournalStore> =
            Arc::new(ReadOnlyStore::open(&installation.data.join(aside).join("pd.db"))?);
        Ok(Some(store))
    })
}

/// Saves the data that a restore is about to replace, in the layout of a data directory.
fn set_aside(installation: &Installation, aside: &Path, with_stores: bool) -> Result<(), Error> {
    files::create_dir(aside)?;
    if installation.data.join("key").exists() {
        files::copy(&installation.data.join("key"), &aside.join("key"))?;
    }
    if with_stores {
        copy_to_files(installation, aside)?;
    }
    files::sync_dir(aside)
}

/// Returns SQLite stores that split the journals across files in the same way as the backup.
fn stores_of(manifest: &Manifest) -> Stores {
    let file = |role: &str| {
        let first_role = manifest.file_with(role).and_then(|file| file.holds.first());
        StoreUrl::Sqlite(format!("{}.db", first_role.map_or(role, String::as_str)).into())
    };
    Stores { intakes: file("doors"), incidents: file("incidents"), ..Stores::from_default(file("notify")) }
}

/// Runs recovery on PostgreSQL. Servers may be running, but they cannot append during the recovery, and they
/// restart afterward.
pub(super) fn recover(installation: &Installation, apply: bool) -> Result<Vec<Finding>, Error> {
    block_on_local(async || {
        let snapshot = open(installation, Purpose::Reading).await?;
        let losses: Vec<_> = snapshot.on_postgres().filter_map(|store| loss_finding(store.halt()?)).collect();
        let mut mismatches = find_mismatches(&snapshot.by_role()).await?;
        drop(snapshot);
        if apply && (!losses.is_empty() || mismatches.iter().any(Mismatch::is_repairable)) {
            let stores = open(installation, Purpose::Repairing).await?;
            for store in stores.on_postgres() {
                store.stop_processes("a recovery was started".to_owned()).await?;
            }
            let journals = stores.by_role();
            let now = SystemClock::new().now();
            mismatches = find_mismatches(&journals).await?;
            write_cursors(&journals, &mismatches, now).await?;
            start_epoch(&journals, &[], now).await?;
            for store in stores.on_postgres() {
                store.resume().await?;
            }
        }
        Ok(losses.into_iter().chain(mismatches.into_iter().map(|mismatch| mismatch.finding)).collect())
    })
}

fn loss_finding(halt: Halt) -> Option<Finding> {
    let Halt::Lost(problem) = halt else { return None };
    let remedy = "continue with the remaining data: previously queued notifications are not sent, and the \
        servers restart";
    Some(Finding { log: "all".to_owned(), problem, remedy: remedy.to_owned() })
}
