//! Ratings, which record whether an incident was worth a page.

use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};

pub(crate) fn rate(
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
