//! Credentials: tokens, sessions and sign-in, and the access levels that they grant.

pub mod actor;
pub mod credential;
pub mod sign_in;
pub mod team_sync;
pub mod token;

use super::user::Role;
use super::user::team::TeamRole;

pub use pd_base::access::Access;

impl Role {
    /// Whether the role stays read-only, whichever team roles the user has.
    pub fn is_stakeholder(self) -> bool {
        matches!(self, Role::ReadOnlyUser | Role::ReadOnlyLimitedUser)
    }

    pub fn access(self) -> Access {
        match self {
            Role::Owner | Role::Admin => Access::Administer,
            Role::User => Access::Configure,
            Role::LimitedUser => Access::Respond,
            Role::Observer | Role::ReadOnlyUser | Role::ReadOnlyLimitedUser | Role::RestrictedAccess => {
                Access::ManageSelf
            }
        }
    }
}

impl TeamRole {
    pub fn access(self) -> Access {
        match self {
            TeamRole::Manager => Access::Configure,
            TeamRole::Responder => Access::Respond,
            TeamRole::Observer => Access::ManageSelf,
        }
    }
}
