//! Sends queued actions to the server and converts the responses to receipts.

use std::time::Duration;

use pd_base::ids::SharedIds;
use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::{Client, Error, Request};
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::incident::{
    self as wire, BulkSnooze, IncidentStatus, IncidentUpdate, Merge, NewAssignment,
};
use pd_wire::rest::note::NoteCreate;
use pd_wire::rest::page::PageCreate;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::responder::{NewTarget, RequestCreate, RequestReply};
use pd_wire::rest::schedule::{Override, OverrideCreate, OverridesCreate};
use pd_wire::rest::shifts::{CoverCreate, HandoffNoteUpdate};
use pd_wire::rest::status_update::StatusUpdateCreate;
use pd_wire::rest::undo::Undo;

use super::{BACKOFF, error_text};
use crate::message::{Message, Outcome, Receipt};
use crate::model::Incident;
use crate::model::action_queue::{Denial, Operation, QueuedAction, Target};
use crate::model::form::{Choice, ChoiceKind};
use crate::model::incident::Responder;
use crate::model::oncall_data::Shift;
use crate::model::overview::CoverRequest;
use crate::model::read::Reference;
use crate::text::clean;

pub(crate) async fn send_action(client: Client, ids: SharedIds, queued: QueuedAction) -> Message {
    let outcome = match perform_permitted(&client, &queued).await {
        Ok(outcome) => outcome,
        Err(error) if error.is_unavailable() => {
            let retry_in = BACKOFF.after(queued.tries).next_pause(&*ids);
            Outcome::Unreachable { reason: error.to_string(), retry_in }
        }
        Err(error) => Outcome::Failed(error_text(&error)),
    };
    Message::ActionResult { ticket: queued.ticket, outcome }
}

/// The server denies a whole request because of a single incident. In that case, this finds the permitted incidents
/// with dry runs and changes them in one request, so that an undo reverts all of them.
async fn perform_permitted(client: &Client, queued: &QueuedAction) -> Result<Outcome, Error> {
    // A merge is one change to the incident that is kept, so it is never applied in part.
    let is_bulk = queued.targets.len() > 1 || queued.batch != queued.ticket;
    let can_split = is_bulk && !matches!(queued.action, Operation::Merge(_));
    match perform(client, queued).await {
        Err(error) if error.is_denied() && can_split => {}
        result => return result.map(Outcome::Done),
    }
    let mut permitted = QueuedAction { targets: Vec::new(), ..queued.clone() };
    // A different request needs a different key. Notes are sent one by one, and some may have been added already.
    if !matches!(queued.action, Operation::Note(_)) {
        permitted.key += "-permitted";
    }
    let mut denials = Vec::new();
    for target in &queued.targets {
        match client.dry_run(single_request(&queued.action, target)).await {
            Err(error) if error.is_denied() => {
                denials.push(Denial { number: target.number, reason: error_text(&error) })
            }
            Err(error) if error.is_unavailable() => return Err(error),
            _ => permitted.targets.push(target.clone()),
        }
    }
    let receipt = if permitted.targets.is_empty() {
        Receipt::Incidents(Vec::new())
    } else {
        perform(client, &permitted).await?
    };
    Ok(Outcome::PartlyDenied(Box::new(receipt), denials))
}

/// Builds the request that applies a bulk operation to one of its incidents.
fn single_request(operation: &Operation, target: &Target) -> Request {
    match operation {
        Operation::Snooze(seconds) => Request::from(
            &endpoints::SNOOZE_INCIDENT.send_to(&target.id, wire::Snooze { duration: *seconds }),
        ),
        Operation::Note(content) => Request::from(
            &endpoints::CREATE_NOTE.send_to(&target.id, One(NoteCreate { content: content.clone() })),
        ),
        _ => Request::from(&endpoints::UPDATE_INCIDENTS.send(Many(vec![incident_update(operation, target)]))),
    }
}

