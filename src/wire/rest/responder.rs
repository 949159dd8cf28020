//! Responder requests, and the responders that they were sent to.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Responder {
    /// `pending`, `joined`, `declined` or `cancelled`.
    pub state: String,
    pub user: Reference,
    pub incident: Reference,
    pub updated_at: String,
    pub message: String,
    pub requester: Reference,
    pub requested_at: String,
}

named! { Responder: "incidents_responder", "incidents_responders"; }

/// A request from one user for additional responders to join an incident.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ResponderRequest {
    pub incident: Reference,
    pub requester: Reference,
    pub requested_at: String,
    pub message: String,
    pub responder_request_targets: Vec<RequestTarget>,
}

named! { ResponderRequest: "responder_request", "responder_requests"; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RequestTarget {
    pub responder_request_target: Target,
}

/// The user or escalation policy that a responder request targets, and the responders who were asked as a
/// result.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Target {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub summary: Option<String>,
    pub incidents_responders: Vec<Responder>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RequestCreate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requester_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    pub responder_request_targets: Vec<NewTarget>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NewTarget {
    pub responder_request_target: ReferenceInput,
}

/// Cancels the responder requests to the given targets, or all requests if no targets are given.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RequestCancel {
    #[serde(default)]
    pub responder_request_targets: Vec<CancelTarget>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a target with `type` and `id`")]
pub enum CancelTarget {
    /// PagerDuty's format. A target that was not asked to respond has the result `not_found`.
    Flat(ReferenceInput),
    /// The format used to request responders. Naming a user who was not asked to respond is an error.
    Nested(NewTarget),
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RequestCancelled {
    pub responder_request_targets: Vec<CancelOutcome>,
    /// The incident's most recent responder request.
    pub responder_request: Option<ResponderRequest>,
}

/// The result of canceling the responder request to one target.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CancelOutcome {
    #[serde(flatten)]
    pub target: ReferenceInput,
    /// `cancelled`, `not_found`, or the reply that had already been given: `joined` or `declined`.
    pub result: String,
}

/// The caller's reply to a responder request. A `pd` extension.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RequestReply {
    /// `joined` or `declined`.
    pub state: String,
}
