//! Database outages for servers with an outage buffer. During each outage, a canary alert verifies that someone is
//! paged.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::event::EventAction;
use pd_pipeline::ingest::{IncomingEvent, IngestError, RejectReason, with_buffered_header};
use pd_wire::status::BUFFERED_HEADER;
use uuid::Uuid;

use super::check::SentPage;
use super::installation::installation;
use super::monitoring::{Attempt, event_body};
use super::outage_responses;
use super::plan::OutageScenario;
use super::process;
use super::returning_server;
use super::rng::Rng;
use super::simulation_run::{SimulationRun, machine_name};
use super::store_faults::FaultRates;

/// Maximum duration of one outage, including the wait for its canary alert.
const OUTAGE_MAX: Duration = Duration::from_secs(150);

/// When a canary alert must have caused a page. This allows for bundling, and for a peer that fails meanwhile.
const CANARY_DEADLINE: Duration = Duration::from_secs(75);

pub(super) async fn run(run: Arc<SimulationRun>, scenario: OutageScenario) {
    match scenario {
        OutageScenario::RandomFaults => repeat_outages(run).await,
        OutageScenario::Scripted => outage_responses::run(run).await,
        OutageScenario::ReturningServer => returning_server::run(run).await,
        OutageScenario::FailingProviders => {
            // The database returns before or after the deadline for delivering every page.
            let ends_at = run.plan.heals_at + run.rng.millis(0, 130_000);
            run.clock.sleep(run.rng.millis(4_000, 9_000)).await;
            set_cut_off(&run, 0..run.plan.machines, true, false);
            run.clock.sleep(ends_at.saturating_sub(run.elapsed())).await;
            set_cut_off(&run, 0..run.plan.machines, false, false);
        }
    }
}

async fn repeat_outages(run: Arc<SimulationRun>) {
    let rng = run.rng.fork();
    for number in 0.. {
        let machine = rng.index(run.plan.machines);
        let loaded = loaded_process(&run, machine);
        run.clock.sleep(rng.millis(3_000, 20_000)).await;
        let has_saved_configuration = loaded.is_some() && loaded == loaded_process(&run, machine);
        let machines = if rng.permille(600) { 0..run.plan.machines } else { machine..machine + 1 };
        if run.elapsed() >= run.plan.heals_at {
            return;
        }
        if rng.permille(600) {
            lose_replies(&run, &rng, machines.clone()).await;
        }
        set_cut_off(&run, machines.clone(), true, rng.permille(400));
        if has_saved_configuration && run.elapsed() + OUTAGE_MAX < run.plan.heals_at {
            page_canary(&run, &rng, machine, number).await;
        } else {
            run.clock.sleep(rng.millis(1_000, 30_000)).await;
        }
        set_cut_off(&run, machines.clone(), false, false);
        if rng.permille(600) {
            lose_replies(&run, &rng, machines).await;
        }
    }
}

/// Simulates a store that is failing or recovering, by injecting faults that leave the outcome of appends unknown.
async fn lose_replies(run: &SimulationRun, rng: &Rng, machines: std::ops::Range<usize>) {
    let rates = FaultRates {
        late: 200,
        lost_reply: 200,
        unavailable: 100,
        delay_max_ms: 8_000,
        ..FaultRates::default()
    };
    let remaining = run.plan.heals_at.saturating_sub(run.elapsed());
    machines.clone().for_each(|machine| run.intake_store_faults.set_rates(machine, rates));
    run.clock.sleep(rng.millis(1_000, 12_000).min(remaining)).await;
    machines.for_each(|machine| run.intake_store_faults.set_rates(machine, FaultRates::default()));
}

/// Cuts machines off from the stores and, if `is_isolated` is set, from all other machines.
pub(super) fn set_cut_off(
    run: &SimulationRun,
    machines: std::ops::Range<usize>,
    is_cut_off: bool,
    is_isolated: bool,
) {
    let is_cut_off = is_cut_off && run.elapsed() < run.plan.heals_at;
    for machine in machines {
        run.trace.log(machine_name(machine), is_cut_off, || {
            format!("cut off from the stores: {is_cut_off}, isolated: {is_isolated}")
        });
        run.machine(machine, |host| host.is_isolated = is_cut_off && is_isolated);
        let process = u32::try_from(machine).unwrap_or(u32::MAX);
        run.intakes.cut_off(process, is_cut_off);
        run.stages.cut_off(process, is_cut_off);
    }
}