/// Sends a queued action to the server. Every request carries the action's idempotency key, so retries are safe.
async fn perform(client: &Client, queued: &QueuedAction) -> Result<Receipt, Error> {
    let key = queued.key.clone();
    let incident_id = queued.targets.first().map_or("", |target| target.id.as_str());
    let references = || queued.targets.iter().map(|target| ReferenceInput::incident(&target.id)).collect();
    match &queued.action {
        Operation::Acknowledge
        | Operation::Resolve
        | Operation::Escalate
        | Operation::AssignUsers(_)
        | Operation::AssignPolicy(_)
        | Operation::SetPriority(_)
        | Operation::SetLead(_)
        | Operation::SetBridge(_)
        | Operation::Rename(_) => {
            let updates =
                queued.targets.iter().map(|target| incident_update(&queued.action, target)).collect();
            let changed = client.page(&endpoints::UPDATE_INCIDENTS.send(Many(updates)).with_key(key)).await?;
            Ok(incidents(changed.iter().map(|incident| &**incident)))
        }
        Operation::Snooze(seconds) => {
            let snooze =
                BulkSnooze { duration: *seconds, until: None, incidents: references(), if_open: true };
            let changed = client.page(&endpoints::SNOOZE_INCIDENTS.send(snooze).with_key(key)).await?;
            Ok(incidents(changed.iter().map(|incident| &**incident)))
        }
        Operation::Merge(into) => {
            let call = endpoints::MERGE_INCIDENTS.send_to(&into.id, Merge { source_incidents: references() });
            Ok(incidents([&*client.one(&call.with_key(key)).await?]))
        }
        Operation::Note(content) => note(client, queued, content).await.map(|()| Receipt::Notes),
        Operation::Undo => undo(client, queued).await.map(Receipt::Undone),
        Operation::StatusUpdate(message) => {
            let update = StatusUpdateCreate { message: message.clone(), subject: None };
            let call = endpoints::CREATE_STATUS_UPDATE.send_to(incident_id, update);
            Ok(Receipt::StatusUpdate(client.one(&call.with_key(key)).await?.into_inner().recipients))
        }
        Operation::RequestResponders { responders, message, .. } => {
            request_responders(client, key, incident_id, responders, message).await
        }
        Operation::Reply { joins } => {
            let reply = RequestReply { state: if *joins { "joined" } else { "declined" }.to_owned() };
            // Ignore the response. It contains the incident's latest responder request, which is not necessarily
            // the request that the user replied to.
            client
                .call(&endpoints::REPLY_TO_RESPONDER_REQUEST.send_to(incident_id, reply).with_key(key))
                .await?;
            Ok(Receipt::Replied { joins: *joins })
        }
        Operation::Page { target, message } => page(client, key, target, message).await,
        Operation::Override { schedule, user_id, seconds } => {
            create_override(client, queued, schedule, user_id, Duration::from_secs(*seconds)).await
        }
        Operation::RequestCover { schedule, note } => {
            let schedule = ReferenceInput::new(Kind::Schedule, &schedule.id);
            let request =
                CoverCreate { schedule, user: None, within: None, ask: Vec::new(), note: note.clone() };
            let cover = client.one(&endpoints::REQUEST_COVER.send(One(request)).with_key(key)).await?;
            Ok(Receipt::CoverRequested(CoverRequest::read(&cover)))
        }
        Operation::AcceptCover(request) => {
            let effect = client.one(&endpoints::ACCEPT_COVER.call_at(&request.id).with_key(key)).await?;
            Ok(Receipt::CoverAccepted(effect.into_inner()))
        }
        Operation::SetHandoffNote { schedule, text } => {
            let note = One(HandoffNoteUpdate { text: text.clone() });
            let handoff =
                client.one(&endpoints::SET_HANDOFF_NOTE.send_to(&schedule.id, note).with_key(key)).await?;
            Ok(Receipt::HandoffNote {
                schedule: clean(handoff.schedule.name()),
                is_set: handoff.note.is_some(),
            })
        }
    }
}

fn incidents<'a>(changed: impl IntoIterator<Item = &'a wire::Incident>) -> Receipt {
    Receipt::Incidents(changed.into_iter().filter_map(|incident| Incident::read(incident, None)).collect())
}

