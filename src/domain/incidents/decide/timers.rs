//! Processes the timers that are due.

use super::draft::Draft;
use super::{acknowledgement, escalation, event, handover, heartbeat, hold, urgency};
use crate::id::IncidentNumber;
use crate::incident::{Agent, ResolveReason};
use crate::incidents::state::Timer;

/// Maximum number of timers per decision, so that the resulting facts fit into one journal entry.
pub const TIMERS_MAX: usize = 256;
/// A decision takes no more timers once their incidents' assignees have this many contact methods. Each may become part
/// of a page, and a level can have a whole team.
const CONTACTS_MAX: usize = 600;

pub(super) fn decide(draft: &mut Draft) {
    // A window that moves to its next occurrence may make the incidents that it held due.
    let windows = super::command::process_due_windows(draft, TIMERS_MAX);
    let missed = heartbeat::process_due(draft, TIMERS_MAX - windows);
    let room = TIMERS_MAX - windows - missed;
    let due: Vec<_> =
        draft.state.timers.iter().take_while(|(at, ..)| *at <= draft.now).take(room).copied().collect();
    let mut contacts = 0;
    for (at, number, timer) in due {
        // An earlier timer may have removed others of the same incident.
        if draft.state.timers.contains(&(at, number, timer)) {
            fire(draft, number, timer);
            contacts += contacts_to_page(draft, number);
        }
        if contacts >= CONTACTS_MAX {
            break;
        }
    }
}

fn contacts_to_page(draft: &Draft, number: IncidentNumber) -> usize {
    let assignments = draft.open_incident(number).into_iter().flat_map(|incident| &incident.assignments);
    let users = assignments.filter_map(|assignment| draft.state.users.get(&assignment.user));
    users.map(|user| user.contact_methods.len().max(user.notification_rules.len() / 2)).sum()
}

fn fire(draft: &mut Draft, number: IncidentNumber, timer: Timer) {
    let Some(incident) = draft.open_incident(number) else { return };
    let by = Agent::Service(incident.service);
    match timer {
        Timer::AutoResolve => event::resolve(draft, number, by, ResolveReason::AutoResolveTimeout),
        Timer::ChangeUrgency => urgency::apply_scheduled(draft, number),
        Timer::Unacknowledge => acknowledgement::time_out(draft, number, by),
        Timer::HandOver => handover::check(draft, number),
        Timer::Escalate => escalation::time_out(draft, number),
        Timer::Remind => acknowledgement::remind(draft, number),
        Timer::Release => hold::end(draft, number),
    }
}
