//! Prevents a command from removing the last administrator.

use pd_base::encoding::shell_quote;
use pd_base::time::Timestamp;

use crate::access::actor::Actor;
use crate::command::Rejection;
use crate::decide::check;
use crate::decide::draft::{Draft, Savepoint};
use crate::query::access::{ADMIN_TOKEN_LIFETIME_MIN, last_administrator};
use crate::state::State;

/// Rejects changes since the savepoint that remove the last administrator, except by commands from the server's own
/// machine, where new tokens can be created.
pub(crate) fn check_since(draft: &Draft, before: &Savepoint, by: Actor) -> Result<(), Rejection> {
    let (old, new) = (before.state(), &draft.state);
    let same = old.users.ptr_eq(&new.users) && old.tokens.ptr_eq(&new.tokens);
    if by == Actor::SERVER || same {
        return Ok(());
    }
    keeps_administrator(old, new, draft.now)
}

/// Checks that a change leaves an owner or admin with a valid token, if there was one before.
///
/// # Errors
/// Names the last administrator and what to do first.
pub fn keeps_administrator(before: &State, after: &State, now: Timestamp) -> Result<(), Rejection> {
    let Some(had) = last_administrator(before, now) else { return Ok(()) };
    let left = last_administrator(after, now);
    if left.is_some_and(|left| left.until >= had.until.min(now.plus(ADMIN_TOKEN_LIFETIME_MIN))) {
        return Ok(());
    }
    let name = &had.user.name;
    Err(check::invalid(match left {
        None => format!(
            "`{name}` is the last owner or admin with a valid token, so this would lock out all admins: first \
             create a token for another owner or admin with `pd key create LABEL --user NAME`"
        ),
        Some(left) => format!(
            "the last valid owner or admin token would expire at {}, locking out all admins: first create a \
             longer-lived token with `pd key create LABEL --user {}`",
            left.until,
            shell_quote(name)
        ),
    }))
}
