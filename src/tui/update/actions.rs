//! Actions: requested, confirmed when necessary, queued, answered, undone.

use crate::keys::Key;
use crate::message::{Command, Outcome};
use crate::model::action_queue::{IncidentAction, Target, WAITING_MAX, describe_targets};
use crate::model::picker::Picker;
use crate::model::read::names;
use crate::model::{ConnectionState, Incident, Model, Overlay, Screen, Status};
use crate::text::clean;

/// The incidents that an action applies to; shows a message with the reason if there are none.
fn targets(model: &mut Model, fits: impl Fn(&Incident) -> bool, otherwise: &str) -> Option<Vec<Target>> {
    if let Some(why) = model.read_only() {
        model.show_error(format!("{why}: nothing can be changed from here"));
        return None;
    }
    if model.screen != Screen::Incidents {
        model.show_error("this works only on incidents: press 1");
        return None;
    }
    let numbers = match &model.detail {
        Some(detail) => vec![detail.number],
        None => model.list.targets(),
    };
    let meant: Vec<&Incident> =
        numbers.iter().filter_map(|number| model.data.incidents.get(number)).collect();
    let one = (meant.len() == 1).then(|| meant[0].number);
    let targets: Vec<_> = meant.iter().filter(|it| fits(it)).map(|it| target(it)).collect();
    if targets.is_empty() {
        model.show_message(match one {
            Some(number) => format!("#{number} {otherwise}"),
            None if meant.is_empty() => "nothing is under the cursor".to_owned(),
            None => format!("each of them {otherwise}"),
        });
        return None;
    }
    Some(targets)
}

fn target(incident: &Incident) -> Target {
    Target { number: incident.number, id: incident.id.clone(), level: incident.level }
}

fn is_open(incident: &Incident) -> bool {
    incident.status.is_open()
}

pub(super) fn acknowledge(model: &mut Model, key: Option<Key>) {
    let fits = |it: &Incident| matches!(it.status, Status::Triggered | Status::Held);
    let otherwise = already(model);
    if let Some(targets) = targets(model, fits, &otherwise) {
        confirm_or_queue(model, IncidentAction::Acknowledge, targets, key);
    }
}

pub(super) fn resolve(model: &mut Model, key: Option<Key>) {
    if let Some(targets) = targets(model, is_open, "is resolved already") {
        confirm(model, IncidentAction::Resolve, targets, key);
    }
}

/// Pages the next level. Where none has one, it offers to assign instead.
pub(super) fn escalate(model: &mut Model, key: Option<Key>, commands: &mut Vec<Command>) {
    let Some(mut targets) = targets(model, is_open, "is resolved already") else { return };
    let all = describe_targets(&targets);
    targets.retain(|target| model.data.incidents.get(&target.number).is_some_and(|it| !it.is_on_last_level));
    if !targets.is_empty() {
        return confirm(model, IncidentAction::Escalate, targets, key);
    }
    model.show_message(format!("there is no further level for {all}: choose who is paged instead"));
    assign(model, commands);
}

/// `is acknowledged already by ann`
fn already(model: &Model) -> String {
    match model.current() {
        Some(it) if !it.status.is_open() => "is resolved already".to_owned(),
        Some(it) if !it.acknowledged_by.is_empty() => {
            format!("is acknowledged already by {}", names(&it.acknowledged_by))
        }
        Some(_) | None => "is acknowledged already".to_owned(),
    }
}

/// Opens the choice of assignees.
pub(super) fn assign(model: &mut Model, commands: &mut Vec<Command>) {
    let Some(targets) = targets(model, is_open, "is resolved already") else { return };
    if !matches!(model.connection, ConnectionState::Live) {
        return model.show_error("offline: possible assignees are not known");
    }
    let picker = Picker::new(Vec::new());
    model.overlay = Some(Overlay::Assign { targets, picker, chosen: Vec::new(), asking: true });
    commands.push(Command::Assignees);
}

