//! Simulated monitoring systems that send events. If an event is not accepted, they resend it with the same key to
//! any of the processes.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::{Request, StatusCode};
use axum::response::Response;
use pd_domain::event::EventAction;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::source_order::CLOCK_SKEW_MAX;
use pd_wire::status::BUFFERED_HEADER;
use tokio::time::timeout;
use tower::ServiceExt as _;

use super::holds::Pause;
use super::installation::installation;
use super::plan::Mode;
use super::rng::Rng;
use super::simulation_run::{Intake, SimulationRun, machine_name};

/// How long an alert source waits for a response.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(12);
pub(super) const ATTEMPTS_MAX: u32 = 8;

/// An attempt to send an event, from the alert source's point of view. Times are measured by the true clock.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub(super) routing_key: RoutingKey,
    pub(super) dedup_key: String,
    pub(super) action: EventAction,
    /// An identifier that is unique to this attempt.
    pub(super) marker: String,
    pub(super) started_at: Duration,
    pub(super) ended_at: Duration,
    pub(super) accepted: bool,
    /// The machine whose outage buffer holds the event, if it was buffered.
    pub(super) buffered_on: Option<usize>,
}

/// A check in a monitoring system, and its current state.
struct MonitoredCheck {
    name: String,
    failing: bool,
}

/// Sends events until the time that the plan specifies.
pub(super) async fn send_events(simulation: Arc<SimulationRun>, number: usize) {
    let rng = simulation.rng.fork();
    let routing_key = *rng.pick(&installation(simulation.plan.mode).keys);
    let mut keys: Vec<_> = (0..1 + rng.below(4))
        .map(|n| MonitoredCheck { name: format!("m{number}-{n}"), failing: false })
        .collect();
    // Some monitors send in bursts, and some flap.
    let flaps = rng.permille(400);
    let bursts = rng.permille(200);
    let mut count = 0;
    while simulation.elapsed() < simulation.plan.events_until && !simulation.has_failed() {
        let pause = simulation.plan.event_pause * if bursts { 8 } else { 1 }
            / simulation.plan.load_factor(simulation.elapsed());
        simulation.clock.sleep(rng.duration_around(pause)).await;
        if simulation.elapsed() >= simulation.plan.events_until {
            return;
        }
        for _ in 0..if bursts { 1 + rng.below(14) } else { 1 } {
            let key = rng.index(keys.len());
            let key = &mut keys[key];
            let action = if key.failing {
                match rng.below(10) {
                    0..5 => EventAction::Resolve,
                    5..6 => EventAction::Acknowledge,
                    _ => EventAction::Trigger,
                }
            } else {
                EventAction::Trigger
            };
            count += 1;
            send(&simulation, &rng, routing_key, key, action, (number, count)).await;
            if flaps && action == EventAction::Resolve && rng.permille(700) {
                simulation.clock.sleep(rng.millis(1, 3000)).await;
                count += 1;
                send(&simulation, &rng, routing_key, key, EventAction::Trigger, (number, count)).await;
            }
        }
    }
}

/// Triggers a new alert, which stays open.
pub(super) async fn trigger(simulation: &SimulationRun, rng: &Rng, routing_key: RoutingKey, alert: u32) {
    let mut check = MonitoredCheck { name: format!("alert-{alert}"), failing: false };
    send(simulation, rng, routing_key, &mut check, EventAction::Trigger, (0, alert)).await;
}

/// Triggers and resolves a new alert a few times. If one intake is unreadable, the resolve events that it accepted
/// are processed late, after newer triggers from other intakes.
pub(super) async fn flap(simulation: Arc<SimulationRun>, rng: Rng) {
    let routing_key = *rng.pick(&installation(simulation.plan.mode).keys);
    let monitor = simulation.plan.monitors + rng.index(1 << 20);
    let mut check = MonitoredCheck { name: format!("flapping-{monitor}"), failing: false };
    let actions = [EventAction::Trigger, EventAction::Resolve].into_iter().cycle();
    for (count, action) in (1..=7).zip(actions) {
        if simulation.elapsed() >= simulation.plan.events_until {
            return;
        }
        send(&simulation, &rng, routing_key, &mut check, action, (monitor, count)).await;
        // Events from two intakes have a definite order only if they are further apart than the maximum clock skew.
        simulation.clock.sleep(CLOCK_SKEW_MAX + rng.millis(100, 500)).await;
    }
}

async fn send(
    simulation: &SimulationRun,
    rng: &Rng,
    routing_key: RoutingKey,
    key: &mut MonitoredCheck,
    action: EventAction,
    (monitor, count): (usize, u32),
) {
    for attempt in 0..ATTEMPTS_MAX {
        if simulation.elapsed() > simulation.plan.ends_at {
            return;
        }
        let Some((machine, intake)) = simulation.random_intake(rng) else {
            simulation.clock.sleep(rng.millis(200, 3000)).await;
            continue;
        };
        let marker = format!("{monitor}.{count}.{attempt}");
        let verb = match action {
            EventAction::Trigger => "trigger",
            EventAction::Acknowledge => "acknowledge",
            EventAction::Resolve => "resolve",
        };
        let name = format!("monitor {monitor}");
        simulation.trace.log(&name, &marker, || {
            format!("sends {} {verb} {} ({marker})", machine_name(machine), key.name)
        });
        let began = simulation.elapsed();
        let severity =
            if simulation.plan.mode == Mode::Holds { Pause::of_event(&marker).severity } else { "critical" };
        let response = post(intake, event_body(routing_key, verb, &key.name, &marker, severity)).await;
        let status = response.as_ref().map(Response::status);
        let ended = simulation.elapsed();
        simulation.trace.log(&name, status.map(|status| status.as_u16()), || match status {
            Some(status) => format!("gets {} from {} ({marker})", status.as_u16(), machine_name(machine)),
            None => format!("gets no answer from {} ({marker})", machine_name(machine)),
        });
        let accepted = status == Some(StatusCode::ACCEPTED);
        let record = Attempt {
            routing_key,
            dedup_key: key.name.clone(),
            action,
            marker,
            started_at: began,
            ended_at: ended,
            accepted,
            buffered_on: response
                .filter(|response| response.headers().contains_key(BUFFERED_HEADER))
                .map(|_| machine),
        };
        simulation.check(|check, trace| check.check_attempt(trace, record));
        if accepted {
            key.failing = match action {
                EventAction::Trigger => true,
                EventAction::Resolve => false,
                EventAction::Acknowledge => key.failing,
            };
            return;
        }
        simulation.clock.sleep(rng.millis(200, 4000)).await;
    }
}

pub(super) fn event_body(
    routing_key: RoutingKey,
    verb: &str,
    key: &str,
    marker: &str,
    severity: &str,
) -> String {
    format!(
        r#"{{"routing_key":"{routing_key}","event_action":"{verb}","dedup_key":"{key}","client":"{marker}","payload":{{"summary":"{key} is bad","source":"probe","severity":"{severity}"}}}}"#
    )
}

pub(super) fn event_marker(body: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(body).ok()?;
    let (_, after) = text.split_once(r#""client":""#)?;
    Some(after.split_once('"')?.0.to_owned())
}

/// Posts an event to an intake. Returns the response, or `None` if none arrived in time.
async fn post(intake: Intake, body: String) -> Option<Response> {
    let request = Request::post("/v2/enqueue").body(Body::from(body)).expect("a fixed path");
    let response = async { intake.events.oneshot(request).await.unwrap_or_else(|never| match never {}) };
    timeout(RESPONSE_TIMEOUT, intake.gate.within(response)).await.ok().flatten()
}
