//! Filter input. Filters are applied as the user types, and each screen keeps its own.

use crossterm::event::{KeyCode, KeyEvent};
use tui_input::Input;

use crate::model::picker::edit;
use crate::model::read::Reference;
use crate::model::{Filter, Model, Overlay};

pub(super) fn open(model: &mut Model) {
    model.detail = None;
    let before = model.filter().clone();
    // Start with an empty input, so that typing replaces the previous filter. Esc restores that filter.
    model.overlay = Some(Overlay::Filter { input: Input::default(), before, problem: None });
}

/// Handles a key while the filter input is open.
pub(super) fn press(model: &mut Model, event: &KeyEvent) {
    let Some(Overlay::Filter { input, before, problem }) = &mut model.overlay else { return };
    match event.code {
        KeyCode::Esc => {
            let before = before.clone();
            model.overlay = None;
            set(model, before);
        }
        KeyCode::Enter => match problem.take() {
            Some(message) => *problem = Some(message),
            None => {
                // An empty input clears the filter.
                let typed = input.value().to_owned();
                model.overlay = None;
                if let Ok(filter) = Filter::parse(&typed) {
                    set(model, filter);
                }
            }
        },
        KeyCode::Backspace if input.value().is_empty() => {
            model.overlay = None;
            set(model, Filter::default());
        }
        _ => {
            edit(input, event);
            apply_input(model);
        }
    }
}

/// Applies the text typed so far as the filter.
pub(super) fn apply_input(model: &mut Model) {
    let Some(Overlay::Filter { input, problem, .. }) = &mut model.overlay else { return };
    match Filter::parse(input.value()) {
        Ok(filter) => {
            *problem = None;
            set(model, filter);
        }
        // Keep the previous filter until the input is valid.
        Err(message) => *problem = Some(message),
    }
}

pub(super) fn set(model: &mut Model, filter: Filter) {
    if let Some(pane) = model.pane_mut() {
        pane.filter = filter;
        pane.at = 0;
        return;
    }
    if model.list.filter != filter {
        model.list.filter = filter;
        rebuild(model);
    }
}

/// Limits the screens to one team, or shows all teams.
pub(super) fn set_team(model: &mut Model, team: Option<Reference>) {
    model.show_message(match &team {
        Some(team) => format!("showing team {} and your own incidents", team.name),
        None => "showing all teams".to_owned(),
    });
    model.list.team = team;
    model.data.wants_resolved = model.list.show_resolved;
    model.oncall_data.open = None;
    model.oncall_data.mark_outdated();
    rebuild(model);
}

/// Rebuilds the incident list.
pub(super) fn rebuild(model: &mut Model) {
    model.list.rebuild(&model.data.incidents);
}
