//! Keys while a dialogue is open.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use tui_input::Input;

use super::{actions, browse, filter, palette};
use crate::keys::{Action, Key};
use crate::message::Command;
use crate::model::action_queue::IncidentAction;
use crate::model::overlay::Assignee;
use crate::model::picker::{self, Picker};
use crate::model::{Model, Overlay};
use crate::text::{clean, span};

/// Maximum duration of a snooze in seconds.
const SNOOZE_MAX: u64 = 7 * 86_400;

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
    let gives_up = event.code == KeyCode::Esc || control && event.code == KeyCode::Char('c');
    if matches!(model.overlay, Some(Overlay::Filter { .. })) {
        let escape = KeyEvent::new(KeyCode::Esc, KeyModifiers::NONE);
        return filter::press(model, if gives_up { &escape } else { event });
    }
    let Some(mut overlay) = model.overlay.take() else { return };
    if !gives_up && stays(model, &mut overlay, event, key, action, commands) {
        model.overlay = Some(overlay);
    }
}

/// Handles a key; returns whether the dialogue stays open.
fn stays(
    model: &mut Model,
    overlay: &mut Overlay,
    event: &KeyEvent,
    key: Key,
    action: Option<Action>,
    commands: &mut Vec<Command>,
) -> bool {
    match (overlay, event.code) {
        // It handles its own keys.
        (Overlay::Filter { .. }, _) => return false,
        (Overlay::Confirm { deed, targets, again }, code) => {
            let yes = matches!(code, KeyCode::Enter | KeyCode::Char('y')) || Some(key) == *again;
            if yes {
                actions::queue(model, deed, targets);
            }
            // Other keys are ignored.
            return !yes && !matches!(code, KeyCode::Char('n' | 'q'));
        }
        (Overlay::Help { offset }, _) => return scroll_help(model, offset, action),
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
        (Overlay::Assign { targets, picker, chosen, .. }, KeyCode::Enter) => {
            let deed = match picker.current() {
                _ if !chosen.is_empty() => IncidentAction::AssignUsers(chosen.clone()),
                Some((_, Assignee::User(user))) => IncidentAction::AssignUsers(vec![user.clone()]),
                Some((_, Assignee::Policy(policy))) => IncidentAction::AssignPolicy(policy.clone()),
                None => return true,
            };
            actions::confirm_or_queue(model, deed, targets.clone(), None);
            return false;
        }
        (Overlay::Assign { picker, chosen, .. }, KeyCode::Tab) => {
            if let Some((_, Assignee::User(user))) = picker.current() {
                match chosen.iter().position(|it| it == user) {
                    Some(place) => drop(chosen.remove(place)),
                    None => chosen.push(user.clone()),
                }
                picker.move_by(1);
            }
        }
        (Overlay::Assign { picker, .. }, _) => picker.press(event),
        (Overlay::Snooze { targets, picker }, KeyCode::Enter) => {
            let Some(seconds) = duration(picker) else {
                model.show_error("expected 1s to 7d, such as 45m or 8h");
                return true;
            };
            actions::confirm_or_queue(model, IncidentAction::Snooze(seconds), targets.clone(), None);
            return false;
        }
        (Overlay::Snooze { picker, .. }, _) => picker.press(event),
        (Overlay::Copy(picker), KeyCode::Enter) => {
            browse::copied(model, picker, commands);
            return false;
        }
        (Overlay::Copy(picker), KeyCode::Char(c)) => {
            let starts = |(name, _): &(String, String)| name.starts_with(c.to_ascii_lowercase());
            let Some(at) = picker.choices.iter().position(starts) else { return true };
            picker.at = at;
            browse::copied(model, picker, commands);
            return false;
        }
        (Overlay::Copy(picker), _) => picker.press(event),
    }
    true
}

/// The typed duration, or else the selected one.
fn duration(picker: &Picker<u64>) -> Option<u64> {
    let typed = picker.input.value().trim();
    let seconds = match pd_base::config::duration(typed) {
        Ok(typed) => typed.as_secs(),
        Err(_) => picker.current()?.1,
    };
    (1..=SNOOZE_MAX).contains(&seconds).then_some(seconds)
}

/// The durations to choose from.
pub(super) fn durations() -> Picker<u64> {
    const MINUTE: u64 = 60;
    let offered = [15, 30, 60, 120, 240, 480, 720, 1440, 2880, 10_080].map(|minutes| minutes * MINUTE);
    Picker::new(offered.into_iter().map(|seconds| (span(seconds), seconds)).collect())
}

/// Scrolls the help; any other key closes it, and does nothing else.
fn scroll_help(model: &Model, offset: &mut usize, action: Option<Action>) -> bool {
    let last = crate::view::help::lines(model).len().saturating_sub(1);
    let page = usize::from(model.height / 2).max(1);
    let to = match action {
        Some(Action::Down) => *offset + 1,
        Some(Action::Up) => offset.saturating_sub(1),
        Some(Action::PageDown | Action::HalfPageDown) => *offset + page,
        Some(Action::PageUp | Action::HalfPageUp) => offset.saturating_sub(page),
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
            picker::paste(input, &text);
            filter::apply_input(model);
        }
        Some(Overlay::Palette(picker)) => picker.paste(&text),
        Some(Overlay::Assign { picker, .. }) => picker.paste(&text),
        Some(Overlay::Snooze { picker, .. }) => picker.paste(&text),
        // Pasted text must not be taken for keys.
        None | Some(Overlay::Copy(_) | Overlay::Confirm { .. } | Overlay::Help { .. }) => {}
    }
}

/// Handles the users and policies that incidents can be assigned to.
pub(super) fn assignees(model: &mut Model, result: Result<Vec<Assignee>, String>) {
    let Some(Overlay::Assign { picker, asking, .. }) = &mut model.overlay else { return };
    *asking = false;
    match result {
        Ok(all) => {
            let name = |it: &Assignee| match it {
                Assignee::User(user) => user.name.clone(),
                Assignee::Policy(policy) => format!("{} (escalation policy)", policy.name),
            };
            picker.choices = all.into_iter().map(|it| (name(&it), it)).collect();
            picker.apply_filter();
        }
        Err(reason) => {
            model.overlay = None;
            model.show_error(format!("cannot list users: {reason}"));
        }
    }
}
