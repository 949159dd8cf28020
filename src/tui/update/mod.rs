//! Computes the next model from a message. This module is pure, and returns side effects as commands.

mod actions;
mod browse;
mod coordinate;
mod dialog;
mod filter;
mod forms;
mod keyboard;
mod mouse;
mod navigation;
mod palette;
mod report;
mod screens;
mod shifts;
mod stream;

use std::time::Duration;

use super::message::{Command, Message};
use super::model::detail::Loaded;
use super::model::{ConnectionState, Model, Screen};
use super::view::layout;

/// How long notices are shown.
const NOTICE_DURATION: Duration = Duration::from_secs(8);
/// How long errors are shown.
const ERROR_DURATION: Duration = Duration::from_secs(20);

/// After this long without input, the list stops scrolling to follow the cursor.
const IDLE_AFTER: Duration = Duration::from_secs(30);

/// Applies a message to the model and returns the commands to execute.
pub fn update(model: &mut Model, message: Message) -> Vec<Command> {
    let mut commands = Vec::new();
    // Changes can arrive by the thousands, so do not refresh after each one. The tick before the next frame
    // refreshes the model once for all of them.
    let needs_refresh = !matches!(message, Message::Change(_));
    if matches!(message, Message::Key(_) | Message::Mouse(_)) {
        model.last_input_at = Some(model.now);
    }
    match message {
        Message::Tick(now) => tick(model, now),
        Message::Key(event) => keyboard::press(model, &event, &mut commands),
        Message::Paste(text) => dialog::paste(model, &text),
        Message::Mouse(event) => mouse::event(model, event),
        Message::Resize(width, height) => {
            model.width = width;
            model.height = height;
        }
        Message::Focus(has_focus) => model.has_focus = has_focus,
        Message::Change(change) => stream::change(model, change),
        Message::Disconnected { reason, retry_in } => stream::set_disconnected(model, reason, retry_in),
        Message::TokenRejected { reason } => model.connection = ConnectionState::TokenRejected { reason },
        Message::Timeline { number, result } => model.timelines.finish_loading(number, result),
        Message::Alerts { number, result } => browse::alerts_loaded(model, number, result),
        Message::Summary { number, result } => browse::summary_loaded(model, number, result),
        Message::Postmortem { number, result } => browse::postmortem_loaded(model, number, result),
        Message::Overview(result) => shifts::overview_loaded(model, result),
        Message::RecentlyResolved(result) => stream::resolved_loaded(model, result),
        Message::Choices { kinds, result } => forms::choices_loaded(model, kinds, result),
        Message::Hint { purpose, hint } => forms::hint_loaded(model, &purpose, hint),
        Message::OnCallData { window, result } => {
            let now = model.now;
            model.oncall_data.finish_loading(window, result, now);
        }
        Message::ActionResult { ticket, outcome } => actions::handle_result(model, ticket, outcome),
        Message::NoteWritten { targets, text } => actions::note_written(model, &targets, text),
        Message::Story(story) => model.story = story,
        Message::Notice { text, is_error: true } => model.show_error(text),
        Message::Notice { text, is_error: false } => model.show_message(text),
    }
    send_next_action(model, &mut commands);
    if model.actions.queue.is_empty()
        && !model.quit
        && let Some(exit_command) = model.pending_exit.take()
    {
        model.quit = true;
        commands.push(exit_command);
    }
    if needs_refresh {
        refresh(model, &mut commands);
    }
    commands
}

/// Sends the next queued action, if connected to the server.
fn send_next_action(model: &mut Model, commands: &mut Vec<Command>) {
    if matches!(model.connection, ConnectionState::Live)
        && let Some(action) = model.actions.next_to_send(model.now)
    {
        commands.push(Command::SendAction(action));
    }
}

fn tick(model: &mut Model, now: pd_base::time::Timestamp) {
    model.now = now;
    let has_expired = |notice: &super::model::Notice| {
        now.since(notice.at) > if notice.is_error { ERROR_DURATION } else { NOTICE_DURATION }
    };
    if model.notice.as_ref().is_some_and(has_expired) {
        model.notice = None;
    }
}

/// Updates derived state: requests any data that needs to be shown, and keeps cursors on the screen.
fn refresh(model: &mut Model, commands: &mut Vec<Command>) {
    load_timeline(model, commands);
    browse::load_details(model, commands);
    shifts::refresh(model, commands);
    if matches!(model.connection, ConnectionState::Live) && std::mem::take(&mut model.data.wants_resolved) {
        commands.push(Command::RecentlyResolved);
    }
    navigation::stay_at_end(model);
    let layout = layout::of(model);
    keep_top_visible(model, usize::from(layout.rows()));
    model.list.scroll(usize::from(layout.rows()));
    screens::refresh(model, commands);
}

/// Moves the cursor back to the top of the list when the user is idle. New incidents push the cursor down, so the
/// list would otherwise scroll to follow it and hide the most important incidents.
fn keep_top_visible(model: &mut Model, height: usize) {
    let is_idle = model.last_input_at.is_none_or(|at| model.now.since(at) >= IDLE_AFTER);
    let is_in_use = model.detail.is_some() || model.overlay.is_some() || !model.list.selected.is_empty();
    if is_idle && !is_in_use && height > 0 && model.list.offset == 0 && model.list.at >= height {
        model.list.move_to(0);
    }
}

fn load_timeline(model: &mut Model, commands: &mut Vec<Command>) {
    let can_load = model.screen == Screen::Incidents && matches!(model.connection, ConnectionState::Live);
    if !can_load || model.timelines.loading.is_some() {
        return;
    }
    if model.detail.is_none() && layout::of(model).timeline.is_none() {
        return;
    }
    let Some(incident) = model.current() else { return };
    if model.timelines.get(incident.number).is_some() {
        return;
    }
    let number = incident.number;
    let id = incident.id.clone();
    model.timelines.loading = Some(number);
    model.timelines.put(number, Loaded::Loading);
    commands.push(Command::Timeline { number, id });
}
