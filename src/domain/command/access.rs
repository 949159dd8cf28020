//! The inputs of commands that create or change credentials.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::users::NewUser;
use crate::access::sign_in::{Identity, NewSession};
use crate::access::token::Scope;
use crate::event::routing_key::RoutingKey;
use crate::id::{IdKey, ObjectId, UserId};
use crate::object::sealed::{Sealed, SealedKey};
use crate::user::Role;

/// An object's own key, sealed with another key of the installation. It still opens the same data.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ResealedKey {
    /// A user, a subscriber, an integration or a calendar.
    #[serde(rename = "user")]
    pub owner: ObjectId,
    /// If the owner has another one, nothing is changed.
    pub before: SealedKey,
    pub after: SealedKey,
}

/// Initial contents of an installation.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Bootstrap {
    /// Key that ids are made with.
    pub id_key: IdKey,
    /// Its contact method is the console.
    pub user: NewUser,
    /// Address of that contact method: the terminal of `pd serve`.
    pub console: Sealed,
    /// Of the first service.
    pub routing_key: RoutingKey,
    /// Of the first token, which acts as the first user.
    pub token_sha256: Arc<str>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewToken {
    /// SHA-256 of the token, as hex.
    pub sha256: Arc<str>,
    /// The user it acts as; `None`: the account.
    pub user: Option<UserId>,
    pub scope: Scope,
    /// Limits its user's role; `None`: see [`Token`](crate::access::token::Token).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    pub label: Arc<str>,
    pub expires_at: Option<Timestamp>,
}

/// What an identity provider has vouched for.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ProviderSignIn {
    pub identity: Identity,
    /// A user who has signed in otherwise, and connects this account.
    pub connects: Option<UserId>,
    /// The person, if the provider's word for their address counts. Created only if groups give them a role.
    pub person: Option<NewUser>,
    /// By the groups; `None`: unknown, or no roles are configured.
    pub role: Option<Role>,
    pub session: NewSession,
    /// When the user last entered their credentials at the provider, if it says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authenticated_at: Option<Timestamp>,
}
