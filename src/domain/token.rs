//! API tokens and what they allow.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::id::{ObjectId, TokenId, UserId};
use super::incidents::table::{Object, object_fields};
use super::user::Role;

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
    /// Read, with the texts of senders marked: for AI agents. From format 5 on.
    Agent,
}
