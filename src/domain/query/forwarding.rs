//! What is forwarded.
//!
//! Journals of format 5 have no facts for it, and their other facts refer to queued events by number. So a change here must
//! not apply to a state in that format.

use std::sync::Arc;

use pd_base::time::Timestamp;

use crate::event::EventAction::{self, Acknowledge, Resolve, Trigger};
use crate::event::{DedupKey, EventExcerpt, Severity};
use crate::fact::Fact;
use crate::id::{AlertPosition, IncidentNumber, ObjectId, ServiceId};
use crate::incident::{Alert, Incident, LogEntry, LogEntryKind, Status};
use crate::notification::forward::queue::QueuedEvent;
use crate::state::State;

/// At most one repeat of an alert is forwarded in each such time.
const REPEAT_MILLIS: i64 = 60_000;

type Events = Vec<(ServiceId, QueuedEvent)>;

/// The events that follow from a fact, each with the forwards that get it. `state` is that before the fact.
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
    let known = |number: &IncidentNumber, index: &u32| {
        Some(state.alert(AlertPosition { number: *number, index: *index })?.1)
    };
    let one = |alert: &Alert, action, at: &Timestamp| Some(vec![alert_event(state, alert, action, *at)?]);
    match fact {
        Fact::IncidentOpened(opened) => {
            Some(incident_events(state, &Incident::new(opened), Trigger, opened.at))
        }
        Fact::AlertAdded { alert, at, .. } => one(alert, Trigger, at),
        Fact::IncidentReopened { number, alert, address, at, .. } => {
            one(&Alert { first: *address, ..known(number, alert)?.clone() }, Trigger, at)
        }
        Fact::AlertRepeated { number, alert, last_at, latest, .. } => {
            let is_due = |it: &&Alert| {
                it.is_open() && it.latest_at.as_millis() / REPEAT_MILLIS < last_at.as_millis() / REPEAT_MILLIS
            };
            one(&Alert { first: *latest, ..known(number, alert).filter(is_due)?.clone() }, Trigger, last_at)
        }
        Fact::AlertResolved { number, alert, at, .. } => one(known(number, alert)?, Resolve, at),
        // The reopening was forwarded as a trigger, which would page during the snooze.
        Fact::IncidentAcknowledged { number, at, .. } | Fact::SnoozeResumed { number, at, .. } => {
            let incident = state.incidents.get(number).filter(|it| it.status == Status::Triggered)?;
            Some(incident_events(state, incident, Acknowledge, *at))
        }
        Fact::IncidentResolved { number, at, .. } => {
            Some(incident_events(state, state.incidents.get(number)?, Resolve, *at))
        }
        _ => None,
    }
}

/// An alert belongs to the service that received it, wherever rules and merges have taken it.
fn alert_event(
    state: &State,
    alert: &Alert,
    action: EventAction,
    at: Timestamp,
) -> Option<(ServiceId, QueuedEvent)> {
    let (dedup_key, excerpt) = (alert.dedup_key.clone(), alert.digest.clone());
    Some((
        state.integration(alert.integration)?.0.id,
        QueuedEvent { at, action, dedup_key, excerpt, trigger: Some(alert.first) },
    ))
}

fn incident_events(state: &State, incident: &Incident, action: EventAction, at: Timestamp) -> Events {
    let open = incident.alerts.iter().filter(|it| it.is_open());
    let mut events: Events = open.filter_map(|it| alert_event(state, it, action, at)).collect();
    // Opened by a user or a heartbeat; a merge may have given it alerts since.
    let by_request = |it: &LogEntry| it.what == LogEntryKind::Triggered { alert: None };
    if incident.alerts.is_empty() || incident.timeline.first().is_some_and(by_request) {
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
