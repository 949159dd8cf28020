//! Business services: capabilities that customers see, such as checkout. They receive no events and page no one.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::errors::{Errors, LABEL_MAX, TEXT_MAX};
use super::id::{ObjectId, TeamId};
use super::incidents::state::{State, StoredObject};
use super::incidents::table::{Object, ObjectRules, object_fields};

const COUNT_MAX: usize = 5_000;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BusinessService {
    pub id: ObjectId,
    /// Unique, because dependencies in files refer to it.
    pub name: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<Arc<str>>,
    /// Free text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point_of_contact: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamId>,
    /// Services and business services, sorted. Ignored in requests, because dependencies have their own operation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<ObjectId>,
    pub created_at: Timestamp,
}

impl BusinessService {
    /// The start of a request. The ID and the time are set when the command is decided.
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

    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::BusinessService(self))
    }
}

impl Object for BusinessService {
    object_fields!(Kind::BusinessService, id: ObjectId, name: name, table: business_services);

    fn references(&self) -> Vec<ObjectId> {
        self.team.map(TeamId::object_id).into_iter().chain(self.depends_on.iter().copied()).collect()
    }
}

impl ObjectRules for BusinessService {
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
        errors.required_text("name", &self.name, LABEL_MAX);
        errors.unless(state.business_services.with_name(&self.name).all(|other| other.id == id), || {
            format!("a business service named `{}` already exists: choose another name", self.name)
        });
        errors.text("description", self.description.as_deref().unwrap_or_default(), TEXT_MAX);
        errors.text("point_of_contact", self.point_of_contact.as_deref().unwrap_or_default(), LABEL_MAX);
        if let Some(team) = self.team {
            errors.unless(state.teams.contains_key(&team), || format!("team: no team with ID {team}"));
        }
        let depends_on =
            state.business_services.get(&id).map(|old| old.depends_on.clone()).unwrap_or_default();
        Self { id, depends_on, created_at, ..self.clone() }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { team: ids.first().copied().map(TeamId::from), ..self.clone() }.stored()
    }
}
