//! Business services: capabilities that customers see, such as checkout. They receive no events and page no one.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ObjectId, TeamId};
use crate::object::{Object, object_fields};

pub(crate) const COUNT_MAX: usize = 5_000;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BusinessService {
    pub id: ObjectId,
    /// The name must be unique, because dependencies in configuration files refer to business services by name.
    pub name: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<Arc<str>>,
    /// Whom to contact about the business service, as free text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point_of_contact: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamId>,
    /// The services and business services that this business service depends on, sorted by ID. This field is
    /// ignored in requests, because a separate operation changes dependencies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<ObjectId>,
    pub created_at: Timestamp,
}

impl BusinessService {
    /// Creates a business service for use in a request. The ID and creation time are placeholders until the command
    /// is decided.
    pub fn named(name: &str) -> Self {
        Self {
            id: ObjectId::FIRST,
            name: name.into(),
            description: None,
            point_of_contact: None,
            team: None,
            depends_on: Vec::new(),
            created_at: Timestamp::EPOCH,
        }
    }
}

impl Object for BusinessService {
    object_fields!(Kind::BusinessService, id: ObjectId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        self.team.map(TeamId::object_id).into_iter().chain(self.depends_on.iter().copied()).collect()
    }
}
