//! File helpers: locks, durable writes and checksums.

use std::fs::{self, DirBuilder, File};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

use data_encoding::HEXLOWER;
use pd_base::disk;
use pd_base::lockfile::{LockError, Lockfile};
use sha2::{Digest as _, Sha256};

use super::Error;

/// Creates a directory and any missing parents, with access restricted to the owner.
pub(super) fn create_dir(path: &Path) -> Result<(), Error> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(Error::at(path))
}

/// Acquires the lock that a server holds while it runs. Dropping the result releases it.
pub(super) fn lock(path: &Path) -> Result<Lockfile, Error> {
    Lockfile::acquire(path).map_err(|error| match error {
        LockError::Held(_) => Error::InUse(path.to_owned()),
        LockError::Io(reason) => Error::File { path: path.to_owned(), reason },
    })
}

/// Writes and syncs a file that only its owner may read.
pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    let written = || {
        let mut file = File::options().create(true).truncate(true).write(true).mode(0o600).open(path)?;
        file.write_all(bytes)?;
        file.sync_all()
    };
    written().map_err(Error::at(path))
}

/// Copies a file and syncs the copy. Only the owner may read the copy. The destination must not exist.
pub(super) fn copy(from: &Path, to: &Path) -> Result<(), Error> {
    let mut source = File::open(from).map_err(Error::at(from))?;
    let mut copied = || {
        let mut file = File::options().create_new(true).write(true).mode(0o600).open(to)?;
        std::io::copy(&mut source, &mut file)?;
        file.sync_all()
    };
    copied().map_err(Error::at(to))
}

/// Syncs a directory, so that new names in it survive a power loss.
pub(super) fn sync_dir(path: &Path) -> Result<(), Error> {
    disk::sync_dir(path).map_err(Error::at(path))
}

/// Returns the file's size in bytes and its SHA-256 in hexadecimal.
pub(super) fn digest(path: &Path) -> Result<(u64, String), Error> {
    let mut file = File::open(path).map_err(Error::at(path))?;
    let mut digest = Sha256::new();
    let mut bytes = 0;
    let mut buffer = vec![0; 1 << 20];
    loop {
        let read = file.read(&mut buffer).map_err(Error::at(path))?;
        if read == 0 {
            break;
        }
        digest.update(&buffer[..read]);
        bytes += read as u64;
    }
    Ok((bytes, HEXLOWER.encode(&digest.finalize())))
}

/// Renames a file if it exists; returns whether it did.
pub(super) fn rename_if_exists(from: &Path, to: &Path) -> Result<bool, Error> {
    match fs::rename(from, to) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && !from.exists() => Ok(false),
        Err(reason) => Err(Error::File { path: from.to_owned(), reason }),
    }
}
