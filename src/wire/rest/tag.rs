//! Tags on users, teams and escalation policies.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput};

/// A label that can be attached to users, teams and escalation policies.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Tag {
    #[serde(flatten)]
    pub head: Reference,
    pub label: String,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TagCreate {
    /// Must be unique, ignoring case.
    pub label: String,
}

named! { Kind::Tag: Tag, TagCreate; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TagChanges {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub add: Option<Vec<TagToAdd>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remove: Option<Vec<ReferenceInput>>,
}

/// A tag to add, identified by either `id` or `label`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TagToAdd {
    /// The ID of an existing tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The label of the tag, which is created if it does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
}

/// A user with the tag.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TaggedUser(pub Reference);

/// A team with the tag.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TaggedTeam(pub Reference);

/// An escalation policy with the tag.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TaggedPolicy(pub Reference);

named! { Kind::User: TaggedUser; }
named! { Kind::Team: TaggedTeam; }
named! { Kind::Policy: TaggedPolicy; }
