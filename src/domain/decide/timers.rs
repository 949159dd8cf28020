//! Processes the timers that are due.

use std::time::Duration;

use pd_base::mutants::{self, Mutant};

use super::draft::Draft;
use super::events;
use super::incidents::{acknowledgement, handover, urgency};
use super::paging::{escalation, hold, page, retry};
use super::services::heartbeat_pings;
use crate::access::actor::Agent;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::{ResolveReason, Timer};

/// Maximum number of incident timers that fire in one decision. This limit is needed because the resulting pages
/// are planned later and do not count toward the timers' budget.
pub const TIMERS_MAX: usize = 256;

/// If a timer is overdue by more than this, the server must have been down or the clock must have jumped.
const LATE_AFTER: Duration = Duration::from_secs(60);

/// How often a short auto-resolve timeout is checked again. A hold may end early, or the incident may be reassigned.
const AUTO_RESOLVE_RECHECK: Duration = Duration::from_hours(1);

pub(super) fn decide(draft: &mut Draft) {
    if draft.state.outages.is_local() && mutants::is(Mutant::OutageTimersStopped) {
        return;
    }
    // Process maintenance windows first. When a window moves to its next occurrence, the timers of the incidents
    // that it held can become due.
    super::services::maintenance::process_due_windows(draft);
    heartbeat_pings::process_due(draft);
    let now = draft.now;
    let timers = draft.state.timers.clone();
    let due = timers.iter().take_while(|(at, ..)| *at <= now).take(TIMERS_MAX);
    draft.budget.for_each(draft, due, |draft, &(at, number, timer)| {
        // Firing an earlier timer of the same incident may have removed this timer.
        if draft.state.timers.contains(&(at, number, timer)) {
            fire(draft, number, timer);
        }
    });
}

fn fire(draft: &mut Draft, number: IncidentNumber, timer: Timer) {
    let Some(incident) = draft.open_incident(number) else { return };
    let by = Agent::Service(incident.service);
    match timer {
        Timer::AutoResolve => auto_resolve(draft, number),
        Timer::ChangeUrgency => urgency::apply_scheduled(draft, number),
        Timer::Unacknowledge => acknowledgement::time_out(draft, number, by),
        Timer::HandOver => handover::check(draft, number),
        Timer::Page => page::send_deferred(draft, number),
        Timer::Escalate => escalation::time_out(draft, number),
        Timer::Remind => acknowledgement::remind(draft, number),
        Timer::Release => hold::end(draft, number),
        Timer::EndReportWait => retry::end_report_wait(draft, number),
    }
}

/// Resolves an incident whose auto-resolve timeout has passed, or postpones the timer.
fn auto_resolve(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    let timeout = draft.state.auto_resolve_timeout(incident);
    let recheck_at = draft.now.plus(timeout.max(AUTO_RESOLVE_RECHECK));
    let mut until = draft.state.auto_resolve_time(incident).map_or(recheck_at, |at| at.min(recheck_at));
    // A late timer restarts the timeout. After downtime or a clock jump, the escalation has not had time to run,
    // and resolving the incident would cancel its pages.
    let is_late = match &incident.hold {
        // The hold's own timer is overdue too, and has yet to page.
        Some(hold) => hold.until.is_some_and(|end| end <= draft.now),
        // Even after a short outage, an overdue escalation may have only just paged.
        None => incident
            .auto_resolve_at
            .is_some_and(|due| draft.now.since(due) > LATE_AFTER || incident.last_tried_at() > due),
    };
    if is_late || incident.has_reached_nobody() || incident.awaits_first_delivery(draft.now) {
        until = until.max(draft.now.plus(timeout));
    }
    if until > draft.now && draft.state.has_format_8() {
        draft.emit(Fact::AutoResolvePostponed { number, until, at: draft.now });
    } else {
        let by = Agent::Service(incident.service);
        events::resolve(draft, number, by, ResolveReason::AutoResolveTimeout);
    }
}
