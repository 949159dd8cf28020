//! Commands about messages to users: their answers, and reports that they did not arrive.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use crate::access::actor::Actor;
use crate::command::{CommandOutput, Operation, Rejection};
use crate::decide::check;
use crate::decide::command::execute_for;
use crate::decide::draft::Draft;
use crate::decide::incidents::urgency;
use crate::decide::notifications::contact_health::{Recorded, record_outcome};
use crate::decide::on_call::shifts;
use crate::decide::users::contact_method;
use crate::fact::Fact;
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::responder::ResponderReply;
use crate::incident::{Incident, LogEntryKind, NotifyOutcome, Status};
use crate::notification::page::page_contact;
use crate::notification::recipient::Recipient;
use crate::notification::reply::conversation::SentMessage;
use crate::notification::reply::poll::PollChange;
use crate::notification::reply::{Effect, Reply, ReplyRejection};
use crate::query::replies::plan::{Plan, plan};
use crate::user::{Channel, User};

/// Decides an answer, once: also one that changes nothing is recorded.
pub(crate) fn receive(draft: &mut Draft, reply: &Reply) -> Result<CommandOutput, Rejection> {
    let Plan { operation, mut result, is_new } = plan(&draft.state, reply, draft.now);
    let before = draft.savepoint();
    if let Some(operation) = operation
        && let Err(rejection) = execute_for(draft, Actor { user: result.user, token: None }, &operation)
    {
        draft.roll_back(before);
        result.effect = Effect::Rejected(ReplyRejection::Rejected(rejection.to_string().into()));
    }
    if is_new {
        draft.emit(Fact::AnswerDecided(Arc::new(reply.decided(result.clone(), draft.now))));
    }
    Ok(CommandOutput::Answered(Box::new(result)))
}

pub(crate) fn change_poll(
    draft: &mut Draft,
    provider: &Arc<str>,
    change: &PollChange,
) -> Result<CommandOutput, Rejection> {
    let old = draft.state.polls.get(provider).cloned().unwrap_or_default();
    let poll = old.changed(change, draft.now);
    if poll != old {
        draft.emit(Fact::PollChanged { provider: Arc::clone(provider), poll });
    }
    Ok(CommandOutput::Changed)
}

/// Executes the operations. The timelines of the incidents that they change say by which contact method the user answered.
pub(crate) fn execute_reply(
    draft: &mut Draft,
    actor: Actor,
    contact_method: ContactMethodId,
    incidents: &[IncidentNumber],
    operations: &[Operation],
) -> Result<CommandOutput, Rejection> {
    let user = actor.user.map(|user| check::find::<User>(draft, user)).transpose()?;
    let method = user.as_ref().and_then(|user| Some((user.id, user.contact_method(contact_method)?.channel)));
    // Whoever has lost the telephone removes its contact method.
    let (user, channel) = method.ok_or_else(|| check::not_found("contact method", contact_method))?;
    operations.iter().try_for_each(|operation| check_reply(incidents, operation))?;
    let before = draft.savepoint();
    for operation in operations {
        execute_for(draft, actor, operation)?;
    }
    if incidents.is_empty() {
        contact_method::set_test_answered(draft, user, contact_method);
    }
    let mut incidents = incidents.to_vec();
    incidents.sort_unstable();
    incidents.dedup();
    incidents.retain(|number| draft.incident_changed_since(&before, *number));
    for number in incidents {
        let at = draft.now;
        draft.emit(Fact::AnswerReceived { number, user, channel, contact_method, at });
    }
    // Whoever answers has got the message.
    contact_method::set_verified(draft, user, contact_method);
    shifts::record_reply(draft, user);
    Ok(CommandOutput::Changed)
}

/// An answer can only do what responders do, with the incidents that the message was about.
fn check_reply(incidents: &[IncidentNumber], operation: &Operation) -> Result<(), Rejection> {
    let is_meant = |number: &IncidentNumber| incidents.contains(number);
    let is_valid = match operation {
        Operation::UpdateIncidents(changes) => changes.iter().all(|change| is_meant(&change.number)),
        Operation::Snooze { incidents, .. } => incidents.iter().all(is_meant),
        Operation::AddNote { incident, .. }
        | Operation::RateIncident { incident, .. }
        | Operation::UpdateStatus { incident, .. }
        | Operation::RequestResponders { incident, .. }
        | Operation::ReplyToRequest { incident, .. } => is_meant(incident),
        Operation::Undo => true,
        _ => false,
    };
    if is_valid {
        Ok(())
    } else {
        Err(check::invalid("this reply does not apply to the incidents in the original message"))
    }
}

