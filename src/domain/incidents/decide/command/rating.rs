//! Ratings: whether an incident was worth a page.

use super::check;
use crate::command::{CommandOutput, Rejection};
use crate::id::{IncidentNumber, UserId};
use crate::incidents::decide::draft::Draft;
use crate::incidents::fact::Fact;

pub(super) fn rate(
    draft: &mut Draft,
    user: Option<UserId>,
    number: IncidentNumber,
    worth_it: bool,
) -> Result<CommandOutput, Rejection> {
    let user = user.ok_or_else(|| check::invalid("only a user can rate an incident: use a user token"))?;
    if check::incident(draft, number)?.ratings().get(&user) != Some(&worth_it) {
        draft.emit(Fact::IncidentRated { number, user, worth_it, at: draft.now });
    }
    Ok(CommandOutput::Changed)
}
