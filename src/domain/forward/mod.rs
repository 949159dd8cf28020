//! Forwards: a service passes its alerts on to another system, so that both can run side by side.

pub(crate) mod events;
pub mod queue;

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use super::errors::Errors;
use super::id::{ObjectId, ServiceId, TeamId};
use super::incident::Incident;
use super::incident_event::EventType;
use super::incidents::state::{State, StoredObject};
use super::incidents::table::{Object, ObjectRules, object_fields};
use super::subscriber::{Endpoint, Subscriber};

const COUNT_MAX: usize = 2_000;
const PER_SERVICE_MAX: usize = 4;
const NAME_MAX: usize = 300;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Forward {
    pub id: ObjectId,
    /// Unique.
    pub name: Arc<str>,
    pub service: ServiceId,
    pub to: Receiver,
    /// Its secret is the receiver's key.
    #[serde(flatten)]
    pub endpoint: Endpoint,
    pub created_at: Timestamp,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum Receiver {
    Pagerduty,
    Opsgenie,
    Alertmanager,
    /// Anything that takes Events v2.
    Url,
}

impl Forward {
    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::Forward(self))
    }
}

impl Object for Forward {
    object_fields!(Kind::Forward, id: ObjectId, name: name, table: forwards);

    fn references(&self) -> Vec<ObjectId> {
        vec![self.service.object_id()]
    }
}

impl ObjectRules for Forward {
    fn count_max(&self) -> usize {
        COUNT_MAX
    }

    fn accept(
        &self,
        state: &State,
        id: ObjectId,
        created_at: Timestamp,
        errors: &mut Errors,
    ) -> Box<StoredObject> {
        errors.required_text("name", &self.name, NAME_MAX);
        errors.unless(state.forwards.with_name(&self.name).all(|other| other.id == id), || {
            format!("a forward named `{}` already exists: choose another name", self.name)
        });
        errors.unless(state.services.contains_key(&self.service), || {
            format!("service: no service with ID {}", self.service)
        });
        let others = state.forwards.referrers(self.service).filter(|other| other.id != id);
        errors.unless(others.count() < PER_SERVICE_MAX, || {
            format!("the service already has {PER_SERVICE_MAX} forwards: delete one first")
        });
        let needs_key = matches!(self.to, Receiver::Pagerduty | Receiver::Opsgenie);
        errors.unless(!needs_key || self.endpoint.secret.is_some(), || {
            "key is required: use the key of an integration at the destination".to_owned()
        });
        Self { id, created_at, ..self.clone() }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { service: ids.first().map_or(self.service, |id| ServiceId::from(*id)), ..self.clone() }.stored()
    }
}

impl Subscriber for Forward {
    fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// It has a queue of its own, so that it takes nothing away from pages.
    fn wants(&self, _: EventType, _: &Incident, _: &[TeamId]) -> bool {
        false
    }

    fn with_endpoint(&self, endpoint: Endpoint) -> Box<StoredObject> {
        Self { endpoint, ..self.clone() }.stored()
    }
}
