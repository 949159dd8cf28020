//! Dependencies between services and business services. They are informational, and never affect paging.
//!
//! The dependent stores the IDs that it depends on, and the tables' indices give the other direction. Cycles are allowed,
//! because real systems have them and nothing follows dependencies transitively.

use pd_base::kind::Kind;
use serde::{Deserialize, Serialize};

use super::id::{ObjectId, ServiceId};
use super::incidents::state::State;

/// Maximum number of dependencies of one service, in each direction.
pub(crate) const DEPENDENCIES_MAX: usize = 500;

/// Each side is a service or a business service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Dependency {
    pub dependent: ObjectId,
    pub supporting: ObjectId,
}

impl Dependency {
    /// Derived from both sides, so it needs no storage and is stable.
    pub fn id(self) -> String {
        format!("D{}{}", self.dependent, self.supporting)
    }
}

impl State {
    /// Whether the ID belongs to a service or a business service; `None` if to neither.
    pub fn service_kind(&self, id: ObjectId) -> Option<Kind> {
        [Kind::Service, Kind::BusinessService].into_iter().find(|kind| self.object(*kind, id).is_some())
    }

    /// What this service or business service depends on, sorted by ID.
    pub fn supporting_services(&self, id: ObjectId) -> &[ObjectId] {
        if let Some(service) = self.services.get(&ServiceId::from(id)) {
            return &service.depends_on;
        }
        self.business_services.get(&id).map_or(&[], |business| &business.depends_on)
    }

    /// The services and business services that depend on this one.
    pub fn dependent_services(&self, id: ObjectId) -> impl Iterator<Item = ObjectId> {
        let services = self.services.referrers(id).map(|service| service.id.object_id());
        services.chain(self.business_services.referrers(id).map(|business| business.id))
    }
}
