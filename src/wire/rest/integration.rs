//! Integrations of a service: where its events come in.

use pd_base::integration::settings::Settings;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};
use crate::tolerant::or_default;

/// Its key is the `routing_key` of events.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Integration {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub service: Reference,
    pub created_at: String,
    /// Null unless it was given at creation.
    pub vendor: Option<Reference>,
    pub integration_key: String,
    #[serde(flatten, deserialize_with = "or_default")]
    pub settings: Settings,
    /// An addition of `pd`: whether it has a secret, and takes only signed requests.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub signed: bool,
    /// An addition of `pd`: until when a key works that was replaced; absent if none does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_key_until: Option<String>,
}

/// An addition of `pd`: the request for a new key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KeyReplacement {
    /// For how long earlier keys still work.
    pub overlap_seconds: u64,
}

named! { KeyReplacement: "key_replacement", "key_replacements"; }

named! { Integration: "integration", "integrations"; }
headed!(Integration);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct IntegrationUpdate {
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<ReferenceInput>,
    /// Those that are left out stay.
    #[serde(flatten)]
    pub settings: Settings,
    /// An addition of `pd`. An empty text removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// An addition of `pd`, for a new integration: the key that its sender has already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

named! { IntegrationUpdate: "integration", "integrations"; }

/// What to enter in the sender.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Instructions {
    pub text: String,
}

/// Something that a sender sent, and what became of it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Arrival {
    /// A number that grows by one. What is known only from the stored state has the address of its event instead.
    pub id: String,
    pub at: String,
    /// The endpoint, such as `email`.
    pub via: String,
    pub service: Option<String>,
    pub integration: Option<String>,
    /// `accepted`, `ignored`, `deferred` or `refused`.
    pub status: String,
    pub summary: String,
    pub result: String,
}

/// A mail that another mail server has accepted.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IncomingMail {
    /// Of the envelope, if it is known.
    pub from: Option<String>,
    #[serde(default)]
    pub to: Vec<String>,
    /// Base64.
    pub message: String,
}

named! {
    Instructions: "instructions", "instructions";
    Arrival: "arrival", "arrivals";
    IncomingMail: "mail", "mails";
}
