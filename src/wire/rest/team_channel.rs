//! Team channels, an addition of `pd`: where levels of escalation policies post.

use serde::{Deserialize, Serialize};

use super::contact_method::ContactHealth;
use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TeamChannel {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    /// `slack`, `email`, …
    pub channel: String,
    pub address: String,
    /// Those that post there.
    pub escalation_policies: Vec<Reference>,
    #[serde(flatten)]
    pub health: ContactHealth,
}

named! { Kind::TeamChannel: TeamChannel, TeamChannelUpdate; }

#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub struct TeamChannelUpdate {
    pub name: Option<String>,
    pub channel: Option<String>,
    pub address: Option<String>,
    /// The access token of an ntfy topic.
    pub secret: Option<String>,
}
