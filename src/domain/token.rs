//! API tokens and what they allow.

use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::credential::Origin;
use super::id::{ObjectId, TokenId, UserId};
use super::incidents::state::State;
use super::incidents::table::{Object, object_fields};
use super::user::Role;

/// A session ends when it has not been used for this long.
const SESSION_IDLE_MAX: Duration = Duration::from_hours(90 * 24);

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
    /// As far as the state knows: up to an hour too early.
    pub fn last_use(&self, state: &State) -> Timestamp {
        state.ledger.token_uses.get(&self.id).map_or(self.created_at, |at| self.created_at.max(*at))
    }

    /// Unless it is used before; `None`: never.
    pub fn ends_at(&self, state: &State) -> Option<Timestamp> {
        let idle_until = self.session.map(|_| self.last_use(state).plus(SESSION_IDLE_MAX));
        self.expires_at.into_iter().chain(idle_until).min()
    }

    /// For a session: when its user last proved who they are.
    pub fn signed_in_at(&self) -> Timestamp {
        self.origin
            .and_then(|origin| origin.signed_in_at)
            .or(self.authenticated_at)
            .unwrap_or(self.created_at)
    }

    pub fn is_valid(&self, state: &State, now: Timestamp) -> bool {
        self.ends_at(state).is_none_or(|at| now < at)
    }
}

impl Object for Token {
    object_fields!(Kind::Token, id: TokenId, name: label, table: tokens);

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
