//! Change events, as they are listed.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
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

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ChangeLink {
    pub href: String,
    pub text: String,
}

named! { ChangeEvent: "change_event", "change_events"; }
