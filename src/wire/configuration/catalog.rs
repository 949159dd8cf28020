//! Business services, dependencies, orchestrations and tags in configuration files.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::rest::orchestration::{CatchAll, OrchestrationSet};

/// A business service in a configuration file, identified by its name.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "BusinessServiceInFile")]
pub struct BusinessService {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point_of_contact: Option<String>,
    /// The name of the team that owns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<String>,
    /// The services that this business service depends on. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub depends_on: Option<Vec<SupportingService>>,
}

/// The name of either a service or a business service.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SupportingService {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub business_service: Option<String>,
}

/// A service's event orchestration, in the same format as in PagerDuty's API.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "OrchestrationInFile")]
pub struct Orchestration {
    /// Keep the orchestration, but do not run it. Without `sets` and `catch_all`, the stored rules are kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabled: Option<bool>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sets: Vec<OrchestrationSet>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_all: Option<CatchAll>,
}

/// A tag in a configuration file, identified by its label. It lists every object that has the tag.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TagInFile")]
pub struct Tag {
    pub label: String,
    /// The email addresses of the tagged users.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<String>,
    /// The names of the tagged teams.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<String>,
    /// The names of the tagged escalation policies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub escalation_policies: Vec<String>,
}
