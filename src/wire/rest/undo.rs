//! Types for viewing and undoing the caller's last action. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;
use super::schedule::Override;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LastAction {
    /// The actions that can be undone are `acknowledge`, `assign`, `escalate`, `snooze`, `merge`,
    /// `create_override`, `delete_override` and `swap`. The others are `open`, `unacknowledge`, `resolve`,
    /// `change` and `change_shifts`.
    pub action: String,
    pub at: String,
    /// The deadline for undoing the action, or null if it cannot be undone.
    pub undoable_until: Option<String>,
    /// The incidents for which the action can be undone.
    pub incidents: Vec<Reference>,
    /// The override that was created or deleted. For a swap, this is the first override.
    #[serde(rename = "override", skip_serializing_if = "Option::is_none")]
    pub cover: Option<ScheduleOverride>,
}

named! { LastAction: "last_action", "last_actions"; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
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
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ScheduleOverride {
    #[serde(flatten)]
    pub entry: Override,
    pub schedule: Reference,
}

/// Why an incident was left unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NotUndone {
    pub incident: Reference,
    pub reason: String,
}

/// Returns the noun for an undoable action, for use in "undid the … of #12".
pub fn action_noun(action: &str) -> String {
    match action {
        "acknowledge" => "acknowledgment".to_owned(),
        "assign" => "assignment".to_owned(),
        "escalate" => "escalation".to_owned(),
        "create_override" => "override".to_owned(),
        "delete_override" => "override deletion".to_owned(),
        other => other.replace('_', " "),
    }
}
