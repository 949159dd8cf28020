//! Details of an incident, its web page, and copies of its identifiers.

use crate::message::Command;
use crate::model::detail::{Detail, Loaded};
use crate::model::picker::Picker;
use crate::model::{Model, Overlay, Screen};

/// Shows the details of the incident under the cursor.
pub(super) fn detail(model: &mut Model, commands: &mut Vec<Command>) {
    if model.screen != Screen::Incidents || model.detail.is_some() {
        return;
    }
    if let Some(number) = model.current().map(|incident| incident.number) {
        show_details(model, number, commands);
    }
}

pub(super) fn show_details(model: &mut Model, number: u64, commands: &mut Vec<Command>) {
    let Some(id) = model.data.incidents.get(&number).map(|incident| incident.id.clone()) else { return };
    model.timelines.retry(number);
    model.detail = Some(Detail { number, offset: 0, at_end: false, alerts: Loaded::Loading });
    commands.push(Command::Alerts { number, id });
}

/// Opens the web page of the incident under the cursor.
pub(super) fn browse(model: &mut Model, commands: &mut Vec<Command>) {
    if model.screen != Screen::Incidents {
        return;
    }
    match model.current().map(|incident| incident.html_url.clone()) {
        None => model.show_message("nothing is under the cursor"),
        Some(url) if url.is_empty() => model.show_error("the server has no URL for its page"),
        Some(url) => commands.push(Command::OpenBrowser(url)),
    }
}

/// Opens the choice of what to copy.
pub(super) fn copy(model: &mut Model) {
    if model.screen != Screen::Incidents {
        return;
    }
    let Some(incident) = model.current() else { return };
    let choices = incident.identifiers().into_iter().map(|(name, text)| (name.to_owned(), text)).collect();
    model.overlay = Some(Overlay::Copy(Picker::new(choices)));
}

pub(super) fn copied(model: &mut Model, picker: &Picker<String>, commands: &mut Vec<Command>) {
    if let Some((name, text)) = picker.current() {
        model.show_message(format!("copied the {name}: {text}"));
        commands.push(Command::Copy(text.clone()));
    }
}
