//! Business services, and dependencies between services.

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput};

/// A capability that customers see. It receives no events and pages no one.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct BusinessService {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    /// Who to contact about the business service, as free text.
    pub point_of_contact: Option<String>,
    /// The team that owns it.
    pub team: Option<Reference>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct BusinessServiceUpdate {
    /// If present, the request replaces the whole object, so omitted fields are cleared instead of kept.
    #[serde(rename = "self", default, skip_serializing_if = "Option::is_none")]
    pub self_url: Option<String>,
    /// Must be unique. Required when creating a business service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub point_of_contact: Option<Option<String>>,
    /// Null or `{}` removes the team.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub team: Option<Option<OwningTeam>>,
}

/// A team reference that may be empty.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OwningTeam {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
}

named! { Kind::BusinessService: BusinessService, BusinessServiceUpdate; }

/// A dependency of one service on another. Dependencies never affect paging.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ServiceDependency {
    pub id: String,
    /// Always `service_dependency`.
    #[serde(rename = "type")]
    pub kind: String,
    /// A `technical_service_reference` or a `business_service_reference`.
    pub supporting_service: Reference,
    /// A `technical_service_reference` or a `business_service_reference`.
    pub dependent_service: Reference,
}

/// A dependency to add or remove. Each side can be a service or a business service.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServiceDependencyUpdate {
    pub supporting_service: ReferenceInput,
    pub dependent_service: ReferenceInput,
}

named! {
    ServiceDependency: "relationship", "relationships";
    ServiceDependencyUpdate: "relationship", "relationships";
}
