//! Determines which events are forwarded.
//!
//! A format 5 journal has no fact for queuing an event, but its other facts refer to queued events by number. Any
//! change to this logic would renumber those events on replay, so the change must not apply to a state in format 5.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::time::Timestamp;

use crate::event::EventAction::{self, Acknowledge, Resolve, Trigger};
use crate::event::{DedupKey, EventExcerpt, Severity};
use crate::fact::Fact;
use crate::id::{AlertPosition, IncidentNumber, ObjectId, ServiceId};
use crate::incident::patch::IncidentPatch;
use crate::incident::{Alert, Incident, LogEntry, LogEntryKind, Status};
use crate::notification::forward::queue::QueuedEvent;
use crate::state::State;

/// The minimum interval between forwarded repeats of the same alert.
const REPEAT_MILLIS: i64 = 60_000;

type Events = Vec<(ServiceId, QueuedEvent)>;

/// Returns the events that `fact` queues, each with the IDs of the forwards that receive it. `state` is the state
/// before the fact is applied.
pub(crate) fn queued_by(state: &State, fact: &Fact) -> Vec<(Vec<ObjectId>, Arc<QueuedEvent>)> {
    if state.forwards.is_empty() {
        return Vec::new();
    }
    let queued = |(service, event): (ServiceId, QueuedEvent)| {
        let forwards: Vec<_> = state.forwards.referrers(service).map(|forward| forward.id).collect();
        (!forwards.is_empty()).then(|| (forwards, Arc::new(event)))
    };
    events(state, fact).into_iter().flatten().filter_map(queued).collect()
}

fn events(state: &State, fact: &Fact) -> Option<Events> {
    let find_alert = |number: &IncidentNumber, index: &u32| {
        Some(state.alert(AlertPosition { number: *number, index: *index })?.1)
    };
    let single_event =
        |alert: &Alert, action, at: &Timestamp| Some(vec![alert_event(state, alert, action, *at)?]);
    match fact {
        Fact::IncidentOpened(opened) => {
            Some(incident_events(state, &Incident::new(opened), Trigger, opened.at))
        }
        Fact::AlertAdded { alert, at, .. } => single_event(alert, Trigger, at),
        Fact::IncidentReopened { number, alert, address, at, .. } => {
            single_event(&Alert { first: *address, ..find_alert(number, alert)?.clone() }, Trigger, at)
        }
        Fact::AlertRepeated { number, alert, last_at, latest, .. } => {
            let is_due = |existing: &&Alert| {
                existing.is_open()
                    && existing.latest_at.as_millis() / REPEAT_MILLIS < last_at.as_millis() / REPEAT_MILLIS
            };
            single_event(
                &Alert { first: *latest, ..find_alert(number, alert).filter(is_due)?.clone() },
                Trigger,
                last_at,
            )
        }
        Fact::AlertResolved { number, alert, at, .. } => {
            single_event(find_alert(number, alert)?, Resolve, at)
        }
        // A resumed snooze is forwarded as an acknowledgment. The incident's reopening was forwarded as a trigger,
        // so without the acknowledgment the receiver would page someone during the snooze.
        Fact::IncidentAcknowledged { number, at, .. } | Fact::SnoozeResumed { number, at, .. } => {
            let incident =
                state.incidents.get(number).filter(|incident| incident.status == Status::Triggered)?;
            Some(incident_events(state, incident, Acknowledge, *at))
        }
        Fact::IncidentResolved { number, at, .. } => {
            Some(incident_events(state, state.incidents.get(number)?, Resolve, *at))
        }
        Fact::IncidentPatched(patch) => Some(outage_events(state, patch)),
        _ => None,
    }
}

/// Returns the events that bring a receiver up to date after a database outage.
fn outage_events(state: &State, patch: &IncidentPatch) -> Events {
    let old = state.incidents.get(&patch.fields.number).map(Arc::as_ref);
    let new = patch.apply(old);
    let open_events = |incident: Option<&Incident>, action| {
        let open = incident.filter(|incident| incident.is_open());
        open.map(|incident| incident_events(state, incident, action, new.updated_at)).unwrap_or_default()
    };
    let keys = |events: &Events| BTreeSet::from_iter(events.iter().map(|(_, event)| event.dedup_key.clone()));
    let mut resolves = open_events(old, Resolve);
    let mut triggers = open_events(Some(&new), Trigger);
    let mut acknowledgments =
        open_events(Some(&new).filter(|new| new.status == Status::Acknowledged), Acknowledge);

    let was_open = keys(&resolves);
    let mut is_open = keys(&triggers);
    is_open
        .extend(new.alerts.iter().filter(|alert| alert.moved.is_some()).map(|alert| alert.dedup_key.clone()));
    let was_acknowledged = old.is_some_and(|old| old.status == Status::Acknowledged);
    resolves.retain(|(_, event)| !is_open.contains(&event.dedup_key));
    triggers.retain(|(_, event)| !was_open.contains(&event.dedup_key));
    acknowledgments.retain(|(_, event)| !was_acknowledged || !was_open.contains(&event.dedup_key));
    [resolves, triggers, acknowledgments].concat()
}

/// Builds the event for an alert. The event is attributed to the service that received the alert, even if a rule or
/// a merge has since moved the alert.
fn alert_event(
    state: &State,
    alert: &Alert,
    action: EventAction,
    at: Timestamp,
) -> Option<(ServiceId, QueuedEvent)> {
    let dedup_key = alert.dedup_key.clone();
    let excerpt = alert.digest.clone();
    Some((
        state.integration(alert.integration)?.0.id,
        QueuedEvent { at, action, dedup_key, excerpt, trigger: Some(alert.first) },
    ))
}

fn incident_events(state: &State, incident: &Incident, action: EventAction, at: Timestamp) -> Events {
    let open = incident.alerts.iter().filter(|alert| alert.is_open());
    let mut events: Events = open.filter_map(|alert| alert_event(state, alert, action, at)).collect();
    // An incident opened by a user or a heartbeat gets its own event, even if a merge has since added alerts to it.
    let opened_without_alert = |entry: &LogEntry| entry.what == LogEntryKind::Triggered { alert: None };
    if incident.alerts.is_empty() || incident.timeline.first().is_some_and(opened_without_alert) {
        let dedup_key = DedupKey::new(format!("pd/incident/{}", incident.number));
        let excerpt = EventExcerpt {
            summary: incident.title.clone(),
            source: "pd".into(),
            severity: Severity::Error,
            component: None,
            group: None,
            class: None,
        };
        events.push((incident.service, QueuedEvent { at, action, dedup_key, excerpt, trigger: None }));
    }
    events
}
