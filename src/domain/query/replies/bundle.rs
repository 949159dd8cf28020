//! Replies by email to a notification that covers several incidents.

use crate::id::IncidentNumber;
use crate::notification::reply::parser::{Target, Words};
use crate::notification::reply::{Choice, ReplyContent, ReplyRejection};
use crate::state::State;

/// Rejects a written `resolve` that does not say which of the bundle's open incidents it means. An email gets no
/// confirmation, so the author of `Fixed, db-1 is back` would not notice that the others were resolved too.
pub(super) fn check_resolve(
    state: &State,
    bundle: &[IncidentNumber],
    said: &ReplyContent,
    words: &Words,
) -> Result<(), ReplyRejection> {
    let is_bare_resolve = matches!(said, ReplyContent::Text(_))
        && words.choice == Choice::Resolve
        && words.target == Target::Unnamed;
    let is_open =
        |number: &IncidentNumber| state.incidents.get(number).is_some_and(|incident| incident.is_open());
    let open: Vec<_> = bundle.iter().copied().filter(is_open).collect();
    if is_bare_resolve && open.len() > 1 {
        return Err(ReplyRejection::Ambiguous(open.into_iter().collect()));
    }
    Ok(())
}
