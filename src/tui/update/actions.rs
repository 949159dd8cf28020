//! Actions: requested, confirmed when necessary, queued, answered, undone.

use super::{forms, report};
use crate::keys::{Action, Key};
use crate::message::{Command, Outcome, Receipt};
use crate::model::action_queue::{
    Operation, PartialResult, QUEUED_ACTIONS_MAX, QueuedAction, TARGETS_MAX, Target, describe_targets,
};
use crate::model::form::ChoicePurpose;
use crate::model::incident::Responder;
use crate::model::read::names;
use crate::model::{ConnectionState, Incident, Model, Overlay, Screen, Status};
use crate::text::clean;

/// Shows the reason if it returns `false`.
pub(super) fn may_act(model: &mut Model) -> bool {
    let Some(why) = model.read_only() else { return true };
    model.show_error(format!("{why}: actions are disabled"));
    false
}

/// Shows the reason if it returns `false`.
pub(super) fn is_on_incidents(model: &mut Model) -> bool {
    if model.screen != Screen::Incidents {
        model.show_error("only available on the incidents screen: press 1");
    }
    model.screen == Screen::Incidents
}

/// The incidents that an action applies to; shows a message with the reason if there are none.
fn targets(model: &mut Model, fits: impl Fn(&Incident) -> bool, otherwise: &str) -> Option<Vec<Target>> {
    if !may_act(model) || !is_on_incidents(model) {
        return None;
    }
    let numbers = match &model.detail {
        Some(detail) => vec![detail.number],
        None => model.list.targets(),
    };
    let meant: Vec<&Incident> =
        numbers.iter().filter_map(|number| model.data.incidents.get(number)).collect();
    let one = (meant.len() == 1).then(|| meant[0].number);
    let targets: Vec<_> = meant.iter().copied().filter(|incident| fits(incident)).map(Target::of).collect();
    if targets.is_empty() {
        model.show_message(match one {
            Some(number) => format!("#{number} {otherwise}"),
            None if meant.is_empty() => "no incident selected".to_owned(),
            None => format!("every selected incident {otherwise}"),
        });
        return None;
    }
    Some(targets)
}

fn is_open(incident: &Incident) -> bool {
    incident.status.is_open()
}

pub(super) fn acknowledge(model: &mut Model, key: Option<Key>) {
    // A requested responder joins by acknowledging, even if someone else already has.
    let me = model.data.me().map(str::to_owned);
    let fits = |incident: &Incident| {
        let is_requested = incident.responder(me.as_deref()).is_some_and(Responder::is_pending);
        matches!(incident.status, Status::Triggered | Status::Held)
            || (is_requested && incident.status.is_open())
    };
    let otherwise = cannot_acknowledge_reason(model);
    if let Some(targets) = targets(model, fits, &otherwise) {
        confirm_or_queue(model, Operation::Acknowledge, targets, key);
    }
}

pub(super) fn resolve(model: &mut Model, key: Option<Key>) {
    if let Some(targets) = targets(model, is_open, "is already resolved") {
        confirm(model, Operation::Resolve, targets, key);
    }
}

/// Pages the next level. Where none has one, it offers to assign instead.
pub(super) fn escalate(model: &mut Model, key: Option<Key>, commands: &mut Vec<Command>) {
    let Some(mut targets) = targets(model, is_open, "is already resolved") else { return };
    let all = describe_targets(&targets);
    targets.retain(|target| model.data.incidents.get(&target.number).is_some_and(|it| !it.is_on_last_level));
    if !targets.is_empty() {
        return confirm(model, Operation::Escalate, targets, key);
    }
    model.show_message(format!("cannot escalate {all} further: choose who to page"));
    assign(model, commands);
}

/// `is acknowledged already by ann`
fn cannot_acknowledge_reason(model: &Model) -> String {
    match model.current() {
        Some(it) if !it.status.is_open() => "is already resolved".to_owned(),
        Some(it) if !it.acknowledged_by.is_empty() => {
            format!("is already acknowledged by {}", names(&it.acknowledged_by))
        }
        Some(_) | None => "is already acknowledged".to_owned(),
    }
}

/// Opens the choice of assignees.
pub(super) fn assign(model: &mut Model, commands: &mut Vec<Command>) {
    if let Some(targets) = targets(model, is_open, "is already resolved") {
        forms::choose(model, ChoicePurpose::Assign(targets), commands);
    }
}

pub(super) fn priority(model: &mut Model, commands: &mut Vec<Command>) {
    if let Some(targets) = targets(model, is_open, "is already resolved") {
        forms::choose(model, ChoicePurpose::Priority(targets), commands);
    }
}

/// Opens the choice of a duration.
pub(super) fn snooze(model: &mut Model) {
    if let Some(targets) = targets(model, is_open, "is already resolved") {
        let picker = super::dialog::duration_picker(&[15, 30, 60, 120, 240, 480, 720, 1440, 2880, 10_080]);
        model.overlay = Some(Overlay::Snooze { targets, picker });
    }
}

/// Opens the editor for a note.
pub(super) fn note(model: &mut Model, commands: &mut Vec<Command>) {
    let Some(targets) = targets(model, |_| true, "") else { return };
    let about = match targets.as_slice() {
        [one] => model.data.incidents.get(&one.number).map(Incident::headline).unwrap_or_default(),
        many => describe_targets(many),
    };
    commands.push(Command::EditNote { targets, about });
}

