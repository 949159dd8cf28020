//! Senders that give their events an order and deliver them in another: late, twice, and at once by several doors.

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

/// A change of what a sender watches.
#[derive(Clone)]
pub(super) struct StateChange {
    pub(super) routing_key: RoutingKey,
    pub(super) dedup_key: String,
    /// Counts the changes of this key.
    pub(super) number: u64,
    pub(super) action: EventAction,
    order: SourceOrder,
}

impl StateChange {
    /// Whether it is a trigger that its sender would repeat unchanged if the problem came back after its resolve.
    pub(super) fn starts_period(&self) -> bool {
        self.action == EventAction::Trigger && matches!(self.order, SourceOrder::Period { .. })
    }
}

/// Each sender has one dedup key, and one kind of order.
pub(super) async fn send_events(town: Arc<SimulationRun>, source: usize) {
    let chance = town.rng.fork();
    let (routing_key, kind) = (*chance.pick(&installation(town.plan.mode).keys), chance.below(3));
    let mut start = START;
    for number in 0.. {
        town.clock.sleep(chance.millis(10, 20) + chance.duration_around(town.plan.event_pause)).await;
        if town.elapsed() >= town.plan.events_until || town.has_failed() {
            return;
        }
        let (now, is_over) = (START.plus(town.elapsed()), number % 2 == 1);
        start = if is_over { start } else { now };
        let order = match kind {
            0 => SourceOrder::Period { start, end: is_over.then_some(now) },
            1 => SourceOrder::Changed(now),
            _ => SourceOrder::Numbered(number, 1),
        };
        let action = if is_over { EventAction::Resolve } else { EventAction::Trigger };
        let change = StateChange { routing_key, dedup_key: format!("s{source}"), number, action, order };
        for copy in 0..=chance.below(2) {
            tokio::spawn(deliver(Arc::clone(&town), chance.fork(), change.clone(), copy));
        }
    }
}

async fn deliver(town: Arc<SimulationRun>, chance: Rng, change: StateChange, copy: u64) {
    let mut pause = chance.millis(1, if chance.permille(400) { 40_000 } else { 100 });
    for attempt in 0..ATTEMPTS_MAX {
        town.clock.sleep(std::mem::replace(&mut pause, chance.millis(200, 4000))).await;
        let Some((_, intake)) = town.random_intake(&chance) else { continue };
        let StateChange { routing_key, ref dedup_key, number, action, order } = change;
        let marker = format!("{dedup_key}.{number}.{copy}.{attempt}");
        town.trace.log(dedup_key, &marker, || format!("sends {action:?} {order:?} ({marker})"));
        town.check(|check, _| check.record_change(&marker, change.clone()));
        let body = event_body(routing_key, action.as_str(), dedup_key, &marker).into_bytes();
        let event_options = Arc::new(EventOptions { order: Some(order), ..EventOptions::default() });
        let event = Translated {
            key: routing_key,
            sent_as: None,
            content: Content::Event(body, Some(event_options)),
        };
        let started_at = town.elapsed();
        let response = timeout(
            RESPONSE_TIMEOUT,
            intake.gate.within(intake.translated.accept_all("webhook", vec![event])),
        );
        let accepted = matches!(response.await, Ok(Some(Ok(_))));
        let (dedup_key, ended_at) = (dedup_key.clone(), town.elapsed());
        let tried = Attempt {
            buffered_on: None,
            routing_key,
            dedup_key,
            action,
            marker,
            started_at,
            ended_at,
            accepted,
        };
        town.check(|check, trace| check.check_attempt(trace, tried));
        if accepted {
            return;
        }
    }
}
