//! Incidents.

use super::alert::Severity;
use super::status_update::StatusUpdate;
use pd_base::fields::present;
use pd_base::triage::{Phase, Rank, Triage};
use schemars::JsonSchema;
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
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Debug,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Urgency {
    High,
    Low,
}

#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Debug,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum IncidentStatus {
    Triggered,
    Acknowledged,
    Resolved,
}

/// An incident. Its `summary` has the form `[#number] title`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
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
    /// Why the incident is held and is not paging anyone. Omitted if it is not held. A `pd` extension.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// A `pd` extension. True if the incident has high urgency and its whole escalation has reached nobody. It is retried
    /// until someone is reached. Omitted otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unreached: bool,
    /// The description of a manually created incident. Omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body: Option<IncidentBody>,
    /// The current escalation level, or 0 if no level has been paged yet. A `pd` extension. It is not named
    /// `escalation_level`, because a client that sent the incident back in an update would page that level
    /// again.
    pub current_escalation_level: u8,
    /// The number of levels in the incident's escalation policy, or 0 if unknown. A `pd` extension.
    pub escalation_levels: usize,
    /// When the snooze ends. Omitted if the incident is not snoozed. A `pd` extension.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snoozed_until: Option<String>,
    /// A `pd` extension. The user who coordinates the response. Omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lead: Option<Reference>,
    /// A `pd` extension. Omitted if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_status_update: Option<StatusUpdate>,
    /// A `pd` extension. The severity of the worst open alert, or of the worst alert if none is open. Omitted if the
    /// incident has no alerts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<OrUnknown<Severity>>,
    /// A `pd` extension. The users who lead the incident, are assigned to it, have acknowledged it, or are requested as
    /// responders and have not declined. Omitted once it is resolved.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub involved_user_ids: Vec<String>,
}

impl Incident {
    pub fn phase(&self) -> Phase {
        match self.status.known() {
            Some(IncidentStatus::Resolved) => Phase::Resolved,
            Some(IncidentStatus::Acknowledged) if self.snoozed_until.is_some() => Phase::Snoozed,
            Some(IncidentStatus::Acknowledged) => Phase::Acknowledged,
            _ if self.hold.is_some() => Phase::Held,
            Some(IncidentStatus::Triggered) | None => Phase::Triggered,
        }
    }

    /// Returns the priority as a number, such as 1 for P1. PagerDuty accounts can rename priorities, but usually
    /// keep the digit, as in `SEV-1`.
    pub fn priority_level(&self) -> Option<u8> {
        let digit = self.priority.as_ref()?.name.chars().find_map(|c| c.to_digit(10))?;
        u8::try_from(digit).ok()
    }

    /// Returns a sort key that puts the most important incident first.
    pub fn rank(&self) -> Rank {
        let triage = Triage {
            priority: self.priority_level(),
            is_urgent: self.urgency != Urgency::Low,
            severity: self.severity.as_ref().and_then(OrUnknown::known).map(|severity| severity as u8),
            phase: self.phase(),
            number: self.incident_number,
        };
        triage.rank()
    }

    /// Whether the user is involved in or assigned to the incident. A handoff alone does not count; incidents that
    /// were handed over to the user are listed in `Overview::handed_over`.
    pub fn involves(&self, user_id: &str) -> bool {
        // PagerDuty and older servers report only assignments.
        self.involved_user_ids.iter().any(|id| id == user_id)
            || self.assignments.iter().any(|assignment| assignment.assignee.id == user_id)
    }
}

named! { Incident: "incident", "incidents"; }
headed!(Incident);

