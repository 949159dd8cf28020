//! Handles keys in choosers and prompts, and builds the resulting operations.

use crossterm::event::{KeyCode, KeyEvent};
use pd_wire::rest::incident::ConferenceBridgeUpdate;
use tui_input::Input;

use super::{actions, filter, shifts};
use crate::message::{Command, Hint};
use crate::model::action_queue::{Operation, QueuedAction, Target};
use crate::model::form::{Choice, ChoiceKind, ChoicePurpose, Chooser, Prompt, TextPurpose};
use crate::model::picker::{self, Picker};
use crate::model::{ConnectionState, Model, Overlay};
use crate::text::clean;

const RECIPIENTS_MAX: usize = 4;

pub(super) fn choose(model: &mut Model, purpose: ChoicePurpose, commands: &mut Vec<Command>) {
    if !matches!(model.connection, ConnectionState::Live) {
        // The teams cannot be listed, but the user must still be able to see everything that has been loaded.
        if purpose == ChoicePurpose::Team && model.list.team.is_some() {
            return filter::set_team(model, None);
        }
        return model.show_error(format!("offline: cannot list {}", purpose.noun()));
    }
    commands.push(Command::Choices(purpose.kinds()));
    let chooser = Chooser { purpose, picker: Picker::new(Vec::new()), marked: Vec::new(), is_loading: true };
    model.overlay = Some(Overlay::Choose(chooser));
}

pub(super) fn choices_loaded(model: &mut Model, kinds: &[ChoiceKind], result: Result<Vec<Choice>, String>) {
    // The response may be for a dialog that was closed in the meantime.
    let is_waiting = |overlay: &mut Overlay| matches!(overlay, Overlay::Choose(chooser) if chooser.is_loading && chooser.purpose.kinds() == kinds);
    let Some(Overlay::Choose(mut chooser)) = model.overlay.take_if(is_waiting) else { return };
    let noun = chooser.purpose.noun();
    match result {
        Err(reason) => model.show_error(format!("cannot list {noun}: {}", clean(&reason))),
        Ok(choices) if choices.is_empty() && chooser.purpose != ChoicePurpose::Team => {
            model.show_message(format!("there are no {noun}"))
        }
        Ok(choices) => {
            chooser.picker.choices = entries(model, &chooser.purpose, choices);
            chooser.picker.apply_filter();
            chooser.is_loading = false;
            model.overlay = Some(Overlay::Choose(chooser));
        }
    }
}

/// Builds the chooser's entries. The most likely choice comes first, so that pressing Enter is often enough.
fn entries(
    model: &Model,
    purpose: &ChoicePurpose,
    mut choices: Vec<Choice>,
) -> Vec<(String, Option<Choice>)> {
    match purpose {
        ChoicePurpose::Lead(_) => {
            choices.sort_by_key(|user| Some(user.reference.id.as_str()) != model.data.me());
        }
        ChoicePurpose::Page | ChoicePurpose::Responders(_) => {
            choices.sort_by_key(|choice| Some(choice.reference.id.as_str()) == model.data.me());
        }
        ChoicePurpose::Team => {
            choices.sort_by_key(|team| !model.is_member_of(&team.reference.id));
            let teams = choices.into_iter().map(|team| (team.reference.name.clone(), Some(team)));
            return [("(all teams)".to_owned(), None)].into_iter().chain(teams).collect();
        }
        ChoicePurpose::Schedule(_) => {
            let own = shifts::own_schedules(model);
            choices.sort_by_key(|schedule| !own.contains(&schedule.reference));
        }
        _ => {}
    }
    let mut entries: Vec<_> =
        choices.into_iter().map(|choice| (label(model, &choice), Some(choice))).collect();
    if matches!(purpose, ChoicePurpose::Priority(_) | ChoicePurpose::Lead(_)) {
        entries.push(("(none)".to_owned(), None));
    }
    entries
}

fn label(model: &Model, choice: &Choice) -> String {
    let name = &choice.reference.name;
    match (choice.kind, choice.period) {
        (_, Some(period)) => format!("{name}, {}", model.settings.period(period, model.now)),
        (ChoiceKind::Team, _) => format!("{name} (team)"),
        (ChoiceKind::Service, _) => format!("{name} (service)"),
        (ChoiceKind::Policy, _) => format!("{name} (escalation policy)"),
        _ => name.clone(),
    }
}

