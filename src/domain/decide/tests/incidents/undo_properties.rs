//! Tests that an action has no effect if it is undone immediately.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;

use crate::command::{CommandOutput, CommandResult, Operation, StatusChange};
use crate::decide::tests::script::change;
use crate::decide::tests::system::properties::{Step, check_state, run, run_held, steps};
use crate::decide::tests::world::World;
use crate::id::IncidentNumber;
use crate::incident::{PageId, Status};
use crate::state::State;

fn undoable(world: &World, action: u8, number: u64, other: u64) -> Operation {
    let mut change = change(number);
    match action {
        0 => change.status = Some(StatusChange::Acknowledged),
        1 => change.assignees = Some(vec![world.user("cid")]),
        2 => change.escalation_level = Some(1),
        3 => {
            let incidents = vec![IncidentNumber::new(number), IncidentNumber::new(other)];
            return Operation::Snooze { incidents, duration: Duration::from_secs(60), if_open: true };
        }
        _ => {
            let sources = vec![IncidentNumber::new(other)];
            return Operation::Merge { into: IncidentNumber::new(number), sources };
        }
    }
    Operation::UpdateIncidents(vec![change])
}

/// Returns the state without the side effects of an undo: its log entries, counter changes and rescheduled
/// messages.
fn without_undo_traces(state: &State) -> State {
    let mut stripped = State {
        command_results: Default::default(),
        command_records: Default::default(),
        last_actions: Default::default(),
        timed: Default::default(),
        pages_total: 0,
        ..state.clone()
    };
    for number in state.incidents.keys() {
        let incident = Arc::make_mut(stripped.incidents.get_mut(number).unwrap());
        incident.timeline.clear();
        incident.revision = 0;
        incident.updated_at = incident.created_at;
        incident.acted = None;
        incident.handled_by.clear();
        incident.alerts.retain(|alert| alert.moved.is_none());
        for page in &mut incident.escalation.pages {
            page.id = PageId::new(0, 0);
            page.at = None;
        }
        incident.escalation.pages.sort_by_key(|page| page.user);
        for unsure in &mut incident.escalation.unsure {
            unsure.again = false;
        }
    }
    stripped
}

/// Returns the state that an undo should lead to, given the states before and after the action.
///
/// A merge that raises the target's urgency pages the assignees again. An undo does not retract those pages, so the
/// target keeps them.
fn expected_after_undo(before: &State, after_action: &State) -> State {
    let mut expected = before.clone();
    for (number, changed) in &after_action.incidents {
        let Some(incident) = expected.incidents.get_mut(number) else { continue };
        let was_paging = incident.status == Status::Triggered && incident.hold.is_none();
        if was_paging && incident.urgency != changed.urgency {
            Arc::make_mut(incident).escalation.pages.clone_from(&changed.escalation.pages);
        }
    }
    expected
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn immediate_undo_restores_previous_state(
        steps in steps(),
        held in any::<bool>(),
        action in 0..5u8,
        number in 1..6u64,
        other in 1..6u64,
    ) {
        // Skip the steps that remove contact methods. An undo cannot page such a user again, so it would escalate
        // instead of restoring the previous state.
        let steps: Vec<_> =
            steps.into_iter().filter(|step| !matches!(step, Step::DropContacts(_))).collect();
        let mut world = if held { run_held(&steps) } else { run(&steps) };
        let operation = undoable(&world, action, number, other);
        let before = world.state.clone();
        if world.submit(Some("ann"), operation) == CommandResult::Done(CommandOutput::Changed)
            && before.users.contains_key(&world.user("ann"))
        {
            check_state(&world.state);
            let expected = expected_after_undo(&before, &world.state);
            let undone = world.submit(Some("ann"), Operation::Undo);
            check_state(&world.state);
            prop_assert!(matches!(undone, CommandResult::Done(CommandOutput::Undone(_))), "{:?}", undone);
            prop_assert_eq!(without_undo_traces(&world.state), without_undo_traces(&expected));
        }
    }
}
