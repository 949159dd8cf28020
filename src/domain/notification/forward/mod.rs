//! Event forwarding: a service passes its alerts on to another system, so that both systems can run side by side.

pub mod queue;

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

use super::endpoint::Endpoint;
use crate::id::{ObjectId, ServiceId};
use crate::object::{Object, object_fields};

pub(crate) const COUNT_MAX: usize = 2_000;
pub(crate) const PER_SERVICE_MAX: usize = 4;
pub(crate) const NAME_MAX: usize = 300;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Forward {
    pub id: ObjectId,
    /// A unique name.
    pub name: Arc<str>,
    pub service: ServiceId,
    pub to: Receiver,
    /// The receiver's endpoint. Its secret holds the key that the receiver expects.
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
    /// Any receiver that accepts Events API v2.
    Url,
}

impl Object for Forward {
    object_fields!(Kind::Forward, id: ObjectId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        vec![self.service.object_id()]
    }
}
