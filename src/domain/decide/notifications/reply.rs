//! Commands for users' replies to messages, and for reports of undelivered messages.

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

/// Decides a reply exactly once. The reply is recorded even if it changes nothing.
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

/// Executes the operations that a reply requests. The timeline of each changed incident records which contact
/// method the user replied from.
pub(crate) fn execute_reply(
    draft: &mut Draft,
    actor: Actor,
    contact_method: ContactMethodId,
    incidents: &[IncidentNumber],
    operations: &[Operation],
) -> Result<CommandOutput, Rejection> {
    let user = actor.user.map(|user| check::find::<User>(draft, user)).transpose()?;
    let method = user.as_ref().and_then(|user| Some((user.id, user.contact_method(contact_method)?.channel)));
    // Reject replies from a contact method that has been removed, because the user may have lost that phone.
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
    // A reply proves that the message was received.
    contact_method::set_verified(draft, user, contact_method);
    shifts::record_reply(draft, user);
    Ok(CommandOutput::Changed)
}

/// Checks that a reply only performs responder actions, and only on the incidents that the original message was
/// about.
fn check_reply(incidents: &[IncidentNumber], operation: &Operation) -> Result<(), Rejection> {
    let is_in_message = |number: &IncidentNumber| incidents.contains(number);
    let is_valid = match operation {
        Operation::UpdateIncidents(changes) => changes.iter().all(|change| is_in_message(&change.number)),
        Operation::Snooze { incidents, .. } => incidents.iter().all(is_in_message),
        Operation::AddNote { incident, .. }
        | Operation::RateIncident { incident, .. }
        | Operation::UpdateStatus { incident, .. }
        | Operation::RequestResponders { incident, .. }
        | Operation::ReplyToRequest { incident, .. } => is_in_message(incident),
        Operation::Undo => true,
        _ => false,
    };
    if is_valid {
        Ok(())
    } else {
        Err(check::invalid("this reply does not apply to the incidents in the original message"))
    }
}

/// Records that a message was not delivered, in each incident whose timeline shows the message as sent. If the user
/// still needs to respond, paging continues. A test message has no incident, so its failure is recorded only on the
/// contact method.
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
            let receipt = Arc::clone(receipt);
            let contact = contact.clone();
            draft.emit(Fact::DeliveryFailed { number, user, receipt, at, contact, resend });
        }
    }
    let is_reported_message = |message: &Arc<SentMessage>| {
        message.contact_method == contact_method && message.receipt() == Some(receipt)
    };
    if draft
        .state
        .conversations
        .messages_to(user)
        .any(|message| message.is_accepted() && is_reported_message(message))
    {
        draft.emit(Fact::MessageUndelivered { user, contact_method, receipt: Arc::clone(receipt) });
    }
    if let Some(recorded) = recorded {
        record_outcome(draft, (Recipient::User(user), contact_method), &outcome, recorded);
    }
    Ok(CommandOutput::Changed)
}

/// Whether a message to this contact method has already been reported as undelivered at the current level. A page
/// is resent only once, so that two failing providers cannot prevent the incident from escalating.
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

/// Returns the channel that carried the message with this receipt, or `None` if the message has already been
/// reported as undelivered.
fn sent_by(incident: &Incident, contact_method: ContactMethodId, receipt: &Arc<str>) -> Option<Channel> {
    let outcomes = incident.timeline.iter().rev().filter_map(|entry| match &entry.what {
        LogEntryKind::Notified { channel, contact_method: method, outcome, .. }
            if *method == contact_method =>
        {
            Some((*channel, outcome))
        }
        _ => None,
    });
    for (channel, outcome) in outcomes {
        match outcome {
            NotifyOutcome::Sent { receipt: recorded } if recorded == receipt => return Some(channel),
            NotifyOutcome::Undelivered { receipt: recorded, .. } if recorded == receipt => return None,
            _ => {}
        }
    }
    None
}

/// Whether the user still needs to respond, either as an assignee or as a requested responder.
fn needs_to_respond(incident: &Incident, user: UserId) -> bool {
    let is_assigned = incident.assignments.iter().any(|assignment| assignment.user == user);
    let is_requested = incident
        .responders
        .iter()
        .any(|responder| responder.user == user && responder.reply == ResponderReply::Pending);
    (incident.status == Status::Triggered && is_assigned) || (incident.is_open() && is_requested)
}
