//! Minor resources that PagerDuty clients require: abilities, vendors and licenses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, headed};
use super::user::Role;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Abilities {
    pub abilities: Vec<String>,
}

/// A product that sends events.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Vendor {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    /// `email` or `api`.
    pub generic_service_type: String,
    pub website_url: Option<String>,
    pub logo_url: Option<String>,
    pub thumbnail_url: Option<String>,
    pub integration_guide_url: Option<String>,
}

named! { Vendor: "vendor", "vendors"; }
headed!(Vendor);

/// A user license, provided for compatibility with PagerDuty. `pd` has a single license that is valid for
/// every role.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct License {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: String,
    pub role_group: String,
    pub valid_roles: Vec<Role>,
    /// The number of users who have the license. Omitted when getting a single user's license.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_value: Option<u64>,
    /// The number of licenses still available. Null means unlimited.
    pub allocations_available: Option<u64>,
}

named! { License: "license", "licenses"; }
headed!(License);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LicenseAllocation {
    pub user: Reference,
    pub license: License,
    pub allocated_at: String,
}

named! { LicenseAllocation: "license_allocation", "license_allocations"; }

/// The ability of a server that applies `team_ids[]` to `pd`'s own endpoints, and holidays to individual users.
/// Releases before 0.5.0 ignore the parameter there, so clients test for this ability first.
pub const TEAM_SCOPE_ABILITY: &str = "pd_team_scope";
