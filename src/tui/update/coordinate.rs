//! Coordinating one incident: its lead, bridge, title, responders and status updates.

use super::{actions, forms};
use crate::message::Command;
use crate::model::action_queue::{Operation, Target};
use crate::model::form::{ChoicePurpose, TextPurpose};
use crate::model::{Incident, Model, Screen};

pub(super) fn lead(model: &mut Model, commands: &mut Vec<Command>) {
    if let Some(incident) = open_incident(model) {
        forms::choose(model, ChoicePurpose::Lead(Target::of(&incident)), commands);
    }
}

pub(super) fn request_responders(model: &mut Model, commands: &mut Vec<Command>) {
    if let Some(incident) = open_incident(model) {
        forms::choose(model, ChoicePurpose::Responders(Target::of(&incident)), commands);
    }
}

pub(super) fn bridge(model: &mut Model) {
    let Some(incident) = open_incident(model) else { return };
    let bridge = incident.bridge.as_deref();
    let current =
        bridge.and_then(|bridge| bridge.conference_url.as_ref().or(bridge.conference_number.as_ref()));
    let hint = "Enter a URL or a phone number. An empty line removes the bridge.";
    forms::prompt(
        model,
        TextPurpose::Bridge(Target::of(&incident)),
        current.map_or("", String::as_str),
        hint,
    );
}

pub(super) fn rename(model: &mut Model) {
    if let Some(incident) = open_incident(model) {
        forms::prompt(model, TextPurpose::Rename(Target::of(&incident)), &incident.title, "");
    }
}

/// Opens the prompt for a status update. Resolved incidents also accept updates, for example to report the cause.
pub(super) fn status_update(model: &mut Model, commands: &mut Vec<Command>) {
    let Some(incident) = current_incident(model) else { return };
    let purpose = TextPurpose::StatusUpdate(Target::of(&incident));
    commands.push(Command::Hint(purpose.clone()));
    forms::prompt(model, purpose, "", "Sent to subscribers and team channels.");
}

/// Replies to the current incident's responder request. If that incident has none, replies to the request that is
/// announced above the list.
pub(super) fn reply(model: &mut Model, joins: bool) {
    if !actions::may_act(model) {
        return;
    }
    let me = model.data.me();
    let current = model.current().filter(|_| model.screen == Screen::Incidents);
    let current_request =
        current.filter(|incident| incident.status.is_open() && incident.responder(me).is_some());
    let announced = model.data.first_request().filter(|_| model.shows_list());
    // Prefer replying to a pending request rather than changing an earlier reply.
    let pending = current_request.filter(|incident| model.data.requests.contains(&incident.number));
    match pending.or(announced).or(current_request).map(Target::of) {
        Some(target) => actions::queue(model, &Operation::Reply { joins }, &[target]),
        None => model.show_message("you have no responder request here"),
    }
}

/// Returns the incident under the cursor, ignoring the selection. If the incident cannot be changed, shows the
/// reason and returns `None`.
fn current_incident(model: &mut Model) -> Option<Incident> {
    if !actions::may_act(model) || !actions::is_on_incidents(model) {
        return None;
    }
    let incident = model.current().cloned();
    if incident.is_none() {
        model.show_message("no incident selected");
    }
    incident
}

fn open_incident(model: &mut Model) -> Option<Incident> {
    let incident = current_incident(model)?;
    if !incident.status.is_open() {
        model.show_message(format!("#{} is already resolved", incident.number));
        return None;
    }
    Some(incident)
}
