//! Time away, cover, handoffs, rotations, leaving, and what a change does to shifts; additions of `pd`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::analysis::Period;
use super::envelope::named;
use super::reference::{Reference, ReferenceInput};
use crate::configuration::ShiftChange;

/// What a request does to shifts, or would do with `dry_run=true`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Effect {
    pub applied: bool,
    /// Whether all is as requested already.
    pub unchanged: bool,
    pub moves: Vec<ShiftChange>,
    /// Who gets too much in a row, or stays on call although away.
    pub warnings: Vec<String>,
}

/// A time in which a user is away, by their own word or by a calendar.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TimeAway {
    pub user: Reference,
    /// In the user's time zone.
    pub start: String,
    pub end: String,
}

/// A request for cover.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Cover {
    /// Its number.
    pub id: String,
    pub schedule: Reference,
    /// Whose shifts they are.
    pub user: Reference,
    /// In the schedule's time zone.
    pub shifts: Vec<Period>,
    pub note: String,
    pub asked: Vec<Reference>,
    /// `open`, `taken`, `withdrawn`, or `over`: the user has none of the shifts any more.
    pub status: String,
    pub taken_by: Option<Reference>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CoverCreate {
    pub schedule: ReferenceInput,
    /// Default: the caller.
    #[serde(default)]
    pub user: Option<ReferenceInput>,
    /// The user's shifts within it are offered. Default: the present or next turn.
    #[serde(default)]
    pub within: Option<Period>,
    /// Default: the team, without those who are away.
    #[serde(default)]
    pub ask: Vec<ReferenceInput>,
    #[serde(default)]
    pub note: String,
}

/// What the next user of a schedule is told.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Handoff {
    pub schedule: Reference,
    pub note: Option<HandoffNote>,
    /// The oldest 100.
    pub incidents: Vec<HandedIncident>,
    pub more: usize,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HandoffNote {
    /// Empty in a request removes it.
    pub text: String,
    pub by: Reference,
    pub written_at: String,
    pub passed_on_at: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HandedIncident {
    pub incident: Reference,
    /// `triggered`, `acknowledged`, `held`, or `snoozed until` and the time.
    pub standing: String,
}

/// Changes who takes turns in a layer. The present turn stays with its user, unless that one goes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RotationUpdate {
    /// Its name; needed if there are several.
    pub layer: Option<String>,
    /// All users, in the order in which they follow each other.
    pub order: Vec<ReferenceInput>,
    pub add: Vec<ReferenceInput>,
    pub remove: Vec<ReferenceInput>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OffboardingRequest {
    /// Takes all duties that `successors` does not name, except layers and levels in which they are already.
    pub to: Option<ReferenceInput>,
    /// By the id of a duty. Null leaves it to the others who have it.
    pub successors: BTreeMap<String, Option<ReferenceInput>>,
    /// Whether `successors` is a plan that was seen: then a duty that it lacks is an error.
    pub complete: bool,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Offboarding {
    pub duties: Vec<Duty>,
    /// Tokens, sessions, feeds and memberships, in words.
    pub ends: Vec<String>,
    pub effect: Effect,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Duty {
    /// Of the layer, override or level; an incident's number; or `last-resort`.
    pub id: String,
    pub summary: String,
    pub successor: Option<Reference>,
    /// What happens without a successor; null: one is needed.
    pub otherwise: Option<String>,
}

named! {
    Effect: "effect", "effects";
    Cover: "cover_request", "cover_requests";
    CoverCreate: "cover_request", "cover_requests";
    Handoff: "handoff", "handoffs";
    RotationUpdate: "rotation", "rotations";
    OffboardingRequest: "offboarding", "offboardings";
    Offboarding: "offboarding", "offboardings";
    HandoffNote: "note", "notes";
    TimeAway: "absence", "absences";
    super::feed::Absence: "absence", "absences";
}
