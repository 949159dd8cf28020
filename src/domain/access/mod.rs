//! Credentials: tokens, sessions and sign-in, and the access levels that they grant.

pub mod actor;
pub mod credential;
pub mod sign_in;
pub mod team_sync;
pub mod token;

use super::user::Role;

pub use pd_base::access::Access;

impl Role {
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
