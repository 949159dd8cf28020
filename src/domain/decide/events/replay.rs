//! Special paging rules for events that are replayed from an outage buffer.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::rules::RulesResult;
use super::{apply_severity, holds};
use crate::access::actor::Agent;
use crate::decide::draft::{Draft, Savepoint};
use crate::decide::incidents::acknowledgement;
use crate::decide::paging::escalation;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::event::unapplied::Reason;
use crate::event::{DedupKey, Event, EventAction};
use crate::fact::{Close, Fact};
use crate::id::{AlertPosition, IncidentNumber, IntegrationId};
use crate::incident::{EscalateReason, Incident, LogEntryKind, Status, UnacknowledgeReason};
use crate::system::outage::HandledTriggers;

/// An alert that was buffered for longer than this may well have been resolved since.
const OLD_AFTER: Duration = Duration::from_secs(15);
const WAIT_FOR_RESOLVE: Duration = Duration::from_secs(10);

/// Keeps the rules that a command has replaced, because some server may still have events from their time.
pub(crate) fn keep_replaced_rules(draft: &mut Draft, before: &Savepoint) {
    if !before.state().outages.can_diverge() {
        return;
    }
    let scopes = Vec::from_iter(draft.state.changed_rule_scopes(before.state()));
    if !scopes.is_empty() {
        draft.emit_first(before, Fact::RuleVersionsKept { scopes, until: draft.now });
    }
}

/// Checks whether an event has already taken effect during a database outage. If so, records that it has arrived,
/// and returns its alert.
pub(super) fn skip_if_handled(
    draft: &mut Draft,
    integration: IntegrationId,
    key: &DedupKey,
    event: &Event,
) -> Option<AlertPosition> {
    if draft.state.outages.triggers.is_empty() && !draft.state.is_replayed(event.address)
        || mutants::is(Mutant::ReplayIgnoresMerge)
    {
        return None;
    }
    if event.action != EventAction::Trigger {
        let alert =
            draft.state.open_alert(integration, key).filter(|alert| is_in_timeline(draft, *alert, event))?;
        draft.leave_unapplied(integration, event, Reason::Outdated);
        return Some(alert);
    }
    let at = event.accepted_at;
    let includes_event = |handled: &&HandledTriggers| {
        // Triggers from two servers may have been processed slightly out of order.
        let slack = if handled.pending > 0 { CLOCK_SKEW_MAX } else { Duration::ZERO };
        (handled.first_at.minus(slack)..=handled.latest_at).contains(&at)
    };
    let candidates = draft.state.outages.triggers_of(integration, key).filter(includes_event);
    let fit = |handled: &&HandledTriggers| {
        (at == handled.first_at || at == handled.latest_at, handled.pending > 0, at > handled.first_at)
    };
    let alert = candidates.max_by_key(fit)?.alert;
    if draft.state.alert(alert).is_some() {
        draft.flush_repeats(alert.number);
        draft.emit(Fact::TriggerReplayed { alert, address: event.address, accepted_at: at });
    } else {
        draft.leave_unapplied(integration, event, Reason::Outdated);
    }
    Some(alert)
}

/// Whether the alert has a trigger from an outage that was accepted after this resolve. The trigger will be skipped
/// when it is read, so it could not open the alert again.
pub(super) fn has_later_trigger(draft: &Draft, position: AlertPosition, resolve: &Event) -> bool {
    handled_triggers(draft, position).any(|handled| is_later(handled, handled.latest_at, resolve))
}

/// Whether an outage opened the alert after this event was accepted, so that the event means an earlier alert.
pub(super) fn was_opened_later(draft: &Draft, position: AlertPosition, event: &Event) -> bool {
    handled_triggers(draft, position)
        .any(|handled| handled.alert == position && is_later(handled, handled.first_at, event))
}

fn handled_triggers(draft: &Draft, position: AlertPosition) -> impl Iterator<Item = &HandledTriggers> {
    let alert = draft.state.alert(position).into_iter();
    alert.flat_map(|(_, alert)| draft.state.outages.triggers_of(alert.integration, &alert.dedup_key))
}

/// Within one millisecond, a trigger that has not been read yet is the later event.
fn is_later(handled: &HandledTriggers, triggered_at: Timestamp, event: &Event) -> bool {
    triggered_at > event.accepted_at || (triggered_at == event.accepted_at && handled.pending > 0)
}

/// The server that handled a trigger may have had outdated rules. Pages if the right ones would have been louder.
pub(super) fn correct_outdated_rules(
    draft: &mut Draft,
    position: AlertPosition,
    event: &Event,
    evaluated: &mut RulesResult,
) {
    let Some((_, alert)) = draft.state.alert(position) else { return };
    if event.action != EventAction::Trigger || !alert.is_open() {
        return;
    }
    let AlertPosition { number, index } = position;
    apply_severity(draft, number, index, alert.integration, evaluated);
    holds::recheck_for_repeat(draft, number, event, evaluated);
}

