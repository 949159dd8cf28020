//! API tokens and what they allow.

use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::credential::Origin;
use crate::id::{ObjectId, TokenId, UserId};
use crate::object::{Object, object_fields};
use crate::user::Role;

/// A session ends when it has not been used for this long.
pub(crate) const SESSION_IDLE_MAX: Duration = Duration::from_hours(90 * 24);

/// An API token. The token itself, 20 base62 characters, is shown once and never stored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Token {
    pub id: TokenId,
    /// SHA-256 of the token, as hex. Compare it in constant time.
    pub sha256: Arc<str>,
    /// The user it acts as; `None`: the account.
    pub user: Option<UserId>,
    pub scope: Scope,
    /// Limits its user's role. `None`: issued before tokens had roles, and limited by `scope` only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    pub label: Arc<str>,
    pub created_at: Timestamp,
    /// `None`: never.
    pub expires_at: Option<Timestamp>,
    /// Set if its user got it by signing in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionKind>,
    /// `None`: created before format 7, on the server's machine, or by signing in with SSO or a code that `pd` sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// For a session from SSO: when the user last entered their credentials at the provider. From format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authenticated_at: Option<Timestamp>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SessionKind {
    /// Its secret is a cookie, and works for pages only.
    Browser,
    Terminal,
}

impl Token {
    /// For a session: when its user last proved who they are.
    pub fn signed_in_at(&self) -> Timestamp {
        self.origin
            .and_then(|origin| origin.signed_in_at)
            .or(self.authenticated_at)
            .unwrap_or(self.created_at)
    }
}

impl Object for Token {
    object_fields!(Kind::Token, id: TokenId, name: label);

    fn unique_key(&self) -> Option<&Arc<str>> {
        Some(&self.sha256)
    }

    fn references(&self) -> Vec<ObjectId> {
        self.user.iter().map(|id| id.object_id()).collect()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// Read and write.
    Full,
    Read,
    /// Read, with the texts of senders marked: for AI agents.
    Agent,
}
