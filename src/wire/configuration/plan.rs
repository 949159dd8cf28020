//! The request to apply a configuration, and the plan that describes the resulting changes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Configuration;

/// The body of `POST /configuration`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Apply {
    pub configuration: Configuration,
    /// Only report what would change.
    pub dry_run: bool,
    /// Delete objects that are missing from the configuration. Only affects the kinds of objects that the
    /// configuration includes.
    pub prune: bool,
    /// The `digest` of a reviewed plan. If the plan has changed since then, nothing is applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Delete contact methods and integrations that are missing from the users and services in the
    /// configuration.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prune_parts: bool,
    /// An object to rename before the configuration is applied. The configuration must use the new name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rename: Option<Rename>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Rename {
    pub kind: pd_base::kind::Kind,
    pub id: String,
    pub to: String,
}

/// What applying a configuration would change, or has changed.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Plan {
    /// A hash of the plan. Pass it as `expect` to apply the configuration only if the plan is unchanged.
    pub digest: String,
    pub applied: bool,
    pub changes: Vec<Change>,
    /// The shifts that are reassigned.
    pub effects: Vec<ShiftChange>,
    /// The objects that `prune` would delete, because they are missing from the configuration.
    pub unnamed: Vec<UnmanagedObject>,
    /// Notes about settings that currently have no effect.
    pub notes: Vec<String>,
    /// The email addresses of the users to create who were deleted or offboarded before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_users: Vec<String>,
    /// How teams are affected: who gains or loses permissions, and which services a global rule or window reaches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub team_impact: Vec<String>,
}

crate::rest::envelope::named! {
    Plan: "plan", "plans";
    Configuration: "configuration", "configurations";
}

/// A change to one object.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Change {
    /// `create`, `update` or `remove`.
    pub action: String,
    /// The kind of object, such as `user` or `schedule`.
    pub kind: String,
    pub name: String,
    /// The changed fields. Present only if `action` is `update`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Field>,
}

/// A change to one field. `before` is omitted if the field is added, and `after` if it is removed.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Field {
    /// The path of the field, such as `layers["Weekly"].users`.
    pub path: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// A shift that is reassigned.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ShiftChange {
    /// The name of the schedule.
    pub schedule: String,
    pub time_zone: String,
    /// The start of the shift, in ISO 8601 format with the UTC offset of `time_zone`.
    pub start: String,
    pub end: String,
    /// The user who would have been on call before the change. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The user who is on call after the change. Omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The ID of the user in `from`, because names are not unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_id: Option<String>,
    /// The ID of the user in `to`. Omitted if the same plan creates that user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_id: Option<String>,
    /// The number of additional changes to this schedule that are not listed. Set only on the last listed
    /// change.
    #[serde(default, skip_serializing_if = "is_none")]
    pub more: usize,
}

/// An object that exists on the server but is missing from the configuration.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UnmanagedObject {
    pub kind: String,
    pub name: String,
    /// Why the object cannot be removed, which would make pruning fail. Checked only with `dry_run` or `expect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prune_error: Option<String>,
}

fn is_none(number: &usize) -> bool {
    *number == 0
}
