//! Tags: labels on users, teams and escalation policies. They affect neither paging nor permissions.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Object, object_fields};
use crate::id::ObjectId;

/// The kinds of objects that can have tags.
pub const TAGGABLE: [Kind; 3] = [Kind::User, Kind::Team, Kind::Policy];

pub(crate) const COUNT_MAX: usize = 5_000;
pub(crate) const LABEL_CHARS_MAX: usize = 191;
pub(crate) const ENTITIES_MAX: usize = 1_000;
pub(crate) const TAGS_PER_ENTITY_MAX: usize = 50;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Tag {
    pub id: ObjectId,
    /// The tag's label, which is unique regardless of case.
    pub label: Arc<str>,
    /// The objects that have this tag, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entities: Vec<ObjectId>,
    pub created_at: Timestamp,
}

/// A request to add and remove tags on one user, team or escalation policy.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TagChange {
    pub entity: ObjectId,
    pub add: Vec<ObjectId>,
    /// Tags to add by label. A tag that does not exist yet is created.
    pub add_labels: Vec<Arc<str>>,
    pub remove: Vec<ObjectId>,
}

impl Tag {
    /// Creates a tag for use in a request. The ID and creation time are placeholders until the command is decided.
    pub fn labeled(label: &str) -> Self {
        Self { id: ObjectId::FIRST, label: label.into(), entities: Vec::new(), created_at: Timestamp::EPOCH }
    }
}

impl Object for Tag {
    object_fields!(Kind::Tag, id: ObjectId, name: label);

    fn references(&self) -> Vec<ObjectId> {
        self.entities.clone()
    }
}