/// Opens the choice of a duration.
pub(super) fn snooze(model: &mut Model) {
    if let Some(targets) = targets(model, is_open, "is resolved already") {
        model.overlay = Some(Overlay::Snooze { targets, picker: super::dialogue::durations() });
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
        Err(reason) => model.show_error(format!("no note was written: {reason}")),
        Ok(None) => model.show_message("nothing was written: no note"),
        Ok(Some(text)) => queue(model, &IncidentAction::Note(text), targets),
    }
}

/// Merges the selected incidents into the one under the cursor.
pub(super) fn merge(model: &mut Model, key: Option<Key>) {
    let Some(mut targets) = targets(model, is_open, "is resolved already") else { return };
    let into = model.current().filter(|it| is_open(it)).map(target);
    let Some(into) = into.filter(|_| model.detail.is_none() && !model.list.selected.is_empty()) else {
        return model
            .show_message("select what to merge with space, go to the one that stays, and merge then");
    };
    targets.retain(|it| it.number != into.number);
    if targets.is_empty() {
        return model.show_message(format!("select more than #{}, which stays", into.number));
    }
    confirm(model, IncidentAction::Merge(into), targets, key);
}

/// Queues an action; for several incidents it first asks for confirmation.
pub(super) fn confirm_or_queue(
    model: &mut Model,
    deed: IncidentAction,
    targets: Vec<Target>,
    key: Option<Key>,
) {
    if targets.len() > 1 {
        confirm(model, deed, targets, key);
    } else {
        queue(model, &deed, &targets);
    }
}

fn confirm(model: &mut Model, deed: IncidentAction, targets: Vec<Target>, again: Option<Key>) {
    model.overlay = Some(Overlay::Confirm { deed, targets, again });
}

/// Adds an action to the queue, which is sent at once if the server is connected.
pub(super) fn queue(model: &mut Model, deed: &IncidentAction, targets: &[Target]) {
    if !model.actions.add(deed, targets, model.now) {
        return model.show_error(format!("{WAITING_MAX} actions are queued already: nothing was added"));
    }
    model.list.selected.clear();
    model.list.range = None;
    if !matches!(model.connection, ConnectionState::Live) {
        let what = deed.description(targets);
        model.show_message(format!("queued: {what}; sent when the server is back"));
    }
}

/// Cancels the last queued action, or asks the server to undo the last one.
pub(super) fn undo(model: &mut Model) {
    if let Some(why) = model.read_only() {
        return model.show_error(format!("{why}: nothing can be changed from here"));
    }
    if let Some(act) = model.actions.cancel_last() {
        let what = act.action.description(&act.targets);
        return model.show_message(format!("cancelled before it was sent: {what}"));
    }
    if !matches!(model.connection, ConnectionState::Live) {
        return model.show_error("offline: only the server can undo what it did");
    }
    queue(model, &IncidentAction::Undo, &[]);
}

/// Handles the result of an action.
pub(super) fn handle_result(model: &mut Model, ticket: u64, outcome: Outcome) {
    match outcome {
        Outcome::Unreachable { reason, again_in } => {
            model.actions.retry_later(ticket, model.now, again_in);
            model.show_error(format!("the server is unreachable; trying again later: {}", clean(&reason)));
        }
        Outcome::Done(said) => {
            let Some(act) = model.actions.complete(ticket) else { return };
            let undo = if act.action.can_be_undone() {
                let key = model.settings.keymap.first(crate::keys::Action::Undo);
                key.map(|key| format!(" ({key} undoes it)")).unwrap_or_default()
            } else {
                String::new()
            };
            let done = said.map_or_else(|| act.action.done_description(&act.targets), |it| clean(&it));
            model.show_message(done + &undo);
        }
        Outcome::Failed(reason) => {
            let Some(act) = model.actions.complete(ticket) else { return };
            let what = act.action.description(&act.targets);
            model.show_error(format!("cannot {what}: {}", clean(&reason)));
        }
    }
}
