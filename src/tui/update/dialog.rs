//! Handles keys while a dialog is open.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use tui_input::Input;

use super::{actions, browse, filter, forms, palette};
use crate::keys::{Action, Key};
use crate::message::Command;
use crate::model::action_queue::Operation;
use crate::model::detail::Loaded;
use crate::model::picker::{self, Picker};
use crate::model::{Model, Overlay};
use crate::text::{clean, span};
use crate::view;

/// Maximum duration of a snooze or an override, in seconds.
const DURATION_MAX: u64 = 7 * 86_400;

pub(super) fn press(
    model: &mut Model,
    event: &KeyEvent,
    key: Key,
    action: Option<Action>,
    commands: &mut Vec<Command>,
) {
    let control = event.modifiers.contains(KeyModifiers::CONTROL);
    if control && event.code == KeyCode::Char('z') {
        return commands.push(Command::Suspend);
    }
    let is_cancel = event.code == KeyCode::Esc || control && event.code == KeyCode::Char('c');
    if matches!(model.overlay, Some(Overlay::Filter { .. })) {
        let escape = KeyEvent::new(KeyCode::Esc, KeyModifiers::NONE);
        return filter::press(model, if is_cancel { &escape } else { event });
    }
    let Some(mut overlay) = model.overlay.take() else { return };
    if !is_cancel && press_in_overlay(model, &mut overlay, event, key, action, commands) {
        model.overlay = Some(overlay);
    }
}

/// Handles a key and returns whether the dialog stays open.
fn press_in_overlay(
    model: &mut Model,
    overlay: &mut Overlay,
    event: &KeyEvent,
    key: Key,
    action: Option<Action>,
    commands: &mut Vec<Command>,
) -> bool {
    match (overlay, event.code) {
        // The filter input handles its own keys.
        (Overlay::Filter { .. }, _) => return false,
        (Overlay::Confirm { operation, targets, repeat_key }, code) => {
            let is_confirmed =
                matches!(code, KeyCode::Enter | KeyCode::Char('y')) || Some(key) == *repeat_key;
            if is_confirmed {
                actions::queue(model, operation, targets);
            }
            // Keep the dialog open unless the key confirms or declines.
            return !is_confirmed && !matches!(code, KeyCode::Char('n' | 'q'));
        }
        (Overlay::Help { offset, is_complete }, _) if action == Some(Action::Help) && !*is_complete => {
            *is_complete = true;
            *offset = 0;
        }
        // Any key that does not scroll closes the help and has no other effect.
        (Overlay::Help { offset, is_complete }, _) => {
            return scroll(model, offset, view::help::lines(model, *is_complete).len(), action);
        }
        (Overlay::Postmortem { .. }, _) if action == Some(Action::Quit) => return false,
        (Overlay::Postmortem { number, markdown: Loaded::Ready(markdown), offset }, _) => match action {
            Some(Action::Postmortem) => {
                commands.push(Command::SavePostmortem { number: *number, markdown: markdown.clone() });
            }
            Some(Action::Copy) => {
                model.show_message("sent the draft to the clipboard");
                commands.push(Command::Copy(markdown.clone()));
            }
            _ => {
                scroll(model, offset, view::document::lines(model, markdown).len(), action);
            }
        },
        (Overlay::Postmortem { .. }, _) => {}
        (Overlay::Palette(picker), KeyCode::Enter) => {
            palette::run_selected(model, picker, commands);
            return false;
        }
        (Overlay::Palette(picker), KeyCode::Backspace) if picker.input.value().is_empty() => return false,
        (Overlay::Palette(picker), KeyCode::Tab) => {
            if let Some((name, _)) = picker.current() {
                picker.input = Input::new(name.clone());
                picker.apply_filter();
            }
        }
        (Overlay::Palette(picker), _) => picker.press(event),
        (Overlay::Choose(chooser), _) => return forms::press_in_chooser(model, chooser, event, commands),
        (Overlay::Prompt(prompt), _) => return forms::press_in_prompt(model, prompt, event),
        (Overlay::Snooze { targets, picker }, KeyCode::Enter) => {
            let Some(seconds) = duration(picker) else {
                model.show_error("expected 1s to 7d, such as 45m or 8h");
                return true;
            };
            actions::confirm_or_queue(model, Operation::Snooze(seconds), targets.clone(), None);
            return false;
        }
        (Overlay::Override { schedule, picker }, KeyCode::Enter) => {
            let Some(seconds) = duration(picker) else {
                model.show_error("expected 1s to 7d, such as 45m or 8h");
                return true;
            };
            let user_id = model.data.me().unwrap_or_default().to_owned();
            actions::queue(model, &Operation::Override { schedule: schedule.clone(), user_id, seconds }, &[]);
            return false;
        }
        (Overlay::Snooze { picker, .. } | Overlay::Override { picker, .. }, _) => picker.press(event),
        (Overlay::Copy(picker), KeyCode::Enter) => {
            browse::copy_selected(model, picker, commands);
            return false;
        }
        (Overlay::Copy(picker), KeyCode::Char(c)) => {
            let starts_with_letter = |(name, _): &(String, String)| name.starts_with(c.to_ascii_lowercase());
            let Some(at) = picker.choices.iter().position(starts_with_letter) else { return true };
            picker.at = at;
            browse::copy_selected(model, picker, commands);
            return false;
        }
        (Overlay::Copy(picker), _) => picker.press(event),
    }
    true
}

