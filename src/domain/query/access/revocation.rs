//! Plans which credentials are revoked and which are kept when a user loses a device or leaves. The rules execute
//! these plans, and the API displays them.

use std::sync::Arc;

use pd_base::time::Timestamp;

use crate::access::Access;
use crate::access::credential::Origin;
use crate::access::sign_in::Code;
use crate::access::token::Token;
use crate::id::{TokenId, UserId};
use crate::on_call::schedule::{Feed, FeedScope};
use crate::state::State;
use crate::user::User;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Revocation {
    /// The tokens and sessions to revoke. Revoking a session also revokes its push subscriptions.
    pub tokens: Vec<Arc<Token>>,
    /// Unused codes, invitations and CLI authorizations, each paired with the user that it signs in.
    pub codes: Vec<(UserId, Code)>,
    pub feeds: Vec<Arc<Feed>>,
    /// Tokens that stay valid even though the user has seen their secrets. Automation or other people may rely on
    /// these tokens.
    pub kept_tokens: Vec<Arc<Token>>,
    pub kept_feeds: Vec<Arc<Feed>>,
}

impl Revocation {
    /// Plans the revocation for a lost device. There is no way to know which session was on the device, so all of
    /// the user's sessions are revoked. The exception is `current`, the session that made the request.
    pub fn for_lost_device(state: &State, user: &User, current: Option<TokenId>, now: Timestamp) -> Self {
        let mut plan = Self { codes: unused_codes(state, user.id, now), ..Self::default() };
        for token in state.tokens.values() {
            let is_own = token.user == Some(user.id);
            if is_own && token.session.is_some() && Some(token.id) != current {
                plan.tokens.push(Arc::clone(token));
            } else if (is_own || derives_from(state, token.origin, user.id)) && token.is_valid(state, now) {
                plan.kept_tokens.push(Arc::clone(token));
            }
        }
        for feed in state.feeds.values() {
            let is_from_revoked_session =
                feed.origin.is_some_and(|origin| plan.tokens.iter().any(|token| token.id == origin.token));
            if feed.of == FeedScope::User(user.id) || is_from_revoked_session {
                plan.feeds.push(Arc::clone(feed));
            } else if derives_from(state, feed.origin, user.id) {
                plan.kept_feeds.push(Arc::clone(feed));
            }
        }
        plan
    }

    /// Plans the revocation for a departing user. If a credential has no recorded origin and the user's role could
    /// have created it, the plan lists it as kept.
    pub fn for_offboarding(state: &State, user: &User, now: Timestamp) -> Self {
        let mut plan = Self { codes: unused_codes(state, user.id, now), ..Self::default() };
        let access = user.role.access();
        for token in state.tokens.values() {
            let may_have_created =
                token.origin.is_none() && token.user.is_none() && access == Access::Administer;
            if token.user == Some(user.id) {
                plan.tokens.push(Arc::clone(token));
            } else if (derives_from(state, token.origin, user.id) || may_have_created)
                && token.is_valid(state, now)
            {
                plan.kept_tokens.push(Arc::clone(token));
            }
        }
        for feed in state.feeds.values() {
            let is_personal = matches!(feed.of, FeedScope::User(_));
            if feed.of == FeedScope::User(user.id) || is_created_by(feed.origin, user.id) {
                plan.feeds.push(Arc::clone(feed));
            } else if derives_from(state, feed.origin, user.id)
                || (feed.origin.is_none() && !is_personal && access >= Access::Configure)
            {
                plan.kept_feeds.push(Arc::clone(feed));
            }
        }
        plan
    }
}

fn is_created_by(origin: Option<Origin>, user: UserId) -> bool {
    origin.is_some_and(|origin| origin.user == Some(user))
}

/// Whether `user` created a credential, either directly or through a chain of account tokens. Automation can
/// produce such a chain by using one token to create another.
fn derives_from(state: &State, origin: Option<Origin>, user: UserId) -> bool {
    // Each token is older than the tokens it created, so the chain has no cycles.
    let mut chain = std::iter::successors(origin, |origin| state.tokens.get(&origin.token)?.origin);
    chain.find_map(|origin| origin.user) == Some(user)
}

/// Returns the user's own unused codes, and those that the user created for others.
fn unused_codes(state: &State, user: UserId, now: Timestamp) -> Vec<(UserId, Code)> {
    let mut found = Vec::new();
    for (owner, sign_ins) in &state.sign_ins {
        for code in sign_ins.codes.iter().filter(|code| code.is_pending(now)) {
            if *owner == user || is_created_by(code.origin, user) {
                found.push((*owner, *code));
            }
        }
    }
    found
}
