//! Records each user's last action and undoes it on request.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::incident::record_actor;
use super::index_keys::{change, index_reopened};
use super::timeline::write;
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, UserId};
use crate::incident::action::{ActionKind, LastAction, OverrideChange, UndoState};
use crate::incident::{LogEntryKind, PageState, Status};
use crate::state::State;

/// Saves the current state of these incidents so that the action can be undone later.
pub(super) fn begin(
    state: &mut State,
    by: UserId,
    kind: ActionKind,
    incidents: &[IncidentNumber],
    at: Timestamp,
    cover: Option<Box<OverrideChange>>,
) {
    let before = incidents.iter().filter_map(|number| state.incidents.get(number));
    let before = before.map(|incident| UndoState::of(incident)).collect();
    state.last_actions.insert(by, Arc::new(LastAction { by, what: kind, at, before, cover }));
}

pub(super) fn restore(state: &mut State, number: IncidentNumber, by: UserId, at: Timestamp) {
    let Some(action) = state.last_actions.get(&by).cloned() else { return };
    let Some(before) = action.before.iter().find(|before| before.number == number) else { return };
    let closed = state.incidents.get(&number).filter(|incident| !incident.is_open()).cloned();
    change(state, number, at, |incident| {
        before.restore(incident, by);
        if incident.status == Status::Triggered {
            // Drop the pending pages, because their messages have been canceled.
            incident.escalation.pages.retain(|page| page.state != PageState::Pending);
        }
        record_actor(incident, Agent::User(by), at);
        write(incident, at, Agent::User(by), LogEntryKind::Undone { what: action.what });
    });
    if let Some(closed) = closed {
        index_reopened(state, &closed);
        super::holds::restore_group(state, number, &closed);
    }
}
