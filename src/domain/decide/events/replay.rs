//! Special paging rules for events that are replayed from an outage buffer.

use std::time::Duration;

use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::incidents::acknowledgement;
use crate::decide::paging::escalation;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::event::{Event, EventAction};
use crate::id::{AlertPosition, IntegrationId};
use crate::incident::{EscalateReason, Incident, Status, UnacknowledgeReason};

/// How long an alert must have been buffered before its outage page is assumed to have been sent. The value is
/// based on the default settings.
const OUTAGE_PAGE_SENT_AFTER: Duration = Duration::from_secs(15);
const WAIT_FOR_RESOLVE: Duration = Duration::from_secs(10);

/// Returns how long to delay the first page for a replayed alert, in case its resolve event arrives in one of the
/// next batches.
pub(crate) fn page_delay(draft: &Draft, incident: &Incident) -> Duration {
    let is_old_replay = incident.alerts.first().is_some_and(|alert| {
        draft.state.is_replayed(alert.first) && draft.now.since(alert.created_at) > OUTAGE_PAGE_SENT_AFTER
    });
    if is_old_replay && incident.created_at == draft.now { WAIT_FOR_RESOLVE } else { Duration::ZERO }
}

/// Pages again if a replayed resolve shows that the alert recovered and then fired again.
///
/// The resolve itself is ignored, because a later trigger was read first. Had the two events been read in order,
/// they would have closed the incident and opened a new one. An incident that has stopped paging must therefore
/// page again.
pub(super) fn page_if_fired_again(
    draft: &mut Draft,
    integration: IntegrationId,
    position: AlertPosition,
    resolve: &Event,
) {
    if resolve.action != EventAction::Resolve || !draft.state.is_replayed(resolve.address) {
        return;
    }
    draft.flush_repeats(position.number);
    let Some((incident, alert)) = draft.state.alert(position) else { return };
    let would_have_closed = resolve.accepted_at >= alert.created_at
        && incident.alerts.iter().filter(|alert| alert.is_open()).count() == 1;
    if !would_have_closed {
        return;
    }
    let number = incident.number;
    let by = Agent::Integration(integration);
    if incident.status == Status::Acknowledged {
        // A user who acknowledged after the latest trigger already knows that the alert is firing.
        if incident.status_changed_at <= alert.latest_at.plus(CLOCK_SKEW_MAX) {
            acknowledgement::unacknowledge(draft, number, by, UnacknowledgeReason::FiredAgain);
        }
    } else if incident.escalation.is_out_of_levels() && incident.hold.is_none() {
        escalation::enter_level(draft, number, 1, 0, EscalateReason::Reopened, by);
    }
}
