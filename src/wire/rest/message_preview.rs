//! Previews of an incident's notifications. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;

/// A preview of the notification that a channel would send now.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MessagePreview {
    /// The channel's name as used in configuration files, such as `sms`.
    pub channel: String,
    /// Null if the channel has no subjects or titles.
    pub subject: Option<String>,
    /// The text that the recipient sees or hears.
    pub text: String,
    /// The HTML body of an email, or the JSON payload sent to the provider. Null for channels that have
    /// neither.
    pub body: Option<String>,
}

named! { MessagePreview: "message_preview", "message_previews"; }