/// Returns the ID of the machine's process, if it is serving and has loaded its state.
fn loaded_process(run: &SimulationRun, machine: usize) -> Option<Uuid> {
    run.machine(machine, |machine| {
        let process = machine.process.as_ref()?;
        process.intake.as_ref()?.stages.incidents.state.borrow().account.as_ref().map(|_| process.id)
    })
}

fn serving_process(run: &SimulationRun, machine: usize) -> Option<Uuid> {
    run.machine(machine, |machine| {
        machine.process.as_ref().filter(|process| process.intake.is_some()).map(|process| process.id)
    })
}

/// Sends a new alert to a machine that is cut off from the stores, and checks that someone is paged. The
/// machine may restart before the alert or after the page.
async fn page_canary(run: &SimulationRun, rng: &Rng, machine: usize, number: u32) {
    if rng.permille(400) {
        process::crash(run, machine);
    }
    run.clock.sleep(rng.millis(1_000, 15_000)).await;
    let Some(process) = serving_process(run, machine) else { return };
    let key = format!("canary-{number}");
    if !send_trigger(run, machine, &key, &key).await {
        return;
    }
    run.clock.sleep(CANARY_DEADLINE).await;
    if serving_process(run, machine) == Some(process) {
        run.check(|check, trace| check.check_canary_paged(trace, &key));
    }
    if rng.permille(600) {
        process::crash(run, machine);
    }
    run.clock.sleep(rng.millis(1_000, 40_000)).await;
}

/// Acts as the recipient of a page. Returns `None` if the server is not running, or crashes before it responds.
pub(super) async fn respond(
    run: &SimulationRun,
    machine: usize,
    page: &SentPage,
    idempotency_key: Option<Arc<str>>,
    operation: Operation,
) -> Option<Result<CommandResult, String>> {
    let intake = run.machine(machine, |host| host.process.as_ref()?.intake.clone())?;
    let turn = run.wake_order.ticket();
    let actor = Actor { user: page.user, token: None };
    let result = intake.gate.within(intake.commands.submit(actor, idempotency_key, operation)).await;
    run.wake_order.wait_turn(turn).await;
    Some(result?.map_err(|error| error.to_string()))
}

/// Triggers an alert on the `shop` service, and returns whether the event was accepted.
pub(super) async fn send_trigger(run: &SimulationRun, machine: usize, key: &str, marker: &str) -> bool {
    let Some(intake) = run.machine(machine, |machine| machine.process.as_ref()?.intake.clone()) else {
        return false;
    };
    // Use the routing key of the first service that pages users.
    let routing_key = installation(run.plan.mode).keys[1];
    let body = event_body(routing_key, "trigger", key, marker, "critical").into();
    let event = IncomingEvent::from_body(body);
    let started_at = run.elapsed();
    let mut result = None;
    let response = with_buffered_header(async {
        result = intake.gate.within(intake.translated.accept(&event)).await;
        axum::response::Response::default()
    });
    let turn = run.wake_order.ticket();
    let is_buffered = response.await.headers().contains_key(BUFFERED_HEADER);
    run.wake_order.wait_turn(turn).await;
    run.trace.log(key, result.as_ref().map(Result::is_ok), || {
        format!("gets {result:?} from {}", machine_name(machine))
    });
    let accepted = matches!(result, Some(Ok(_)));
    let attempt = Attempt {
        routing_key,
        dedup_key: key.to_owned(),
        action: EventAction::Trigger,
        marker: marker.to_owned(),
        started_at,
        ended_at: run.elapsed(),
        accepted,
        buffered_on: is_buffered.then_some(machine),
    };
    run.check(|check, trace| {
        check.check_attempt(trace, attempt);
        if let Some(Err(RejectReason::Later(IngestError::Store(reason)))) = result {
            check.fail_all(trace, vec![format!("{key} was rejected instead of buffered: {reason}")]);
        }
    });
    accepted
}
