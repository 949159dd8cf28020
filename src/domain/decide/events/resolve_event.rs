//! Applies a resolve event to its open alert, unless the alert has a newer trigger.

use super::{late_resolve, note_assumptions, replay, resolve_alert, source_order};
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::event::Event;
use crate::event::source_order::Position;
use crate::event::unapplied::Reason;
use crate::fact;
use crate::id::{AlertPosition, IntegrationId};
use crate::incident::UnacknowledgeReason;

pub(super) fn apply(
    draft: &mut Draft,
    integration: IntegrationId,
    (event, position): (&Event, Position),
    alert: AlertPosition,
) {
    draft.flush_repeats(alert.number);
    let created_at = late_resolve::created_at(draft, event);
    if let Some(created_at) = created_at.filter(|at| late_resolve::was_triggered_after(draft, alert, *at)) {
        replay::page_if_returned(draft, alert, created_at, UnacknowledgeReason::LateResolve);
        return draft.leave_unapplied(integration, event, Reason::Outdated);
    }
    let is_stale = position == Position::Unknown && source_order::is_stale_resolve(draft, alert, event);
    if is_stale || replay::has_later_trigger(draft, alert, event) {
        replay::page_if_fired_again(draft, alert, event);
        return draft.leave_unapplied(integration, event, Reason::Outdated);
    }
    note_assumptions(draft, alert.number, integration, event);
    // Record when the resolve was accepted. Another intake may still hold an earlier trigger that has not been read
    // yet, and the resolve must also apply to that trigger. A delayed resolve may be older than that trigger.
    let close = created_at
        .is_none()
        .then_some(fact::Close { accepted_at: event.accepted_at, address: event.address });
    resolve_alert(draft, alert.number, alert.index, Agent::Integration(integration), close);
    if let Some(created_at) = created_at {
        late_resolve::page_if_only_newer_alerts_remain(draft, alert.number, created_at);
    }
}
