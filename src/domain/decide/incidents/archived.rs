//! Notes, links, ratings and status updates for archived incidents, which are no longer in the state.
//!
//! The incident is reinserted into a copy of the state, and the usual rules run on that copy. The caller stores the
//! result in the archive.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::status_update;
use crate::access::actor::{Actor, Agent};
use crate::command::{CommandOutput, Operation, Rejection};
use crate::decide::check;
use crate::decide::command::execute_for;
use crate::decide::draft::Draft;
use crate::decide::notifications::publish;
use crate::decide::paging::page;
use crate::incident::event_type::ScopedEvent;
use crate::incident::status_update::{LateUpdate, UpdateRecipients};
use crate::incident::{Incident, LogEntryKind};
use crate::state::State;

#[derive(Clone, PartialEq, Debug)]
pub struct AmendedIncident {
    /// The amended incident. Its revision is incremented by one if anything changed.
    pub incident: Incident,
    pub output: CommandOutput,
    /// The operation that sends the resulting messages. Submit it once the incident is stored in the archive.
    pub follow_up: Option<Operation>,
    /// The event to publish once the incident is stored in the archive, if any subscription wants it.
    pub event: Option<ScopedEvent>,
}

/// Applies an operation to an archived incident. A note or update that the actor has already added at or after
/// `retry_since` is not added again.
///
/// # Errors
/// Returns the same rejection that the operation would get if the incident were still in the state.
pub fn amend_archived(
    state: &State,
    incident: &Incident,
    (actor, operation): (Actor, &Operation),
    retry_since: Timestamp,
    now: Timestamp,
) -> Result<AmendedIncident, Rejection> {
    let number = incident.number;
    let mut draft = Draft::new(state, now);
    draft.state.incidents.insert(number, Arc::new(incident.clone()));
    let earlier = incident.log_entries().rfind(|(_, entry)| {
        entry.agent == actor.agent() && entry.at >= retry_since && is_result_of(&entry.what, operation)
    });
    let output = match (operation, earlier) {
        (Operation::AddNote { .. }, Some((index, _))) => CommandOutput::Note(number, index),
        (Operation::UpdateStatus { .. }, Some((index, _))) => CommandOutput::Entry(number, index),
        (Operation::UpdateStatus { subject, message, .. }, None) => {
            let text = (subject, message);
            let recipients = status_update::record(
                &mut draft,
                actor.agent(),
                incident,
                text,
                page::first_written_methods,
            )?;
            // An update that cannot be sent, for example during a rolling upgrade, must not be stored either.
            let sending = late_update(incident, actor.agent(), text, recipients);
            execute_for(&mut draft, actor, &sending)?;
            CommandOutput::Entry(number, incident.log_entries_total())
        }
        (
            Operation::AddNote { .. }
            | Operation::EditNote { .. }
            | Operation::DeleteNote { .. }
            | Operation::AddLink { .. }
            | Operation::RemoveLink { .. }
            | Operation::RateIncident { .. }
            | Operation::ChangeSubscribers { .. },
            _,
        ) => execute_for(&mut draft, actor, operation)?,
        _ => return Err(Rejection::AlreadyResolved { number }),
    };
    let mut amended = Incident::clone(&*check::incident(&draft, number)?);
    // Advance the revision by at most one, so that concurrent changes get the same revision. The archive accepts
    // only the first of them, which prevents one change from overwriting another.
    amended.revision = amended.revision.min(incident.revision.saturating_add(1));
    // During a rolling upgrade, the change is accepted without an event, as it is by the previous release.
    let event = event(&amended, operation, &output)
        .filter(|event| state.has_format_8() && !publish::subscribers_to(state, event, now).is_empty());
    Ok(AmendedIncident { follow_up: follow_up(&amended, &output), event, incident: amended, output })
}

/// Returns the event for a new note or status update. The other changes have no events, even on a live incident.
fn event(incident: &Incident, operation: &Operation, output: &CommandOutput) -> Option<ScopedEvent> {
    match (operation, output) {
        (Operation::AddNote { .. }, CommandOutput::Note(_, index))
        | (Operation::UpdateStatus { .. }, CommandOutput::Entry(_, index)) => {
            ScopedEvent::of(incident, *index)
        }
        _ => None,
    }
}

fn is_result_of(entry: &LogEntryKind, operation: &Operation) -> bool {
    match (entry, operation) {
        (LogEntryKind::Annotated { content: stored, .. }, Operation::AddNote { content, .. }) => {
            stored == content
        }
        (LogEntryKind::StatusUpdated { message: stored, .. }, Operation::UpdateStatus { message, .. }) => {
            stored == message
        }
        _ => false,
    }
}

fn follow_up(incident: &Incident, output: &CommandOutput) -> Option<Operation> {
    let CommandOutput::Entry(_, index) = *output else { return None };
    let entry = incident.log_entry(index)?;
    let LogEntryKind::StatusUpdated { subject, message, recipients, .. } = &entry.what else { return None };
    Some(late_update(incident, entry.agent, (subject, message), recipients.clone()?))
}

fn late_update(
    incident: &Incident,
    by: Agent,
    (subject, message): (&Arc<str>, &Arc<str>),
    recipients: Arc<UpdateRecipients>,
) -> Operation {
    let update = LateUpdate {
        number: incident.number,
        title: incident.title.clone(),
        by,
        subject: subject.clone(),
        message: message.clone(),
    };
    Operation::SendLateUpdate { update: Arc::new(update), recipients }
}
