//! The first and the latest event of each alert in full; an addition of `pd`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::Reference;
use crate::tolerant::OrUnknown;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Which {
    First,
    Latest,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct StoredEvent {
    pub which: OrUnknown<Which>,
    pub alert: Reference,
    pub accepted_at: String,
    /// The body as it was received; null if it was deleted.
    pub event: Option<Value>,
}

named! { StoredEvent: "event", "events"; }
