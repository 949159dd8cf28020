//! Handles keys while no dialog is open.

use crossterm::event::{KeyEvent, KeyEventKind};
use pd_base::text::count_of;
use strum::VariantArray;

use super::navigation::{self, Move};
use super::{actions, browse, coordinate, dialog, filter, forms, palette, screens, shifts};
use crate::keys::{Action, Key};
use crate::message::Command;
use crate::model::form::{ChoicePurpose, ShiftTask};
use crate::model::{ConnectionState, Focus, List, Model, Overlay, Screen};
use crate::theme::{Theme, ThemeName};

pub(super) fn press(model: &mut Model, event: &KeyEvent, commands: &mut Vec<Command>) {
    if event.kind == KeyEventKind::Release {
        return;
    }
    let key = Key::from_event(event);
    let action = model.settings.keymap.action(key);
    if model.overlay.is_some() {
        return dialog::press(model, event, key, action, commands);
    }
    if let Some(action) = action {
        perform(model, action, Some(key), commands);
    }
}

/// Performs an action triggered by a key or by the command palette.
pub(super) fn perform(model: &mut Model, action: Action, key: Option<Key>, commands: &mut Vec<Command>) {
    use Action as A;
    if !matches!(action, A::Quit | A::Palette) {
        model.pending_exit = None;
    }
    if screens::perform(model, action) {
        return;
    }
    match action {
        A::Down => navigation::navigate(model, Move::By(1)),
        A::Up => navigation::navigate(model, Move::By(-1)),
        A::Top => navigation::navigate(model, Move::First),
        A::Bottom => navigation::navigate(model, Move::Last),
        A::HalfPageDown => navigation::navigate(model, Move::Pages(1, 2)),
        A::HalfPageUp => navigation::navigate(model, Move::Pages(-1, 2)),
        A::PageDown => navigation::navigate(model, Move::Pages(1, 1)),
        A::PageUp => navigation::navigate(model, Move::Pages(-1, 1)),
        A::NextPane => focus(model, next_variant(model.focus)),
        A::Left => focus(model, Focus::List),
        A::Right => focus(model, Focus::Timeline),
        A::Acknowledge => actions::acknowledge(model, key),
        A::Resolve => actions::resolve(model, key),
        A::Escalate => actions::escalate(model, key, commands),
        A::Assign => actions::assign(model, commands),
        A::Snooze => actions::snooze(model),
        A::Note => actions::note(model, commands),
        A::Merge => actions::merge(model, key),
        A::Undo => actions::undo(model),
        A::Priority => actions::priority(model, commands),
        A::RequestResponders => coordinate::request_responders(model, commands),
        A::Join => coordinate::reply(model, true),
        A::Decline => coordinate::reply(model, false),
        A::Lead => coordinate::lead(model, commands),
        A::Bridge => coordinate::bridge(model),
        A::Update => coordinate::status_update(model, commands),
        A::Rename => coordinate::rename(model),
        A::Postmortem => browse::postmortem(model, commands),
        A::Page => choose(model, ChoicePurpose::Page, commands),
        A::Override => shifts::start(model, ShiftTask::Override, commands),
        A::RequestCover => shifts::start(model, ShiftTask::RequestCover, commands),
        A::AcceptCover => choose(model, ChoicePurpose::AcceptCover, commands),
        A::HandoffNote => shifts::start(model, ShiftTask::HandoffNote, commands),
        A::Select => select(model, |list| {
            list.toggle();
            list.move_by(1);
        }),
        A::SelectRange => select(model, List::toggle_range),
        A::SelectAll => select(model, List::toggle_all),
        A::Filter => filter::open(model),
        A::Palette => palette::open(model),
        A::Sort => arrange(model, |model| {
            model.list.sort = next_variant(model.list.sort);
            model.list.frozen = None;
            model.show_message(format!("sorted by {}", model.list.sort.as_str()));
        }),
        A::Freeze => arrange(model, |model| {
            let was_frozen = model.list.frozen.take().is_some();
            model.list.frozen = (!was_frozen).then(Default::default);
        }),
        A::ShowResolved => arrange(model, |model| {
            model.list.show_resolved = !model.list.show_resolved;
            model.data.wants_resolved = model.list.show_resolved;
        }),
        A::Mine => arrange(model, |model| model.list.only_mine = !model.list.only_mine),
        A::Team => forms::choose(model, ChoicePurpose::Team, commands),
        A::Unfold => browse::unfold(model),
        A::Expand => model.expanded = next_variant(model.expanded),
        A::Wider => model.show_message("zoom is only available on the on-call screen"),
        A::Open => browse::detail(model),
        A::Back => back(model),
        A::Browse => browse::browse(model, commands),
        A::Copy => browse::copy(model),
        A::Incidents => open_screen(model, Screen::Incidents),
        A::Oncall => open_screen(model, Screen::Oncall),
        A::Services => open_screen(model, Screen::Services),
        A::Notifications => open_screen(model, Screen::Notifications),
        A::Rate => open_screen(model, Screen::Rate),
        A::Nodes => open_screen(model, Screen::Nodes),
        A::Me => open_screen(model, Screen::Me),
        A::Theme => set_theme(model, next_variant(model.settings.theme.name)),
        A::Reconnect => {
            model.show_message("connecting");
            commands.push(Command::Reconnect);
        }
        A::Redraw => commands.push(Command::Redraw),
        A::Help => model.overlay = Some(Overlay::Help { offset: 0, is_complete: false }),
        A::Suspend => commands.push(Command::Suspend),
        A::Quit => exit(model, Command::Quit, commands),
    }
}

