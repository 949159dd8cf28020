//! Incidents.

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::escalation_policy::EscalationPolicy;
use super::log_entry::LogEntry;
use super::priority::Priority;
use super::reference::{Linked, Reference, ReferenceInput, headed};
use super::responder::{Responder, ResponderRequest};
use super::service::Service;
use super::user::User;
use crate::tolerant::OrUnknown;

#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, strum::IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Urgency {
    High,
    Low,
}

#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, strum::IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum IncidentStatus {
    Triggered,
    Acknowledged,
    Resolved,
}

/// The summary is `[#number] title`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Incident {
    #[serde(flatten)]
    pub head: Reference,
    pub incident_number: u64,
    pub title: String,
    pub description: Option<String>,
    pub created_at: String,
    pub updated_at: String,
    pub status: OrUnknown<IncidentStatus>,
    pub incident_key: Option<String>,
    pub urgency: OrUnknown<Urgency>,
    pub service: Linked<Service>,
    pub assignments: Vec<Assignment>,
    pub assigned_via: String,
    pub acknowledgements: Vec<Acknowledgement>,
    pub last_status_change_at: String,
    pub last_status_change_by: Option<Linked<User>>,
    pub resolved_at: Option<String>,
    pub first_trigger_log_entry: Linked<LogEntry>,
    pub alert_counts: AlertCounts,
    pub escalation_policy: Linked<EscalationPolicy>,
    pub teams: Vec<Reference>,
    pub pending_actions: Vec<PendingAction>,
    pub priority: Option<Priority>,
    pub resolve_reason: Option<ResolveReason>,
    pub is_mergeable: bool,
    pub conference_bridge: Option<ConferenceBridge>,
    pub incident_type: IncidentType,
    pub incidents_responders: Vec<Responder>,
    pub responder_requests: Vec<ResponderRequest>,
    pub alert_grouping: Option<String>,
    /// An addition of `pd`: why nobody is paged for now; omitted if it is not held.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// The description given when it was opened by hand; omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body: Option<IncidentBody>,
    /// An addition of `pd`: the current level of the policy; 0: none was paged yet. It is not called `escalation_level`
    /// because clients send back what they received, and that would page the level again.
    pub current_escalation_level: u8,
    /// An addition of `pd`: how many levels its policy has; 0: unknown.
    pub escalation_levels: usize,
    /// An addition of `pd`: when its snooze ends; omitted if it is not snoozed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snoozed_until: Option<String>,
}

named! { Incident: "incident", "incidents"; }
headed!(Incident);

/// Why nobody is paged for now.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Hold {
    /// `suppressed`, `paused` or `maintenance`.
    #[serde(rename = "type")]
    pub kind: String,
    /// ISO 8601; null: until an event comes that no rule suppresses.
    pub until: Option<String>,
    pub maintenance_window: Option<Reference>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Assignment {
    pub at: String,
    pub assignee: Linked<User>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub at: String,
    pub acknowledger: Linked<User>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct AlertCounts {
    pub all: u64,
    pub triggered: u64,
    pub resolved: u64,
}

/// An automatic action that is due later.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PendingAction {
    /// `unacknowledge`, `escalate`, `resolve`, or (additions of `pd`) `urgency_change` and `release`: a hold ends.
    #[serde(rename = "type")]
    pub kind: String,
    pub at: String,
    /// The new urgency; with `urgency_change` only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<OrUnknown<Urgency>>,
}

/// Why an incident was resolved. PagerDuty gives it for merges only.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ResolveReason {
    #[serde(rename = "type")]
    pub kind: String,
    pub incident: Option<Reference>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ConferenceBridge {
    pub conference_number: Option<String>,
    pub conference_url: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct IncidentType {
    pub name: String,
}

/// The description of an incident that was opened by hand.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IncidentBody {
    #[serde(rename = "type", default = "incident_body")]
    pub kind: String,
    #[serde(default)]
    pub details: Option<String>,
}

fn incident_body() -> String {
    "incident_body".to_owned()
}

/// A request to open an incident by hand.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentCreate {
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    pub title: String,
    pub service: ReferenceInput,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<ReferenceInput>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<IncidentBody>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident_key: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignments: Option<Vec<NewAssignment>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_policy: Option<ReferenceInput>,
}

named! { IncidentCreate: "incident", "incidents"; }

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewAssignment {
    pub assignee: ReferenceInput,
}

/// In a list the id is required.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct IncidentUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<IncidentStatus>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    /// Null removes the priority.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub priority: Option<Option<ReferenceInput>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolution: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignments: Option<Vec<NewAssignment>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_level: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalation_policy: Option<ReferenceInput>,
    /// An addition of `pd`: skip the incident if it is resolved, instead of refusing the whole request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_open: bool,
}

named! { IncidentUpdate: "incident", "incidents"; }
