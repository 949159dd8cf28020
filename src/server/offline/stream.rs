//! A backup as one tar stream, for programs such as restic. SQLite needs files, so it passes through the data directory.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use super::manifest::{self, Manifest};
use super::{Error, Installation, checked_backup, files};

/// A backup has its stores, its key and its manifest.
const FILES_MAX: usize = 16;

/// A backup in the data directory, which is removed when this is dropped, or else by the next one.
pub struct Staged {
    path: PathBuf,
    _lock: File,
}

impl Staged {
    fn new(of: &Installation) -> Result<Self, Error> {
        let lock = File::open(&of.data).map_err(|_| Error::NoInstallation(of.data.clone()))?;
        let path = of.data.join("backup-stream");
        match lock.try_lock() {
            Ok(()) => drop(fs::remove_dir_all(&path)),
            Err(TryLockError::WouldBlock) => {
                return Err(Error::Stream("another backup is already being streamed".into()));
            }
            Err(TryLockError::Error(reason)) => return Err(Error::File { path, reason }),
        }
        Ok(Self { path, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.path));
    }
}

/// Writes nothing unless the backup has passed its check.
///
/// # Errors
/// The backup failed, or the reader has not taken all of it.
pub fn write_stream(of: &Installation, to: &mut dyn Write) -> Result<(), Error> {
    let staged = Staged::new(of)?;
    let manifest = checked_backup(of, staged.path())?;
    let mut archive = tar::Builder::new(to);
    for name in manifest.files.iter().map(|file| file.name.as_str()).chain([manifest::NAME]) {
        archive.append_path_with_name(staged.path().join(name), name).map_err(stream_error)?;
    }
    archive.into_inner().and_then(Write::flush).map_err(stream_error)
}

/// Unpacks a stream for a restore. Errors call it `source`.
///
/// # Errors
/// It is not a tar stream of a complete backup.
pub fn read_stream(of: &Installation, from: &mut dyn Read, source: &Path) -> Result<Staged, Error> {
    files::create_dir(&of.data)?;
    let staged = Staged::new(of)?;
    files::create_dir(staged.path())?;
    for (count, entry) in tar::Archive::new(from).entries().map_err(stream_error)?.enumerate() {
        // The error for a file of another type quotes its content, which may be binary or secret.
        let unreadable =
            |error| if count == 0 { Error::NotTar(source.to_owned()) } else { Error::UnreadableTar(error) };
        let mut entry = entry.map_err(unreadable)?;
        if count >= FILES_MAX {
            return Err(Error::Stream("the archive contains too many files".to_owned()));
        }
        // Only the name counts, so a backup's directory that `tar` has packed is read, too.
        let name = entry.path().map_err(stream_error)?.file_name().map(ToOwned::to_owned);
        let Some(name) = name.filter(|_| entry.header().entry_type().is_file()) else { continue };
        let path = staged.path().join(name);
        io::copy(&mut entry, &mut File::create_new(&path).map_err(Error::at(&path))?)
            .map_err(stream_error)?;
    }
    // The restore checks this too, but its error would name the staging directory, which the user has never seen.
    Manifest::verify(staged.path()).map_err(|error| match error {
        Error::NotABackup { reason, .. } => Error::NotABackup { path: source.to_owned(), reason },
        other => other,
    })?;
    Ok(staged)
}

/// As text: elsewhere a closed pipe is no error, and here it is a backup that was not made.
fn stream_error(error: io::Error) -> Error {
    Error::Stream(error.to_string())
}
