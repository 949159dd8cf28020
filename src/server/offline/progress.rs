//! Estimates the progress of a backup or restore from file sizes, because the copy itself does not report progress.

use std::path::Path;

use pd_base::disk;

use super::{Installation, stores};

/// Returns the number of bytes that a running backup has written, and the estimated total.
pub fn backup_progress(installation: &Installation, to: &Path) -> (u64, u64) {
    let journals = stores::journal_files(installation).unwrap_or_default().into_iter().map(|(path, _)| path);
    let total = journals.chain(stores::archive_file(installation)).map(|path| size(&path)).sum();
    (dir_size(&super::backup::partial_path(to)), total)
}

/// Estimates the peak disk space that a backup needs.
pub(super) fn space_needed(installation: &Installation, to: &Path) -> u64 {
    if !installation.config.store.are_shared() {
        return backup_progress(installation, to).1;
    }
    // A database's size is a poor predictor of the size of its compressed copy, so estimate from the previous
    // backup.
    let siblings = std::fs::read_dir(disk::parent_dir(to)).into_iter().flatten().flatten();
    let previous =
        siblings.map(|entry| entry.path()).filter(|path| path.join(super::manifest::NAME).exists()).max();
    // Double the size, because the data is staged before the backup is written.
    previous.map_or(0, |path| 2 * dir_size(&path))
}

/// Returns the number of bytes that a running restore has copied, and the total.
pub fn restore_progress(installation: &Installation, from: &Path) -> (u64, u64) {
    let journals = stores::journal_files(installation).unwrap_or_default().into_iter().map(|(path, _)| path);
    let destinations =
        journals.chain(stores::archive_file(installation)).chain([installation.data.join("key")]);
    let done = destinations.map(|path| size(&disk::with_suffix(&path, ".restoring"))).sum();
    (done, dir_size(from))
}

fn size(path: &Path) -> u64 {
    std::fs::metadata(path).map_or(0, |meta| meta.len())
}

/// Returns the total size of the files in a directory, excluding subdirectories.
fn dir_size(path: &Path) -> u64 {
    let files = std::fs::read_dir(path).into_iter().flatten().flatten();
    files.map(|file| size(&file.path())).sum()
}
