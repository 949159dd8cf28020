//! Tags: labels on users, teams and escalation policies. They affect neither paging nor permissions.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::errors::Errors;
use super::id::ObjectId;
use super::incidents::state::{State, StoredObject};
use super::incidents::table::{Object, ObjectRules, object_fields};

/// The kinds of objects that can have tags.
pub const TAGGABLE: [Kind; 3] = [Kind::User, Kind::Team, Kind::Policy];

const COUNT_MAX: usize = 5_000;
const LABEL_CHARS_MAX: usize = 191;
const ENTITIES_MAX: usize = 1_000;
const TAGS_PER_ENTITY_MAX: usize = 50;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Tag {
    pub id: ObjectId,
    /// Unique, ignoring case.
    pub label: Arc<str>,
    /// The objects that have this tag, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entities: Vec<ObjectId>,
    pub created_at: Timestamp,
}

/// Adds and removes tags of one user, team or escalation policy.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TagChange {
    pub entity: ObjectId,
    pub add: Vec<ObjectId>,
    /// Tags to add by label. Missing ones are created.
    pub add_labels: Vec<Arc<str>>,
    pub remove: Vec<ObjectId>,
}

impl Tag {
    /// The start of a request. The ID and the time are set when the command is decided.
    pub fn labeled(label: &str) -> Self {
        Self { id: ObjectId::FIRST, label: label.into(), entities: Vec::new(), created_at: Timestamp::EPOCH }
    }

    pub fn stored(self) -> Box<StoredObject> {
        Box::new(StoredObject::Tag(self))
    }
}

impl Object for Tag {
    object_fields!(Kind::Tag, id: ObjectId, name: label, table: tags);

    fn references(&self) -> Vec<ObjectId> {
        self.entities.clone()
    }
}

impl ObjectRules for Tag {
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
        errors.required_text("label", &self.label, LABEL_CHARS_MAX);
        errors.unless(state.tags.with_name(&self.label).all(|other| other.id == id), || {
            format!("a tag with the label `{}` already exists", self.label)
        });
        let mut entities = self.entities.clone();
        entities.sort_unstable();
        entities.dedup();
        errors.unless(entities.len() <= ENTITIES_MAX, || {
            format!("tag `{}` can be assigned to at most {ENTITIES_MAX} objects", self.label)
        });
        for entity in &entities {
            let others = state.tags.referrers(*entity).filter(|other| other.id != id).count();
            errors.unless(others < TAGS_PER_ENTITY_MAX, || {
                format!("{entity} already has {TAGS_PER_ENTITY_MAX} tags: remove one first")
            });
        }
        Self { id, label: self.label.clone(), entities, created_at }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { entities: ids.to_vec(), ..self.clone() }.stored()
    }
}