/// Whether a replayed acknowledge or resolve event has had its effect, which something later may have ended.
fn is_in_timeline(draft: &Draft, position: AlertPosition, event: &Event) -> bool {
    let Some((incident, alert)) = draft.state.alert(position) else { return false };
    let has_effect = incident.timeline.iter().any(|entry| {
        if event.action == EventAction::Resolve {
            entry.what == LogEntryKind::AlertResolved { alert: position.index }
                && entry.at == event.accepted_at
        } else {
            let is_by_source = entry.agent == Agent::Integration(alert.integration);
            entry.what == LogEntryKind::Acknowledged
                && is_by_source
                && entry.at.plus(CLOCK_SKEW_MAX) >= event.accepted_at
        }
    });
    has_effect && draft.state.is_replayed(event.address)
}

/// Whether a replayed trigger was already quarantined during the outage, in an incident that has been resolved.
pub(super) fn was_quarantine_resolved(draft: &Draft, incident_key: &DedupKey, event: &Event) -> bool {
    /// Resolved incidents are not indexed by key. Beyond this many, the trigger pages again.
    const SEARCHED_MAX: usize = 1_000;
    let covers_event = |incident: &Arc<Incident>| {
        incident.incident_key.as_ref() == Some(incident_key)
            && !incident.is_open()
            && event.accepted_at <= incident.created_at.max(incident.status_changed_at.minus(CLOCK_SKEW_MAX))
    };
    draft.state.is_replayed(event.address)
        && draft.state.incidents.values().rev().take(SEARCHED_MAX).any(covers_event)
}

/// Returns the time to record for a resolve event. The time of its replay would make it appear to cover the later
/// triggers of a server that has not recovered yet.
pub(super) fn resolve_time(draft: &Draft, number: IncidentNumber, resolve: Close) -> Timestamp {
    match draft.incident(number).filter(|_| draft.state.is_replayed(resolve.address)) {
        Some(incident) => resolve.accepted_at.max(incident.created_at).min(draft.now),
        None => draft.event_time(resolve.accepted_at),
    }
}

/// Returns how long to delay the first page for a replayed alert, in case its resolve event arrives in one of the
/// next batches.
pub(crate) fn page_delay(draft: &Draft, incident: &Incident) -> Duration {
    let is_old_replay = incident.alerts.first().is_some_and(|alert| {
        draft.state.is_replayed(alert.first) && draft.now.since(alert.created_at) > OLD_AFTER
    });
    if is_old_replay && incident.created_at == draft.now { WAIT_FOR_RESOLVE } else { Duration::ZERO }
}

/// Pages again if a replayed resolve shows that the alert recovered and then fired again.
///
/// The resolve itself is ignored, because a later trigger was read first. Had the two events been read in order,
/// they would have closed the incident and opened a new one. An incident that has stopped paging must therefore
/// page again.
pub(super) fn page_if_fired_again(draft: &mut Draft, position: AlertPosition, resolve: &Event) {
    if resolve.action != EventAction::Resolve || !draft.state.is_replayed(resolve.address) {
        return;
    }
    draft.flush_repeats(position.number);
    page_if_returned(draft, position, resolve.accepted_at, UnacknowledgeReason::FiredAgain);
}

/// Pages again if the alert was already open when its problem ended, so that its newer trigger went unnoticed.
///
/// Other open alerts in the incident do not prevent this, because their resolves may not have been read yet.
pub(super) fn page_if_returned(
    draft: &mut Draft,
    position: AlertPosition,
    ended_at: Timestamp,
    reason: UnacknowledgeReason,
) {
    if draft.state.alert(position).is_some_and(|(_, alert)| alert.created_at <= ended_at) {
        page_again(draft, position, reason);
    }
}

/// Pages for an alert that was resolved and has fired again, unless its incident is still paging.
pub(crate) fn page_again(draft: &mut Draft, position: AlertPosition, reason: UnacknowledgeReason) {
    let Some((incident, alert)) = draft.state.alert(position) else { return };
    let number = incident.number;
    let by = Agent::Integration(alert.integration);
    if incident.status == Status::Acknowledged {
        // A user who acknowledged after the latest trigger already knows that the alert is firing.
        if incident.status_changed_at <= alert.latest_at.plus(CLOCK_SKEW_MAX) {
            acknowledgement::unacknowledge(draft, number, by, reason);
        }
    } else if incident.escalation.is_out_of_levels() && incident.hold.is_none() {
        escalation::enter_level(draft, number, 1, 0, EscalateReason::Reopened, by);
    }
}
