//! An addition of `pd`: API tokens.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, ReferenceInput, headed};
use super::user::Role;
use crate::tolerant::OrUnknown;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Scope {
    Full,
    Read,
    /// Read, with the texts of senders marked: for AI agents.
    Agent,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Token {
    #[serde(flatten)]
    pub head: Reference,
    pub label: String,
    /// Whom it acts as; null: the account.
    pub user: Option<Reference>,
    pub scope: OrUnknown<Scope>,
    /// Limits its rights in addition to its user's role; null: only its scope does.
    pub role: Option<OrUnknown<Role>>,
    pub created_at: String,
    /// Null: never.
    pub expires_at: Option<String>,
    /// Null: never, or not since the release that began to record it.
    pub last_used_at: Option<String>,
    /// The secret; only in the response that creates the token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

named! { Kind::Token: Token, TokenCreate; }
headed!(Token);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TokenCreate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<ReferenceInput>,
    /// Default: `full`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<Scope>,
    /// Default: `owner`, which does not limit the user's rights.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
}
