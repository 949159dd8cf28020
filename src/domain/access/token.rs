//! API tokens and their permissions.

use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::credential::Origin;
use crate::id::{ObjectId, TokenId, UserId};
use crate::object::{Object, object_fields};
use crate::user::Role;

/// A session expires when it has not been used for this long.
pub(crate) const SESSION_IDLE_MAX: Duration = Duration::from_hours(90 * 24);

/// An API token. Its secret consists of 20 base62 characters, and is shown once and never stored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Token {
    pub id: TokenId,
    /// SHA-256 of the token, as hex. Compare it in constant time.
    pub sha256: Arc<str>,
    /// The user that the token acts as, or `None` for an account token.
    pub user: Option<UserId>,
    pub scope: Scope,
    /// The highest role that the token can act with. `None` if the token was issued before tokens had roles, in
    /// which case it is limited only by `scope`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    pub label: Arc<str>,
    pub created_at: Timestamp,
    /// When the token expires, or `None` if it never does.
    pub expires_at: Option<Timestamp>,
    /// The kind of session, if the user obtained this token by signing in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionKind>,
    /// The credential that created this token. `None` if this token was created before format 7, on the server's
    /// machine, or by signing in with SSO or with a code that `pd` sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// For an SSO session, when the user last entered their credentials at the identity provider. Added in format
    /// 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authenticated_at: Option<Timestamp>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SessionKind {
    /// A browser session. Its secret is stored in a cookie and is valid only for web pages.
    Browser,
    Terminal,
}

impl Token {
    /// Returns a token for one request by someone whom `pd` has identified in another way, such as a chat member. It
    /// has no secret and is never stored. Without a user, it has the permissions of `role`.
    pub fn transient(user: Option<UserId>, role: Option<Role>, label: &str) -> Self {
        Self {
            // Rate limits are kept by token ID.
            id: user.map_or(ObjectId::FIRST, UserId::object_id).into(),
            sha256: "".into(),
            user,
            scope: Scope::Full,
            role,
            label: label.into(),
            created_at: Timestamp::EPOCH,
            expires_at: None,
            session: None,
            origin: None,
            authenticated_at: None,
        }
    }

    /// Returns the ID to record in commands, or `None` for a [transient](Self::transient) token.
    pub fn stored_id(&self) -> Option<TokenId> {
        (!self.sha256.is_empty()).then_some(self.id)
    }

    /// For a session, returns when its user last authenticated.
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
    /// Read-only access for AI agents. Text that came from alert sources is marked as untrusted in responses.
    Agent,
}
