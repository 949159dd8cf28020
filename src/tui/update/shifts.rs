//! The user's own shifts: overrides, cover, handoff notes, and the overview that shows them.

use super::{dialog, filter, forms};
use crate::message::Command;
use crate::model::form::{ChoicePurpose, ShiftTask, TextPurpose};
use crate::model::overview::Overview;
use crate::model::read::Reference;
use crate::model::{ConnectionState, Model, Overlay, Screen};
use crate::text::clean;
use crate::view::oncall;

/// Starts a shift task. Asks the user to choose a schedule unless it is obvious which one is meant.
pub(super) fn start(model: &mut Model, task: ShiftTask, commands: &mut Vec<Command>) {
    if !super::actions::may_act(model) {
        return;
    }
    if model.data.me().is_none() {
        return model.show_error("this token does not belong to a user: run `pd login`");
    }
    let mut own = own_schedules(model);
    // Default to the user's only schedule, except for overrides: people also take over shifts on schedules that
    // they are not part of.
    let only_own = if own.len() == 1 && task != ShiftTask::Override { own.pop() } else { None };
    match schedule_under_cursor(model).or(only_own) {
        Some(schedule) => continue_with(model, task, schedule, commands),
        None => forms::choose(model, ChoicePurpose::Schedule(task), commands),
    }
}

pub(super) fn continue_with(
    model: &mut Model,
    task: ShiftTask,
    schedule: Reference,
    commands: &mut Vec<Command>,
) {
    match task {
        ShiftTask::Override => {
            let picker = dialog::duration_picker(&[60, 120, 240, 480, 720, 1440, 2880, 10_080]);
            model.overlay = Some(Overlay::Override { schedule, picker });
        }
        ShiftTask::RequestCover => {
            let hint = "Asks your teammates to take your current or next shift. Add a note (optional).";
            forms::prompt(model, TextPurpose::CoverNote(schedule), "", hint);
        }
        ShiftTask::HandoffNote => {
            let purpose = TextPurpose::HandoffNote(schedule);
            commands.push(Command::Hint(purpose.clone()));
            forms::prompt(
                model,
                purpose,
                "",
                "The next person on call gets this note when their shift starts.",
            );
        }
    }
}

/// The schedules on which the user has a current or upcoming shift.
pub(super) fn own_schedules(model: &Model) -> Vec<Reference> {
    let shifts = model
        .overview
        .get()
        .into_iter()
        .flat_map(|overview| overview.current_shifts.iter().chain(&overview.next_shifts));
    let mut schedules: Vec<Reference> = shifts.map(|shift| shift.schedule.clone()).collect();
    schedules.sort();
    schedules.dedup();
    schedules
}

fn schedule_under_cursor(model: &Model) -> Option<Reference> {
    if model.screen != Screen::Oncall {
        return None;
    }
    let id = model.oncall_data.open.clone().or_else(|| oncall::selected_schedule_id(model))?;
    let name = model.oncall_data.schedule(&id)?.name.clone();
    Some(Reference { id, name })
}

pub(super) fn refresh(model: &mut Model, commands: &mut Vec<Command>) {
    if model.screen == Screen::Me {
        model.overview.mark_handoff_seen();
    }
    let can_load = matches!(model.connection, ConnectionState::Live) && model.data.me().is_some();
    if can_load && model.overview.start_loading(model.now) {
        commands.push(Command::Overview);
    }
}

pub(super) fn overview_loaded(model: &mut Model, result: Result<Overview, String>) {
    let before = model.overview.get().map(|overview| overview.handed_over.clone()).unwrap_or_default();
    model.overview.store(result.map_err(|reason| clean(&reason)));
    let Some(overview) = model.overview.get().filter(|overview| overview.handed_over != before) else {
        return;
    };
    for number in overview.handed_over.symmetric_difference(&before) {
        if let Some(incident) = model.data.incidents.get_mut(number) {
            incident.is_handed_over = incident.status.is_open() && overview.handed_over.contains(number);
        }
    }
    // A frozen list must keep its rows; it is rebuilt when it is unfrozen.
    if model.list.frozen.is_none() {
        filter::rebuild(model);
    }
}
