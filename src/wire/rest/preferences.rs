//! What a user is told besides pages; an addition of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Preferences {
    /// No notices of changed shifts, and no summaries at handoffs.
    pub mute_shift_notices: bool,
    pub subscriptions: Vec<Subscription>,
}

/// At most one of `service` and `team`; neither means all incidents.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Subscription {
    pub to: Topic,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Reference>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<Reference>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    StatusUpdates,
    WeeklyReport,
}

named! { Preferences: "preferences", "preferences"; }