/// Why an incident is held. A held incident is recorded, but does not page anyone.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Hold {
    /// `suppressed`, `paused` or `maintenance`.
    #[serde(rename = "type")]
    pub kind: String,
    /// When the hold ends, in ISO 8601 format. If null, it lasts until an event arrives that no rule
    /// suppresses.
    pub until: Option<String>,
    pub maintenance_window: Option<Reference>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Assignment {
    pub at: String,
    pub assignee: Linked<User>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Acknowledgement {
    pub at: String,
    pub acknowledger: Linked<User>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AlertCounts {
    pub all: u64,
    pub triggered: u64,
    pub resolved: u64,
}

/// An automatic action that is scheduled for an incident.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PendingAction {
    /// `unacknowledge`, `escalate`, `resolve`, `urgency_change` or `release` (the end of a hold). The last
    /// two are `pd` extensions.
    #[serde(rename = "type")]
    pub kind: String,
    pub at: String,
    /// The new urgency. Present only if `type` is `urgency_change`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<OrUnknown<Urgency>>,
}

/// Why an incident was resolved. As in PagerDuty, this is set only for merged incidents.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ResolveReason {
    #[serde(rename = "type")]
    pub kind: String,
    pub incident: Option<Reference>,
    /// Whether `pd` merged the incident because two servers opened it during a database outage. A `pd` extension.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub duplicate: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ConferenceBridge {
    /// A phone number, optionally with an access code: `+1 415-555-1212,,,,1234#`.
    pub conference_number: Option<String>,
    /// Stored as given, so it may not be a valid URL.
    pub conference_url: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct IncidentType {
    pub name: String,
}

/// The description of a manually created incident.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct IncidentBody {
    #[serde(rename = "type", default = "incident_body")]
    pub kind: String,
    #[serde(default)]
    pub details: Option<String>,
}

fn incident_body() -> String {
    "incident_body".to_owned()
}

/// A request to create an incident manually.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub conference_bridge: Option<ConferenceBridge>,
}

named! { IncidentCreate: "incident", "incidents"; }

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NewAssignment {
    pub assignee: ReferenceInput,
}

/// Changes to an incident. `id` is required when updating several incidents in one request.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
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
    /// An incident cannot move to another service, so this must be its current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::reference")]
    pub service: Option<ReferenceInput>,
    /// Replaces the whole bridge. Null removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted_if_invalid")]
    pub conference_bridge: Option<Option<ConferenceBridgeUpdate>>,
    /// A `pd` extension. Null removes the lead. A user who is not yet working on the incident is paged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::nullable_reference")]
    pub lead: Option<Option<ReferenceInput>>,
    /// Skip the incident if it is already resolved, instead of rejecting the whole request. A `pd` extension.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_open: bool,
}

named! { IncidentUpdate: "incident", "incidents"; }

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Snooze {
    /// How long to snooze the incident, in seconds.
    pub duration: u64,
}

/// A request to snooze several incidents atomically: either all of them are snoozed, or none are.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BulkSnooze {
    /// How long to snooze the incidents, in seconds.
    pub duration: u64,
    /// When the snooze ends, in ISO 8601 format. Takes precedence over `duration`, and is not affected by
    /// request latency.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    pub incidents: Vec<ReferenceInput>,
    /// Skip resolved incidents instead of rejecting the request.
    #[serde(default)]
    pub if_open: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Merge {
    pub source_incidents: Vec<ReferenceInput>,
}

/// Unknown fields are rejected, because a misspelled one would remove the bridge.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConferenceBridgeUpdate {
    pub conference_number: Option<String>,
    pub conference_url: Option<String>,
}

impl ConferenceBridgeUpdate {
    /// Builds an update from user input, which is either a URL or a phone number. It sets the matching field and
    /// keeps the current value of the other one. A URL may omit `https://`.
    ///
    /// # Errors
    /// Returns an error if the input is neither a URL nor a phone number.
    pub fn from_typed(current: Option<&ConferenceBridge>, typed: &str) -> Result<Self, String> {
        let ConferenceBridge { mut conference_number, mut conference_url } =
            current.cloned().unwrap_or_default();
        let typed = typed.trim();
        let is_dialable = typed.chars().all(|c| c.is_ascii_digit() || "+-().,;#* ".contains(c));
        let is_one_word = !typed.contains(char::is_whitespace);
        if is_dialable && typed.chars().filter(char::is_ascii_digit).count() >= 3 {
            conference_number = Some(typed.to_owned());
        } else if is_one_word && typed.split_once("://").is_some_and(|(_, rest)| !rest.is_empty()) {
            conference_url = Some(typed.to_owned());
        } else if is_one_word
            && typed.split('/').next().is_some_and(|host| host.contains('.') && !host.contains(':'))
        {
            conference_url = Some(format!("https://{typed}"));
        } else {
            return Err(format!("`{typed}` is not a URL or a phone number"));
        }
        Ok(Self { conference_number, conference_url })
    }
}

impl std::fmt::Display for ConferenceBridge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let parts: Vec<&str> = [&self.conference_url, &self.conference_number]
            .into_iter()
            .flatten()
            .map(String::as_str)
            .collect();
        f.write_str(&parts.join(" or "))
    }
}