/// Records the report for each incident whose timeline shows the message as sent, and for tests, which have no timeline. If
/// the user is still to respond, the page continues.
pub(crate) fn report_undelivered(
    draft: &mut Draft,
    incidents: &[IncidentNumber],
    (user, contact_method): (UserId, ContactMethodId),
    receipt: &Arc<str>,
    reason: &Arc<str>,
    resend: bool,
) -> Result<CommandOutput, Rejection> {
    let outcome = NotifyOutcome::Undelivered { receipt: Arc::clone(receipt), reason: Arc::clone(reason) };
    let at = draft.now;
    let method = draft.state.users.get(&user).and_then(|user| user.contact_method(contact_method));
    let contact = method.filter(|_| draft.state.has_format_8()).map(|method| Box::new(page_contact(method)));
    let mut recorded = incidents.is_empty().then_some(Recorded::Always);
    for number in incidents.iter().copied() {
        let Some(incident) = draft.incident(number) else { continue };
        let Some(channel) = sent_by(incident, contact_method, receipt) else { continue };
        let is_needed =
            needs_to_respond(incident, user) || urgency::was_raised_since_acknowledgment(incident);
        let resend = resend && contact.is_some() && !has_failed_at_this_level(incident, contact_method);
        recorded = Some(Recorded::IfChanged);
        let outcome = outcome.clone();
        draft.emit(Fact::NotificationNoted { number, user, channel, contact_method, outcome, at });
        if is_needed && !mutants::is(Mutant::FailedDeliveryNotFollowedUp) {
            let (receipt, contact) = (Arc::clone(receipt), contact.clone());
            draft.emit(Fact::DeliveryFailed { number, user, receipt, at, contact, resend });
        }
    }
    let is_it = |it: &Arc<SentMessage>| it.contact_method == contact_method && it.receipt() == Some(receipt);
    if draft.state.conversations.messages_to(user).any(|it| it.is_accepted() && is_it(it)) {
        draft.emit(Fact::MessageUndelivered { user, contact_method, receipt: Arc::clone(receipt) });
    }
    if let Some(recorded) = recorded {
        record_outcome(draft, (Recipient::User(user), contact_method), &outcome, recorded);
    }
    Ok(CommandOutput::Changed)
}

/// A page is resent only once, so that two failing providers cannot keep it from escalating.
fn has_failed_at_this_level(incident: &Incident, method: ContactMethodId) -> bool {
    let latest_first = incident.timeline.iter().rev().map(|entry| &entry.what);
    latest_first.take_while(|what| !matches!(what, LogEntryKind::Escalated { .. })).any(|what| {
        matches!(
            what,
            LogEntryKind::Notified { contact_method, outcome: NotifyOutcome::Undelivered { .. }, .. }
                if *contact_method == method
        )
    })
}

/// The channel by which this message was sent about the incident, unless it was reported as undelivered already.
fn sent_by(incident: &Incident, contact_method: ContactMethodId, receipt: &Arc<str>) -> Option<Channel> {
    let outcomes = incident.timeline.iter().rev().filter_map(|entry| match &entry.what {
        LogEntryKind::Notified { channel, contact_method: by, outcome, .. } if *by == contact_method => {
            Some((*channel, outcome))
        }
        _ => None,
    });
    for (channel, outcome) in outcomes {
        match outcome {
            NotifyOutcome::Sent { receipt: known } if known == receipt => return Some(channel),
            NotifyOutcome::Undelivered { receipt: known, .. } if known == receipt => return None,
            _ => {}
        }
    }
    None
}

/// Whether the user has not responded yet and still should: as an assignee, or because somebody asked for help.
fn needs_to_respond(incident: &Incident, user: UserId) -> bool {
    let is_assigned = incident.assignments.iter().any(|assignment| assignment.user == user);
    let is_asked =
        incident.responders.iter().any(|known| known.user == user && known.reply == ResponderReply::Pending);
    (incident.status == Status::Triggered && is_assigned) || (incident.is_open() && is_asked)
}
