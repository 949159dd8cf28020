//! Markers for stores that a server must not use, because they were moved elsewhere or are an incomplete copy.
//!
//! Each marker is a separate journal with a single entry. A "moved" marker is permanent. A "copying" marker is
//! cleared by closing its journal once the copy is complete.

use bytes::Bytes;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{AppendResult, Entry, Error, JournalName, JournalStore, Seq};

/// Entry format of a marker, whose body is JSON.
const FORMAT: u16 = 1;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoreMarker {
    /// Addresses of the stores that this store was moved to or is being copied from.
    pub stores: Vec<String>,
    /// When the marker was written, in ISO 8601 format.
    pub at: String,
    #[serde(default)]
    pub is_restore: bool,
}

/// The reason why a server must not use a store.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StoreUnusable {
    #[error("this installation was moved to {} at {}: update [store] to point there", .0.stores.join(", "), .0.at)]
    Moved(StoreMarker),
    #[error("{}", .0.describe_unfinished())]
    Unfinished(StoreMarker),
}

impl StoreMarker {
    fn describe_unfinished(&self) -> String {
        let at = &self.at;
        if self.is_restore {
            return format!("the restore that started at {at} did not finish: run `pd restore` again");
        }
        let source = self.stores.join(", ");
        format!("the copy from {source} that started at {at} did not finish: run `pd store copy` again")
    }

    /// Reads a marker. Returns `None` if it was never set.
    pub async fn read(journal: &dyn JournalStore, mark: &JournalName) -> Result<Option<Self>, Error> {
        let Some(entry) = journal.entry(mark, Seq::FIRST).await? else { return Ok(None) };
        let read = serde_json::from_slice(&entry.body);
        read.map(Some).map_err(|error| Error::Damaged(format!("invalid marker in journal {mark}: {error}")))
    }

    /// Sets the marker. An existing marker is left unchanged.
    pub async fn write(
        &self,
        journal: &dyn JournalStore,
        mark: &JournalName,
        id: uuid::Uuid,
        now: Timestamp,
    ) -> Result<(), Error> {
        let body = serde_json::to_vec(self).map_err(|error| Error::Invalid(error.to_string()))?;
        let entry = Entry { id, writer: id, at: now, format: FORMAT, body: Bytes::from(body) };
        match journal.append(mark, Seq::FIRST, entry).await? {
            AppendResult::Appended | AppendResult::Taken(_) => Ok(()),
            AppendResult::Sealed => Err(Error::Invalid(format!("journal {mark} is closed"))),
        }
    }
}

/// Returns the reason why a server must not use this store, or `None` if it is usable.
pub async fn find_unusable(journal: &dyn JournalStore) -> Result<Option<StoreUnusable>, Error> {
    if let Some(marker) = StoreMarker::read(journal, &JournalName::moved()).await? {
        return Ok(Some(StoreUnusable::Moved(marker)));
    }
    let copying = JournalName::copying();
    if journal.extent(&copying).await?.closed {
        return Ok(None);
    }
    Ok(StoreMarker::read(journal, &copying).await?.map(StoreUnusable::Unfinished))
}
