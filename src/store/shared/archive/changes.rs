//! Reads and appends to the index's journal.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use uuid::Uuid;

use super::catalog::{Catalog, Change};
use super::{FRESH, Latest, SharedArchive};
use crate::journal::{AppendResult, Entry, Error, FailureKind, JournalName, ReadResult};

/// Format of the index's entries.
const FORMAT: u16 = 1;
/// Maximum number of bytes per read.
const READ_BYTES: usize = 4 << 20;
/// Maximum number of attempts to append when other processes append concurrently.
const ATTEMPTS_MAX: usize = 20;
/// Maximum pause before retrying after a conflict with another process.
const PAUSE: Duration = Duration::from_millis(100);

impl SharedArchive {
    pub(super) fn log() -> JournalName {
        "archive".parse().expect("it is a name")
    }

    /// Returns the index, refreshing it if it is older than [`FRESH`].
    pub(super) async fn recent_catalog(&self) -> Result<Arc<Catalog>, Error> {
        let mut latest = self.latest.lock().await;
        let now = self.clock.monotonic();
        if latest.at.is_none_or(|at| now.saturating_sub(at) >= FRESH) {
            self.follow(&mut latest).await?;
        }
        Ok(Arc::clone(&latest.catalog))
    }

    /// Refreshes the index and returns it.
    pub(super) async fn newest_catalog(&self) -> Result<Arc<Catalog>, Error> {
        let mut latest = self.latest.lock().await;
        self.follow(&mut latest).await?;
        Ok(Arc::clone(&latest.catalog))
    }

    async fn follow(&self, latest: &mut Latest) -> Result<(), Error> {
        let log = Self::log();
        loop {
            let now = self.clock.monotonic();
            match self.journal.read(&log, latest.catalog.next, READ_BYTES).await? {
                ReadResult::Truncated { first } => latest.catalog = Arc::new(Catalog::from(first)),
                ReadResult::Run { entries, .. } if entries.is_empty() => {
                    latest.at = Some(now);
                    return Ok(());
                }
                ReadResult::Run { entries, .. } => {
                    let mut catalog = Catalog::clone(&latest.catalog);
                    for entry in entries {
                        catalog.apply(entry.id, &entry.body)?;
                    }
                    latest.catalog = Arc::new(catalog);
                }
            }
        }
    }

    /// Calls `change` with the newest index and appends the result as an entry with the given `id`. Returns the
    /// index before and after the entry, or `None` if `change` returned nothing to append.
    pub(super) async fn change(
        &self,
        id: Uuid,
        change: impl Fn(&Catalog) -> Option<Change> + Send + Sync,
    ) -> Result<Option<(Arc<Catalog>, Arc<Catalog>)>, Error> {
        let log = Self::log();
        let clock = &self.clock;
        for _ in 0..ATTEMPTS_MAX {
            let mut latest = self.latest.lock().await;
            // Catch up first, because an entry must be based on all earlier ones.
            self.follow(&mut latest).await?;
            let before = Arc::clone(&latest.catalog);
            let Some(change) = change(&before) else { return Ok(None) };
            let body = serde_json::to_vec(&change).map_err(|error| Error::Invalid(error.to_string()))?;
            let body = Bytes::from(body);
            let entry =
                Entry { id, writer: self.writer, at: clock.now(), format: FORMAT, body: body.clone() };
            if self.journal.append(&log, before.next, entry).await? == AppendResult::Appended {
                let mut after = Catalog::clone(&before);
                after.apply(id, &body)?;
                latest.catalog = Arc::new(after);
                return Ok(Some((before, Arc::clone(&latest.catalog))));
            }
            drop(latest);
            clock.sleep(self.ids.jitter(PAUSE)).await;
        }
        let reason = "too many concurrent writes to the archive index";
        Err(Error::unavailable(reason, FailureKind::NotDone))
    }

    /// Generates the ID for a new index entry. The entry's documents, which are written first, are stored under the
    /// same ID.
    pub(super) fn id(&self) -> Uuid {
        self.ids.uuid(self.clock.now())
    }
}
