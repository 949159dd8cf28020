//! An administrator is often root, and the server is not: what root writes for it gets the data directory's owner.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};

use pd_base::disk;

use super::{Error, Installation, stores};

/// Runs work that creates files of the installation, and hands them over, also if it fails.
pub(super) fn keeping_owner<T>(
    of: &Installation,
    work: impl FnOnce() -> Result<T, Error>,
) -> Result<T, Error> {
    let journals = stores::journal_files(of).unwrap_or_default().into_iter().map(|(path, _)| path);
    let stores: Vec<PathBuf> = journals.chain(stores::archive_file(of)).collect();
    let directories = stores.iter().flat_map(|store| disk::parent_dir(store).ancestors());
    let new_directories: Vec<PathBuf> = directories.filter(|it| !it.exists()).map(Path::to_owned).collect();
    let result = work();
    if rustix::process::geteuid().is_root() {
        let in_data = fs::read_dir(&of.data).into_iter().flatten().flatten().map(|entry| entry.path());
        let of_stores =
            stores.iter().flat_map(|it| ["", "-wal", "-shm", ".lock"].map(|end| disk::with_suffix(it, end)));
        for path in in_data.chain(of_stores).chain(new_directories) {
            // A second name of somebody else's file is none of the installation's.
            if path.symlink_metadata().is_ok_and(|it| it.uid() == 0 && (it.is_dir() || it.nlink() == 1)) {
                match_owner(&of.data, &path)?;
            }
        }
    }
    result
}

/// Gives a file the owner of the data directory.
pub(super) fn match_owner(data: &Path, path: &Path) -> Result<(), Error> {
    let folder = fs::metadata(data).map_err(Error::at(data))?;
    let made = fs::symlink_metadata(path).map_err(Error::at(path))?;
    if (folder.uid(), folder.gid()) == (made.uid(), made.gid()) {
        return Ok(());
    }
    lchown(path, Some(folder.uid()), Some(folder.gid())).map_err(Error::at(path))
}
