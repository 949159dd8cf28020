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

/// An object's data key, resealed with a different installation key. The data key itself is unchanged, so it still
/// decrypts the same data.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ResealedKey {
    /// The user, subscriber, integration or calendar that owns the key.
    #[serde(rename = "user")]
    pub owner: ObjectId,
    /// The sealed key to replace. If the owner's current key is different, nothing changes.
    pub before: SealedKey,
    pub after: SealedKey,
}

/// Initial contents of an installation.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Bootstrap {
    /// The key from which object IDs are generated.
    pub id_key: IdKey,
    /// The first user, whose contact method is the console.
    pub user: NewUser,
    /// The address of the console contact method, which is the terminal of `pd serve`.
    pub console: Sealed,
    /// The routing key of the first service.
    pub routing_key: RoutingKey,
    /// SHA-256 of the first token, which acts as the first user.
    pub token_sha256: Arc<str>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewToken {
    /// SHA-256 of the token, as hex.
    pub sha256: Arc<str>,
    /// The user that the token acts as, or `None` for an account token.
    pub user: Option<UserId>,
    pub scope: Scope,
    /// The highest role that the token can act with. See [`Token`](crate::access::token::Token) for the meaning of
    /// `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    pub label: Arc<str>,
    pub expires_at: Option<Timestamp>,
}

/// A sign-in that an identity provider has verified.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ProviderSignIn {
    pub identity: Identity,
    /// The user to link this account to, if they are already signed in by other means.
    pub connects: Option<UserId>,
    /// The profile for a new user, or `None` if the provider's claim about the email address is not trusted. A user
    /// is created only if their groups grant a role.
    pub person: Option<NewUser>,
    /// The role that the user's groups map to, or `None` if it is unknown or no roles are configured.
    pub role: Option<Role>,
    pub session: NewSession,
    /// When the user last entered their credentials at the provider, if the provider reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authenticated_at: Option<Timestamp>,
}
