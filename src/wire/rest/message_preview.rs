//! What messages about an incident say; an addition of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;

/// A message as a channel would send it now.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct MessagePreview {
    /// `sms`, as in files.
    pub channel: String,
    /// Null if the channel has no subjects or titles.
    pub subject: Option<String>,
    /// What the reader sees or hears.
    pub text: String,
    /// The HTML of a mail, or the JSON that a provider gets; null for others.
    pub body: Option<String>,
}

named! { MessagePreview: "message_preview", "message_previews"; }
