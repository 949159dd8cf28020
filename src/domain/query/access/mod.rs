//! Determines which permissions a credential grants, and what else is revoked along with a credential.

pub mod authorization;
pub mod destinations;
pub mod revocation;

use std::time::Duration;

use pd_base::access::Access;
use pd_base::time::Timestamp;

use self::authorization::Principal;
use crate::access::sign_in::{Identity, SignIns};
use crate::access::token::{SESSION_IDLE_MAX, Scope, Token};
use crate::id::UserId;
use crate::state::State;
use crate::user::{Role, User};

/// The minimum time for which a change must leave some administrator with a valid token. A change that does not
/// shorten the remaining time is exempt. A shorter-lived token could expire while its owner is on vacation.
pub(crate) const ADMIN_TOKEN_LIFETIME_MIN: Duration = Duration::from_secs(30 * 24 * 60 * 60);

impl Token {
    /// Returns the token's access level, given its user's current role. See [`access_as`](Self::access_as).
    pub fn access(&self, state: &State) -> Access {
        let user = self.user.and_then(|id| state.users.get(&id));
        self.access_as(user.map(|user| &**user))
    }

    /// Returns the most restrictive of three access levels: those of the token's scope, the token's role and its
    /// user's role.
    ///
    /// A token without a role (the first token, or one issued before tokens had roles) has its user's access. A
    /// token without a user is limited by its scope.
    pub fn access_as(&self, user: Option<&User>) -> Access {
        let by_user = match (self.user, user) {
            (None, _) => Access::Administer,
            (Some(_), Some(user)) => user.role.access(),
            (Some(_), None) => Access::Observe,
        };
        self.limit().min(by_user)
    }

    /// Returns the most that the token's own scope and role allow, whoever its user is.
    fn limit(&self) -> Access {
        let by_scope = match self.scope {
            Scope::Full => Access::Administer,
            Scope::Read | Scope::Agent => Access::Observe,
        };
        let by_role = match self.role.map(Role::access) {
            None => Access::Administer,
            // A read-only token must not edit its user's settings, or anyone who found the token could redirect
            // that user's pages.
            Some(Access::ManageSelf) => Access::Observe,
            Some(access) => access,
        };
        by_scope.min(by_role)
    }
}

/// An owner or admin who has at least one token with administrative access.
#[derive(Clone, Copy, Debug)]
pub struct Administrator<'a> {
    pub user: &'a User,
    /// When the longest-lived of those tokens expires, or [`Timestamp::MAX`] if one of them never expires.
    pub until: Timestamp,
}

/// Returns the owner or admin whose tokens stay valid the longest, or `None` if no user has administrative access.
/// Account tokens do not count, because they belong to automation rather than to a person. Sessions do not count
/// either, because they expire automatically.
pub fn last_administrator(state: &State, now: Timestamp) -> Option<Administrator<'_>> {
    let administrators = state.tokens.values().filter(|token| token.session.is_none()).filter_map(|token| {
        let user = state.users.get(&token.user?)?;
        let until = token.expires_at.unwrap_or(Timestamp::MAX);
        let can_administer = until > now && token.access_as(Some(user)) == Access::Administer;
        can_administer.then_some(Administrator { user, until })
    });
    administrators.max_by_key(|administrator| administrator.until)
}

impl Token {
    /// Returns when the token was last recorded as used. The actual last use may be up to an hour later.
    pub fn last_use(&self, state: &State) -> Timestamp {
        state.ledger.token_uses.get(&self.id).map_or(self.created_at, |at| self.created_at.max(*at))
    }

    /// Returns when the token expires if it is not used again, or `None` if it never does.
    pub fn ends_at(&self, state: &State) -> Option<Timestamp> {
        let idle_until = self.session.map(|_| self.last_use(state).plus(SESSION_IDLE_MAX));
        self.expires_at.into_iter().chain(idle_until).min()
    }

    pub fn is_valid(&self, state: &State, now: Timestamp) -> bool {
        self.ends_at(state).is_none_or(|at| now < at)
    }
}

impl Identity {
    /// Returns the existing user who is linked to this account.
    pub fn linked_user(&self, state: &State) -> Option<UserId> {
        let is_linked = |sign_ins: &SignIns| sign_ins.deleted_email.is_none() && self.is_linked_in(sign_ins);
        state.sign_ins.iter().find(|(_, sign_ins)| is_linked(sign_ins)).map(|(user, _)| *user)
    }

    /// Returns the user to demote if this account belongs to none of the configured groups, and their new role.
    /// Owners are never demoted based on group membership.
    pub fn demotion(&self, state: &State) -> Option<(UserId, Role)> {
        let user = state.users.get(&self.linked_user(state)?)?;
        let has_permissions = Principal::of_user(user).highest_access(state) > Access::ManageSelf;
        // An observer would keep the permissions of their team roles.
        let is_in_protected_team = state.teams.referrers(user.id).any(|team| team.is_protected());
        let role = if is_in_protected_team { Role::ReadOnlyUser } else { Role::Observer };
        (user.role != Role::Owner && has_permissions).then_some((user.id, role))
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::Access::{Administer, Configure, ManageSelf, Observe, Respond};
    use super::*;
    use crate::decide::tests::world::World;

    #[test]
    fn token_access_is_capped_by_scope_token_role_and_user_role() {
        let world = World::new();
        let mut user = (*world.state.users[&world.user("ann")]).clone();
        let mut token = (**world.state.tokens.values().next().unwrap()).clone();
        for (user_role, token_role, scope, expected) in [
            // The first token has no role, and has its user's access.
            (Some(Role::Owner), None, Scope::Full, Administer),
            (Some(Role::User), None, Scope::Full, Configure),
            (Some(Role::Observer), None, Scope::Full, ManageSelf),
            (Some(Role::RestrictedAccess), None, Scope::Full, ManageSelf),
            (Some(Role::Owner), None, Scope::Read, Observe),
            (Some(Role::LimitedUser), Some(Role::Owner), Scope::Full, Respond),
            (Some(Role::Admin), Some(Role::LimitedUser), Scope::Full, Respond),
            // A token with a read-only role can only read.
            (Some(Role::Admin), Some(Role::Observer), Scope::Full, Observe),
            (Some(Role::Observer), Some(Role::Observer), Scope::Full, Observe),
            // Account tokens are not limited by a user's role.
            (None, None, Scope::Full, Administer),
            (None, None, Scope::Read, Observe),
            (None, Some(Role::User), Scope::Full, Configure),
        ] {
            token.user = user_role.map(|_| user.id);
            token.role = token_role;
            token.scope = scope;
            user.role = user_role.unwrap_or(user.role);
            let found = token.access_as(user_role.map(|_| &user));
            assert_eq!(found, expected, "{user_role:?} {token_role:?} {scope:?}");
        }
    }
}
