//! The life cycle of an action: requesting it, confirming it if necessary, queuing it, handling its result, and
//! undoing it.

use super::{forms, report};
use crate::keys::{Action, Key};
use crate::message::{Command, Outcome, Receipt};
use crate::model::action_queue::{
    Denial, Operation, PartialResult, QUEUED_ACTIONS_MAX, QueuedAction, TARGETS_MAX, Target, describe_targets,
};
use crate::model::form::ChoicePurpose;
use crate::model::incident::Responder;
use crate::model::read::names;
use crate::model::{ConnectionState, Incident, Model, Overlay, Screen, Status};
use crate::text::clean;

/// Returns whether actions are allowed, and shows the reason if they are not.
pub(super) fn may_act(model: &mut Model) -> bool {
    let Some(why) = model.read_only() else { return true };
    model.show_error(format!("{why}: actions are disabled"));
    false
}

/// Returns whether the incidents screen is active, and shows an error if it is not.
pub(super) fn is_on_incidents(model: &mut Model) -> bool {
    if model.screen != Screen::Incidents {
        model.show_error("only available on the incidents screen: press 1");
    }
    model.screen == Screen::Incidents
}

/// Returns the incidents that an action applies to. If there are none, shows the reason and returns `None`.
fn targets(
    model: &mut Model,
    is_eligible: impl Fn(&Incident) -> bool,
    ineligible_reason: &str,
) -> Option<Vec<Target>> {
    if !may_act(model) || !is_on_incidents(model) {
        return None;
    }
    let numbers = match &model.detail {
        Some(detail) => vec![detail.number],
        None => model.list.targets(),
    };
    let candidates: Vec<&Incident> =
        numbers.iter().filter_map(|number| model.data.incidents.get(number)).collect();
    let single_number = (candidates.len() == 1).then(|| candidates[0].number);
    let targets: Vec<_> =
        candidates.iter().copied().filter(|incident| is_eligible(incident)).map(Target::of).collect();
    if targets.is_empty() {
        model.show_message(match single_number {
            Some(number) => format!("#{number} {ineligible_reason}"),
            None if candidates.is_empty() => "no incident selected".to_owned(),
            None => format!("every selected incident {ineligible_reason}"),
        });
        return None;
    }
    Some(targets)
}

fn is_open(incident: &Incident) -> bool {
    incident.status.is_open()
}

pub(super) fn acknowledge(model: &mut Model, key: Option<Key>) {
    // Acknowledging is how a user accepts a pending responder request. Allow such a user to acknowledge even if
    // someone else already has.
    let me = model.data.me().map(str::to_owned);
    let is_eligible = |incident: &Incident| {
        let is_requested = incident.responder(me.as_deref()).is_some_and(Responder::is_pending);
        matches!(incident.status, Status::Triggered | Status::Held)
            || (is_requested && incident.status.is_open())
    };
    let ineligible_reason = cannot_acknowledge_reason(model);
    if let Some(targets) = targets(model, is_eligible, &ineligible_reason) {
        confirm_or_queue(model, Operation::Acknowledge, targets, key);
    }
}

pub(super) fn resolve(model: &mut Model, key: Option<Key>) {
    if let Some(targets) = targets(model, is_open, "is already resolved") {
        confirm(model, Operation::Resolve, targets, key);
    }
}

/// Pages the next level. If none of the incidents has a next level, offers to assign them instead.
pub(super) fn escalate(model: &mut Model, key: Option<Key>, commands: &mut Vec<Command>) {
    let Some(mut targets) = targets(model, is_open, "is already resolved") else { return };
    let subject = describe_targets(&targets);
    targets.retain(|target| {
        model.data.incidents.get(&target.number).is_some_and(|incident| !incident.is_on_last_level)
    });
    if !targets.is_empty() {
        return confirm(model, Operation::Escalate, targets, key);
    }
    model.show_message(format!("cannot escalate {subject} further: choose who to page"));
    assign(model, commands);
}

/// Explains why the current incident cannot be acknowledged, as in `is already acknowledged by ann`.
fn cannot_acknowledge_reason(model: &Model) -> String {
    match model.current() {
        Some(incident) if !incident.status.is_open() => "is already resolved".to_owned(),
        Some(incident) if !incident.acknowledged_by.is_empty() => {
            format!("is already acknowledged by {}", names(&incident.acknowledged_by))
        }
        Some(_) | None => "is already acknowledged".to_owned(),
    }
}

