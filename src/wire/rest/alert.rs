//! The alerts that belong to an incident.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::reference::{Linked, Reference, ReferenceInput, headed};
use super::service::Service;
use crate::tolerant::OrUnknown;

/// The severity that the alert source reported.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Debug,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Severity {
    Critical,
    Error,
    Warning,
    Info,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum AlertStatus {
    Triggered,
    Resolved,
}

/// An alert, which collects all events with the same dedup key from the first trigger until it is resolved.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Alert {
    #[serde(flatten)]
    pub head: Reference,
    pub created_at: String,
    pub status: OrUnknown<AlertStatus>,
    pub resolved_at: Option<String>,
    pub alert_key: String,
    pub service: Linked<Service>,
    pub first_trigger_log_entry: Reference,
    pub incident: Reference,
    pub suppressed: bool,
    pub severity: OrUnknown<Severity>,
    pub integration: Reference,
    pub body: AlertBody,
    /// The number of trigger events received for this alert. A `pd` extension.
    pub events: u64,
    /// When the most recent trigger event was received. A `pd` extension.
    pub last_event_at: Option<String>,
}

named! { Alert: "alert", "alerts"; }
headed!(Alert);

/// The content of the alert's first event.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AlertBody {
    #[serde(rename = "type")]
    pub kind: String,
    /// The event's links and images.
    pub contexts: Vec<Context>,
    /// The event's `custom_details`.
    pub details: Option<Value>,
    pub cef_details: CefDetails,
}

/// A link or an image.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Context {
    /// `link` or `image`.
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub href: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub src: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alt: Option<String>,
}

/// The event in PagerDuty's Common Event Format (PD-CEF).
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CefDetails {
    pub severity: OrUnknown<Severity>,
    pub dedup_key: String,
    pub description: String,
    pub source_origin: Option<String>,
    pub source_component: Option<String>,
    pub event_class: Option<String>,
    pub service_group: Option<String>,
    pub client: Option<String>,
    pub client_url: Option<String>,
    /// The timestamp that the alert source reported.
    pub creation_time: Option<String>,
    pub details: Option<Value>,
}

/// Changes to an alert. `id` is required when updating several alerts in one request.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AlertUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<AlertStatus>,
    /// Moves the alert to another incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident: Option<ReferenceInput>,
}

named! { AlertUpdate: "alert", "alerts"; }
