//! A simulated operator who restores the stores from a backup, and sometimes forgets to stop the processes first.

use std::sync::Arc;
use std::time::Duration;

use pd_kit::memory::archive::MemoryArchiveCopy;
use pd_kit::memory::journal::MemoryCopy;

use super::check::Checker;
use super::simulation_run::{SimulationRun, StartPolicy, machine_name};
use super::trace::Trace;
use super::{CHECK_INTERVAL, process};

/// How long the stores are unavailable during a restore. Restoring any data takes at least this long.
const RESTORE_DURATION: Duration = Duration::from_millis(1200);

/// A point-in-time backup of all stores.
struct Backup {
    intakes: MemoryCopy,
    stages: MemoryCopy,
    archive: MemoryArchiveCopy,
    /// The state of the checks when the backup was taken.
    check: Checker,
}

impl Backup {
    fn take(simulation: &SimulationRun) -> Self {
        let check = simulation.check(|check, _| check.clone());
        let intakes = simulation.intakes.copy();
        let stages = simulation.stages.copy();
        Self { intakes, stages, archive: simulation.archive.copy(), check }
    }

    fn restore(&self, simulation: &SimulationRun, trace: &Trace) {
        trace.log("operator", 2, || "restores the backup".to_owned());
        simulation.intakes.restore(&self.intakes);
        simulation.stages.restore(&self.stages);
        simulation.archive.restore(&self.archive);
    }
}

/// Backs up and restores the stores, if the plan includes a restore.
pub(super) async fn run(simulation: Arc<SimulationRun>) {
    let Some(plan) = simulation.plan.restore else { return };
    let rng = simulation.rng.fork();
    simulation.clock.sleep(plan.copied_at).await;
    simulation.trace.log("operator", 1, || "takes a backup of the stores".to_owned());
    let backup = Backup::take(&simulation);
    simulation.clock.sleep(plan.lost_period).await;
    if let Some(keep_running_for) = plan.keep_running_for {
        let stores = [&simulation.intake_store_faults, &simulation.stage_store_faults];
        simulation
            .trace
            .log("operator", 4, || "stops the stores, and forgets to stop the processes".to_owned());
        stores.iter().for_each(|store| store.set_unavailable(true));
        simulation.clock.sleep(RESTORE_DURATION).await;
        stores.iter().for_each(|store| store.set_unavailable(false));
        let processes = simulation.processes();
        simulation.check(|check, trace| {
            backup.restore(&simulation, trace);
            check.begin_live_restore(trace, &backup.check, &processes);
        });
        simulation.clock.sleep(keep_running_for).await;
    }
    let first = rng.index(simulation.plan.machines);
    simulation.set_start_policy(StartPolicy::OnlyOn(first));
    let processes = simulation.processes();
    for (machine, _) in &processes {
        process::crash(&simulation, *machine);
    }
    simulation.check(|check, trace| {
        backup.restore(&simulation, trace);
        check.record_restore(&backup.check, processes.iter().map(|(_, process)| process.id));
    });
    simulation.machine(first, |state| state.restored = true);
    let old_epoch = backup.check.epoch();
    while simulation.check(|check, _| check.epoch()) == old_epoch {
        simulation.clock.sleep(CHECK_INTERVAL).await;
    }
    simulation.trace.log("operator", 3, || format!("sees that {} has begun an epoch", machine_name(first)));
    simulation.set_start_policy(StartPolicy::Everywhere);
}
