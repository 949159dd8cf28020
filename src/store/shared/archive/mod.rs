//! The archive of a shared store: documents that are written once, and an index that is a journal.
//!
//! What is archived and what has expired are entries of the journal `archive`, in a namespace of its own. Every process
//! builds the same index of them in memory, as they are ordered: of two processes that archive at once, both see which
//! came first. A document is written before the entry that names it, under that entry's id, so nothing is ever
//! overwritten; a crash between the two leaves a document that nobody can find. Lists are one pass over the index.
//!
//! **How old may a result be?** What this process has archived is in its next result. What another one has archived is,
//! at the latest, in the result of a query `FRESH` after that; an incident that is not found by its number is looked
//! up in the newest index first. Nothing is polled: an archive that nobody queries reads nothing.
//!
//! Events are not part of the index: they are found by their address, and expire by the day of their acceptance. The
//! index knows the days that have events, and up to where they have expired, so that nobody reads over deleted rows.

mod catalog;
mod changes;
mod documents;
mod events;
mod expiry;
mod tables;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, ServiceId};
use pd_domain::incident::{ClosedIncident, StoredEvent};
use tokio::sync::Mutex;
use uuid::Uuid;

use self::catalog::Catalog;
pub(crate) use self::catalog::EventPosition;
pub(crate) use self::documents::{pack_document, unpack_document};
pub(crate) use self::events::{DAY_MS, day, event_position, unpack_event};
pub(crate) use self::tables::{ArchiveTables, DocumentKey};
use crate::archive::facets::Facets;
use crate::archive::query::Query;
use crate::archive::{Archive, Filter, Row, Sort};
use crate::journal::{Error, JournalStore};

/// The age at which the index is updated before a query.
pub(crate) const FRESH: Duration = Duration::from_secs(1);

pub struct SharedArchive {
    journal: Arc<dyn JournalStore>,
    tables: Box<dyn ArchiveTables>,
    clock: SharedClock,
    ids: SharedIds,
    writer: Uuid,
    latest: Mutex<Latest>,
}

/// The index, and when it was last known to be the newest; `None`: never.
#[derive(Debug, Default)]
struct Latest {
    catalog: Arc<Catalog>,
    at: Option<Duration>,
}

impl SharedArchive {
    /// Reads the index: a second or two for a million incidents.
    pub(super) async fn open(
        journal: Arc<dyn JournalStore>,
        tables: Box<dyn ArchiveTables>,
        clock: SharedClock,
        ids: SharedIds,
    ) -> Result<Self, Error> {
        let writer = ids.uuid(clock.now());
        let archive = Self { journal, tables, clock, ids, writer, latest: Mutex::default() };
        archive.newest_catalog().await?;
        Ok(archive)
    }

    /// Runs `ask` on the incidents that match `filter`.
    async fn query<T>(&self, filter: &Filter, ask: impl FnOnce(&Query<'_>) -> T) -> Result<T, Error> {
        let catalog = self.recent_catalog().await?;
        let keyed = match &filter.key {
            None => None,
            Some(key) => Some(self.keyed(&catalog, key, usize::MAX).await?),
        };
        Ok(ask(&Query::new(&catalog.index, filter, keyed)))
    }
}

impl Archive for SharedArchive {
    fn put(&self, incidents: Vec<Arc<ClosedIncident>>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let facets = incidents.iter().map(|closed| Facets::of(closed)).collect::<Result<Vec<_>, _>>()?;
            self.put_incidents(incidents, facets).await
        })
    }

    fn get(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(self.get_incident(number))
    }

    fn get_latest(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(async move {
            self.newest_catalog().await?;
            self.get_incident(number).await
        })
    }

    fn by_key<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>> {
        Box::pin(async move {
            let catalog = self.recent_catalog().await?;
            self.keyed(&catalog, key, max).await
        })
    }

    fn rows<'a>(
        &'a self,
        filter: &'a Filter,
        sort: Sort,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<Row>, Error>> {
        Box::pin(async move { self.query(filter, |query| query.rows(sort, max)).await })
    }

    fn latest<'a>(
        &'a self,
        services: &'a [ServiceId],
    ) -> BoxFuture<'a, Result<BTreeMap<ServiceId, Timestamp>, Error>> {
        Box::pin(async move { self.query(&Filter::default(), |query| query.latest(services)).await })
    }

    fn count<'a>(&'a self, filter: &'a Filter) -> BoxFuture<'a, Result<u64, Error>> {
        Box::pin(async move { self.query(filter, |query| query.count()).await })
    }

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.store_events(events))
    }

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>> {
        Box::pin(self.tables.event(address))
    }

    fn expire(&self, before: Timestamp, max: usize) -> BoxFuture<'_, Result<u64, Error>> {
        Box::pin(self.expire_both(before, max))
    }
}
