//! Checks that a forwarding destination receives every change to each alert, in order. Only the most recent event
//! may be delivered again.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAction, EventAddress};
use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::Status;
use pd_domain::incident::opening::Cause;
use pd_domain::notification::forward::queue::QueuedEvent;
use pd_domain::state::State;

#[derive(Clone, Default)]
pub(super) struct ForwardChecks {
    keys: BTreeMap<DedupKey, History>,
}

#[derive(Clone, Default)]
struct History {
    events: Vec<Expected>,
    /// The number of entries at the start of `events` that have been received or skipped.
    received: usize,
}

#[derive(Clone)]
struct Expected {
    action: EventAction,
    at: Timestamp,
    /// The address of the alert's trigger event, or `None` for an incident without alerts.
    trigger: Option<EventAddress>,
    /// Whether this is a repeated trigger. Only some repeats are forwarded.
    is_repeat: bool,
}

impl ForwardChecks {
    /// Records the event that the destination should receive because of a fact. `state` is the state before the
    /// fact is applied.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact) -> Option<()> {
        let service = state.forwards.values().next()?.service;
        let incident = |number: &IncidentNumber| {
            state.incidents.get(number).filter(|incident| incident.service == service)
        };
        // None of the simulated services groups alerts, so an incident has at most one alert.
        let alert = |number: &IncidentNumber| incident(number)?.alerts.iter().find(|alert| alert.is_open());
        let without_alert = |number: &IncidentNumber| (DedupKey::new(format!("pd/incident/{number}")), None);
        let subject = |number: &IncidentNumber| {
            if incident(number)?.alerts.is_empty() {
                return Some(without_alert(number));
            }
            alert(number).map(|alert| (alert.dedup_key.clone(), Some(alert.first)))
        };
        let ((key, trigger), action, at) = match fact {
            Fact::IncidentOpened(opened) if opened.service == service => {
                let subject = match &opened.cause {
                    Cause::Event { dedup_key, address, .. } => (dedup_key.clone(), Some(*address)),
                    _ => without_alert(&opened.number),
                };
                (subject, EventAction::Trigger, opened.at)
            }
            Fact::AlertRepeated { number, last_at, latest, .. } => {
                ((alert(number)?.dedup_key.clone(), Some(*latest)), EventAction::Trigger, *last_at)
            }
            Fact::IncidentAcknowledged { number, at, .. }
                if incident(number)?.status == Status::Triggered =>
            {
                (subject(number)?, EventAction::Acknowledge, *at)
            }
            Fact::AlertResolved { number, at, .. } | Fact::IncidentResolved { number, at, .. } => {
                (subject(number)?, EventAction::Resolve, *at)
            }
            _ => return None,
        };
        let is_repeat = matches!(fact, Fact::AlertRepeated { .. });
        self.keys.entry(key).or_default().events.push(Expected { action, at, trigger, is_repeat });
        Some(())
    }

    /// Checks an event that the destination received. With inaccurate clocks, two nodes may hold the queue's claim
    /// at the same time and resend older events.
    pub(super) fn check_received(&mut self, event: &QueuedEvent, clocks_are_true: bool) -> Option<String> {
        let history = self.keys.entry(event.dedup_key.clone()).or_default();
        let is_match = |expected: &Expected| {
            (expected.action, expected.at, expected.trigger) == (event.action, event.at, event.trigger)
        };
        let (earlier, waiting) = history.events.split_at(history.received);
        let next = waiting.iter().position(|expected| is_match(expected) || !expected.is_repeat);
        if let Some(next) = next.filter(|next| is_match(&waiting[*next])) {
            history.received += next + 1;
            return None;
        }
        let reason = match earlier.iter().rposition(is_match) {
            Some(at) if at + 1 == earlier.len() || !clocks_are_true => return None,
            Some(_) => "after a later event",
            None => "before an earlier event",
        };
        Some(format!("{:?} of {} at {} is forwarded {reason}", event.action, event.dedup_key, event.at))
    }

    /// Reports events that happened before the given time and were never received.
    pub(super) fn missing(&self, before: Timestamp) -> Vec<String> {
        let missing = |(key, history): (&DedupKey, &History)| {
            let event = history.events[history.received..]
                .iter()
                .find(|expected| !expected.is_repeat && expected.at < before)?;
            Some(format!("{:?} of {key} at {} was never forwarded", event.action, event.at))
        };
        self.keys.iter().filter_map(missing).collect()
    }
}
