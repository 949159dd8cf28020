//! Requests to apply a configuration, and what it would change.

use serde::{Deserialize, Serialize};

use super::Configuration;

/// The body of `POST /configuration`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Apply {
    pub configuration: Configuration,
    /// Only report what would change.
    pub dry_run: bool,
    /// Delete objects that the configuration does not contain, of the kinds that it does.
    pub prune: bool,
    /// Digest of the plan that was confirmed: if the plan has changed since, nothing is applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Delete the contact methods and integrations that the configuration's own users and services lack.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prune_parts: bool,
    /// Done first; the configuration has the new name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rename: Option<Rename>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rename {
    pub kind: pd_base::kind::Kind,
    pub id: String,
    pub to: String,
}

/// What applying a configuration would change, or has changed.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Plan {
    /// Equal for equal plans.
    pub digest: String,
    pub applied: bool,
    pub changes: Vec<Change>,
    /// Shifts that change hands.
    pub effects: Vec<ShiftChange>,
    /// Objects that the configuration does not contain, of the kinds that it does: pruning would delete them.
    pub unnamed: Vec<UnmanagedObject>,
    /// Settings that have no effect at present.
    pub notes: Vec<String>,
}

crate::rest::envelope::named! {
    Plan: "plan", "plans";
    Configuration: "configuration", "configurations";
}

/// A change of one object.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Change {
    /// `create`, `update` or `remove`.
    pub action: String,
    /// `user`, `schedule`, …
    pub kind: String,
    pub name: String,
    /// Only for an update.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Field>,
}

/// A change of one field. `before` or `after` is omitted where the field did not or will not exist.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Field {
    /// `layers["Weekly"].users`
    pub path: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// A shift that changes hands.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ShiftChange {
    /// The name of the schedule.
    pub schedule: String,
    pub time_zone: String,
    /// ISO 8601 with the zone's offset.
    pub start: String,
    pub end: String,
    /// Who would have been on call; omitted: nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Who will be; omitted: nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Number of further changes of this schedule that are not listed; set on the last one that is.
    #[serde(default, skip_serializing_if = "is_none")]
    pub more: usize,
}

/// An object that the configuration does not contain.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct UnmanagedObject {
    pub kind: String,
    pub name: String,
}

fn is_none(number: &usize) -> bool {
    *number == 0
}