fn incident_update(operation: &Operation, target: &Target) -> IncidentUpdate {
    let mut update = IncidentUpdate {
        id: Some(target.id.clone()),
        kind: Some("incident_reference".to_owned()),
        // Make the server skip incidents that were resolved in the meantime, rather than reject the whole request.
        if_open: matches!(operation, Operation::Acknowledge | Operation::Resolve),
        ..IncidentUpdate::default()
    };
    let user = |user: &Reference| ReferenceInput::new(Kind::User, &user.id);
    match operation {
        Operation::Acknowledge => update.status = Some(IncidentStatus::Acknowledged),
        Operation::Resolve => update.status = Some(IncidentStatus::Resolved),
        Operation::Escalate => update.escalation_level = Some(target.level.saturating_add(1)),
        Operation::AssignUsers(users) => {
            update.assignments =
                Some(users.iter().map(|assignee| NewAssignment { assignee: user(assignee) }).collect());
        }
        Operation::AssignPolicy(policy) => {
            update.escalation_policy = Some(ReferenceInput::new(Kind::Policy, &policy.id))
        }
        Operation::SetPriority(priority) => {
            update.priority =
                Some(priority.as_ref().map(|priority| ReferenceInput::new(Kind::Priority, &priority.id)));
        }
        Operation::SetLead(lead) => update.lead = Some(lead.as_ref().map(user)),
        Operation::SetBridge(bridge) => update.conference_bridge = Some(bridge.clone()),
        Operation::Rename(title) => update.title = Some(title.clone()),
        _ => {}
    }
    update
}

/// Converts the chosen user, team, service or policy to an API reference, for use as a paging target.
fn target_reference(choice: &Choice) -> ReferenceInput {
    let kind = match choice.kind {
        ChoiceKind::Team => Kind::Team,
        ChoiceKind::Service => Kind::Service,
        ChoiceKind::Policy => Kind::Policy,
        _ => Kind::User,
    };
    ReferenceInput::new(kind, &choice.reference.id)
}

async fn request_responders(
    client: &Client,
    key: String,
    incident_id: &str,
    responders: &[Choice],
    message: &str,
) -> Result<Receipt, Error> {
    let targets =
        responders.iter().map(|choice| NewTarget { responder_request_target: target_reference(choice) });
    let request = RequestCreate {
        requester_id: None,
        message: Some(message.to_owned()),
        responder_request_targets: targets.collect(),
    };
    let response =
        client.one(&endpoints::REQUEST_RESPONDERS.send_to(incident_id, request).with_key(key)).await?;
    let targets = response.responder_request_targets.iter().map(|target| &target.responder_request_target);
    let responders = targets.flat_map(|target| &target.incidents_responders).map(Responder::read).collect();
    // The responder request has already succeeded, so a failed lookup is not an error. The message shown to the
    // user just omits the recipients.
    let summary = client.one(&endpoints::GET_INCIDENT_SUMMARY.call_at(incident_id)).await.ok();
    Ok(Receipt::Responders {
        responders,
        recipients: summary.map(|summary| summary.into_inner().page_recipients),
    })
}

async fn page(client: &Client, key: String, target: &Choice, message: &str) -> Result<Receipt, Error> {
    let page = PageCreate {
        target: target_reference(target),
        message: message.to_owned(),
        details: None,
        urgency: None,
        priority: None,
        service: None,
    };
    let response = client.one(&endpoints::SEND_PAGE.send(One(page)).with_key(key)).await?.into_inner();
    let incident = Incident::read(&response.incident, None).ok_or_else(|| Error::InvalidResponse {
        url: "/pages".to_owned(),
        reason: "it names no incident".to_owned(),
    })?;
    Ok(Receipt::Page { incident: Box::new(incident), recipients: response.recipients })
}

