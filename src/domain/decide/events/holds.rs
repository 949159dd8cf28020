//! Decides whether an event puts its incident on hold or releases it.

use std::sync::Arc;

use super::rules::{PagingDecision, RulesResult};
use crate::decide::draft::Draft;
use crate::decide::paging::hold;
use crate::event::Event;
use crate::id::IncidentNumber;
use crate::incident::{Hold, HoldReason, Incident, ReleaseReason};
use crate::service::Service;

/// Releases an incident from its maintenance hold if no window covers this repeated trigger. For example, a window
/// for warnings must not hold a critical alert.
pub(super) fn release_if_uncovered(
    draft: &mut Draft,
    number: IncidentNumber,
    event: &Event,
    evaluated: &mut RulesResult,
) {
    let Some(incident) = draft.open_incident(number) else { return };
    let Some(Hold { reason: HoldReason::Maintenance(_), until }) = incident.hold else { return };
    let Some(service) = draft.state.services.get(&incident.service) else { return };
    // If the hold has already expired, its timer will end it.
    let is_over = until.is_some_and(|until| until <= draft.now);
    if is_over || evaluated.paging == PagingDecision::Suppress || !draft.state.has_format_8() {
        return;
    }
    let covering =
        hold::maintenance_hold(&draft.state, service, draft.now, || evaluated.fields(event).clone());
    if covering.as_ref().is_none_or(|covering| covering.until < until) {
        draft.flush_repeats(number);
        hold::shorten(draft, number, covering, ReleaseReason::NotCovered);
    }
}

/// Ends or shortens a pause if this repeated trigger would page sooner on its own. For example, a rule that pauses
/// warnings must not delay a critical alert.
pub(super) fn release_if_not_paused(
    draft: &mut Draft,
    number: IncidentNumber,
    event: &Event,
    evaluated: &mut RulesResult,
) {
    let Some(incident) = draft.open_incident(number) else { return };
    let Some(Hold { reason: HoldReason::Paused, until: Some(until) }) = incident.hold else { return };
    if until <= draft.now || !draft.state.has_format_8() {
        return;
    }
    let service = Arc::clone(&evaluated.service);
    let own = own_hold(draft, &service, event, evaluated);
    if own.as_ref().is_none_or(|own| own.until.is_some_and(|end| end < until)) {
        draft.flush_repeats(number);
        hold::shorten(draft, number, own, ReleaseReason::NotPaused);
    }
}

/// Releases a suppressed incident as soon as a repeated trigger is not suppressed by any rule.
pub(super) fn release_suppressed(draft: &mut Draft, number: IncidentNumber, evaluated: &RulesResult) {
    let suppressed = |incident: &&Arc<Incident>| {
        incident.hold.as_ref().is_some_and(|hold| hold.reason == HoldReason::Suppressed)
    };
    if evaluated.paging == PagingDecision::Suppress {
        return;
    }
    if let Some(incident) = draft.open_incident(number).filter(suppressed).cloned() {
        draft.flush_repeats(number);
        hold::release(draft, &incident, ReleaseReason::NotSuppressed);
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