/// Opens the assignee chooser.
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

/// Opens the snooze duration picker.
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

/// Handles the editor's result by queuing the note, unless it is empty or the editor failed.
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
    targets.retain(|target| target.number != into.number);
    if targets.is_empty() {
        return model.show_message(format!("select other incidents to merge into #{}", into.number));
    }
    confirm(model, Operation::Merge(into), targets, key);
}

/// Queues an action, asking for confirmation first if it affects several incidents.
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

pub(super) fn confirm(
    model: &mut Model,
    operation: Operation,
    targets: Vec<Target>,
    repeat_key: Option<Key>,
) {
    model.overlay = Some(Overlay::Confirm { operation, targets, repeat_key });
}

/// Adds an action to the queue. While the UI is connected to the server, queued actions are sent without delay.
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

/// Cancels the last action if it has not been sent yet. Otherwise, asks the server to undo it.
pub(super) fn undo(model: &mut Model) {
    if !may_act(model) {
        return;
    }
    if let Some(queued) = model.actions.cancel_last() {
        let what = queued.action.description(&queued.targets);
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
        Outcome::Unreachable { reason, retry_in } => {
            model.actions.retry_later(ticket, model.now, retry_in);
            model.show_error(format!("server unreachable, will retry: {}", clean(&reason)));
        }
        Outcome::Done(receipt) => complete(model, ticket, receipt, Vec::new()),
        Outcome::PartlyDenied(receipt, denials) => complete(model, ticket, *receipt, denials),
        Outcome::Failed(reason) => {
            let Some(queued) = model.actions.complete(ticket) else { return };
            let what = queued.action.description(&queued.targets);
            model.show_error(format!("cannot {what}: {}", clean(&reason)));
            forms::reopen_rejected(model, queued, &reason);
        }
    }
}

/// Reloads data that the action may have changed but that the change stream does not update.
fn reload_affected(model: &mut Model, queued: &QueuedAction) {
    if queued.targets.is_empty() {
        model.overview.mark_outdated();
        model.oncall_data.mark_outdated();
    }
    if matches!(queued.action, Operation::Note(_) | Operation::StatusUpdate(_)) {
        for target in &queued.targets {
            // A resolved incident may have been archived, and the stream carries no timeline entries for archived
            // incidents.
            if model.data.incidents.get(&target.number).is_some_and(|incident| !is_open(incident)) {
                model.timelines.reload(target.number);
            }
        }
    }
}

/// Removes an action from the queue and shows its result.
fn complete(model: &mut Model, ticket: u64, mut receipt: Receipt, mut denials: Vec<Denial>) {
    let Some(queued) = model.actions.complete(ticket) else { return };
    reload_affected(model, &queued);
    let QueuedAction { action, mut targets, batch, .. } = queued;
    targets.retain(|target| !denials.iter().any(|denial| denial.number == target.number));
    if let Receipt::Incidents(incidents) = &mut receipt {
        if let Some(earlier) = model.actions.partial.take().filter(|earlier| earlier.batch == batch) {
            targets.splice(0..0, earlier.targets);
            incidents.splice(0..0, earlier.incidents);
            denials.splice(0..0, earlier.denials);
        }
        if model.actions.queue.front().is_some_and(|next| next.batch == batch) {
            model.actions.partial =
                Some(PartialResult { batch, targets, incidents: std::mem::take(incidents), denials });
            return;
        }
    }
    let denied = report::denied(&denials);
    if targets.is_empty() && !denied.is_empty() {
        return model.show_error(format!("nothing changed; {}", denied.join("; ")));
    }
    let mut report = report::build(model, &action, &targets, receipt);
    report.warnings.extend(denied);
    let mut text = report.text;
    for warning in &report.warnings {
        text += &format!("; {warning}");
    }
    // The server can undo only the last request. A large action is split into several requests, so an undo would
    // revert only part of it.
    let can_undo =
        action.can_be_undone() && report.has_changed && targets.len() + denials.len() <= TARGETS_MAX;
    if let Some(key) = model.settings.keymap.first(Action::Undo).filter(|_| can_undo) {
        text += &format!(" ({key} to undo)");
    }
    if report.warnings.is_empty() {
        model.show_message(text);
    } else {
        model.show_error(text);
    }
}
