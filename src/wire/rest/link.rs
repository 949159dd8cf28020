//! Links attached to an incident. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Link {
    pub id: String,
    pub href: String,
    /// The link text, which may be empty.
    pub text: String,
    /// The user who added the link.
    pub user: Reference,
    pub created_at: String,
}

named! { Link: "link", "links"; }

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LinkCreate {
    pub href: String,
    #[serde(default)]
    pub text: String,
}

named! { LinkCreate: "link", "links"; }
