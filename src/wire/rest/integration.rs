//! Integrations, through which a service receives events.

use pd_base::integration::settings::Settings;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};
use crate::tolerant::or_default;

/// An integration, through which a service receives events. Use its `integration_key` as the `routing_key` of
/// events.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Integration {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub service: Reference,
    pub created_at: String,
    /// Null unless a vendor was specified when the integration was created.
    pub vendor: Option<Reference>,
    pub integration_key: String,
    #[serde(flatten, deserialize_with = "or_default")]
    pub settings: Settings,
    /// Whether the integration has a signing secret and accepts only signed requests. A `pd` extension.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub signed: bool,
    /// When the previous routing key expires after a key rotation. Omitted if no previous key is still valid.
    /// A `pd` extension.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_key_until: Option<String>,
}

/// A request to rotate an integration's routing key. A `pd` extension.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KeyReplacement {
    /// How long previous keys remain valid, in seconds.
    pub overlap_seconds: u64,
}

named! { KeyReplacement: "key_replacement", "key_replacements"; }

named! { Integration: "integration", "integrations"; }
headed!(Integration);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct IntegrationUpdate {
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Determines the type of a new integration if `type` is omitted or is `service_integration`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<ReferenceInput>,
    /// Omitted settings are unchanged.
    #[serde(flatten)]
    pub settings: Settings,
    /// The secret that the alert source signs requests with. An empty string removes it. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// An existing routing key to use instead of a generated one. Only used when creating an integration.
    /// A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

named! { IntegrationUpdate: "integration", "integrations"; }

/// Instructions for configuring the alert source to send events to an integration.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Instructions {
    pub text: String,
}

/// A payload that was received from an alert source, and the result of processing it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Arrival {
    /// A sequence number. Entries that are loaded from the database instead of this server's memory have the
    /// event's storage address instead.
    pub id: String,
    pub at: String,
    /// How the payload was received, such as `email`.
    pub via: String,
    pub service: Option<String>,
    pub integration: Option<String>,
    /// `accepted`, `ignored`, `deferred` or `refused`.
    pub status: String,
    pub summary: String,
    pub result: String,
}

/// An email that another mail server has accepted and is passing on to `pd`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct IncomingMail {
    /// The envelope sender address, if known.
    pub from: Option<String>,
    #[serde(default)]
    pub to: Vec<String>,
    /// The raw email message, encoded in Base64.
    pub message: String,
}

named! {
    Instructions: "instructions", "instructions";
    Arrival: "arrival", "arrivals";
    IncomingMail: "mail", "mails";
}
