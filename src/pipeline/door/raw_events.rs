//! Events as they were received, wherever they are stored now.

use std::sync::Arc;

use pd_base::encoding;
use pd_domain::event::EventAddress;
use pd_domain::incident::StoredEvent;
use pd_store::archive::Archive;
use pd_store::journal::{Entry, Error, JournalName, JournalStore, Seq};

use super::records;

/// Reads events from the doors' journals, or from the archive once their segment is truncated.
#[derive(Clone)]
pub struct RawEvents {
    doors: Arc<dyn JournalStore>,
    archive: Arc<dyn Archive>,
}

impl RawEvents {
    pub fn new(doors: Arc<dyn JournalStore>, archive: Arc<dyn Archive>) -> Self {
        Self { doors, archive }
    }

    /// `None` if the event is not stored any more.
    pub async fn event(&self, address: EventAddress) -> Result<Option<StoredEvent>, Error> {
        let log = JournalName::door_events(address.door);
        match self.doors.entry(&log, Seq(address.seq)).await? {
            Some(entry) => Ok(event_in_entry(&entry, address)),
            None => self.archive.event(address).await,
        }
    }
}

/// Reads the event at this address from its entry; `None` if the entry does not hold it.
pub fn event_in_entry(entry: &Entry, address: EventAddress) -> Option<StoredEvent> {
    let index = usize::try_from(address.index).ok()?;
    let record = records(&entry.body).nth(index)?.ok()?;
    let body = Arc::from(encoding::decode(record.body, None).text);
    Some(StoredEvent { address, accepted_at: record.head.at, body })
}
