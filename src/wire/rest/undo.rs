//! The caller's last action, and its undo; additions of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;
use super::schedule::Override;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct LastAction {
    /// `acknowledge`, `assign`, `escalate`, `snooze`, `merge`, `create_override`, `delete_override`, `swap`; or one that
    /// cannot be undone: `open`, `unacknowledge`, `resolve`, `change`, `change_shifts`.
    pub action: String,
    pub at: String,
    /// Until when it can be undone; null: it cannot.
    pub undoable_until: Option<String>,
    /// Incidents for which it can be undone.
    pub incidents: Vec<Reference>,
    /// The override that was created, or as it was before it was deleted; of a swap, the first.
    #[serde(rename = "override", skip_serializing_if = "Option::is_none")]
    pub cover: Option<ScheduleOverride>,
}

named! { LastAction: "last_action", "last_actions"; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Undo {
    pub action: String,
    /// When the action took place.
    pub at: String,
    /// Incidents that were restored to their previous state.
    pub incidents: Vec<Reference>,
    /// Incidents that were left unchanged.
    pub left: Vec<NotUndone>,
    /// The override that was deleted or restored.
    #[serde(rename = "override", skip_serializing_if = "Option::is_none")]
    pub cover: Option<ScheduleOverride>,
}

named! { Undo: "undo", "undos"; }

/// An override and its schedule.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ScheduleOverride {
    #[serde(flatten)]
    pub entry: Override,
    pub schedule: Reference,
}

/// Why an incident was left unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct NotUndone {
    pub incident: Reference,
    pub reason: String,
}