/// Handles a key in a chooser and returns whether the chooser stays open.
pub(super) fn press_in_chooser(
    model: &mut Model,
    chooser: &mut Chooser,
    event: &KeyEvent,
    commands: &mut Vec<Command>,
) -> bool {
    let current = chooser.picker.current().map(|(_, choice)| choice.clone());
    match (event.code, current) {
        (KeyCode::Enter, _) if !chooser.marked.is_empty() => {
            apply_choices(model, chooser.purpose.clone(), chooser.marked.clone(), commands);
            return false;
        }
        (KeyCode::Enter, Some(choice)) => {
            apply_choices(model, chooser.purpose.clone(), Vec::from_iter(choice), commands);
            return false;
        }
        (KeyCode::Tab, Some(Some(choice))) if chooser.purpose.allows_several(choice.kind) => {
            toggle_mark(chooser, choice);
        }
        (KeyCode::Enter | KeyCode::Tab, _) => {}
        _ => chooser.picker.press(event),
    }
    true
}

fn toggle_mark(chooser: &mut Chooser, choice: Choice) {
    if chooser.marked.contains(&choice) {
        chooser.marked.retain(|marked| *marked != choice);
    } else {
        chooser.marked.push(choice);
    }
    if chooser.picker.input.value().is_empty() {
        chooser.picker.move_by(1);
    } else {
        // Clear the input, so that the next name can be typed right away.
        chooser.picker.input.reset();
        chooser.picker.apply_filter();
    }
}

/// Acts on the user's choices. An empty `choices` means that the user chose to clear the value.
fn apply_choices(
    model: &mut Model,
    purpose: ChoicePurpose,
    choices: Vec<Choice>,
    commands: &mut Vec<Command>,
) {
    let first = choices.first().cloned();
    let reference = first.as_ref().map(|choice| choice.reference.clone());
    match (purpose, first) {
        (ChoicePurpose::Priority(targets), _) => {
            actions::confirm_or_queue(model, Operation::SetPriority(reference), targets, None);
        }
        (ChoicePurpose::Lead(target), _) => actions::queue(model, &Operation::SetLead(reference), &[target]),
        (ChoicePurpose::Team, _) => filter::set_team(model, reference),
        (_, None) => {}
        (ChoicePurpose::Assign(targets), Some(first)) => {
            let operation = if first.kind == ChoiceKind::Policy {
                Operation::AssignPolicy(first.reference)
            } else {
                Operation::AssignUsers(choices.into_iter().map(|choice| choice.reference).collect())
            };
            actions::confirm_or_queue(model, operation, targets, None);
        }
        (ChoicePurpose::Responders(target), Some(_)) => {
            let hint = "Add a message (optional). Enter pages them.";
            prompt(model, TextPurpose::ResponderMessage(target, choices), "", hint);
        }
        (ChoicePurpose::Page, Some(target)) => {
            let hint =
                "What is the problem? This opens an incident that pages until someone acknowledges it.";
            prompt(model, TextPurpose::Page(target), "", hint);
        }
        (ChoicePurpose::Schedule(task), Some(schedule)) => {
            shifts::continue_with(model, task, schedule.reference, commands);
        }
        (ChoicePurpose::AcceptCover, Some(request)) => {
            actions::queue(model, &Operation::AcceptCover(request.reference), &[]);
        }
    }
}

pub(super) fn prompt(model: &mut Model, purpose: TextPurpose, text: &str, hint: &str) {
    let input = Input::new(text.to_owned());
    model.overlay = Some(Overlay::Prompt(Prompt {
        purpose,
        input,
        hint: hint.to_owned(),
        is_hint_a_warning: false,
        problem: None,
    }));
}

/// Reopens the prompt after the server has rejected an action, and restores the text that the user entered. Does
/// nothing if another dialog is open.
pub(super) fn reopen_rejected(model: &mut Model, queued: QueuedAction, reason: &str) {
    let (purpose, text) = match (queued.action, queued.targets.into_iter().next()) {
        (Operation::StatusUpdate(text), Some(target)) => (TextPurpose::StatusUpdate(target), text),
        (Operation::Rename(text), Some(target)) => (TextPurpose::Rename(target), text),
        (Operation::RequestResponders { responders, message, .. }, Some(target)) => {
            (TextPurpose::ResponderMessage(target, responders), message)
        }
        (Operation::Page { target, message }, _) => (TextPurpose::Page(target), message),
        (Operation::RequestCover { schedule, note }, _) => (TextPurpose::CoverNote(schedule), note),
        (Operation::SetHandoffNote { schedule, text }, _) => (TextPurpose::HandoffNote(schedule), text),
        _ => return,
    };
    if model.overlay.is_none() && !text.is_empty() {
        model.overlay = Some(Overlay::Prompt(Prompt {
            purpose,
            input: Input::new(text),
            hint: "This was not sent. Enter tries again.".to_owned(),
            is_hint_a_warning: true,
            problem: Some(clean(reason)),
        }));
    }
}