/// Returns the duration in seconds. A typed duration takes precedence over the selected one. Returns `None` if
/// there is no duration or it is out of range.
fn duration(picker: &Picker<u64>) -> Option<u64> {
    let typed = picker.input.value().trim();
    let seconds = match pd_base::time::parse::length(typed) {
        Ok(typed) => typed.as_secs(),
        Err(_) => picker.current()?.1,
    };
    (1..=DURATION_MAX).contains(&seconds).then_some(seconds)
}

/// Returns a picker for the given durations in minutes.
pub(super) fn duration_picker(minutes: &[u64]) -> Picker<u64> {
    Picker::new(minutes.iter().map(|minutes| (span(minutes * 60), minutes * 60)).collect())
}

/// Scrolls a box that holds `lines` lines. Returns whether `action` is a scrolling action.
fn scroll(model: &Model, offset: &mut usize, lines: usize, action: Option<Action>) -> bool {
    let height = view::document::height(model);
    let last = lines.saturating_sub(height);
    let half = (height / 2).max(1);
    let to = match action {
        Some(Action::Down) => *offset + 1,
        Some(Action::Up) => offset.saturating_sub(1),
        Some(Action::HalfPageDown) => *offset + half,
        Some(Action::HalfPageUp) => offset.saturating_sub(half),
        Some(Action::PageDown) => *offset + height,
        Some(Action::PageUp) => offset.saturating_sub(height),
        Some(Action::Top) => 0,
        Some(Action::Bottom) => last,
        _ => return false,
    };
    *offset = to.min(last);
    true
}

pub(super) fn paste(model: &mut Model, text: &str) {
    let text = clean(text);
    match &mut model.overlay {
        Some(Overlay::Filter { input, .. }) => {
            picker::paste(input, &text, picker::INPUT_MAX);
            filter::apply_input(model);
        }
        Some(Overlay::Palette(picker)) => picker.paste(&text),
        Some(Overlay::Choose(chooser)) => chooser.picker.paste(&text),
        Some(Overlay::Prompt(prompt)) => picker::paste(&mut prompt.input, &text, prompt.purpose.chars_max()),
        Some(Overlay::Snooze { picker, .. } | Overlay::Override { picker, .. }) => picker.paste(&text),
        // Pasted text must not be interpreted as key presses.
        None
        | Some(
            Overlay::Copy(_) | Overlay::Confirm { .. } | Overlay::Help { .. } | Overlay::Postmortem { .. },
        ) => {}
    }
}
