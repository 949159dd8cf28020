//! How an answer to a message becomes a command of its user: for all its incidents, or for none.
//!
//! An answer may be late or repeated. So it does not touch what is resolved, and takes nothing away from others who have
//! acknowledged meanwhile.

use std::sync::Arc;

use pd_domain::answer::{ANSWERS_FORMAT, Choice};
use pd_domain::command::{Actor, CommandResult, IncidentChange, Operation, StatusChange};
use pd_domain::format::MOVING_IN;
use pd_domain::incident::{Incident, Status};
use pd_domain::incidents::state::State;

use super::answerer::Answerer;
use crate::deps::{Deps, SubmitError};
use crate::sha256_hex;

/// Why an answer had no effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum ChoiceError {
    /// The rules do not allow it; a sentence for whoever answered.
    Rejected(String),
    /// It was not processed, and can be sent again.
    NotProcessed(SubmitError),
}

impl Answerer {
    /// Returns once the answer is durable and has had its effect. A repetition with the same `id` does nothing.
    pub(super) async fn choose(
        &self,
        deps: &Deps,
        choice: &Choice,
        id: Option<&str>,
    ) -> Result<(), ChoiceError> {
        let state = Arc::clone(&deps.incidents.borrow());
        let mut operations = self.operations(&state, choice);
        // The answer to a test changes no incident, but proves that it arrived.
        let is_test = self.incidents.is_empty() || state.unanswered_test(self.user.id).is_some();
        if operations.is_empty() && !is_test {
            return Ok(());
        }
        if state.format >= ANSWERS_FORMAT {
            let (contact_method, incidents) = (self.contact_method, self.incidents.clone());
            operations = vec![Operation::Answer { contact_method, incidents, operations }];
        }
        for (n, operation) in operations.into_iter().enumerate() {
            let actor = Actor { user: Some(self.user.id), token: None };
            let key = id.map(|id| Arc::from(sha256_hex(&format!("answer:{n}:{id}"))));
            match deps.commands.submit(actor, key, operation).await {
                Ok(CommandResult::Done(_)) => {}
                Ok(CommandResult::Rejected(rejection)) => {
                    return Err(ChoiceError::Rejected(rejection.to_string()));
                }
                Err(error) => return Err(ChoiceError::NotProcessed(error)),
            }
        }
        Ok(())
    }

    /// Empty: there is nothing to change.
    fn operations(&self, state: &State, choice: &Choice) -> Vec<Operation> {
        let (mut operations, mut changes, mut snoozed) = (Vec::new(), Vec::new(), Vec::new());
        for incident in self.incidents.iter().filter_map(|number| state.incidents.get(number)) {
            let number = incident.number;
            let change = IncidentChange { if_open: true, ..IncidentChange::of(number) };
            let status = |status| IncidentChange { status: Some(status), ..change.clone() };
            let is_asked = incident.responders.iter().any(|responder| responder.user == self.user.id);
            match choice {
                // Notes are also written about what is over.
                Choice::Note(text) => {
                    operations.push(Operation::AddNote { incident: number, content: text.as_str().into() });
                }
                Choice::Rate(_) if state.format < MOVING_IN => {}
                Choice::Rate(worth_it) => {
                    operations.push(Operation::RateIncident { incident: number, worth_it: *worth_it })
                }
                _ if !incident.is_open() => {}
                Choice::Join | Choice::Decline if is_asked => {
                    let joined = *choice == Choice::Join;
                    operations.push(Operation::ReplyToRequest { incident: number, joined });
                }
                Choice::Acknowledge | Choice::Join => changes.push(status(StatusChange::Acknowledged)),
                Choice::Resolve => changes.push(status(StatusChange::Resolved)),
                Choice::Escalate | Choice::Decline => {
                    let level = self.next_level(state, incident);
                    changes.extend(
                        level.map(|level| IncidentChange { escalation_level: Some(level), ..change }),
                    );
                }
                Choice::Snooze(_) if self.may_defer(incident) => snoozed.push(number),
                Choice::Snooze(_) => {}
            }
        }
        if !changes.is_empty() {
            operations.push(Operation::UpdateIncidents(changes));
        }
        if let (Choice::Snooze(duration), false) = (choice, snoozed.is_empty()) {
            operations.push(Operation::Snooze { incidents: snoozed, duration: *duration, if_open: true });
        }
        operations
    }

    /// Whether nobody else has acknowledged an open incident. To snooze or escalate it would end their acknowledgement.
    pub(super) fn may_defer(&self, incident: &Incident) -> bool {
        let own = || incident.acknowledgements.iter().any(|it| it.by.user() == Some(self.user.id));
        incident.status == Status::Triggered || (incident.status == Status::Acknowledged && own())
    }

    /// The level that an escalation by this user pages. `None`: the user is not responsible any more, such as after a first
    /// escalation, or there is no other level.
    pub(super) fn next_level(&self, state: &State, incident: &Incident) -> Option<u8> {
        let levels = state.policies.get(&incident.policy)?.rules.len();
        let is_responsible = incident.assignments.iter().any(|it| it.user == self.user.id);
        let level = incident.escalation.level;
        let next = if usize::from(level) < levels { level + 1 } else { 1 };
        (is_responsible && levels > 1 && self.may_defer(incident)).then_some(next)
    }
}
