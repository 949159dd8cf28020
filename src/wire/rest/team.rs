//! Teams and their members.

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};

/// A team of users, which can own schedules and escalation policies.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Team {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    pub parent: Option<Reference>,
    pub default_role: String,
    /// How many minutes before each shift the incoming user receives a test page. A `pd` extension.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test_before_shift_in_minutes: Option<u64>,
}

named! { Kind::Team: Team, TeamUpdate; }
headed!(Team);

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TeamUpdate {
    /// If present, the request replaces the whole object, so an omitted `parent` is removed instead of kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub id: Option<String>,
    /// Null removes the parent. A team inherits nothing from its parent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::nullable_reference")]
    pub parent: Option<Option<ReferenceInput>>,
    /// The highest role of non-members: `manager`, or `responder` or `observer` to protect the team. Only admins can
    /// change it. Private teams (`none`) are not supported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub default_role: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub test_before_shift_in_minutes: Option<Option<u64>>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Member {
    pub user: Reference,
    /// `manager`, `responder` or `observer`.
    pub role: String,
}

named! { Member: "member", "members"; }

/// The body of `PUT /teams/{id}/users/{user_id}`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Membership {
    pub role: Option<String>,
}
