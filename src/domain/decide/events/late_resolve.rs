//! Keeps a delayed resolve from closing an alert that has been triggered since.
//!
//! Triggers may have waited too, so the two are compared by when they were created. Triggers are always applied, and a
//! resolve carries that time only if it was delayed. A wrong clock can therefore drop nothing but a delayed resolve.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::replay;
use crate::decide::draft::Draft;
use crate::event::source_order::{Mark, SourceOrder};
use crate::event::{DedupKey, Event};
use crate::fact::Fact;
use crate::id::{AlertPosition, IncidentNumber, IntegrationId};
use crate::incident::UnacknowledgeReason;

/// Returns when the client created the event, if it has said so and its clock is not far ahead.
pub(super) fn created_at(draft: &Draft, event: &Event) -> Option<Timestamp> {
    let at = event.options.as_ref()?.created_at?;
    (draft.state.has_format_8() && SourceOrder::Created(at).is_plausible(event.accepted_at)).then_some(at)
}

/// Remembers when the newest trigger for this dedup key was created. Call this before the trigger is counted.
pub(super) fn record_trigger(draft: &mut Draft, integration: IntegrationId, key: &DedupKey, trigger: &Event) {
    let recorded = Triggers::find(draft, integration, key);
    let created_at = created_at(draft, trigger);
    // Other triggers date from when they were accepted, which the alert records, unless they are read out of order.
    if created_at.is_none() && recorded.is_none_or(|recorded| recorded.accepted_until < trigger.accepted_at) {
        return;
    }
    let mut newest = Triggers {
        created_at: created_at.unwrap_or(trigger.accepted_at),
        accepted_until: trigger.accepted_at,
    };
    let open_alert = draft.state.open_alert(integration, key);
    if let Some(earlier) = open_alert.and_then(|alert| Triggers::of_alert(draft, alert)).or(recorded) {
        newest.created_at = newest.created_at.max(earlier.created_at);
        newest.accepted_until = newest.accepted_until.max(earlier.accepted_until);
    }
    draft.emit(Fact::OrderMarked(Arc::new(Mark {
        integration,
        dedup_key: key.clone(),
        order: SourceOrder::Created(newest.created_at),
        resolves: false,
        accepted_at: newest.accepted_until,
        resumed_after: None,
    })));
}

/// Whether the alert has a trigger that was created after this time.
pub(super) fn was_triggered_after(draft: &Draft, alert: AlertPosition, at: Timestamp) -> bool {
    Triggers::of_alert(draft, alert).is_some_and(|triggers| triggers.created_at > at)
        && !mutants::is(Mutant::LateResolveApplies)
}

/// Pages again if a delayed resolve has left only alerts that joined the incident after it was created. Had it arrived
/// in time, the incident would have closed, and those alerts would have opened a new one.
pub(super) fn page_if_only_newer_alerts_remain(
    draft: &mut Draft,
    number: IncidentNumber,
    ended_at: Timestamp,
) {
    let Some(incident) = draft.open_incident(number) else { return };
    let mut newest = None;
    for (index, alert) in (0..).zip(incident.alerts.iter()).filter(|(_, alert)| alert.is_open()) {
        let position = AlertPosition { number, index };
        if alert.created_at <= ended_at || !was_triggered_after(draft, position, ended_at) {
            return;
        }
        newest = Some(position);
    }
    if let Some(newest) = newest {
        replay::page_again(draft, newest, UnacknowledgeReason::LateResolve);
    }
}

/// What is known about a dedup key's triggers.
#[derive(Clone, Copy)]
struct Triggers {
    /// When the newest one was created.
    created_at: Timestamp,
    /// When the last one was accepted, which may be an older one that was delayed.
    accepted_until: Timestamp,
}

impl Triggers {
    fn find(draft: &Draft, integration: IntegrationId, key: &DedupKey) -> Option<Self> {
        let mark = draft.state.order_marks.get(integration, key)?;
        let SourceOrder::Created(created_at) = mark.order else { return None };
        Some(Self { created_at, accepted_until: mark.accepted_at })
    }

    /// Includes the alert's triggers that did not say when they were created.
    fn of_alert(draft: &Draft, position: AlertPosition) -> Option<Self> {
        let (_, alert) = draft.state.alert(position)?;
        let (_, accepted_at) = draft.latest_trigger(position)?;
        Some(match Self::find(draft, alert.integration, &alert.dedup_key) {
            Some(recorded) if recorded.accepted_until >= accepted_at => recorded,
            _ => Self { created_at: accepted_at, accepted_until: accepted_at },
        })
    }
}