pub(super) fn hint_loaded(model: &mut Model, purpose: &TextPurpose, hint: Hint) {
    let is_warning = !matches!(&hint, Hint::Audience(audience) if !audience.is_empty());
    let text = match hint {
        Hint::Unknown | Hint::HandoffNote(None) => return,
        Hint::Audience(audience) if audience.is_empty() => {
            "Nobody will be notified: this incident has no reachable subscribers or team channels.".to_owned()
        }
        Hint::Audience(audience) => format!("Audience: {}", clean(&audience.describe(RECIPIENTS_MAX))),
        Hint::HandoffNote(Some(note)) => {
            let written = model.settings.clock(note.at, model.now);
            format!("Replaces the note from {} ({written}): {}", note.author, note.text)
        }
    };
    if let Some(Overlay::Prompt(prompt)) = &mut model.overlay
        && prompt.purpose == *purpose
    {
        prompt.hint = text;
        prompt.is_hint_a_warning = is_warning;
    }
}

/// Handles a key in a prompt and returns whether the prompt stays open.
pub(super) fn press_in_prompt(model: &mut Model, prompt: &mut Prompt, event: &KeyEvent) -> bool {
    if event.code != KeyCode::Enter {
        picker::edit_up_to(&mut prompt.input, event, prompt.purpose.chars_max());
        prompt.problem = None;
        return true;
    }
    match operation(model, prompt.purpose.clone(), prompt.input.value().trim().to_owned()) {
        Ok((operation, target)) => {
            let targets = Vec::from_iter(target);
            // Empty text deletes the handoff note, so ask for confirmation. An accidental Enter must not delete a
            // colleague's note.
            if matches!(&operation, Operation::SetHandoffNote { text, .. } if text.is_empty()) {
                actions::confirm(model, operation, targets, None);
            } else {
                actions::queue(model, &operation, &targets);
            }
            false
        }
        Err(problem) => {
            prompt.problem = Some(problem);
            true
        }
    }
}

fn operation(
    model: &Model,
    purpose: TextPurpose,
    text: String,
) -> Result<(Operation, Option<Target>), String> {
    let incident = |target: &Target| model.data.incidents.get(&target.number);
    Ok(match purpose {
        TextPurpose::Rename(_) if text.is_empty() => return Err("the title cannot be empty".to_owned()),
        TextPurpose::StatusUpdate(_) | TextPurpose::Page(_) if text.is_empty() => {
            return Err("the message cannot be empty".to_owned());
        }
        TextPurpose::Bridge(target) if text.is_empty() => (Operation::SetBridge(None), Some(target)),
        TextPurpose::Bridge(target) => {
            let current = incident(&target).and_then(|incident| incident.bridge.as_deref());
            let bridge = ConferenceBridgeUpdate::from_typed(current, &text)?;
            (Operation::SetBridge(Some(bridge)), Some(target))
        }
        TextPurpose::Rename(target) => (Operation::Rename(text), Some(target)),
        TextPurpose::StatusUpdate(target) => (Operation::StatusUpdate(text), Some(target)),
        TextPurpose::ResponderMessage(target, responders) => {
            let known = incident(&target).into_iter().flat_map(|incident| &incident.responders);
            let active = known.filter(|responder| responder.is_pending() || responder.has_joined());
            let already_asked = active.map(|responder| responder.user.id.clone()).collect();
            (Operation::RequestResponders { responders, message: text, already_asked }, Some(target))
        }
        TextPurpose::Page(target) => (Operation::Page { target, message: text }, None),
        TextPurpose::CoverNote(schedule) => (Operation::RequestCover { schedule, note: text }, None),
        TextPurpose::HandoffNote(schedule) => (Operation::SetHandoffNote { schedule, text }, None),
    })
}
