//! Backs up an installation while its server is running.
//!
//! All journals are copied at a single point in time. Stores in separate files cannot be opened at the same
//! instant, so every cursor is checked against its journal, and the stores are reopened if an entry was written in
//! between. The archive is copied last, because the journals refer to the archive but not the other way around.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::disk;

use super::manifest::{self, BackupFile, Manifest};
use super::stores::{self, StoresByRole};
use super::{Error, Installation, Summary, database, files, progress, recover, verify};

/// Maximum number of attempts to open the stores at a point where their cursors match. If the cursors never match,
/// the installation itself is inconsistent and needs `pd recover`.
pub(super) const OPEN_ATTEMPTS_MAX: u32 = 20;

/// Copies all stores and the key file into the new directory `to`, at a single point in time. The server may be
/// running.
///
/// # Errors
/// Returns an error if `to` already exists or copying fails. If copying fails, `to` is removed.
pub fn backup(installation: &Installation, to: &Path) -> Result<Summary, Error> {
    if to.exists() {
        return Err(Error::BackupExists(to.to_owned()));
    }
    files::create_dir(to)?;
    let result = if installation.config.store.are_shared() {
        database::backup(installation, to)
    } else {
        stores::check_files_are_usable(installation).and_then(|()| copy_all(installation, to))
    };
    if result.is_err() {
        // A partial backup is useless, so remove it. If the removal fails too, report the original error.
        drop(std::fs::remove_dir_all(to));
    }
    result
}

/// Returns the temporary path that [`backup_atomically`] writes to until the backup is complete.
pub(super) fn partial_path(to: &Path) -> PathBuf {
    disk::with_suffix(&normalized(to), ".partial")
}

/// Strips any trailing slash or dot.
fn normalized(path: &Path) -> PathBuf {
    path.components().collect()
}

/// Like [`backup`], but `to` appears only when the backup is complete. An interrupted backup therefore cannot be
/// mistaken for a good one.
///
/// # Errors
/// Returns an error if [`backup`] fails, or if an earlier backup to `to` has not finished.
pub fn backup_atomically(installation: &Installation, to: &Path) -> Result<Summary, Error> {
    let (to, partial) = (&normalized(to), partial_path(to));
    // Unlike `exists`, this also detects a dangling symbolic link.
    if to.symlink_metadata().is_ok() {
        return Err(Error::BackupExists(to.to_owned()));
    }
    if partial.join(manifest::NAME).exists() {
        return Err(Error::BackupExists(partial));
    }
    if partial.exists() {
        return Err(Error::UnfinishedBackup(partial));
    }
    let summary = backup(installation, &partial)?;
    disk::rename_durably(&partial, to).map_err(Error::at(to))?;
    Ok(Summary { path: to.to_owned(), ..summary })
}

/// Creates and verifies a backup. Fails if the backup would use the disk space that is reserved by
/// `limits.free_disk_bytes`. On failure, `to` is removed.
pub(crate) fn checked_backup(installation: &Installation, to: &Path) -> Result<Manifest, Error> {
    let parent = disk::parent_dir(to);
    let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
    files::create_dir(parent)?;
    let reserve = if device(parent) == device(&installation.data) {
        installation.config.limits.free_disk_bytes
    } else {
        0
    };
    let free = disk::FileSystem::of(to).map_err(Error::at(parent))?.free_bytes;
    let needed = progress::space_needed(installation, to).saturating_add(reserve);
    if free < needed {
        return Err(Error::NotEnoughSpace { path: parent.to_owned(), free, needed });
    }
    backup(installation, to)?;
    verify::verify(to, &installation.data.join("key")).inspect_err(|_| drop(std::fs::remove_dir_all(to)))
}

pub(super) fn copy_all(installation: &Installation, to: &Path) -> Result<Summary, Error> {
    let mut parts = Vec::new();
    let mut open_stores = stores::open_read_only(installation)?;
    for _ in 1..OPEN_ATTEMPTS_MAX {
        let journals = StoresByRole::new(&open_stores);
        if open_stores.len() == 1 || stores::block_on(recover::find_mismatches(&journals))?.is_empty() {
            break;
        }
        open_stores = stores::open_read_only(installation)?;
    }
    for (store, roles) in &open_stores {
        let name = format!("{}.db", roles.join("-"));
        store.copy_to(&to.join(&name))?;
        parts.push(BackupFile::from_file(to, &name, roles.clone())?);
    }
    drop(open_stores);
    let from = stores::archive_file(installation)?;
    if from.is_file() {
        pd_store::sqlite::archive::copy_file(&from, &to.join("archive.db"))?;
        parts.push(BackupFile::from_file(to, "archive.db", vec!["archive".to_owned()])?);
    }
    files::copy(&installation.data.join("key"), &to.join("key"))?;
    parts.push(BackupFile::from_file(to, "key", vec!["key".to_owned()])?);
    let files = parts.len() as u64 + 1;
    let bytes = parts.iter().map(|part| part.bytes).sum::<u64>();
    let manifest = Manifest::new(SystemClock::new().now().to_iso(), parts).encode();
    files::write(&to.join(manifest::NAME), &manifest)?;
    files::sync_dir(to)?;
    files::sync_dir(disk::parent_dir(to))?;
    Ok(Summary {
        path: to.to_owned(),
        files,
        bytes: bytes + manifest.len() as u64,
        replaced: None,
        new_key: None,
    })
}
