//! Orders an alert's events. If the source reports an order, that order is used. Otherwise events are ordered by
//! the time they were accepted.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};

use crate::decide::draft::Draft;
use crate::event::source_order::{CLOCK_SKEW_MAX, Mark, Position};
use crate::event::{DedupKey, Event, EventAction};
use crate::evolve::CLOSES_RECENT_FOR;
use crate::fact::Fact;
use crate::id::{AlertPosition, IntegrationId};
use crate::incident::Alert;

/// Returns the event's position relative to the latest event with the same dedup key. If the new event is later,
/// records it as the latest.
pub(super) fn record_position(draft: &mut Draft, integration: IntegrationId, event: &Event) -> Position {
    let reported_order = event.options.as_ref().and_then(|options| options.order);
    let is_usable = event.action != EventAction::Acknowledge;
    let Some(order) = reported_order.filter(|reported| is_usable && reported.is_plausible(event.accepted_at))
    else {
        return Position::Unknown;
    };
    let dedup_key = event.dedup_key.clone();
    let resolves = event.action == EventAction::Resolve;
    let accepted_at = event.accepted_at;
    let mut mark = Mark { integration, dedup_key, order, resolves, accepted_at, resumed_after: None };
    let latest = draft.state.order_marks.get(integration, &event.dedup_key);
    if latest.is_some_and(|latest| (latest.order, latest.resolves) == (order, resolves)) {
        return Position::Latest;
    }
    let position = latest.map_or(Position::Unknown, |latest| mark.position_after(latest));
    if draft.state.has_format_8() {
        mark.resumed_after = latest.and_then(|latest| mark.resumed_period_end(latest));
    }
    match position {
        Position::Unknown | Position::Latest => draft.emit(Fact::OrderMarked(Arc::new(mark))),
        Position::Outdated if resolves && mutants::is(Mutant::OutdatedResolveApplies) => {
            return Position::Unknown;
        }
        Position::Outdated if !resolves && mutants::is(Mutant::OutdatedTriggerOpens) => {
            return Position::Unknown;
        }
        Position::Overtaken | Position::Outdated => {}
    }
    position
}

/// Whether a resolve was accepted before the alert's latest trigger, but read after it. This can happen if the
/// resolve's intake journal was unavailable.
///
/// Events from the same intake are ordered by their journal position. Events from different intakes are ordered by
/// timestamp, with no tolerance for clock skew. When in doubt, the alert stays open and someone is paged.
///
/// A replayed resolve counts as stale unless it is later than the trigger by more than [`CLOCK_SKEW_MAX`]. Replayed
/// events are read long after the triggers from other servers, so the read order is meaningless.
pub(super) fn is_stale_resolve(draft: &Draft, alert: AlertPosition, event: &Event) -> bool {
    let Some((_, alert)) = draft.state.alert(alert) else { return false };
    let latest_elsewhere = (alert.latest.intake != event.address.intake).then_some(alert.latest_at);
    if draft.state.is_replayed(event.address) && !mutants::is(Mutant::ReplayedResolveTrustsClocks) {
        let triggered_at = latest_elsewhere.max(alert.other_intake_at);
        return triggered_at.is_some_and(|at| event.accepted_at <= at.plus(CLOCK_SKEW_MAX));
    }
    latest_elsewhere.is_some_and(|at| event.accepted_at < at) && !mutants::is(Mutant::StaleResolveApplies)
}

/// Records that triggers from two intakes are too close in time to be ordered.
///
/// An alert normally keeps only its latest trigger. If that trigger was replayed, a trigger from another intake may
/// in fact have been later. That other trigger is remembered, so that a subsequent replayed resolve does not close
/// the alert by mistake.
pub(super) fn record_overlap(draft: &mut Draft, alert: AlertPosition, trigger: &Event) {
    let Some((previous, previous_at)) = draft.latest_trigger(alert) else { return };
    let latest = if trigger.accepted_at >= previous_at { trigger.address } else { previous };
    let other_at = previous_at.min(trigger.accepted_at);
    let latest_at = previous_at.max(trigger.accepted_at);
    if previous.intake != trigger.address.intake
        && draft.state.is_replayed(latest)
        && latest_at.since(other_at) <= CLOCK_SKEW_MAX
    {
        let AlertPosition { number, index } = alert;
        draft.emit(Fact::TriggersOverlapped { number, alert: index, other_at, at: draft.now });
    }
}

/// Whether a replayed trigger belongs to an incident that was resolved after the trigger arrived, either by the
/// alert source or by a user. Without this check, each buffered repeat would open another incident.
pub(super) fn is_replay_of_closed_alert(
    draft: &Draft,
    integration: IntegrationId,
    key: &DedupKey,
    trigger: &Event,
    later_close: Option<CloseKind>,
) -> bool {
    if !draft.state.is_replayed(trigger.address) {
        return false;
    }
    let certainly_later = trigger.accepted_at.plus(CLOCK_SKEW_MAX);
    let has_later_trigger = |alert: &Alert| {
        (alert.integration, &alert.dedup_key) == (integration, key)
            && alert.moved.is_none()
            && alert.latest_at > certainly_later
    };
    if draft.state.closed_incidents(integration, key).flat_map(|closed| &closed.alerts).any(has_later_trigger)
    {
        return true;
    }
    let Some(incident) = draft.state.closed_incidents(integration, key).next_back() else { return false };
    // `status_changed_at` is when the resolve was decided. If a user resolved the incident, this is also when they
    // acted. An alert source, however, may have sent its resolve much earlier.
    let was_resolved_later = incident.status_changed_at > certainly_later;
    let was_resolved_by_user = incident.status_changed_by.user().is_some();
    was_resolved_later && (was_resolved_by_user || later_close == Some(CloseKind::Resolve))
}

/// Whether this acknowledge event was accepted before the alert's first trigger, and by a different intake. Such an
/// event was meant for an earlier alert, so it must not stop this alert from paging.
pub(super) fn is_stale_acknowledge(draft: &Draft, alert: AlertPosition, event: &Event) -> bool {
    let alert = draft.state.alert(alert);
    alert.is_some_and(|(_, open_alert)| {
        open_alert.first.intake != event.address.intake && event.accepted_at < open_alert.created_at
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CloseKind {
    Acknowledge,
    Resolve,
}

/// Returns a remembered acknowledge or resolve that was definitely accepted after this trigger, even though it was
/// read first.
///
/// Events from the same intake are ordered by their journal position. For events from different intakes, the
/// timestamps must differ by more than [`CLOCK_SKEW_MAX`]. When in doubt, returns `None` so that someone is paged.
pub(super) fn find_later_close(
    draft: &Draft,
    integration: IntegrationId,
    key: &DedupKey,
    event: &Event,
) -> Option<CloseKind> {
    let close = draft.state.recent_closes.get(&(integration, key.clone()))?;
    let (newest, ..) = draft.state.recent_close_order.get_max()?;
    if newest.since(close.accepted_at) > CLOSES_RECENT_FOR && !draft.state.is_replayed(event.address) {
        return None;
    }
    let bound = if mutants::is(Mutant::NoClockBound) { Duration::ZERO } else { CLOCK_SKEW_MAX };
    let another_intake = close.address.intake != event.address.intake;
    let applies = another_intake && event.accepted_at.plus(bound) < close.accepted_at;
    applies.then_some(if close.resolves { CloseKind::Resolve } else { CloseKind::Acknowledge })
}
