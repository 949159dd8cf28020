//! Copies an installation while its server runs.
//!
//! All journals are copied as of one moment. Stores in several files cannot be opened in the same instant, so every
//! cursor is checked against its journal; if an entry was written in between, the stores are opened again. The archive
//! is copied last: the journals refer to it, never the reverse.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::disk;

use super::manifest::{self, BackupFile, Manifest};
use super::stores::{self, StoresByRole};
use super::{Error, Installation, Summary, database, files, progress, recover, verify};

/// Attempts to open the stores so that their cursors match. More do not help: then the installation itself needs `pd
/// recover`.
pub(super) const OPEN_ATTEMPTS_MAX: u32 = 20;

/// Copies all stores and the key file into the new directory `to`, as of one moment. The server may run meanwhile.
///
/// # Errors
/// `to` exists, or copying failed; then `to` is removed again.
pub fn backup(of: &Installation, to: &Path) -> Result<Summary, Error> {
    if to.exists() {
        return Err(Error::BackupExists(to.to_owned()));
    }
    files::create_dir(to)?;
    let made = if of.config.store.are_shared() { database::backup(of, to) } else { copy_all(of, to) };
    if made.is_err() {
        // A partial backup is useless. If it cannot be removed, the first error is still the one to report.
        drop(std::fs::remove_dir_all(to));
    }
    made
}

/// Where [`backup_atomically`] writes until the backup is complete.
pub(super) fn partial_path(to: &Path) -> PathBuf {
    disk::with_suffix(&normalized(to), ".partial")
}

/// Without a trailing slash or dot.
fn normalized(path: &Path) -> PathBuf {
    path.components().collect()
}

/// Like [`backup`], but `to` appears only when it is complete, so an interrupted backup is not mistaken for a good one.
///
/// # Errors
/// As for [`backup`], or an earlier backup to `to` has not finished.
pub fn backup_atomically(of: &Installation, to: &Path) -> Result<Summary, Error> {
    let (to, partial) = (&normalized(to), partial_path(to));
    // This also finds a dangling symbolic link.
    if to.symlink_metadata().is_ok() {
        return Err(Error::BackupExists(to.to_owned()));
    }
    if partial.join(manifest::NAME).exists() {
        return Err(Error::BackupExists(partial));
    }
    if partial.exists() {
        return Err(Error::UnfinishedBackup(partial));
    }
    let summary = backup(of, &partial)?;
    disk::rename_durably(&partial, to).map_err(Error::at(to))?;
    Ok(Summary { path: to.to_owned(), ..summary })
}

/// A backup that leaves the disk's reserve alone, and that was opened afterwards. If it fails, `to` is removed again.
pub(crate) fn checked_backup(of: &Installation, to: &Path) -> Result<Manifest, Error> {
    let (place, device) = (disk::parent_dir(to), |path: &Path| path.metadata().map(|it| it.dev()).ok());
    files::create_dir(place)?;
    let reserve = if device(place) == device(&of.data) { of.config.limits.free_disk_bytes } else { 0 };
    let free = disk::FileSystem::of(to).map_err(Error::at(place))?.free_bytes;
    let needed = progress::space_needed(of, to).saturating_add(reserve);
    if free < needed {
        return Err(Error::NotEnoughSpace { path: place.to_owned(), free, needed });
    }
    backup(of, to)?;
    verify::verify(to).inspect_err(|_| drop(std::fs::remove_dir_all(to)))
}

pub(super) fn copy_all(of: &Installation, to: &Path) -> Result<Summary, Error> {
    let mut parts = Vec::new();
    let mut looks = stores::open_read_only(of)?;
    for _ in 1..OPEN_ATTEMPTS_MAX {
        let journals = StoresByRole::new(&looks);
        if looks.len() == 1 || stores::block_on(recover::find_mismatches(&journals))?.is_empty() {
            break;
        }
        looks = stores::open_read_only(of)?;
    }
    for (look, roles) in &looks {
        let name = format!("{}.db", roles.join("-"));
        look.copy_to(&to.join(&name))?;
        parts.push(BackupFile::from_file(to, &name, roles.clone())?);
    }
    drop(looks);
    let from = stores::archive_file(of)?;
    if from.is_file() {
        pd_store::sqlite::archive::copy_file(&from, &to.join("archive.db"))?;
        parts.push(BackupFile::from_file(to, "archive.db", vec!["archive".to_owned()])?);
    }
    files::copy(&of.data.join("key"), &to.join("key"))?;
    parts.push(BackupFile::from_file(to, "key", vec!["key".to_owned()])?);
    let (files, bytes) = (parts.len() as u64 + 1, parts.iter().map(|part| part.bytes).sum::<u64>());
    let manifest = Manifest::new(SystemClock::new().now().to_iso(), parts).encode();
    files::write(&to.join(manifest::NAME), &manifest)?;
    files::sync_dir(to)?;
    files::sync_dir(disk::parent_dir(to))?;
    Ok(Summary { path: to.to_owned(), files, bytes: bytes + manifest.len() as u64, replaced: None })
}
