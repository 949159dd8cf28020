//! Measures a store's free space, so that intake can stop before the disk is full.

use pd_base::disk::FileSystem;

use super::{PAGE_BYTES, SqliteStore, tables};
use crate::journal::{Error, FailureKind};

/// The free space available to a store, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Space {
    /// Space available to this user on the file system.
    pub disk_free: u64,
    /// Whether the file system is mounted read-only.
    pub read_only: bool,
    /// Unused space inside the file, which is reused before the file grows.
    pub reusable: u64,
}

impl Space {
    /// Returns the total number of bytes that can still be written.
    pub fn free(self) -> u64 {
        self.disk_free.saturating_add(self.reusable)
    }
}

impl SqliteStore {
    /// Measures the free space. This is cheap enough to call every second.
    pub async fn space(&self) -> Result<Space, Error> {
        let pages = self.query(tables::free_pages).await?;
        self.space_with(pages.saturating_mul(u64::from(PAGE_BYTES)))
    }

    /// Like `space`, but the caller supplies the amount of `reusable` space inside the file. That amount can be
    /// cached, because it changes only when a transaction is committed.
    pub fn space_with(&self, reusable: u64) -> Result<Space, Error> {
        let found = FileSystem::of(&self.path);
        let FileSystem { free_bytes: disk_free, read_only, .. } =
            found.map_err(|error| Error::unavailable(error, FailureKind::NotDone))?;
        Ok(Space { disk_free, read_only, reusable })
    }
}
