//! Inspecting an incident: viewing its details or postmortem draft, opening its web page, and copying its
//! identifiers.

use std::time::Duration;

use crate::message::Command;
use crate::model::detail::{Alert, Detail, Loaded};
use crate::model::picker::Picker;
use crate::model::summary::Summary;
use crate::model::{ConnectionState, Model, Overlay, Screen};

/// Minimum time between reloads of the details. Without this limit, an incident that gains many alerts would cause
/// one request per alert.
const RELOAD_PAUSE: Duration = Duration::from_secs(2);

/// Opens the details of the incident under the cursor. If the details are already open, unfolds or folds them.
pub(super) fn detail(model: &mut Model) {
    if model.detail.is_some() {
        return unfold(model);
    }
    if model.screen == Screen::Incidents
        && let Some(number) = model.current().map(|incident| incident.number)
    {
        show_details(model, number);
    }
}

pub(super) fn show_details(model: &mut Model, number: u64) {
    model.timelines.retry(number);
    model.detail = Some(Detail::new(number));
}

pub(super) fn unfold(model: &mut Model) {
    if model.detail.is_none() {
        detail(model);
    }
    if let Some(detail) = &mut model.detail {
        detail.is_unfolded = !detail.is_unfolded;
        detail.offset = 0;
        detail.at_end = false;
    }
}

/// Requests the alerts and the summary when the detail view opens, and again whenever the alerts change.
pub(super) fn load_details(model: &mut Model, commands: &mut Vec<Command>) {
    let Some(detail) = &mut model.detail else { return };
    let Some(incident) = model.data.incidents.get(&detail.number) else { return };
    let is_due = detail
        .requested
        .is_none_or(|(at, revision)| revision != incident.revision() && model.now.since(at) >= RELOAD_PAUSE);
    if is_due && detail.pending_requests == 0 && matches!(model.connection, ConnectionState::Live) {
        detail.requested = Some((model.now, incident.revision()));
        detail.pending_requests = 2;
        commands.push(Command::Summary { number: incident.number, id: incident.id.clone() });
        commands.push(Command::Alerts { number: incident.number, id: incident.id.clone() });
    }
}

pub(super) fn alerts_loaded(model: &mut Model, number: u64, result: Result<Vec<Alert>, String>) {
    if let Some(detail) = complete_request(model, number) {
        detail.alerts = result.map_or_else(Loaded::Failed, Loaded::Ready);
    }
}

/// Stores a loaded incident summary. Errors are ignored, because the detail view works without a summary and
/// servers before 0.4.0 do not provide one.
pub(super) fn summary_loaded(model: &mut Model, number: u64, result: Result<Summary, String>) {
    if let Some(detail) = complete_request(model, number) {
        detail.summary = result.ok().or(detail.summary.take());
    }
}

fn complete_request(model: &mut Model, number: u64) -> Option<&mut Detail> {
    let detail = model.detail.as_mut().filter(|detail| detail.number == number)?;
    detail.pending_requests = detail.pending_requests.saturating_sub(1);
    Some(detail)
}

pub(super) fn postmortem(model: &mut Model, commands: &mut Vec<Command>) {
    if !super::actions::is_on_incidents(model) {
        return;
    }
    let Some(incident) = model.current() else { return model.show_message("no incident selected") };
    let number = incident.number;
    commands.push(Command::Postmortem { number, id: incident.id.clone() });
    model.overlay = Some(Overlay::Postmortem { number, markdown: Loaded::Loading, offset: 0 });
}

pub(super) fn postmortem_loaded(model: &mut Model, loaded: u64, result: Result<String, String>) {
    let Some(Overlay::Postmortem { number, markdown, .. }) = &mut model.overlay else { return };
    if *number != loaded {
        return;
    }
    match result {
        Ok(text) => *markdown = Loaded::Ready(text),
        Err(reason) => {
            model.overlay = None;
            model.show_error(format!("cannot draft the postmortem: {reason}"));
        }
    }
}

/// Opens the web page of the incident under the cursor.
pub(super) fn browse(model: &mut Model, commands: &mut Vec<Command>) {
    if model.screen != Screen::Incidents {
        return;
    }
    match model.current().map(|incident| incident.html_url.clone()) {
        None => model.show_message("no incident selected"),
        Some(url) if url.is_empty() => model.show_error("the server did not provide a URL for this incident"),
        Some(url) => commands.push(Command::OpenBrowser(url)),
    }
}

/// Opens the picker for the value to copy.
pub(super) fn copy(model: &mut Model) {
    if model.screen != Screen::Incidents {
        return;
    }
    let Some(incident) = model.current() else { return };
    let choices = incident.identifiers().into_iter().map(|(name, text)| (name.to_owned(), text)).collect();
    model.overlay = Some(Overlay::Copy(Picker::new(choices)));
}

pub(super) fn copy_selected(model: &mut Model, picker: &Picker<String>, commands: &mut Vec<Command>) {
    if let Some((name, text)) = picker.current() {
        model.show_message(format!("sent the {name} to the clipboard: {text}"));
        commands.push(Command::Copy(text.clone()));
    }
}
