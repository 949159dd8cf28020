//! Change events.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ChangeEvent {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub summary: String,
    pub timestamp: String,
    pub source: Option<String>,
    pub services: Vec<Reference>,
    pub integration: Reference,
    pub links: Vec<ChangeLink>,
    pub custom_details: Option<Value>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ChangeLink {
    pub href: String,
    pub text: String,
}

named! { ChangeEvent: "change_event", "change_events"; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NewChangeEvent {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<String>,
    pub payload: ChangePayload,
    #[serde(default)]
    pub links: Vec<NewChangeLink>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ChangePayload {
    pub summary: String,
    pub source: Option<String>,
    /// When the change happened, in ISO 8601 format. Default: the time the event was received.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub custom_details: Option<Value>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NewChangeLink {
    pub href: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}
