//! The database tables that the archive needs in addition to its journal. Rows are written once and never updated.

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use uuid::Uuid;

use super::EventPosition;
use crate::archive::facets::Facets;
use crate::journal::Error;

/// Identifies a document by the ID of the index entry that refers to it and by the incident's number.
pub(crate) type DocumentKey = (Uuid, IncidentNumber);

pub(crate) trait ArchiveTables: Send + Sync {
    /// Stores documents and their keys under `put`, the ID of the index entry that will refer to them.
    fn put_documents<'a>(
        &'a self,
        put: Uuid,
        documents: &'a [(&'a Facets, &'a ClosedIncident)],
    ) -> BoxFuture<'a, Result<(), Error>>;

    fn document(&self, key: DocumentKey) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>>;

    /// Deletes documents and their keys.
    fn delete_documents(&self, keys: Vec<DocumentKey>) -> BoxFuture<'_, Result<(), Error>>;

    /// Returns up to `max` incidents whose current document has this key, newest first.
    fn keyed<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
        is_current: &'a (dyn Fn(DocumentKey) -> bool + Sync),
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>>;

    /// Returns the addresses of the durably stored events that came from `entries`. Each entry is identified by an
    /// intake ID and a slot.
    fn stored_events(
        &self,
        entries: BTreeSet<(Uuid, u64)>,
    ) -> BoxFuture<'_, Result<BTreeSet<EventAddress>, Error>>;

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>>;

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>>;

    /// Returns, in order, the first `limit` events of `day` that follow `after` and were accepted before
    /// `before_ms`.
    fn events_of_day(
        &self,
        day: i32,
        after: EventPosition,
        before_ms: i64,
        limit: i32,
    ) -> BoxFuture<'_, Result<Vec<EventPosition>, Error>>;

    fn delete_events<'a>(&'a self, events: &'a [EventPosition]) -> BoxFuture<'a, Result<(), Error>>;
}
