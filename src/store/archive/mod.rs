//! Closed incidents with their timelines, and the bodies of events whose door segment was truncated.
//!
//! Everything here is idempotent, so that archiving can be repeated after a crash.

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

/// Selects the incidents of a list. Empty lists and `None` mean "any".
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Filter {
    pub services: Vec<ServiceId>,
    pub urgencies: Vec<Urgency>,
    /// The incident key, or the dedup key of an alert.
    pub key: Option<DedupKey>,
    /// Users who were assigned to it, acknowledged or resolved it. (PagerDuty lists only open ones by user.)
    pub users: Vec<UserId>,
    /// Created at or after this time.
    pub since: Option<Timestamp>,
    /// Created before this time.
    pub until: Option<Timestamp>,
}

/// A store of closed incidents and of events.
pub trait Archive: Send + Sync + 'static {
    /// Stores these incidents; of two with the same number the one with the higher revision stays. Durable when it
    /// returns.
    fn put(&self, incidents: Vec<Arc<ClosedIncident>>) -> BoxFuture<'_, Result<(), Error>>;

    fn get(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>>;

    /// As [`Self::get`], which may lag a moment behind what another process has replaced. This does not.
    fn get_latest(&self, number: IncidentNumber) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        self.get(number)
    }

    /// Incidents with this incident key or dedup key of an alert, newest first, at most `max`.
    fn by_key<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>>;

    /// The first `max` rows of the list that `filter` and `sort` describe.
    fn rows<'a>(
        &'a self,
        filter: &'a Filter,
        sort: Sort,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<Row>, Error>>;

    /// When the latest incident of each service was created; a service without one is left out.
    fn latest<'a>(
        &'a self,
        services: &'a [ServiceId],
    ) -> BoxFuture<'a, Result<BTreeMap<ServiceId, Timestamp>, Error>>;

    fn count<'a>(&'a self, filter: &'a Filter) -> BoxFuture<'a, Result<u64, Error>>;

    /// Stores these events. Durable when it returns.
    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>>;

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>>;

    /// Removes incidents that were resolved before `before`, and events that were accepted before it, at most `max` of
    /// each, oldest first. Returns how many were removed; 0: none remain.
    fn expire(&self, before: Timestamp, max: usize) -> BoxFuture<'_, Result<u64, Error>>;
}
