//! Team channels: shared destinations that an escalation level can post to. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::contact_method::ContactHealth;
use super::envelope::named;
use super::reference::{Reference, ReferenceInput};

/// A shared destination, such as a Slack channel, that escalation levels can post to. A `pd` extension.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TeamChannel {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    /// The channel type, such as `slack` or `email`.
    pub channel: String,
    pub address: String,
    /// The escalation policies that post to this channel.
    pub escalation_policies: Vec<Reference>,
    /// The schedules whose handoffs are announced here.
    pub handoffs: Vec<Reference>,
    /// The team that owns the channel.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub team: Option<Reference>,
    /// The schedules whose on-call users the topic and the user group show.
    pub on_call: Vec<Reference>,
    /// Whether the channel's topic is left alone, so that only the user group follows `on_call`.
    pub keep_topic: bool,
    /// The handle of the Slack user group whose members are the on-call users.
    pub user_group: Option<String>,
    #[serde(flatten)]
    pub health: ContactHealth,
}

named! { Kind::TeamChannel: TeamChannel, TeamChannelUpdate; }

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TeamChannelUpdate {
    pub name: Option<String>,
    pub channel: Option<String>,
    pub address: Option<String>,
    /// The access token of an ntfy topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The schedules whose handoffs are announced here. Unchanged if omitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(default, deserialize_with = "crate::empty::references")]
    pub handoffs: Option<Vec<ReferenceInput>>,
    /// The team that owns the channel. Null removes it. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::nullable_reference")]
    pub team: Option<Option<ReferenceInput>>,
    /// The schedules whose on-call users the topic and the user group show. Slack only. Unchanged if omitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(default, deserialize_with = "crate::empty::references")]
    pub on_call: Option<Vec<ReferenceInput>>,
    /// Whether to leave the channel's topic alone. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_topic: Option<bool>,
    /// The handle of the Slack user group whose members are the on-call users, or `""` for none. Unchanged if
    /// omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_group: Option<String>,
}
