//! Stores values of any size on the buffer's disk, atomically, as the snapshots of a journal without entries.

use std::sync::Arc;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_store::journal::{ENTRY_BYTES_MAX, Error, JournalName, JournalStore, Seq, Snapshot};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

/// The name of the list that is nonempty from the start of an outage until its changes are in the database.
pub(crate) const OUTAGE_BASE: &str = "outage/base";

/// A named list of values.
pub(crate) struct Blobs {
    disk: Arc<dyn JournalStore>,
    name: JournalName,
    /// The position of the latest value, once it is known.
    latest: Option<Seq>,
}

pub(crate) struct Blob {
    pub(crate) bytes: Vec<u8>,
    pub(crate) saved_at: Timestamp,
}

pub(super) fn journal_name(name: &'static str) -> JournalName {
    name.parse().expect("the names of lists are valid journal names")
}

impl Blobs {
    pub(super) fn new(disk: &Arc<dyn JournalStore>, name: &'static str) -> Self {
        Self { disk: Arc::clone(disk), name: journal_name(name), latest: None }
    }

    /// Returns the intact values, oldest first.
    pub(crate) async fn load(&self) -> Result<Vec<Blob>, Error> {
        let mut blobs = Vec::new();
        for saved in self.disk.snapshots(&self.name).await?.into_iter().rev() {
            let mut bytes = Vec::new();
            for part in 0..saved.parts {
                bytes.extend_from_slice(
                    &self.disk.snapshot_part(&self.name, saved.at, part).await?.unwrap_or_default(),
                );
            }
            if <[u8; 32]>::from(Sha256::digest(&bytes)) == saved.digest {
                blobs.push(Blob { bytes, saved_at: saved.taken_at });
            } else {
                tracing::error!(name = %self.name, "ignoring damaged data in the outage buffer");
            }
        }
        Ok(blobs)
    }

    pub(crate) async fn push(&mut self, bytes: &[u8], now: Timestamp) -> Result<Seq, Error> {
        // Deriving the position from the time avoids colliding with a value that a crash left unfinished.
        let at = self.end().await?.max(Seq(now.as_millis().unsigned_abs()));
        self.latest = Some(at);
        let mut parts = 0;
        for part in bytes.chunks(ENTRY_BYTES_MAX) {
            self.disk.put_snapshot_part(&self.name, at, parts, Bytes::copy_from_slice(part)).await?;
            parts += 1;
        }
        let snapshot = Snapshot {
            at,
            previous: Uuid::nil(),
            parts,
            digest: Sha256::digest(bytes).into(),
            taken_at: now,
        };
        self.disk.seal_snapshot(&self.name, snapshot).await?;
        Ok(at)
    }

    /// Adds a value, and then removes all earlier ones.
    pub(crate) async fn replace(&mut self, bytes: &[u8], now: Timestamp) -> Result<(), Error> {
        let at = self.push(bytes, now).await?;
        self.disk.drop_snapshots(&self.name, at).await
    }

    pub(crate) async fn clear(&self) -> Result<(), Error> {
        self.disk.drop_snapshots(&self.name, self.end().await?).await
    }

    async fn end(&self) -> Result<Seq, Error> {
        match self.latest {
            Some(latest) => Ok(latest.next()),
            None => {
                Ok(self.disk.snapshots(&self.name).await?.first().map_or(Seq::FIRST, |saved| saved.at.next()))
            }
        }
    }
}
