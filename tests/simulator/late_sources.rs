//! Alert sources that attach ordering information to their events but deliver them out of order: late, duplicated,
//! or concurrently through several intakes. Some are queues, which only say when each event was created.

use std::sync::Arc;

use pd_domain::event::EventAction;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::source_order::SourceOrder;
use pd_pipeline::ingest::{Content, Translated};
use tokio::time::timeout;

use super::installation::{START, installation};
use super::monitoring::{ATTEMPTS_MAX, Attempt, RESPONSE_TIMEOUT, event_body};
use super::rng::Rng;
use super::simulation_run::SimulationRun;

/// A change in the condition that an alert source monitors.
#[derive(Clone)]
pub(super) struct StateChange {
    pub(super) routing_key: RoutingKey,
    pub(super) dedup_key: String,
    /// The sequence number of this change for its dedup key.
    pub(super) number: u64,
    pub(super) action: EventAction,
    order: SourceOrder,
}

impl StateChange {
    /// Whether this is a trigger whose ordering information is the start time of its problem. If the problem
    /// recurred after being resolved, the alert source would resend such a trigger unchanged.
    pub(super) fn starts_period(&self) -> bool {
        self.action == EventAction::Trigger && matches!(self.order, SourceOrder::Period { .. })
    }

    /// Whether the event only says when it was created. Such a trigger pages even if it arrives after its resolve.
    pub(super) fn is_from_queue(&self) -> bool {
        matches!(self.order, SourceOrder::Created(_))
    }
}

/// Sends the events of one alert source, which uses a single dedup key and a single kind of ordering.
pub(super) async fn send_events(simulation: Arc<SimulationRun>, source: usize) {
    let rng = simulation.rng.fork();
    let routing_key = *rng.pick(&installation(simulation.plan.mode).keys);
    let kind = rng.below(4);
    let mut start = START;
    for number in 0.. {
        simulation.clock.sleep(rng.millis(10, 20) + rng.duration_around(simulation.plan.event_pause)).await;
        if simulation.elapsed() >= simulation.plan.events_until || simulation.has_failed() {
            return;
        }
        let now = START.plus(simulation.elapsed());
        let is_over = number % 2 == 1;
        start = if is_over { start } else { now };
        let order = match kind {
            0 => SourceOrder::Period { start, end: is_over.then_some(now) },
            1 => SourceOrder::Changed(now),
            2 => SourceOrder::Created(now),
            _ => SourceOrder::Numbered(number, 1),
        };
        let action = if is_over { EventAction::Resolve } else { EventAction::Trigger };
        let change = StateChange { routing_key, dedup_key: format!("s{source}"), number, action, order };
        for copy in 0..=rng.below(2) {
            tokio::spawn(deliver(Arc::clone(&simulation), rng.fork(), change.clone(), copy));
        }
    }
}

async fn deliver(simulation: Arc<SimulationRun>, rng: Rng, change: StateChange, copy: u64) {
    let mut pause = rng.millis(1, if rng.permille(400) { 40_000 } else { 100 });
    for attempt in 0..ATTEMPTS_MAX {
        simulation.clock.sleep(std::mem::replace(&mut pause, rng.millis(200, 4000))).await;
        let Some((_, intake)) = simulation.random_intake(&rng) else { continue };
        let StateChange { routing_key, ref dedup_key, number, action, order } = change;
        let marker = format!("{dedup_key}.{number}.{copy}.{attempt}");
        simulation.trace.log(dedup_key, &marker, || format!("sends {action:?} {order:?} ({marker})"));
        simulation.check(|check, _| check.record_change(&marker, change.clone()));
        let body = event_body(routing_key, action.as_str(), dedup_key, &marker, "critical").into_bytes();
        let event_options = Arc::new(match order {
            SourceOrder::Created(at) => EventOptions { created_at: Some(at), ..EventOptions::default() },
            _ => EventOptions { order: Some(order), ..EventOptions::default() },
        });
        let event = Translated {
            key: routing_key,
            sent_as: None,
            content: Content::Event(body, Some(event_options)),
        };
        let started_at = simulation.elapsed();
        let response = timeout(
            RESPONSE_TIMEOUT,
            intake.gate.within(intake.translated.accept_all("webhook", vec![event])),
        );
        let accepted = matches!(response.await, Ok(Some(Ok(_))));
        let dedup_key = dedup_key.clone();
        let ended_at = simulation.elapsed();
        let record = Attempt {
            buffered_on: None,
            routing_key,
            dedup_key,
            action,
            marker,
            started_at,
            ended_at,
            accepted,
        };
        simulation.check(|check, trace| check.check_attempt(trace, record));
        if accepted {
            return;
        }
    }
}
