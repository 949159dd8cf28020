//! Progress of a backup or restore, measured by its files: the copying itself does not report it.

use std::path::Path;

use pd_base::disk;

use super::{Installation, stores};

/// Bytes that a running backup has written, and about how many it will write.
pub fn backup_progress(of: &Installation, to: &Path) -> (u64, u64) {
    let journals = stores::journal_files(of).unwrap_or_default().into_iter().map(|(path, _)| path);
    let total = journals.chain(stores::archive_file(of)).map(|path| size(&path)).sum();
    (dir_size(&super::backup::partial_path(to)), total)
}

/// About how much disk space a backup needs while it runs.
pub(super) fn space_needed(of: &Installation, to: &Path) -> u64 {
    if !of.config.store.are_shared() {
        return backup_progress(of, to).1;
    }
    // A database's own size says little about its compressed copy, so the previous backup is the estimate.
    let siblings = std::fs::read_dir(disk::parent_dir(to)).into_iter().flatten().flatten();
    let previous =
        siblings.map(|entry| entry.path()).filter(|path| path.join(super::manifest::NAME).exists()).max();
    // The data is staged once before it is written.
    previous.map_or(0, |path| 2 * dir_size(&path))
}

/// Bytes that a running restore has copied, and how many it will copy.
pub fn restore_progress(of: &Installation, from: &Path) -> (u64, u64) {
    let journals = stores::journal_files(of).unwrap_or_default().into_iter().map(|(path, _)| path);
    let places = journals.chain(stores::archive_file(of)).chain([of.data.join("key")]);
    let done = places.map(|path| size(&disk::with_suffix(&path, ".restoring"))).sum();
    (done, dir_size(from))
}

fn size(path: &Path) -> u64 {
    std::fs::metadata(path).map_or(0, |meta| meta.len())
}

/// Bytes of all files in a directory, without its subdirectories.
fn dir_size(path: &Path) -> u64 {
    let files = std::fs::read_dir(path).into_iter().flatten().flatten();
    files.map(|file| size(&file.path())).sum()
}
