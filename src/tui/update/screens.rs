//! Key handling and data loading for all screens other than the incidents screen.

use super::{actions, browse, filter, keyboard};
use crate::keys::Action;
use crate::message::Command;
use crate::model::pane::Frozen;
use crate::model::read::Reference;
use crate::model::{ConnectionState, Filter, Focus, Model, Operation, Screen};
use crate::view::{self, layout, me, notifications, oncall, services};

/// Performs `action` if it has screen-specific behavior on the current screen. Returns `false` otherwise.
pub(super) fn perform(model: &mut Model, action: Action) -> bool {
    if model.detail.is_some() {
        return false;
    }
    match (model.screen, action) {
        (Screen::Oncall, Action::Left) => model.oncall_data.scroll(-1),
        (Screen::Oncall, Action::Right) => model.oncall_data.scroll(1),
        (Screen::Oncall, Action::Expand) => zoom(model, -1),
        (Screen::Oncall, Action::Wider) => zoom(model, 1),
        (Screen::Oncall, Action::Open) => open_schedule(model),
        (Screen::Oncall, Action::Back) => return back(model),
        (Screen::Services, Action::Open) => show_service_incidents(model),
        (Screen::Notifications, Action::Open) => show_notification_incident(model),
        (Screen::Me, Action::Open) => open_own_row(model),
        (Screen::Notifications, Action::Freeze) => freeze(model),
        _ => return false,
    }
    true
}

fn zoom(model: &mut Model, delta: isize) {
    model.oncall_data.zoom = model.oncall_data.zoom.step(delta);
    model.show_message(format!("showing {}", model.oncall_data.zoom.name()));
}

/// Closes the open schedule or, if none is open, scrolls back to the current time. Returns whether anything
/// changed.
fn back(model: &mut Model) -> bool {
    if let Some(id) = model.oncall_data.open.take() {
        model.oncall.at = 0;
        let rows = view::ids(model);
        let heading = format!("schedule {id}");
        model.oncall.at = rows.iter().position(|row| *row == heading).unwrap_or(0);
        return true;
    }
    std::mem::take(&mut model.oncall_data.scroll) != 0
}

fn open_schedule(model: &mut Model) {
    if model.oncall_data.open.is_some() {
        return;
    }
    match oncall::selected_schedule_id(model) {
        Some(id) => {
            model.oncall_data.open = Some(id);
            model.oncall.at = 0;
        }
        None => model.show_message("no schedule selected"),
    }
}

fn show_service_incidents(model: &mut Model) {
    let at = model.services.at;
    let selected = services::sorted(model)
        .get(at)
        .map(|service| Reference { id: service.id.clone(), name: service.name.clone() });
    let Some(service) = selected else { return };
    keyboard::open_screen(model, Screen::Incidents);
    model.focus = Focus::List;
    filter::set(model, Filter::for_service(&service));
    model.list.move_to(0);
}

/// Jumps to the selected notification's incident. Moves the cursor to the incident if it is in the list, and opens
/// its details otherwise.
fn show_notification_incident(model: &mut Model) {
    let at = model.notifications.at;
    let Some(number) = notifications::lines(model).get(at).and_then(|line| line.number) else { return };
    if !model.data.incidents.contains_key(&number) {
        return model.show_error(format!("#{number} is no longer listed: run `pd show {number}`"));
    }
    keyboard::open_screen(model, Screen::Incidents);
    model.focus = Focus::List;
    match model.list.rows.iter().position(|listed| *listed == number) {
        Some(row) => model.list.move_to(row),
        None => browse::show_details(model, number),
    }
}

fn open_own_row(model: &mut Model) {
    match me::rows(model).into_iter().nth(model.me.at).and_then(|row| row.subject) {
        Some(me::Subject::Incident(number)) => {
            keyboard::open_screen(model, Screen::Incidents);
            browse::show_details(model, number);
        }
        Some(me::Subject::CoverRequest(request)) if actions::may_act(model) => {
            actions::confirm(model, Operation::AcceptCover(request), Vec::new(), None);
        }
        Some(me::Subject::CoverRequest(_)) | None => {}
    }
}

fn freeze(model: &mut Model) {
    if model.notifications.frozen.take().is_some() {
        return;
    }
    // Keep the unfiltered log, so that the filter can still be changed while frozen.
    let lines = model
        .data
        .log
        .iter()
        .rev()
        .filter(|line| notifications::is_notification_entry(line))
        .cloned()
        .collect();
    model.notifications.frozen = Some(Frozen { lines, new: 0 });
}

/// Keeps the cursor on the same entry after a change, and requests any data that the screen needs.
pub(super) fn refresh(model: &mut Model, commands: &mut Vec<Command>) {
    if model.screen == Screen::Incidents {
        return;
    }
    count_new(model);
    let height = usize::from(layout::of(model).pane_rows());
    let ids = view::ids(model);
    let follow_newest = model.screen == Screen::Notifications;
    if let Some(pane) = model.pane_mut() {
        pane.restore_cursor(&ids, follow_newest);
        pane.scroll(height, ids.len());
    }
    if model.screen == Screen::Oncall && matches!(model.connection, ConnectionState::Live) {
        load_oncall_data(model, commands);
    }
}

/// Counts the notifications that have arrived since the screen was frozen.
fn count_new(model: &mut Model) {
    let Some(frozen) = &mut model.notifications.frozen else { return };
    let newest = frozen.lines.first().map(|line| line.id.as_str());
    let since = model.data.log.iter().rev().take_while(|line| Some(line.id.as_str()) != newest);
    frozen.new = since.filter(|line| notifications::is_notification_entry(line)).count();
}

fn load_oncall_data(model: &mut Model, commands: &mut Vec<Command>) {
    let range = model.oncall_data.range_to_load(oncall::view_window(model), model.now);
    if let Some(window) = range {
        model.oncall_data.start_loading(window);
        commands.push(Command::LoadOnCallData { window, tries: model.oncall_data.tries() });
    }
}
