//! Reads and writes a backup as a tar stream, for tools such as restic. SQLite needs real files, so the backup is
//! staged in the data directory.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use super::manifest::{self, Manifest};
use super::{Error, Installation, checked_backup, files};

/// Maximum number of entries in a stream. A backup contains only its stores, its key and its manifest.
const FILES_MAX: usize = 16;

/// A backup staged in the data directory. It is removed on drop. A leftover backup is removed when the next one is
/// staged.
pub struct Staged {
    path: PathBuf,
    _lock: File,
}

impl Staged {
    fn new(installation: &Installation) -> Result<Self, Error> {
        let lock =
            File::open(&installation.data).map_err(|_| Error::NoInstallation(installation.data.clone()))?;
        let path = installation.data.join("backup-stream");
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

/// Writes a backup to `to` as a tar stream. Nothing is written until the backup has been verified.
///
/// # Errors
/// Returns an error if the backup fails, or if the receiver does not read the whole stream.
pub fn write_stream(installation: &Installation, to: &mut dyn Write) -> Result<(), Error> {
    let staged = Staged::new(installation)?;
    let manifest = checked_backup(installation, staged.path())?;
    let mut archive = tar::Builder::new(to);
    for name in manifest.files.iter().map(|file| file.name.as_str()).chain([manifest::NAME]) {
        archive.append_path_with_name(staged.path().join(name), name).map_err(stream_error)?;
    }
    archive.into_inner().and_then(Write::flush).map_err(stream_error)
}

/// Unpacks a tar stream for a restore. `source` is the name to use in error messages.
///
/// # Errors
/// Returns an error if the input is not a tar stream of a complete backup.
pub fn read_stream(installation: &Installation, from: &mut dyn Read, source: &Path) -> Result<Staged, Error> {
    files::create_dir(&installation.data)?;
    let staged = Staged::new(installation)?;
    files::create_dir(staged.path())?;
    for (count, entry) in tar::Archive::new(from).entries().map_err(stream_error)?.enumerate() {
        // If the input is not a tar file, replace the library's error. That error quotes the input, which may be
        // binary or secret.
        let unreadable =
            |error| if count == 0 { Error::NotTar(source.to_owned()) } else { Error::UnreadableTar(error) };
        let mut entry = entry.map_err(unreadable)?;
        if count >= FILES_MAX {
            return Err(Error::Stream("the archive contains too many files".to_owned()));
        }
        // Use only the file name, so that a backup directory that was archived with `tar` also works.
        let name = entry.path().map_err(stream_error)?.file_name().map(ToOwned::to_owned);
        let Some(name) = name.filter(|_| entry.header().entry_type().is_file()) else { continue };
        let path = staged.path().join(name);
        io::copy(&mut entry, &mut File::create_new(&path).map_err(Error::at(&path))?)
            .map_err(stream_error)?;
    }
    // The restore also verifies the manifest, but its error would name the staging directory, which the user has
    // never seen.
    Manifest::verify(staged.path()).map_err(|error| match error {
        Error::NotABackup { reason, .. } => Error::NotABackup { path: source.to_owned(), reason },
        other => other,
    })?;
    Ok(staged)
}

/// Wraps an I/O error as text, so that a broken pipe is reported. Other commands ignore a broken pipe, but here it
/// means that the backup was not delivered.
fn stream_error(error: io::Error) -> Error {
    Error::Stream(error.to_string())
}
