//! Prevents a command from removing the last administrator.

use pd_base::encoding::shell_quote;
use pd_base::time::Timestamp;

use crate::access::actor::Actor;
use crate::command::Rejection;
use crate::decide::check;
use crate::decide::draft::{Draft, Savepoint};
use crate::query::access::{ADMIN_TOKEN_LIFETIME_MIN, last_administrator};
use crate::state::State;

/// Rejects the changes since the savepoint if they remove the last administrator. Commands run on the server's own
/// machine are exempt, because an operator there can always create a new token.
pub(crate) fn check_since(draft: &Draft, before: &Savepoint, by: Actor) -> Result<(), Rejection> {
    let old = before.state();
    let new = &draft.state;
    let is_unchanged = old.users.ptr_eq(&new.users) && old.tokens.ptr_eq(&new.tokens);
    if by == Actor::SERVER || is_unchanged {
        return Ok(());
    }
    keeps_administrator(old, new, draft.now)
}

/// Checks that a change leaves an owner or admin with a valid token, if there was one before.
///
/// # Errors
/// Returns an error if the change would lock out all admins. The message names the last administrator and explains
/// what to do first.
pub fn keeps_administrator(before: &State, after: &State, now: Timestamp) -> Result<(), Rejection> {
    let Some(previous) = last_administrator(before, now) else { return Ok(()) };
    let remaining = last_administrator(after, now);
    if remaining
        .is_some_and(|remaining| remaining.until >= previous.until.min(now.plus(ADMIN_TOKEN_LIFETIME_MIN)))
    {
        return Ok(());
    }
    let name = &previous.user.name;
    Err(check::invalid(match remaining {
        None => format!(
            "`{name}` is the last owner or admin with a valid token, so this would lock out all admins: first \
             create a token for another owner or admin with `pd key create LABEL --user NAME`"
        ),
        Some(remaining) => format!(
            "the last valid owner or admin token would expire at {}, locking out all admins: first create a \
             longer-lived token with `pd key create LABEL --user {}`",
            remaining.until,
            shell_quote(name)
        ),
    }))
}
