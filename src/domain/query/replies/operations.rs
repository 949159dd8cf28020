//! Translates the choice in a reply into operations on its incidents.
//!
//! A reply may arrive late, so it never changes the status of a resolved incident and never undoes acknowledgments
//! that other users have made in the meantime.

use std::collections::BTreeSet;

use pd_base::mutants::{self, Mutant};

use crate::command::{IncidentChange, Operation, StatusChange};
use crate::id::UserId;
use crate::incident::responder::ResponderReply;
use crate::incident::{Incident, Status};
use crate::notification::reply::{Choice, Done};
use crate::query::access::authorization::{Denial, Principal, authorize_incident, is_involved};
use crate::state::State;
use crate::user::User;

/// Checks that a user may respond to an incident, either because of their role or because they are involved in it.
///
/// # Errors
/// Returns the denial of their role.
pub fn authorize_reply(state: &State, user: &User, incident: &Incident) -> Result<(), Denial> {
    if is_involved(state, user.id, incident) || mutants::is(Mutant::PermissionNotChecked) {
        return Ok(());
    }
    authorize_incident(state, Principal::of_user(user), incident)
}

/// Whether the user may snooze or escalate an open incident. Either action would cancel existing acknowledgments,
/// so a user may not take it if only other users have acknowledged.
pub fn may_defer(user: UserId, incident: &Incident) -> bool {
    incident.status == Status::Triggered || has_acknowledged(user, incident)
}

/// Returns the level that is paged if this user escalates. Returns `None` if there is no other level, or if the
/// user is no longer responsible, for example because they already escalated.
pub fn next_level(state: &State, user: UserId, incident: &Incident) -> Option<u8> {
    let levels = state.policies.get(&incident.policy)?.rules.len();
    let level = state.escalation_level(incident);
    let next = if usize::from(level) < levels { level + 1 } else { 1 };
    (is_assigned(user, incident) && levels > 1 && may_defer(user, incident)).then_some(next)
}

fn is_assigned(user: UserId, incident: &Incident) -> bool {
    incident.assignments.iter().any(|assignment| assignment.user == user)
}

fn has_acknowledged(user: UserId, incident: &Incident) -> bool {
    incident.status == Status::Acknowledged
        && incident.acknowledgements.iter().any(|acknowledgement| acknowledgement.by.user() == Some(user))
}

/// Returns the effect of this user's choice on the incident, or `None` if it changes nothing.
pub(super) fn effect(state: &State, user: UserId, choice: &Choice, incident: &Incident) -> Option<Done> {
    let request_reply = incident.reply_of(user);
    match (choice, request_reply) {
        // Notes can also be added to resolved incidents.
        (Choice::Note(_), _) => incident.accepts_notes().then_some(Done::Noted),
        (Choice::Rate(_), _) => Some(Done::Rated),
        _ if !incident.is_open() => None,
        (Choice::Join, Some(reply)) => (reply != ResponderReply::Joined).then_some(Done::Joined),
        (Choice::Decline, Some(reply)) => (reply != ResponderReply::Declined).then_some(Done::Declined),
        (Choice::Acknowledge | Choice::Join, _) => {
            (!has_acknowledged(user, incident)).then_some(Done::Acknowledged)
        }
        (Choice::Resolve, _) => Some(Done::Resolved),
        (Choice::Escalate | Choice::Decline, _) => next_level(state, user, incident).map(|_| Done::Escalated),
        (Choice::Snooze(_), _) => may_defer(user, incident).then_some(Done::Snoozed),
    }
}

/// The operations that a reply results in. None of them is a no-op.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Changes {
    pub(super) operations: Vec<Operation>,
    pub(super) done: BTreeSet<Done>,
}

impl Changes {
    pub(super) fn add(&mut self, state: &State, user: UserId, choice: &Choice, incidents: &[&Incident]) {
        let mut changes = Vec::new();
        let mut snoozed = Vec::new();
        for target in incidents {
            let Some(done) = effect(state, user, choice, target) else { continue };
            self.done.insert(done);
            let incident = target.number;
            let change = IncidentChange { if_open: true, ..IncidentChange::of(incident) };
            let status = |status| IncidentChange { status: Some(status), ..change.clone() };
            match (choice, done) {
                (Choice::Note(text), _) => {
                    self.operations.push(Operation::AddNote { incident, content: text.clone() });
                }
                (Choice::Rate(worth_it), _) => {
                    self.operations.push(Operation::RateIncident { incident, worth_it: *worth_it });
                }
                (Choice::Snooze(_), _) => snoozed.push(incident),
                (Choice::Resolve, _) => changes.push(status(StatusChange::Resolved)),
                (Choice::Join | Choice::Decline, Done::Joined | Done::Declined) => {
                    self.operations
                        .push(Operation::ReplyToRequest { incident, joined: done == Done::Joined });
                }
                (Choice::Acknowledge | Choice::Join, _) => changes.push(status(StatusChange::Acknowledged)),
                (Choice::Escalate | Choice::Decline, _) => {
                    changes
                        .push(IncidentChange { escalation_level: next_level(state, user, target), ..change });
                }
            }
        }
        if !changes.is_empty() {
            self.operations.push(Operation::UpdateIncidents(changes));
        }
        if let (Choice::Snooze(duration), false) = (choice, snoozed.is_empty()) {
            self.operations.push(Operation::Snooze {
                incidents: snoozed,
                duration: *duration,
                if_open: true,
            });
        }
    }
}
