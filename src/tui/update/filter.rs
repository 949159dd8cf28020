//! Filters: applied while typing, and kept for each screen.

use crossterm::event::{KeyCode, KeyEvent};
use tui_input::Input;

use crate::model::picker::edit;
use crate::model::{Filter, Model, Overlay};

pub(super) fn open(model: &mut Model) {
    model.detail = None;
    let before = model.filter().clone();
    // As in other programs, typing replaces the old text; escape brings it back.
    model.overlay = Some(Overlay::Filter { input: Input::default(), before, problem: None });
}

/// Handles a key while a filter is typed.
pub(super) fn press(model: &mut Model, event: &KeyEvent) {
    let Some(Overlay::Filter { input, before, problem }) = &mut model.overlay else { return };
    match event.code {
        KeyCode::Esc => {
            let before = before.clone();
            model.overlay = None;
            set(model, before);
        }
        KeyCode::Enter => match problem.take() {
            Some(said) => *problem = Some(said),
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

/// Applies the input so far.
pub(super) fn apply_input(model: &mut Model) {
    let Some(Overlay::Filter { input, problem, .. }) = &mut model.overlay else { return };
    match Filter::parse(input.value()) {
        Ok(filter) => {
            *problem = None;
            set(model, filter);
        }
        // The old filter stays until the input is valid.
        Err(said) => *problem = Some(said),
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

/// Rebuilds the list.
pub(super) fn rebuild(model: &mut Model) {
    model.list.rebuild(&model.data.incidents);
}
