//! Replaces an installation's data with a backup.
//!
//! Everything is first copied beside its destination. Then the old files are moved aside and the copies take their
//! names; if that fails half-way, it is undone. The marker that starts an epoch is written before that, so that a
//! server that starts after a power loss in between sends nothing again either.

use std::path::{Path, PathBuf};

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::disk;

use super::manifest::Manifest;
use super::owner::keeping_owner;
use super::{Error, Installation, RESTORED, Summary, database, files, stores};

/// Suffixes of the files that belong to a store.
const STORE_FILES: [&str; 3] = ["", "-wal", "-shm"];

/// A file of the backup and its destination.
struct FileRestore {
    from: PathBuf,
    to: PathBuf,
}

/// Replaces an installation's data with a backup and starts a new epoch, in which nothing is sent again. Existing data
/// are an error unless `replace` is set; then they are moved aside, within the data directory.
///
/// # Errors
/// The backup does not fit, a server runs, or files cannot be written; existing data are unchanged.
pub fn restore(of: &Installation, from: &Path, replace: bool) -> Result<Summary, Error> {
    let restore = if of.config.store.are_shared() { database::restore } else { replace_files };
    keeping_owner(of, || restore(of, from, replace))
}

pub(super) fn replace_files(of: &Installation, from: &Path, replace: bool) -> Result<Summary, Error> {
    let manifest = Manifest::verify(from)?;
    let places = destinations(of, from, &manifest)?;
    files::create_dir(&of.data)?;
    let mut locks = vec![files::lock(&of.data.join("lock"))?];
    let archive = stores::archive_file(of)?;
    let mut there: Vec<PathBuf> = vec![of.data.join("key")];
    for store in stores::journal_files(of)?.into_iter().map(|(path, _)| path).chain([archive]) {
        files::create_dir(disk::parent_dir(&store))?;
        locks.push(files::lock(&disk::with_suffix(&store, ".lock"))?);
        there.extend(STORE_FILES.map(|suffix| disk::with_suffix(&store, suffix)));
    }
    there.retain(|path| path.exists());
    if let Some(path) = there.first().filter(|_| !replace) {
        return Err(Error::Exists(path.clone()));
    }
    let staged = |placed: &FileRestore| disk::with_suffix(&placed.to, ".restoring");
    for placed in &places {
        let copy = staged(placed);
        drop(std::fs::remove_file(&copy));
        files::copy(&placed.from, &copy)?;
    }
    let now = SystemClock::new().now();
    files::write(&of.data.join(RESTORED), format!("{}\n", now.to_iso()).as_bytes())?;
    files::sync_dir(&of.data)?;
    let mut moves: Vec<(PathBuf, PathBuf)> = Vec::new();
    let replaced = (!there.is_empty()).then(|| of.data.join(format!("replaced-{}", now.as_millis())));
    if let Some(aside) = &replaced {
        files::create_dir(aside)?;
        let number = |(at, path): (usize, &PathBuf)| {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            // Stores in different directories may have files of the same name.
            let taken = there[..at].iter().any(|other| other.file_name() == path.file_name());
            (path.clone(), aside.join(if taken { format!("{at}-{name}") } else { name }))
        };
        moves.extend(there.iter().enumerate().map(number));
    }
    moves.extend(places.iter().map(|placed| (staged(placed), placed.to.clone())));
    rename_all(&moves)?;
    for placed in &places {
        files::sync_dir(disk::parent_dir(&placed.to))?;
    }
    let bytes = manifest.files.iter().map(|part| part.bytes).sum();
    Ok(Summary { path: of.data.clone(), files: places.len() as u64, bytes, replaced })
}

/// Destinations of the backup's files. The journals must be spread over the configured stores as they were in the
/// backup.
fn destinations(of: &Installation, from: &Path, manifest: &Manifest) -> Result<Vec<FileRestore>, Error> {
    let missing = |what: &str| Error::NotABackup {
        path: from.to_owned(),
        reason: format!("no file in the backup contains the `{what}` store"),
    };
    let mut places = Vec::new();
    for (to, roles) in stores::journal_files(of)? {
        let role = roles.first().map_or("doors", String::as_str);
        let part = manifest.file_with(role).ok_or_else(|| missing(role))?;
        if part.holds != roles {
            let (theirs, ours) = (part.holds.join(" and "), roles.join(" and "));
            let reason =
                format!("the backup has one store for {theirs}, but the configuration has one for {ours}");
            return Err(Error::StoresDiffer(reason));
        }
        places.push(FileRestore { from: from.join(&part.name), to });
    }
    // An installation that never opened its archive has none.
    if let Some(part) = manifest.file_with("archive") {
        places.push(FileRestore { from: from.join(&part.name), to: stores::archive_file(of)? });
    }
    let key = manifest.file_with("key").ok_or_else(|| missing("key"))?;
    places.push(FileRestore { from: from.join(&key.name), to: of.data.join("key") });
    Ok(places)
}

/// Renames all files, or none.
fn rename_all(moves: &[(PathBuf, PathBuf)]) -> Result<(), Error> {
    for (at, (from, to)) in moves.iter().enumerate() {
        if let Err(error) = std::fs::rename(from, to) {
            for (from, to) in moves[..at].iter().rev() {
                if let Err(error) = files::rename_if_exists(to, from) {
                    tracing::error!(%error, "cannot move a replaced file back into place");
                }
            }
            return Err(Error::File { path: from.clone(), reason: error });
        }
    }
    Ok(())
}