async fn create_override(
    client: &Client,
    queued: &QueuedAction,
    schedule: &Reference,
    user_id: &str,
    length: Duration,
) -> Result<Receipt, Error> {
    // Start the override at the time of the key press, so that every retry sends the same body.
    let start = queued.requested_at;
    let end = start.plus(length);
    let user = ReferenceInput::new(Kind::User, user_id);
    let new = OverridesCreate {
        one: Some(OverrideCreate { start: start.to_iso(), end: end.to_iso(), user }),
        many: None,
    };
    // PagerDuty and older servers do not support previews, so ignore preview errors. If the override is invalid,
    // the create request below reports the error.
    let preview = client.one(&endpoints::PREVIEW_OVERRIDES.send_to(&schedule.id, new.clone())).await;
    let warnings = preview.iter().flat_map(|effect| &effect.warnings).map(|warning| clean(warning)).collect();
    let request =
        Request::from(&endpoints::CREATE_OVERRIDES.send_to(&schedule.id, new).with_key(queued.key.clone()));
    let created = client.one_at::<Override>(&request, "override").await?;
    let shift = Shift {
        start: Timestamp::parse(&created.start).unwrap_or(start),
        end: Timestamp::parse(&created.end).unwrap_or(end),
        user: Reference::of(&created.user),
    };
    Ok(Receipt::Override { schedule: schedule.name.clone(), shift, warnings })
}

/// Adds the same note to each incident.
async fn note(client: &Client, queued: &QueuedAction, content: &str) -> Result<(), Error> {
    let body = One(NoteCreate { content: content.to_owned() });
    for target in &queued.targets {
        let request = endpoints::CREATE_NOTE.send_to(&target.id, body.clone());
        client.call(&request.with_key(format!("{}-{}", queued.key, target.number))).await?;
    }
    Ok(())
}

/// Undoes the last action and returns a description of the result.
async fn undo(client: &Client, queued: &QueuedAction) -> Result<String, Error> {
    let request = endpoints::UNDO.call().with_key(queued.key.clone());
    let undo = client.one::<Undo>(&request).await?;
    Ok(describe_undo(&undo))
}

/// Describes an undo, as in `undid the acknowledgment of #12, #13`. Also reports any incidents that were left
/// unchanged, and why.
fn describe_undo(undo: &Undo) -> String {
    let action = clean(&pd_wire::rest::undo::action_noun(&undo.action));
    let restored: Vec<_> = undo.incidents.iter().map(|incident| incident_label(incident.name())).collect();
    let subject = match restored.len() {
        0 => String::new(),
        1..=3 => format!(" of {}", restored.join(", ")),
        many => format!(" of {}", count_of(many, "incident")),
    };
    let left: Vec<_> = undo
        .left
        .iter()
        .map(|left| format!("{} unchanged: {}", incident_label(left.incident.name()), clean(&left.reason)))
        .collect();
    let left = match left.as_slice() {
        [] => String::new(),
        [one] => format!("; left {one}"),
        [one, rest @ ..] => format!("; left {one}; and {} more", rest.len()),
    };
    if restored.is_empty() && !left.is_empty() {
        return format!("nothing undone{left}");
    }
    format!("undid the {action}{subject}{left}")
}

/// Extracts `#12` from `[#12] disk full`.
fn incident_label(summary: &str) -> String {
    clean(summary.strip_prefix('[').and_then(|rest| rest.split(']').next()).unwrap_or(summary))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn undo_message_mentions_restored_and_unchanged_incidents() {
        let incident = |n: u64| json!({"summary": format!("[#{n}] disk full")});
        let left = |n| json!({"incident": incident(n), "reason": "bob has acted on it since"});
        for (incidents, left, expected) in [
            (vec![incident(1), incident(2)], vec![], "undid the acknowledgment of #1, #2"),
            (vec![incident(1); 5], vec![], "undid the acknowledgment of 5 incidents"),
            (
                vec![incident(1)],
                vec![left(2)],
                "undid the acknowledgment of #1; left #2 unchanged: bob has acted on it since",
            ),
            (
                vec![],
                vec![left(2), left(3)],
                "nothing undone; left #2 unchanged: bob has acted on it since; and 1 more",
            ),
        ] {
            let undo = json!({"action": "acknowledge", "incidents": incidents, "left": left});
            assert_eq!(describe_undo(&crate::tests::wire(&undo)), expected);
        }
    }
}
