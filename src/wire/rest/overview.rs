//! The caller's own on-call status. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::incident::Incident;
use super::reference::Reference;
use super::shifts::{Cover, HandoffNote};
use super::status_update::Destination;

/// Whether a user is on call, what is theirs, and whether they can be reached.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Overview {
    pub user: Reference,
    /// The user's own time zone.
    pub time_zone: String,
    /// The shifts that the user is on now.
    pub current_shifts: Vec<OwnShift>,
    /// The user's next shift on each schedule within 12 weeks, earliest first.
    pub next_shifts: Vec<OwnShift>,
    /// The escalation levels that page the user directly, at all times.
    pub direct_levels: Vec<DirectLevel>,
    /// The user's 50 most important open incidents, without held ones.
    pub incidents: Vec<OwnIncident>,
    /// How many there are in all.
    pub incident_count: usize,
    /// The numbers of up to 10,000 open incidents that are the user's only because they were handed over.
    pub handed_over: Vec<u64>,
    /// Open requests that the user made or was asked to take.
    pub cover_requests: Vec<Cover>,
    /// Where a high-urgency page would be sent.
    pub destinations: Vec<Destination>,
    /// Why a page might not reach the user. Empty if no problem is known.
    pub contact_problems: Vec<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct OwnShift {
    pub schedule: Reference,
    pub start: String,
    /// Null if the shift never ends.
    pub end: Option<String>,
    /// Who is on call afterward.
    pub next_user: Option<Reference>,
    /// The note that a colleague left for this shift. Only for current shifts.
    pub handoff_note: Option<HandoffNote>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DirectLevel {
    pub escalation_policy: Reference,
    pub level: usize,
}

impl DirectLevel {
    /// Whether this is a backup level. A user on a backup level is paged only if the earlier levels do not respond,
    /// and is therefore not considered to be on call.
    pub fn is_backup(&self) -> bool {
        self.level > 1
    }
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct OwnIncident {
    /// `leading`, `assigned`, `responding`, `requested` or `handed_over`.
    pub involvement: String,
    pub incident: Incident,
}

named! { Overview: "overview", "overviews"; }
