//! Upgrades the storage format, with extra faults around both steps: the migration at startup and `pd store upgrade`.

use std::sync::Arc;

use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::format::NEWEST;

use super::fault_schedule::inject;
use super::plan::FaultKind;
use super::rng::Rng;
use super::simulation_run::SimulationRun;

const FAULTS: [FaultKind; 5] =
    [FaultKind::Crash, FaultKind::Freeze, FaultKind::Isolation, FaultKind::StoreFaults, FaultKind::Journal];

pub(super) async fn run(simulation: Arc<SimulationRun>) {
    let rng = simulation.rng.fork();
    let turn = simulation.wake_order.turn();
    inject_faults(Arc::clone(&simulation), rng.fork()).await;
    simulation.clock.sleep(rng.millis(20_000, 180_000)).await;
    tokio::spawn(inject_faults(Arc::clone(&simulation), rng.fork()));
    while simulation.elapsed() < simulation.plan.ends_at {
        simulation.clock.sleep(rng.millis(100, 3_000)).await;
        let Some((_, intake)) = simulation.random_intake(&rng) else { continue };
        simulation.trace.log("owner", 0, || "enables the newest format".to_owned());
        let operation = Operation::EnableFormat { format: NEWEST };
        let result = intake.gate.within(intake.commands.submit(Actor::SERVER, None, operation)).await;
        turn.wait().await;
        if matches!(result, Some(Ok(CommandResult::Done(_)))) {
            return;
        }
    }
}

/// Injects a few faults during the several seconds that one upgrade step takes.
async fn inject_faults(simulation: Arc<SimulationRun>, rng: Rng) {
    for _ in 0..3 {
        simulation.clock.sleep(rng.millis(1, 2_500)).await;
        tokio::spawn(inject(Arc::clone(&simulation), *rng.pick(&FAULTS), rng.fork()));
    }
}
