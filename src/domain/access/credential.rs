//! Rules for credentials that are created with other credentials. Tokens, sessions, sign-in codes, invitations and
//! feeds record their [`Origin`], and never have more permissions or a longer lifetime than the credential that
//! created them.
//!
//! [`destinations`](crate::query::access::destinations) decides where sign-in codes may be sent. [`revocation`](crate::query::access::revocation) decides which credentials are revoked
//! when a device is lost or a user leaves.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::Access;
use crate::access::token::Token;
use crate::id::{TokenId, UserId};
use crate::user::Role;

/// How long after sign-in a session may create long-lived credentials. The limit prevents someone who finds an
/// unattended device from gaining persistent access.
pub const RECENT_SIGN_IN: Duration = Duration::from_mins(10);

/// The token or session that created a credential, and the limits that the credential inherits from it. Stored
/// since format 7.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Origin {
    pub token: TokenId,
    /// The token's user, regardless of the request's `From` header. `None` for an account token.
    pub user: Option<UserId>,
    /// The inherited role limit, or `None` if the credential is limited only by its user's role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// When the user last authenticated. The time is inherited, so that a session cannot make its sign-in look
    /// recent by creating another session. `None` for an API token, which is already long-lived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signed_in_at: Option<Timestamp>,
}

impl Origin {
    pub fn of(token: &Token) -> Self {
        Self {
            token: token.id,
            user: token.user,
            role: token.role.filter(|role| Role::access(*role) < Access::Administer),
            expires_at: token.expires_at,
            signed_in_at: token.session.map(|_| token.signed_in_at()),
        }
    }

    /// Whether this origin imposes a role limit or an expiry.
    pub fn is_restricted(&self) -> bool {
        self.role.is_some() || self.expires_at.is_some()
    }

    /// Whether this origin is a session whose sign-in is no longer recent.
    pub fn is_stale(&self, now: Timestamp) -> bool {
        self.signed_in_at.is_some_and(|at| now.since(at) >= RECENT_SIGN_IN)
    }

    /// Whether this origin may give `user` a new sign-in method, such as a phone number or an SSO account. Sign-in
    /// methods have no role limit and never expire, so the origin must be unrestricted. Users who add a method to
    /// their own account must also have signed in recently, but administrators may manage other users from a
    /// session of any age.
    pub fn may_add_sign_in_method(&self, user: UserId, now: Timestamp) -> bool {
        let needs_sign_in = self.user == Some(user) && self.is_stale(now);
        !self.is_restricted() && !needs_sign_in
    }

    /// Returns the lower of the requested role and this origin's role. `None` means no limit.
    pub fn limit_role(&self, requested: Option<Role>) -> Option<Role> {
        requested.into_iter().chain(self.role).min_by_key(|role| Role::access(*role))
    }

    /// Returns the earlier of the requested expiry and this origin's expiry. `None` means never.
    pub fn limit_expiry(&self, requested: Option<Timestamp>) -> Option<Timestamp> {
        requested.into_iter().chain(self.expires_at).min()
    }
}
