//! Ratings: whether an incident was worth a page.

use super::check;
use crate::domain::command::{CommandOutput, Rejection};
use crate::domain::format::MOVING_IN;
use crate::domain::id::{IncidentNumber, UserId};
use crate::domain::incidents::decide::draft::Draft;
use crate::domain::incidents::fact::Fact;

pub(super) fn rate(
    draft: &mut Draft,
    user: Option<UserId>,
    number: IncidentNumber,
    worth_it: bool,
) -> Result<CommandOutput, Rejection> {
    check::format(draft, MOVING_IN)?;
    let user =
        user.ok_or_else(|| check::invalid("only a user can rate an incident: use the token of one"))?;
    if check::incident(draft, number)?.ratings().get(&user) != Some(&worth_it) {
        draft.emit(Fact::IncidentRated { number, user, worth_it, at: draft.now });
    }
    Ok(CommandOutput::Changed)
}
