//! Responder requests, and the users who were asked.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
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

/// All responders whom one user requested at one time.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ResponderRequest {
    pub incident: Reference,
    pub requester: Reference,
    pub requested_at: String,
    pub message: String,
    pub responder_request_targets: Vec<RequestTarget>,
}

named! { ResponderRequest: "responder_request", "responder_requests"; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RequestTarget {
    pub responder_request_target: Target,
}

/// A requested user or policy, and the responders that this led to.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Target {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub summary: Option<String>,
    pub incidents_responders: Vec<Responder>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RequestCreate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requester_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    pub responder_request_targets: Vec<NewTarget>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewTarget {
    pub responder_request_target: ReferenceInput,
}

/// Cancels requests to these targets; without targets, all of them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RequestCancel {
    #[serde(default)]
    pub responder_request_targets: Vec<NewTarget>,
}

/// The caller's own answer to a responder request; an addition of `pd`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RequestReply {
    /// `joined` or `declined`.
    pub state: String,
}
