//! How credentials derive from each other. Tokens, sessions, sign-in codes, invitations and feeds record their
//! [`Origin`], and get no more permissions and no longer life than the credential that created them.
//!
//! [`destinations`] decides where sign-in codes may be sent, and [`revocation`] what is revoked when a device is lost
//! or a user leaves.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::Access;
use crate::access::token::Token;
use crate::id::{TokenId, UserId};
use crate::user::Role;

/// A session may create lasting access only this soon after the sign-in, so that an unattended device is not enough.
pub const RECENT_SIGN_IN: Duration = Duration::from_mins(10);

/// The token or session that created a credential, and the limits that it passes on. Stored from format 7.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Origin {
    pub token: TokenId,
    /// The token's user, whatever the request's `From` header says. `None`: an account token.
    pub user: Option<UserId>,
    /// `None`: limited only by the role of the credential's user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// When the user last proved who they are. Passed on, so that a session cannot refresh itself by creating another.
    /// `None`: an API token, which is lasting access already.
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

    /// Whether it has a role limit or an expiry.
    pub fn is_restricted(&self) -> bool {
        self.role.is_some() || self.expires_at.is_some()
    }

    /// Whether it is a session whose sign-in is not recent.
    pub fn is_stale(&self, now: Timestamp) -> bool {
        self.signed_in_at.is_some_and(|at| now.since(at) >= RECENT_SIGN_IN)
    }

    /// Whether it may give `user` a new way to sign in, such as a phone number or an SSO account. Those carry no limits
    /// and never expire. Administrators manage other users from sessions of any age.
    pub fn may_add_sign_in_method(&self, user: UserId, now: Timestamp) -> bool {
        let needs_sign_in = self.user == Some(user) && self.is_stale(now);
        !self.is_restricted() && !needs_sign_in
    }

    /// The lower of the requested role and this one's. `None` means no limit.
    pub fn limit_role(&self, requested: Option<Role>) -> Option<Role> {
        requested.into_iter().chain(self.role).min_by_key(|role| Role::access(*role))
    }

    /// The earlier of the requested expiry and this one's. `None` means never.
    pub fn limit_expiry(&self, requested: Option<Timestamp>) -> Option<Timestamp> {
        requested.into_iter().chain(self.expires_at).min()
    }
}