pub(super) fn open_screen(model: &mut Model, screen: Screen) {
    model.detail = None;
    model.screen = screen;
    if screen == Screen::Me {
        model.overview.mark_outdated();
    }
}

fn choose(model: &mut Model, purpose: ChoicePurpose, commands: &mut Vec<Command>) {
    if actions::may_act(model) {
        forms::choose(model, purpose, commands);
    }
}

pub(super) fn set_theme(model: &mut Model, name: ThemeName) {
    model.settings.theme = Theme::of(name).with_accent(model.settings.accent);
    model.show_message(format!("theme {}", name.as_str()));
}

/// Returns the next variant, wrapping around after the last.
fn next_variant<T: VariantArray + Copy + PartialEq>(current: T) -> T {
    let after = T::VARIANTS.iter().skip_while(|variant| **variant != current).nth(1);
    *after.unwrap_or(&T::VARIANTS[0])
}

/// Quits or switches contexts once the actions in progress have completed. Repeating the request skips the wait.
pub(super) fn exit(model: &mut Model, exit_command: Command, commands: &mut Vec<Command>) {
    if !model.actions.queue.is_empty() && model.pending_exit.as_ref() != Some(&exit_command) {
        let pending = count_of(model.actions.queue.len(), "action");
        let live = matches!(model.connection, ConnectionState::Live);
        let text = match (&exit_command, live) {
            (Command::SwitchContext(name), true) => {
                format!("{pending} in progress: switching to {name} when done; repeat to switch now")
            }
            (_, true) => format!("{pending} in progress: quitting when done; repeat to quit now"),
            (Command::SwitchContext(_), false) => {
                format!("{pending} will be discarded: repeat to switch anyway")
            }
            (_, false) => format!("{pending} will be discarded: repeat to quit anyway"),
        };
        model.pending_exit = Some(exit_command);
        return if live { model.show_message(text) } else { model.show_error(text) };
    }
    model.quit = true;
    commands.push(exit_command);
}

fn focus(model: &mut Model, focus: Focus) {
    if model.screen == Screen::Incidents {
        model.focus = focus;
    }
}

fn select(model: &mut Model, change: impl FnOnce(&mut List)) {
    if model.screen == Screen::Incidents && model.detail.is_none() {
        change(&mut model.list);
    }
}

/// Runs `change`, which alters the incident list's filtering or sort order, and then rebuilds the list.
fn arrange(model: &mut Model, change: impl FnOnce(&mut Model)) {
    if model.screen != Screen::Incidents {
        return model.show_message("only available on the incidents screen: press 1");
    }
    change(model);
    filter::rebuild(model);
}

/// Goes back one step by doing the first of these that applies: close the details, end the range selection, clear
/// the selection, clear the filter, focus the list, or show the incidents screen.
fn back(model: &mut Model) {
    if model.detail.take().is_some() {
        return;
    }
    if model.screen == Screen::Incidents {
        if model.list.range.take().is_some() {
            return;
        }
        if !model.list.selected.is_empty() {
            model.list.selected.clear();
            return;
        }
    }
    if !model.filter().is_empty() {
        return filter::set(model, Default::default());
    }
    if model.focus == Focus::Timeline {
        model.focus = Focus::List;
        return;
    }
    open_screen(model, Screen::Incidents);
}
