//! Time away, and what a change does to shifts; additions of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;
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

named! {
    Effect: "effect", "effects";
    TimeAway: "absence", "absences";
    super::feed::Absence: "absence", "absences";
}