/// Handles the note from the editor.
pub(super) fn note_written(model: &mut Model, targets: &[Target], text: Result<Option<String>, String>) {
    match text {
        Err(reason) => model.show_error(format!("note not saved: {reason}")),
        Ok(None) => model.show_message("empty note discarded"),
        Ok(Some(text)) => queue(model, &Operation::Note(text), targets),
    }
}

/// Merges the selected incidents into the one under the cursor.
pub(super) fn merge(model: &mut Model, key: Option<Key>) {
    let Some(mut targets) = targets(model, is_open, "is already resolved") else { return };
    let into = model.current().filter(|incident| is_open(incident)).map(Target::of);
    let Some(into) = into.filter(|_| model.detail.is_none() && !model.list.selected.is_empty()) else {
        return model.show_message("press Space to select incidents, highlight the one to keep, then merge");
    };
    targets.retain(|it| it.number != into.number);
    if targets.is_empty() {
        return model.show_message(format!("select other incidents to merge into #{}", into.number));
    }
    confirm(model, Operation::Merge(into), targets, key);
}

/// Queues an action; for several incidents it first asks for confirmation.
pub(super) fn confirm_or_queue(
    model: &mut Model,
    operation: Operation,
    targets: Vec<Target>,
    key: Option<Key>,
) {
    if targets.len() > 1 {
        confirm(model, operation, targets, key);
    } else {
        queue(model, &operation, &targets);
    }
}

pub(super) fn confirm(model: &mut Model, operation: Operation, targets: Vec<Target>, again: Option<Key>) {
    model.overlay = Some(Overlay::Confirm { operation, targets, repeat_key: again });
}

/// Adds an action to the queue, which is sent at once if the server is connected.
pub(super) fn queue(model: &mut Model, operation: &Operation, targets: &[Target]) {
    if !model.actions.add(operation, targets, model.now) {
        return model.show_error(format!("the action queue is full ({QUEUED_ACTIONS_MAX} actions)"));
    }
    model.list.selected.clear();
    model.list.range = None;
    if !matches!(model.connection, ConnectionState::Live) {
        let what = operation.description(targets);
        model.show_message(format!("queued: {what}; will be sent on reconnect"));
    }
}

/// Cancels the last queued action, or asks the server to undo the last one.
pub(super) fn undo(model: &mut Model) {
    if !may_act(model) {
        return;
    }
    if let Some(act) = model.actions.cancel_last() {
        let what = act.action.description(&act.targets);
        return model.show_message(format!("canceled before sending: {what}"));
    }
    if !matches!(model.connection, ConnectionState::Live) {
        return model.show_error("offline: cannot undo an action that was already sent");
    }
    queue(model, &Operation::Undo, &[]);
}

/// Handles the result of an action.
pub(super) fn handle_result(model: &mut Model, ticket: u64, outcome: Outcome) {
    match outcome {
        Outcome::Unreachable { reason, retry_in: again_in } => {
            model.actions.retry_later(ticket, model.now, again_in);
            model.show_error(format!("server unreachable, will retry: {}", clean(&reason)));
        }
        Outcome::Done(receipt) => {
            let Some(act) = model.actions.complete(ticket) else { return };
            reload_affected(model, &act);
            show_result(model, act, receipt);
        }
        Outcome::Failed(reason) => {
            let Some(act) = model.actions.complete(ticket) else { return };
            let what = act.action.description(&act.targets);
            model.show_error(format!("cannot {what}: {}", clean(&reason)));
            forms::reopen_rejected(model, act, &reason);
        }
    }
}

/// Requests the data that the action may have changed and that the change stream does not carry.
fn reload_affected(model: &mut Model, act: &QueuedAction) {
    if act.targets.is_empty() {
        model.overview.mark_outdated();
        model.oncall_data.mark_outdated();
    }
    if matches!(act.action, Operation::Note(_) | Operation::StatusUpdate(_)) {
        for target in &act.targets {
            // A resolved incident may be archived, and the stream has no entries for those.
            if model.data.incidents.get(&target.number).is_some_and(|incident| !is_open(incident)) {
                model.timelines.reload(target.number);
            }
        }
    }
}

fn show_result(model: &mut Model, act: QueuedAction, mut receipt: Receipt) {
    let QueuedAction { action, mut targets, batch, .. } = act;
    if let Receipt::Incidents(incidents) = &mut receipt {
        if let Some(earlier) = model.actions.partial.take().filter(|earlier| earlier.batch == batch) {
            targets.splice(0..0, earlier.targets);
            incidents.splice(0..0, earlier.incidents);
        }
        if model.actions.queue.front().is_some_and(|next| next.batch == batch) {
            model.actions.partial =
                Some(PartialResult { batch, targets, incidents: std::mem::take(incidents) });
            return;
        }
    }
    let report = report::build(model, &action, &targets, receipt);
    let mut text = report.text;
    for warning in &report.warnings {
        text += &format!("; {warning}");
    }
    // The server undoes one request, which is only a part of an action that was split.
    let can_undo = action.can_be_undone() && report.has_changed && targets.len() <= TARGETS_MAX;
    if let Some(key) = model.settings.keymap.first(Action::Undo).filter(|_| can_undo) {
        text += &format!(" ({key} to undo)");
    }
    if report.warnings.is_empty() {
        model.show_message(text);
    } else {
        model.show_error(text);
    }
}
