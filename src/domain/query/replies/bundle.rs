//! Replies by email to a notification that covers several incidents.

use crate::id::IncidentNumber;
use crate::notification::reply::parser::{Target, Words};
use crate::notification::reply::{Choice, ReplyContent, ReplyRejection};
use crate::state::State;

/// Rejects a written command that may not mean the incidents that it would change. An email gets no confirmation, so
/// the author of `Fixed, db-1 is back` or `ack, only 27` would not notice that the others had stopped paging too.
pub(super) fn check_target(
    state: &State,
    bundle: &[IncidentNumber],
    said: &ReplyContent,
    words: &Words,
) -> Result<(), ReplyRejection> {
    let is_open =
        |number: &IncidentNumber| state.incidents.get(number).is_some_and(|incident| incident.is_open());
    let open: Vec<_> = bundle.iter().copied().filter(is_open).collect();
    let ReplyContent::Text(text) = said else { return Ok(()) };
    if open.len() < 2 {
        return Ok(());
    }
    let is_bare_resolve = words.choice == Choice::Resolve && words.target == Target::Unnamed;
    let is_named =
        |number: &IncidentNumber| matches!(&words.target, Target::Incidents(named) if named.contains(number));
    let note = words.note.as_deref().unwrap_or_default();
    let note_names_another = numbers_in(note).any(|number| open.contains(&number) && !is_named(&number));
    // `snooze 12` means twelve minutes, but its author may mean incident 12.
    let is_snooze_of_number = matches!(words.choice, Choice::Snooze(_))
        && words.target == Target::Unnamed
        && numbers_in(text).any(|number| open.contains(&number));
    if is_bare_resolve || note_names_another || is_snooze_of_number {
        return Err(ReplyRejection::Ambiguous(open.into_iter().collect()));
    }
    Ok(())
}

/// Returns the numbers that stand on their own, unlike those in `db-1`, `2h` or `3:00`.
fn numbers_in(text: &str) -> impl Iterator<Item = IncidentNumber> {
    let words = text.split(|c: char| c.is_whitespace() || matches!(c, ',' | ';' | '/' | '#'));
    words
        .filter_map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()).parse().ok())
        .map(IncidentNumber::new)
}
