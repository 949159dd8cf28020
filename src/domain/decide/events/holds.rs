//! Decides whether an event puts its incident on hold or releases it.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use super::rules::{PagingDecision, RulesResult};
use crate::decide::draft::Draft;
use crate::decide::paging::hold;
use crate::event::Event;
use crate::id::IncidentNumber;
use crate::incident::{Hold, HoldReason, ReleaseReason};
use crate::service::Service;

/// Ends or shortens an incident's hold if this repeated trigger would page sooner on its own. For example, a rule or
/// a maintenance window for warnings must not hold a critical alert.
pub(super) fn recheck_for_repeat(
    draft: &mut Draft,
    number: IncidentNumber,
    event: &Event,
    evaluated: &mut RulesResult,
) {
    let Some(incident) = draft.open_incident(number) else { return };
    let Some(Hold { reason, until }) = incident.hold else { return };
    // If the hold has already expired, its timer will end it.
    let is_over = until.is_some_and(|until| until <= draft.now);
    if is_over || evaluated.paging == PagingDecision::Suppress {
        return;
    }
    let (event_hold, release_reason) = match reason {
        HoldReason::Suppressed => {
            let incident = Arc::clone(incident);
            draft.flush_repeats(number);
            return hold::release(draft, &incident, ReleaseReason::NotSuppressed);
        }
        _ if !draft.state.has_format_8() => return,
        HoldReason::Paused if mutants::is(Mutant::RepeatKeepsPause) => return,
        HoldReason::Paused => {
            let service = Arc::clone(&evaluated.service);
            (own_hold(draft, &service, event, evaluated), ReleaseReason::NotPaused)
        }
        HoldReason::Maintenance(_) => {
            // A merged alert follows the windows of the service that it came from.
            let origin = incident.scopes().map(|(id, _)| id).find(|id| *id == evaluated.service.id);
            let Some(service) = draft.state.services.get(&origin.unwrap_or(incident.service)) else { return };
            let fields = || evaluated.fields(event).clone();
            (hold::maintenance_hold(&draft.state, service, draft.now, fields), ReleaseReason::NotCovered)
        }
    };
    if event_hold.as_ref().is_none_or(|event_hold| event_hold.until < until) {
        draft.flush_repeats(number);
        hold::shorten(draft, number, event_hold, release_reason);
    }
}

/// Returns the hold that the event would get if it opened a new incident.
pub(super) fn own_hold(
    draft: &Draft,
    service: &Service,
    event: &Event,
    evaluated: &mut RulesResult,
) -> Option<Hold> {
    let paging = evaluated.paging;
    let now = draft.now;
    hold::hold_for_new(&draft.state, service, paging, event.accepted_at, now, || {
        evaluated.fields(event).clone()
    })
}
