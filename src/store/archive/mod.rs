//! Closed incidents with their timelines, and the bodies of events whose door segment was truncated.
//!
//! Everything here is idempotent, so that archiving can be repeated after a crash.

pub mod facets;
pub(crate) mod index;
pub(crate) mod query;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, ServiceId, UserId};
use pd_domain::incident::{ClosedIncident, StoredEvent};
pub use pd_domain::listing::{Row, Sort, SortBy};
use pd_domain::user::Urgency;

use crate::journal::Error;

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
#[async_trait]
pub trait Archive: Send + Sync + 'static {
    /// Stores these incidents; of two with the same number the one with the higher revision stays. Durable when it
    /// returns.
    async fn put(&self, incidents: Vec<Arc<ClosedIncident>>) -> Result<(), Error>;

    async fn get(&self, number: IncidentNumber) -> Result<Option<ClosedIncident>, Error>;

    /// Incidents with this incident key or dedup key of an alert, newest first, at most `max`.
    async fn by_key(&self, key: &DedupKey, max: usize) -> Result<Vec<IncidentNumber>, Error>;

    /// The first `max` rows of the list that `filter` and `sort` describe.
    async fn rows(&self, filter: &Filter, sort: Sort, max: usize) -> Result<Vec<Row>, Error>;

    /// When the latest incident of each service was created; a service without one is left out.
    async fn latest(&self, services: &[ServiceId]) -> Result<BTreeMap<ServiceId, Timestamp>, Error>;

    async fn count(&self, filter: &Filter) -> Result<u64, Error>;

    /// Stores these events. Durable when it returns.
    async fn put_events(&self, events: Vec<StoredEvent>) -> Result<(), Error>;

    async fn event(&self, address: EventAddress) -> Result<Option<StoredEvent>, Error>;

    /// Removes incidents that were resolved before `before`, and events that were accepted before it, at most `max` of
    /// each, oldest first. Returns how many were removed; 0: none remain.
    async fn expire(&self, before: Timestamp, max: usize) -> Result<u64, Error>;
}
