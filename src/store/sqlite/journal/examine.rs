//! Inspects a store's file, which another process may have open.

use std::path::Path;

use pd_base::disk::{self, FileSystem};

use super::error::OpenError;
use super::open;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Examined {
    /// Combined size of the file and its WAL.
    pub bytes: u64,
    /// The problem that SQLite's quick check found, if any.
    pub damage: Option<String>,
    /// Number of bytes on the file system that are available to the current user.
    pub disk_free: u64,
    /// Whether the file system is mounted read-only.
    pub read_only: bool,
}

/// Checks the store by reading the whole file once, without modifying it. This blocks the calling thread.
pub fn examine(path: &Path) -> Result<Examined, OpenError> {
    let io = |source| OpenError::Io { path: path.to_owned(), source };
    let log = std::fs::metadata(disk::with_suffix(path, "-wal")).map_or(0, |log| log.len());
    let bytes = std::fs::metadata(path).map_err(io)?.len() + log;
    let connection = open::read_only(path).map_err(|error| OpenError::of(path, error))?;
    let damage = match open::quick_check(&connection).map_err(|error| OpenError::of(path, error)) {
        Err(OpenError::Damaged { reason, .. }) => Some(reason),
        found => found?,
    };
    let FileSystem { free_bytes: disk_free, read_only, .. } = FileSystem::of(path).map_err(io)?;
    Ok(Examined { bytes, damage, disk_free, read_only })
}
