//! Follows the dependencies between services.

use pd_base::kind::Kind;

use crate::id::{ObjectId, ServiceId};
use crate::state::State;

impl State {
    /// Returns whether the ID belongs to a service or a business service, or `None` if it is neither.
    pub fn service_kind(&self, id: ObjectId) -> Option<Kind> {
        [Kind::Service, Kind::BusinessService].into_iter().find(|kind| self.object(*kind, id).is_some())
    }

    /// Returns the direct dependencies of this service or business service, sorted by ID.
    pub fn supporting_services(&self, id: ObjectId) -> &[ObjectId] {
        if let Some(service) = self.services.get(&ServiceId::from(id)) {
            return &service.depends_on;
        }
        self.business_services.get(&id).map_or(&[], |business| &business.depends_on)
    }

    /// Returns the services and business services that depend directly on `id`.
    pub fn dependent_services(&self, id: ObjectId) -> impl Iterator<Item = ObjectId> {
        let services = self.services.referrers(id).map(|service| service.id.object_id());
        services.chain(self.business_services.referrers(id).map(|business| business.id))
    }
}
