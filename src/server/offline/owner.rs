//! Fixes file ownership. Administrators often run commands as root while the server runs as another user, so files
//! created by root are transferred to the data directory's owner.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};

use pd_base::disk;

use super::{Error, Installation, stores};

/// Runs `work`, then transfers the files that it created to the data directory's owner, even if `work` failed.
pub(super) fn keeping_owner<T>(
    installation: &Installation,
    work: impl FnOnce() -> Result<T, Error>,
) -> Result<T, Error> {
    let journals = stores::journal_files(installation).unwrap_or_default().into_iter().map(|(path, _)| path);
    let stores: Vec<PathBuf> = journals.chain(stores::archive_file(installation)).collect();
    let directories = stores.iter().flat_map(|store| disk::parent_dir(store).ancestors());
    let new_directories: Vec<PathBuf> = directories.filter(|dir| !dir.exists()).map(Path::to_owned).collect();
    let result = work();
    if rustix::process::geteuid().is_root() {
        let in_data =
            fs::read_dir(&installation.data).into_iter().flatten().flatten().map(|entry| entry.path());
        let store_files = stores
            .iter()
            .flat_map(|store| ["", "-wal", "-shm", ".lock"].map(|suffix| disk::with_suffix(store, suffix)));
        for path in in_data.chain(store_files).chain(new_directories) {
            // Skip files with several hard links, because such a file could also be linked from outside the
            // installation.
            if path
                .symlink_metadata()
                .is_ok_and(|metadata| metadata.uid() == 0 && (metadata.is_dir() || metadata.nlink() == 1))
            {
                match_owner(&installation.data, &path)?;
            }
        }
    }
    result
}

/// Changes a file's owner and group to match the data directory.
pub(super) fn match_owner(data: &Path, path: &Path) -> Result<(), Error> {
    let folder = fs::metadata(data).map_err(Error::at(data))?;
    let file = fs::symlink_metadata(path).map_err(Error::at(path))?;
    if (folder.uid(), folder.gid()) == (file.uid(), file.gid()) {
        return Ok(());
    }
    lchown(path, Some(folder.uid()), Some(folder.gid())).map_err(Error::at(path))
}
