//! Replaces an installation's data with a backup.
//!
//! Each file is first copied next to its destination. Then the old files are moved aside and the copies are renamed
//! into place. If a rename fails, the earlier renames are rolled back. The marker that starts a new epoch is
//! written before the renames, so that nothing is sent twice even if power is lost partway through.

use std::path::{Path, PathBuf};

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::disk;

use super::manifest::Manifest;
use super::owner::keeping_owner;
use super::{Error, Installation, RESTORED, Summary, database, files, stores};

/// Suffixes of the files that belong to a store.
const STORE_FILES: [&str; 3] = ["", "-wal", "-shm"];

/// A file in the backup and its destination.
struct FileRestore {
    from: PathBuf,
    to: PathBuf,
}

/// Replaces an installation's data with a backup, and starts a new epoch so that no notification is resent.
/// Existing data causes an error unless `replace` is set. With `replace`, the existing data is moved aside within
/// the data directory.
///
/// # Errors
/// Returns an error if the backup does not match the configuration, a server is running, or files cannot be
/// written. Existing data is then unchanged.
pub fn restore(installation: &Installation, from: &Path, replace: bool) -> Result<Summary, Error> {
    let restore = if installation.config.store.are_shared() { database::restore } else { replace_files };
    keeping_owner(installation, || restore(installation, from, replace))
}

pub(super) fn replace_files(
    installation: &Installation,
    from: &Path,
    replace: bool,
) -> Result<Summary, Error> {
    let manifest = Manifest::verify(from)?;
    let restores = destinations(installation, from, &manifest)?;
    files::create_dir(&installation.data)?;
    let mut locks = vec![files::lock(&installation.data.join("lock"))?];
    for store in store_paths(installation)? {
        files::create_dir(disk::parent_dir(&store))?;
        locks.push(files::lock(&disk::with_suffix(&store, ".lock"))?);
    }
    let existing = existing_files(installation)?;
    if let Some(path) = existing.first().filter(|_| !replace) {
        return Err(Error::Exists(path.clone()));
    }
    let staged = |file: &FileRestore| disk::with_suffix(&file.to, ".restoring");
    for file in &restores {
        let copy = staged(file);
        drop(std::fs::remove_file(&copy));
        files::copy(&file.from, &copy)?;
    }
    let now = SystemClock::new().now();
    files::write(&installation.data.join(RESTORED), format!("{}\n", now.to_iso()).as_bytes())?;
    files::sync_dir(&installation.data)?;
    let mut moves: Vec<(PathBuf, PathBuf)> = Vec::new();
    let replaced =
        (!existing.is_empty()).then(|| installation.data.join(format!("replaced-{}", now.as_millis())));
    if let Some(aside) = &replaced {
        files::create_dir(aside)?;
        let move_aside = |(index, path): (usize, &PathBuf)| {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            // Stores in different directories may have files of the same name.
            let taken = existing[..index].iter().any(|other| other.file_name() == path.file_name());
            (path.clone(), aside.join(if taken { format!("{index}-{name}") } else { name }))
        };
        moves.extend(existing.iter().enumerate().map(move_aside));
    }
    moves.extend(restores.iter().map(|file| (staged(file), file.to.clone())));
    rename_all(&moves)?;
    for file in &restores {
        files::sync_dir(disk::parent_dir(&file.to))?;
    }
    let bytes = manifest.files.iter().map(|part| part.bytes).sum();
    Ok(Summary {
        path: installation.data.clone(),
        files: restores.len() as u64,
        bytes,
        replaced,
        new_key: None,
    })
}

/// Checks that a restore to SQLite would replace nothing. This lets a caller fail before it asks any questions.
///
/// # Errors
/// Returns an error if the installation is on SQLite and has data.
pub fn check_no_files(installation: &Installation) -> Result<(), Error> {
    if installation.config.store.are_shared() {
        return Ok(());
    }
    existing_files(installation)?.into_iter().next().map_or(Ok(()), |path| Err(Error::Exists(path)))
}

fn store_paths(installation: &Installation) -> Result<Vec<PathBuf>, Error> {
    let journals = stores::journal_files(installation)?.into_iter().map(|(path, _)| path);
    Ok(journals.chain([stores::archive_file(installation)?]).collect())
}

/// Returns the files that a restore would replace.
fn existing_files(installation: &Installation) -> Result<Vec<PathBuf>, Error> {
    let mut existing = vec![installation.data.join("key")];
    for store in store_paths(installation)? {
        existing.extend(STORE_FILES.map(|suffix| disk::with_suffix(&store, suffix)));
    }
    existing.retain(|path| path.exists());
    Ok(existing)
}

/// Returns the destination of each file in the backup. The journals must be split across the configured stores in
/// the same way as in the backup.
fn destinations(
    installation: &Installation,
    from: &Path,
    manifest: &Manifest,
) -> Result<Vec<FileRestore>, Error> {
    let missing = |role: &str| Error::NotABackup {
        path: from.to_owned(),
        reason: format!("no file in the backup contains the `{role}` store"),
    };
    let mut restores = Vec::new();
    for (to, roles) in stores::journal_files(installation)? {
        let role = roles.first().map_or("doors", String::as_str);
        let part = manifest.file_with(role).ok_or_else(|| missing(role))?;
        if part.holds != roles {
            let theirs = part.holds.join(" and ");
            let ours = roles.join(" and ");
            let reason =
                format!("the backup has one store for {theirs}, but the configuration has one for {ours}");
            return Err(Error::StoresDiffer(reason));
        }
        restores.push(FileRestore { from: from.join(&part.name), to });
    }
    // The backup has no archive if the installation never opened one.
    if let Some(part) = manifest.file_with("archive") {
        restores.push(FileRestore { from: from.join(&part.name), to: stores::archive_file(installation)? });
    }
    let key = manifest.file_with("key").ok_or_else(|| missing("key"))?;
    restores.push(FileRestore { from: from.join(&key.name), to: installation.data.join("key") });
    Ok(restores)
}

/// Renames all the files, rolling back if any rename fails.
fn rename_all(moves: &[(PathBuf, PathBuf)]) -> Result<(), Error> {
    for (index, (from, to)) in moves.iter().enumerate() {
        if let Err(error) = std::fs::rename(from, to) {
            for (from, to) in moves[..index].iter().rev() {
                if let Err(error) = files::rename_if_exists(to, from) {
                    tracing::error!(%error, "cannot move a replaced file back into place");
                }
            }
            return Err(Error::File { path: from.clone(), reason: error });
        }
    }
    Ok(())
}
