//! A user's preferences for notifications other than pages. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Preferences {
    /// Turns off notifications about shift changes, and handoff summaries.
    pub mute_shift_notices: bool,
    pub subscriptions: Vec<Subscription>,
}

/// A subscription to status updates or the weekly report. Specify at most one of `service` and `team`. If
/// both are omitted, the subscription covers all incidents.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TopicSubscription")]
pub struct Subscription {
    pub to: Topic,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Reference>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<Reference>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    StatusUpdates,
    WeeklyReport,
}

named! { Preferences: "preferences", "preferences"; }
