//! The tables that the archive needs of a database beside its journal. Their rows are written once, and never change.

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use uuid::Uuid;

use super::EventPosition;
use crate::archive::facets::Facets;
use crate::journal::Error;

/// The id of the entry that names a document, and the incident's number.
pub(crate) type DocumentKey = (Uuid, IncidentNumber);

pub(crate) trait ArchiveTables: Send + Sync {
    /// Stores documents with their keys, under the id of the entry that will name them.
    fn put_documents<'a>(
        &'a self,
        put: Uuid,
        documents: &'a [(&'a Facets, &'a ClosedIncident)],
    ) -> BoxFuture<'a, Result<(), Error>>;

    fn document(&self, key: DocumentKey) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>>;

    /// Deletes documents with their keys.
    fn delete_documents(&self, keys: Vec<DocumentKey>) -> BoxFuture<'_, Result<(), Error>>;

    /// The newest `max` incidents with this key among the current documents, newest first.
    fn keyed<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
        is_current: &'a (dyn Fn(DocumentKey) -> bool + Sync),
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>>;

    /// Which events of these entries, each given by door and slot, are durably stored.
    fn stored_events(
        &self,
        entries: BTreeSet<(Uuid, u64)>,
    ) -> BoxFuture<'_, Result<BTreeSet<EventAddress>, Error>>;

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>>;

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>>;

    /// The first `limit` events of a day that follow `after` and were accepted before `before_ms`, in order.
    fn events_of_day(
        &self,
        day: i32,
        after: EventPosition,
        before_ms: i64,
        limit: i32,
    ) -> BoxFuture<'_, Result<Vec<EventPosition>, Error>>;

    fn delete_events<'a>(&'a self, events: &'a [EventPosition]) -> BoxFuture<'a, Result<(), Error>>;
}
