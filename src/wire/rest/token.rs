//! API tokens, which are a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};
use super::user::Role;
use crate::tolerant::OrUnknown;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Scope {
    Full,
    Read,
    /// Read-only access for AI agents. Untrusted text, such as text from alert sources, is labeled in
    /// responses.
    Agent,
}

/// An API token. A `pd` extension.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Token {
    #[serde(flatten)]
    pub head: Reference,
    pub label: String,
    /// The user that the token acts as, or null for an account token.
    pub user: Option<Reference>,
    pub scope: OrUnknown<Scope>,
    /// A role that limits the token's permissions, in addition to its user's role. If null, only the scope
    /// further limits the token.
    pub role: Option<OrUnknown<Role>>,
    pub created_at: String,
    /// When the token expires, or null if it never expires.
    pub expires_at: Option<String>,
    /// When the token was last used. Null if it has never been used, or not since `pd` began recording token
    /// use.
    pub last_used_at: Option<String>,
    /// The user who created the token. Omitted if it was created with an account token or directly on the
    /// server, or if its creator was not recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_by: Option<Reference>,
    /// The secret token value. Returned only when the token is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

named! { Kind::Token: Token, TokenCreate; }
headed!(Token);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TokenCreate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<ReferenceInput>,
    /// Default: `full`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<Scope>,
    /// Limits the token's permissions. Default: the role of the token that makes the request, or `owner` (no
    /// additional limit) if that token has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
}
