//! Commands about API tokens.

use super::check::{self, Errors, LABEL_MAX};
use crate::command::{CommandOutput, NewToken, Rejection};
use crate::id::TokenId;
use crate::incidents::decide::draft::Draft;
use crate::incidents::fact::Fact;
use crate::token::{SessionKind, Token};
use crate::user::User;

const TOKENS_MAX: usize = 10_000;

pub(super) fn issue(
    draft: &mut Draft,
    new: &NewToken,
    session: Option<SessionKind>,
) -> Result<CommandOutput, Rejection> {
    if let Some(user) = new.user {
        check::find::<User>(draft, user)?;
    }
    let mut errors = Errors::default();
    errors.text("label", &new.label, LABEL_MAX);
    errors.new_secret::<Token>(draft, &new.sha256);
    errors.unless(new.expires_at.is_none_or(|at| at > draft.now), || {
        "expires_at is in the past: give a later time, or none".to_owned()
    });
    errors.room::<Token>(draft, TOKENS_MAX);
    errors.into_invalid()?;
    let object = check::next_object_id(draft)?;
    draft.emit(Fact::TokenIssued(Token {
        id: TokenId::from(object),
        sha256: new.sha256.clone(),
        user: new.user,
        scope: new.scope,
        role: new.role,
        label: new.label.clone(),
        created_at: draft.now,
        expires_at: new.expires_at,
        session,
    }));
    Ok(CommandOutput::Object(object))
}

pub(super) fn revoke(draft: &mut Draft, id: TokenId) -> Result<CommandOutput, Rejection> {
    let token = check::find::<Token>(draft, id)?;
    if let Some(user) = token.user.filter(|_| token.session.is_some()) {
        super::device::remove(draft, user, id)?;
    }
    draft.emit(Fact::TokenRevoked { id });
    Ok(CommandOutput::Changed)
}
