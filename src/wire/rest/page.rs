//! Pages that a user sends manually. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::incident::{Incident, Urgency};
use super::reference::ReferenceInput;
use super::status_update::Recipients;

/// A request to page someone until they acknowledge. A user is paged three times, then the service's escalation policy
/// takes over. The requester is notified if nobody acknowledges.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PageCreate {
    /// A user, team, service or escalation policy.
    pub target: ReferenceInput,
    /// The incident's title.
    pub message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<String>,
    /// Defaults to `high`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<ReferenceInput>,
    /// The service to open the incident on. Defaults to one that the target is on call for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ReferenceInput>,
}

/// A page that was sent.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SentPage {
    pub incident: Incident,
    /// Who is being paged now.
    pub recipients: Recipients,
}

named! {
    PageCreate: "page", "pages";
    SentPage: "page", "pages";
}
