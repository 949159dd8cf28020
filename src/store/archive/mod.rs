//! Stores closed incidents with their timelines. Also keeps the bodies of events after their intake journal segment
//! has been truncated.
//!
//! All operations are idempotent, so archiving can safely be repeated after a crash.

pub mod facets;
pub(crate) mod index;
pub(crate) mod query;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, ServiceId, UserId};
use pd_domain::incident::{ClosedIncident, StoredEvent};
use pd_domain::user::Urgency;

use crate::journal::Error;

pub use pd_domain::query::incidents::listing::{Row, Sort, SortBy};

/// Selects the incidents to list. An empty list or `None` matches anything.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Filter {
    pub services: Vec<ServiceId>,
    pub urgencies: Vec<Urgency>,
    /// The incident key, or the dedup key of an alert.
    pub key: Option<DedupKey>,
    /// Matches incidents that were assigned to, acknowledged by or resolved by any of these users. This differs
    /// from PagerDuty, whose user filter matches only open incidents.
    pub users: Vec<UserId>,
    /// Created at or after this time.
    pub since: Option<Timestamp>,
    /// Created before this time.
    pub until: Option<Timestamp>,
}

/// A store for closed incidents and events.
pub trait Archive: Send + Sync + 'static {
    /// Stores incidents. If two have the same number, the higher revision wins. The write is durable when this
    /// returns.
    fn put(&self, incidents: Vec<Arc<ClosedIncident>>) -> BoxFuture<'_, Result<(), Error>>;

    fn get(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>>;

    /// Like [`Self::get`], but always up to date. `get` may briefly return a stale version of an incident that
    /// another process has replaced.
    fn get_latest(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        self.get(number)
    }

    /// Returns up to `max` incidents whose incident key or alert dedup key is `key`, newest first.
    fn by_key<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>>;

    /// Returns the first `max` rows that match `filter`, ordered by `sort`.
    fn rows<'a>(
        &'a self,
        filter: &'a Filter,
        sort: Sort,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<Row>, Error>>;

    /// Returns the creation time of each service's latest incident. Services without incidents are omitted.
    fn latest<'a>(
        &'a self,
        services: &'a [ServiceId],
    ) -> BoxFuture<'a, Result<BTreeMap<ServiceId, Timestamp>, Error>>;

    fn count<'a>(&'a self, filter: &'a Filter) -> BoxFuture<'a, Result<u64, Error>>;

    /// Stores events. The write is durable when this returns.
    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>>;

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>>;

    /// Removes up to `max` incidents and up to `max` events that are older than `before`, oldest first. Incidents
    /// are dated by when they were resolved, and events by when they were accepted. Returns the number of items
    /// removed, or 0 if nothing is left to expire.
    fn expire(&self, before: Timestamp, max: usize) -> BoxFuture<'_, Result<u64, Error>>;
}
