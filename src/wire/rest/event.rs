//! The full payloads of each alert's first and latest event. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::Reference;
use crate::tolerant::OrUnknown;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Which {
    First,
    Latest,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StoredEvent {
    pub which: OrUnknown<Which>,
    pub alert: Reference,
    pub accepted_at: String,
    /// The event payload as it was received, or null if it has been deleted.
    pub event: Option<Value>,
}

named! { StoredEvent: "event", "events"; }
