//! The archive on a shared store. It consists of write-once documents and an index that is stored as a journal.
//!
//! Archiving and expiry are recorded as entries in the `archive` journal, which has its own namespace. The entries
//! are ordered, so every process builds the same in-memory index from them, and two processes that archive
//! concurrently agree on which came first. A document is written before the entry that refers to it and is keyed by
//! that entry's ID, so nothing is ever overwritten. A crash between the two writes leaves only an unreachable
//! document. Listing takes one scan of the index.
//!
//! **Staleness.** A process sees its own writes immediately, and those of other processes after at most `FRESH`. If
//! a lookup by number finds nothing, it is retried against the newest index. There is no polling, so an archive
//! that is not queried does no reads.
//!
//! Events are not part of the index. They are looked up by address, and expire by the day on which they were
//! accepted. The index records which days have events and how far expiry has progressed, so that queries never scan
//! deleted rows.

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

/// Maximum age of the in-memory index. If it is older, it is refreshed before a query runs.
pub(crate) const FRESH: Duration = Duration::from_secs(1);

pub struct SharedArchive {
    journal: Arc<dyn JournalStore>,
    tables: Box<dyn ArchiveTables>,
    clock: SharedClock,
    ids: SharedIds,
    writer: Uuid,
    latest: Mutex<Latest>,
}

/// The index, and when it was last known to be up to date (`None` if it never was).
#[derive(Debug, Default)]
struct Latest {
    catalog: Arc<Catalog>,
    at: Option<Duration>,
}

impl SharedArchive {
    /// Opens the archive and loads its index, which takes a second or two for a million incidents.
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

    /// Builds a query for the incidents that match `filter`, and passes it to `run`.
    async fn query<T>(&self, filter: &Filter, run: impl FnOnce(&Query<'_>) -> T) -> Result<T, Error> {
        let catalog = self.recent_catalog().await?;
        let keyed = match &filter.key {
            None => None,
            Some(key) => Some(self.keyed(&catalog, key, usize::MAX).await?),
        };
        Ok(run(&Query::new(&catalog.index, filter, keyed)))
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
