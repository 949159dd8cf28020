//! The order of an alert's events: by their sender if it says, else by when they were accepted.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};

use crate::decide::draft::Draft;
use crate::event::source_order::{CLOCK_SKEW_MAX, Mark, Position};
use crate::event::{DedupKey, Event, EventAction};
use crate::evolve::CLOSES_RECENT_FOR;
use crate::fact::Fact;
use crate::id::{AlertPosition, IntegrationId};

/// Compares the event with the latest one of its key, and remembers it if it is the latest now.
pub(super) fn record_position(draft: &mut Draft, integration: IntegrationId, event: &Event) -> Position {
    let given = event.options.as_ref().and_then(|it| it.order);
    let is_usable = event.action != EventAction::Acknowledge;
    let Some(order) = given.filter(|it| is_usable && it.is_plausible(event.accepted_at)) else {
        return Position::Unknown;
    };
    let (dedup_key, resolves) = (event.dedup_key.clone(), event.action == EventAction::Resolve);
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

/// Whether a resolve was accepted before the alert's latest trigger, although it is read after it: its door's journal
/// may have been unavailable. Within one door the journal gives the order. Between two doors their clocks do, without a
/// tolerance: in doubt the alert stays open, and somebody is paged.
///
/// A replayed resolve must be later by more than [`CLOCK_SKEW_MAX`], because it is read long after the triggers of other
/// servers, and the order of reading says nothing.
pub(super) fn is_stale_resolve(draft: &Draft, alert: AlertPosition, event: &Event) -> bool {
    let Some((_, alert)) = draft.state.alert(alert) else { return false };
    let latest_elsewhere = (alert.latest.intake != event.address.intake).then_some(alert.latest_at);
    if draft.state.is_replayed(event.address) && !mutants::is(Mutant::ReplayedResolveTrustsClocks) {
        let triggered_at = latest_elsewhere.max(alert.other_intake_at);
        return triggered_at.is_some_and(|at| event.accepted_at <= at.plus(CLOCK_SKEW_MAX));
    }
    latest_elsewhere.is_some_and(|at| event.accepted_at < at) && !mutants::is(Mutant::StaleResolveApplies)
}

/// An alert keeps only its latest trigger. If that is a replayed one, this remembers a trigger from another door that may
/// really be later, so that the resolve behind the replayed trigger does not close the alert.
pub(super) fn record_overlap(draft: &mut Draft, alert: AlertPosition, trigger: &Event) {
    let Some((known, known_at)) = draft.latest_trigger(alert) else { return };
    let latest = if trigger.accepted_at >= known_at { trigger.address } else { known };
    let (other_at, latest_at) = (known_at.min(trigger.accepted_at), known_at.max(trigger.accepted_at));
    if known.intake != trigger.address.intake
        && draft.state.is_replayed(latest)
        && latest_at.since(other_at) <= CLOCK_SKEW_MAX
    {
        let AlertPosition { number, index } = alert;
        draft.emit(Fact::TriggersOverlapped { number, alert: index, other_at, at: draft.now });
    }
}

/// Whether a replayed trigger belongs to an incident that has been resolved since it arrived, by its source or by a user.
/// Otherwise each buffered repeat would open another incident.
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
    let Some(incident) = draft.state.closed_incidents(integration, key).next_back() else { return false };
    // This is the time of the decision, which is also when a user acted. A source's resolve may be much older.
    let was_resolved_later = incident.status_changed_at > trigger.accepted_at.plus(CLOCK_SKEW_MAX);
    let was_resolved_by_user = incident.status_changed_by.user().is_some();
    was_resolved_later && (was_resolved_by_user || later_close == Some(CloseKind::Resolve))
}

/// Whether another door accepted an acknowledge before the alert's first trigger. It was for an earlier alert; in doubt
/// somebody is paged.
pub(super) fn is_stale_acknowledge(draft: &Draft, alert: AlertPosition, event: &Event) -> bool {
    let alert = draft.state.alert(alert);
    alert.is_some_and(|(_, it)| it.first.intake != event.address.intake && event.accepted_at < it.created_at)
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CloseKind {
    Acknowledge,
    Resolve,
}

/// A remembered close that was certainly accepted after this trigger, although it was read before it. Within one door
/// the journal gives the order. Between two doors the times must differ by more than [`CLOCK_SKEW_MAX`]. In doubt there
/// is none, so somebody is paged.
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
