//! API tokens and what they allow.

use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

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
        self.expires_at.or_else(|| self.session.map(|_| self.last_use(state).plus(SESSION_IDLE_MAX)))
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
