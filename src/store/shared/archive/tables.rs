//! The tables that the archive needs of a database beside its journal. Their rows are written once, and never change.

use std::collections::BTreeSet;

use async_trait::async_trait;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use uuid::Uuid;

use super::EventPosition;
use crate::archive::facets::Facets;
use crate::journal::Error;

/// The id of the entry that names a document, and the incident's number.
pub(crate) type DocumentKey = (Uuid, IncidentNumber);

#[async_trait]
pub(crate) trait ArchiveTables: Send + Sync {
    /// Stores documents with their keys, under the id of the entry that will name them.
    async fn put_documents(&self, put: Uuid, documents: &[(&Facets, &ClosedIncident)]) -> Result<(), Error>;

    async fn document(&self, key: DocumentKey) -> Result<Option<ClosedIncident>, Error>;

    /// Deletes documents with their keys.
    async fn delete_documents(&self, keys: Vec<DocumentKey>) -> Result<(), Error>;

    /// The newest `max` incidents with this key among the current documents, newest first.
    async fn keyed(
        &self,
        key: &DedupKey,
        max: usize,
        is_current: &(dyn Fn(DocumentKey) -> bool + Sync),
    ) -> Result<Vec<IncidentNumber>, Error>;

    /// Which events of these entries, each given by door and slot, are durably stored.
    async fn stored_events(&self, entries: BTreeSet<(Uuid, u64)>) -> Result<BTreeSet<EventAddress>, Error>;

    async fn put_events(&self, events: Vec<StoredEvent>) -> Result<(), Error>;

    async fn event(&self, address: EventAddress) -> Result<Option<StoredEvent>, Error>;

    /// The first `limit` events of a day that follow `after` and were accepted before `before_ms`, in order.
    async fn events_of_day(
        &self,
        day: i32,
        after: EventPosition,
        before_ms: i64,
        limit: i32,
    ) -> Result<Vec<EventPosition>, Error>;

    async fn delete_events(&self, events: &[EventPosition]) -> Result<(), Error>;
}
