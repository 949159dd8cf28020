//! Manual pages. If nobody acknowledges a manual page, it is repeated and then escalated, and the user who sent it
//! is kept informed.

use std::time::Duration;

use super::{escalation, page};
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::EscalateReason;
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;

/// Number of times that the assignees are paged before the escalation policy takes over.
const ATTEMPTS_MAX: u8 = 3;
/// The time between attempts, unless the policy's first level has a shorter delay.
const INTERVAL_MAX: Duration = Duration::from_secs(5 * 60);

/// Starts the first attempt of a manual page. Call this whenever manually chosen assignees are paged.
///
/// Does nothing unless the incident is a manual page. As in PagerDuty, other manually assigned incidents do not
/// repeat their pages.
pub(crate) fn start(draft: &mut Draft, number: IncidentNumber) {
    attempt(draft, number, 1);
}

/// Handles an attempt that nobody acknowledged in time.
pub(super) fn time_out(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number) else { return };
    let attempts = incident.escalation.attempts;
    if attempts < ATTEMPTS_MAX {
        attempt(draft, number, attempts + 1);
        draft.page_later(number, Purpose::Reassigned);
    } else {
        let by = Agent::Service(incident.service);
        escalate(draft, number, EscalateReason::Timeout, by);
    }
}

/// Hands a manually assigned incident over to its escalation policy.
pub(super) fn escalate(draft: &mut Draft, number: IncidentNumber, reason: EscalateReason, by: Agent) {
    escalation::enter_level(draft, number, 1, 0, reason, by);
    // If the escalation is exhausted, the policy reached nobody either, and the requester has already been
    // notified.
    if draft.open_incident(number).is_some_and(|incident| !incident.escalation.exhausted) {
        notify_requester(draft, number);
    }
}

/// Notifies the user who sent a manual page that nobody has acknowledged it.
pub(super) fn notify_requester(draft: &mut Draft, number: IncidentNumber) {
    let incident = draft.open_incident(number).filter(|incident| incident.is_manual_page);
    if let Some(requester) = incident.and_then(|incident| incident.timeline.first()?.agent.user()) {
        page::notify_promptly(draft, requester, Notice::PageUnanswered(number));
    }
}

fn attempt(draft: &mut Draft, number: IncidentNumber, attempt: u8) {
    let Some(incident) = draft.open_incident(number).filter(|incident| incident.is_manual_page) else {
        return;
    };
    let first_level = draft.state.policies.get(&incident.policy).and_then(|policy| policy.rules.first());
    let interval =
        first_level.map_or(INTERVAL_MAX, |rule| rule.delay.clamp(escalation::DELAY_MIN, INTERVAL_MAX));
    draft.emit(Fact::ManualPageAttempted {
        number,
        attempt,
        at: draft.now,
        next_at: draft.now.plus(interval),
    });
}
