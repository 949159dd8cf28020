//! Looks up raw events, as they were received, in the intake journals or the archive.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::encoding;
use pd_domain::event::EventAddress;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{Incident, StoredEvent};
use pd_store::archive::Archive;
use pd_store::journal::{Entry, Error, JournalName, JournalStore, Seq};
use uuid::Uuid;

use super::{Record, records};

/// The events in the servers' outage buffers.
pub trait BufferedEvents: Send + Sync + 'static {
    fn is_database_down(&self) -> bool;

    /// The archive is also unavailable while the journals are reached through a peer.
    fn is_archive_down(&self) -> bool;

    /// Returns an entry, if `log` identifies a buffer's log rather than an intake.
    fn find(&self, log: Uuid, seq: Seq) -> BoxFuture<'_, Option<Entry>>;
}

/// Reads events from the intake journals, or from the archive once their segment has been truncated.
#[derive(Clone)]
pub struct RawEvents {
    intakes: Arc<dyn JournalStore>,
    archive: Arc<dyn Archive>,
    buffer: Option<Arc<dyn BufferedEvents>>,
}

impl RawEvents {
    pub fn new(intakes: Arc<dyn JournalStore>, archive: Arc<dyn Archive>) -> Self {
        Self { intakes, archive, buffer: None }
    }

    /// Also reads buffered events. During an outage, all other events count as missing, so that an incident can
    /// still be shown.
    #[must_use]
    pub fn with_buffer(self, buffer: Option<impl BufferedEvents>) -> Self {
        Self { buffer: buffer.map(|buffer| Arc::new(buffer) as _), ..self }
    }

    /// Returns the event at `address`, or `None` if it is no longer stored.
    pub async fn event(&self, address: EventAddress) -> Result<Option<StoredEvent>, Error> {
        match self.entry(address).await? {
            Some(entry) => Ok(event_in_entry(&entry, address)),
            None if self.buffer.as_ref().is_some_and(|buffer| buffer.is_archive_down()) => Ok(None),
            None => self.archive.event(address).await,
        }
    }

    async fn entry(&self, address: EventAddress) -> Result<Option<Entry>, Error> {
        if let Some(buffer) = &self.buffer {
            let entry = buffer.find(address.intake, Seq(address.seq)).await;
            if entry.is_some() || buffer.is_database_down() {
                return Ok(entry);
            }
        }
        self.intakes.entry(&JournalName::intake_events(address.intake), Seq(address.seq)).await
    }

    /// Returns the latest version of an archived incident, which includes changes that other servers just made.
    pub(crate) async fn archived_incident(&self, number: IncidentNumber) -> Result<Option<Incident>, Error> {
        Ok(self.archive.get_latest(number).await?.map(|closed| closed.incident))
    }

    /// Returns all events in the entry that contains `address`, in order. The list is empty if the entry has been
    /// truncated.
    pub async fn entry_events(&self, address: EventAddress) -> Result<Vec<StoredEvent>, Error> {
        let entry = self.entry(address).await?;
        let records = entry.iter().flat_map(|entry| records(&entry.body)).map_while(Result::ok);
        Ok((0..)
            .zip(records)
            .map(|(index, record)| stored(EventAddress { index, ..address }, &record))
            .collect())
    }
}

/// Reads the event at `address` from its entry. Returns `None` if the entry does not contain it.
pub fn event_in_entry(entry: &Entry, address: EventAddress) -> Option<StoredEvent> {
    let index = usize::try_from(address.index).ok()?;
    Some(stored(address, &records(&entry.body).nth(index)?.ok()?))
}

fn stored(address: EventAddress, record: &Record<'_>) -> StoredEvent {
    let body = Arc::from(encoding::decode(record.body, None).text);
    StoredEvent { address, accepted_at: record.head.at, body }
}
