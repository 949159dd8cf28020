//! Creates and checks the grants in reply tokens.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::id::{ContactMethodId, IncidentNumber};
use crate::notification::reply::ReplyRejection;
use crate::notification::reply::grant::{REPLY_LIFETIME, ReplyGrant};
use crate::state::State;
use crate::user::User;

impl ReplyGrant {
    pub fn new(
        state: &State,
        contact_method: ContactMethodId,
        incidents: Vec<IncidentNumber>,
        now: Timestamp,
    ) -> Self {
        let sent_at = now.max(state.links_revoked_at.plus(Duration::from_secs(1))).whole_second();
        Self::for_sent_message(state, contact_method, incidents, sent_at)
    }

    /// Recreates the grant for a message that was sent earlier in this epoch. Any revocation since `sent_at`
    /// invalidates the grant.
    pub fn for_sent_message(
        state: &State,
        contact_method: ContactMethodId,
        incidents: Vec<IncidentNumber>,
        sent_at: Timestamp,
    ) -> Self {
        Self { contact_method, incidents, sent_at, epoch: Some(state.epoch()) }
    }

    /// Returns the user on whose behalf the grant acts.
    ///
    /// # Errors
    /// Returns an error if the grant is from another epoch, has expired or has been revoked, or if its contact
    /// method has been removed.
    pub fn owner<'a>(&self, state: &'a State, now: Timestamp) -> Result<&'a Arc<User>, ReplyRejection> {
        let is_revocable = !mutants::is(Mutant::TokenOutlivesRestore);
        if is_revocable && self.epoch.is_some_and(|epoch| epoch != state.epoch()) {
            return Err(ReplyRejection::OtherEpoch);
        }
        if now.since(self.sent_at) >= REPLY_LIFETIME
            || (is_revocable && state.links_revoked_at.whole_second() >= self.sent_at)
        {
            return Err(ReplyRejection::Expired);
        }
        let user = self.recipient(state).ok_or(ReplyRejection::Removed)?;
        let revoked_at = state.sign_ins.get(&user.id).and_then(|sign_ins| sign_ins.links_revoked_at);
        // Compare in whole seconds, because `sent_at` is truncated to whole seconds and a page sent right after the
        // revocation must still work.
        if revoked_at.is_some_and(|at| self.sent_at < at.whole_second()) {
            return Err(ReplyRejection::Expired);
        }
        Ok(user)
    }

    /// Like `owner`, but does not check whether the grant is still valid.
    pub(super) fn recipient<'a>(&self, state: &'a State) -> Option<&'a Arc<User>> {
        state.users.values().find(|user| user.contact_method(self.contact_method).is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::tests::world::World;

    #[test]
    fn grant_is_invalid_after_expiry_or_revocation() {
        let mut state = World::new().state;
        let now = Timestamp::from_millis(1_767_225_600_000);
        let method =
            state.users.values().flat_map(|user| &user.contact_methods).map(|method| method.id).next();
        let grant = |state: &State| {
            ReplyGrant::new(state, method.expect("a contact method should exist"), Vec::new(), now)
        };
        let first = grant(&state);
        assert!(first.owner(&state, now).is_ok());
        assert_eq!(first.owner(&state, now.plus(REPLY_LIFETIME)), Err(ReplyRejection::Expired));
        // Within the same second, a revocation invalidates grants issued before it but not those issued after it.
        state.links_revoked_at = now;
        assert_eq!(first.owner(&state, now), Err(ReplyRejection::Expired));
        assert!(grant(&state).owner(&state, now).is_ok());
    }
}
