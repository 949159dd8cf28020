//! Commands for API tokens, and the logic that tokens share with sessions.

use pd_base::time::Timestamp;

use super::{credentials, sign_in};
use crate::access::Access;
use crate::access::actor::Actor;
use crate::access::credential::Origin;
use crate::access::sign_in::{Code, CodeKind};
use crate::access::token::{SessionKind, Token};
use crate::command::{CommandOutput, NewToken, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX};
use crate::decide::draft::Draft;
use crate::decide::users::device;
use crate::fact::Fact;
use crate::id::{TokenId, UserId};
use crate::user::User;

/// Maximum total number of account tokens and admins' API tokens.
const TOKENS_MAX: usize = 10_000;
/// Maximum number of API tokens for each non-admin user. The quota is per user, so that one user cannot prevent
/// others from creating tokens.
const TOKENS_PER_USER_MAX: usize = 100;

pub(crate) fn create(draft: &mut Draft, actor: Actor, new: &NewToken) -> Result<CommandOutput, Rejection> {
    let origin = credentials::origin(draft, actor)?;
    if origin.is_some_and(|origin| origin.is_stale(draft.now)) {
        return Err(check::invalid(credentials::SIGN_IN_AGAIN));
    }
    check_quota(draft, new.user)?;
    issue(draft, new, None, origin)
}

fn check_quota(draft: &Draft, user: Option<UserId>) -> Result<(), Rejection> {
    let quota_owner = |user: Option<UserId>| {
        let user = draft.state.users.get(&user?)?;
        (user.role.access() < Access::Administer).then_some(user.id)
    };
    let owner = quota_owner(user);
    let tokens = draft.state.tokens.values().filter(|token| token.session.is_none());
    let count = tokens.filter(|token| quota_owner(token.user) == owner).count();
    let (whose, max) =
        if owner.is_some() { ("this user", TOKENS_PER_USER_MAX) } else { ("the account", TOKENS_MAX) };
    if count >= max {
        return Err(check::invalid(format!("{whose} already has {max} tokens: delete some first")));
    }
    Ok(())
}

#[derive(Clone, Copy)]
pub(crate) struct SessionStart {
    pub(super) kind: SessionKind,
    pub(super) authenticated_at: Option<Timestamp>,
}

/// Creates a token or a session, within the limits of its origin.
pub(crate) fn issue(
    draft: &mut Draft,
    new: &NewToken,
    session: Option<SessionStart>,
    origin: Option<Origin>,
) -> Result<CommandOutput, Rejection> {
    if let Some(user) = new.user {
        check::find::<User>(draft, user)?;
    }
    let mut errors = Errors::default();
    errors.text("label", &new.label, LABEL_MAX);
    errors.new_secret::<Token>(draft, &new.sha256);
    errors.unless(new.expires_at.is_none_or(|at| at > draft.now), || {
        "expires_at is in the past: choose a future time, or omit it".to_owned()
    });
    errors.into_invalid()?;
    let object = check::next_object_id(draft)?;
    draft.emit(Fact::TokenIssued(Token {
        id: TokenId::from(object),
        sha256: new.sha256.clone(),
        user: new.user,
        scope: new.scope,
        role: origin.map_or(new.role, |origin| origin.limit_role(new.role)),
        label: new.label.clone(),
        created_at: draft.now,
        expires_at: origin.map_or(new.expires_at, |origin| origin.limit_expiry(new.expires_at)),
        session: session.map(|session| session.kind),
        authenticated_at: session.and_then(|session| session.authenticated_at),
        origin: origin.filter(|_| draft.state.has_format_7()),
    }));
    Ok(CommandOutput::Object(object))
}

/// Revokes a token or session, along with the session's push subscription and any unused codes that were created
/// with it.
///
/// Sessions and tokens that were created with the revoked credential stay valid. For example, signing out of a
/// terminal must not stop pages to a phone that was signed in from that terminal.
pub(crate) fn revoke(draft: &mut Draft, id: TokenId) -> Result<CommandOutput, Rejection> {
    let token = check::find::<Token>(draft, id)?;
    if let Some(user) = token.user.filter(|_| token.session.is_some()) {
        device::remove(draft, user, id)?;
    }
    let now = draft.now;
    let is_derived =
        |owner: UserId, code: &Code| code.is_pending(now) && is_revoked_with(&token, owner, code);
    let affected = draft
        .state
        .sign_ins
        .iter()
        .filter(|(owner, sign_ins)| sign_ins.codes.iter().any(|code| is_derived(**owner, code)));
    for owner in affected.map(|(owner, _)| *owner).collect::<Vec<_>>() {
        sign_in::change(draft, owner, |sign_ins| sign_ins.codes.retain(|code| !is_derived(owner, code)));
    }
    draft.emit(Fact::TokenRevoked { id });
    Ok(CommandOutput::Changed)
}

fn is_revoked_with(token: &Token, owner: UserId, code: &Code) -> bool {
    match (code.kind, code.session_origin()) {
        // An invitation must stay valid after the admin who sent it signs out.
        (CodeKind::Invitation(_), _) if token.session.is_some() => false,
        (_, Some(origin)) => origin.token == token.id,
        // Format 6 does not record which session authorized a terminal, so revoking any of the user's sessions
        // revokes the code.
        (CodeKind::Terminal, None) => token.user == Some(owner) && token.session.is_some(),
        (_, None) => false,
    }
}
