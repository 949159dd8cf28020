//! Markers on a store that must not be served: one that was moved elsewhere, and a copy that is incomplete.
//!
//! Each is a journal of its own with one entry. That of a moved store stays for ever; that of a copy is closed when the
//! copy is complete.

use bytes::Bytes;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{AppendResult, Entry, Error, JournalName, JournalStore, Seq};

/// Format of the markers: JSON.
const FORMAT: u16 = 1;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoreMarker {
    /// Addresses of the other stores: where this one was moved, or what it is copied from.
    pub stores: Vec<String>,
    /// When it was written, ISO 8601.
    pub at: String,
    #[serde(default)]
    pub is_restore: bool,
}

/// Why a store must not be served.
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

    /// `None` if the marker was never set.
    pub async fn read(journal: &dyn JournalStore, mark: &JournalName) -> Result<Option<Self>, Error> {
        let Some(entry) = journal.entry(mark, Seq::FIRST).await? else { return Ok(None) };
        let read = serde_json::from_slice(&entry.body);
        read.map(Some).map_err(|error| Error::Damaged(format!("invalid marker in journal {mark}: {error}")))
    }

    /// Sets the marker unless there is one: that one stays.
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

/// Why this store must not be served; `None` if it may.
pub async fn find_unusable(journal: &dyn JournalStore) -> Result<Option<StoreUnusable>, Error> {
    if let Some(note) = StoreMarker::read(journal, &JournalName::moved()).await? {
        return Ok(Some(StoreUnusable::Moved(note)));
    }
    let copying = JournalName::copying();
    if journal.extent(&copying).await?.closed {
        return Ok(None);
    }
    Ok(StoreMarker::read(journal, &copying).await?.map(StoreUnusable::Unfinished))
}
