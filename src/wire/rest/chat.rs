//! The chat apps through which people work on incidents. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ChatSetup {
    /// The server's `public_url`, which a chat platform needs in order to call it.
    pub public_url: Option<String>,
    pub apps: Vec<ChatApp>,
}

named! { ChatSetup: "chat", "chats"; }

/// The result of checking a configured chat app.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ChatApp {
    /// `Slack` or `Mattermost`.
    pub name: String,
    /// Why the app could not be checked, or null if its token works.
    pub problem: Option<String>,
    pub missing_scopes: Vec<MissingScope>,
}

/// A permission or setting that a chat app lacks.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct MissingScope {
    pub scope: String,
    /// The features that do not work without it.
    pub needed_for: String,
    /// Whether pages depend on it.
    pub required: bool,
}
