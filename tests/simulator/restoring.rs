//! An operator who restores the stores from a backup, and sometimes forgets to stop the processes first.

use std::sync::Arc;
use std::time::Duration;

use pd_kit::memory::archive::MemoryArchiveCopy;
use pd_kit::memory::journal::MemoryCopy;

use super::check::Checker;
use super::simulation_run::{SimulationRun, StartPolicy, machine_name};
use super::trace::Trace;
use super::{CHECK_INTERVAL, process};

/// How long the stores are unavailable during a restore: no store with any content is restored faster.
const RESTORE_DURATION: Duration = Duration::from_millis(1200);

/// A backup of all stores at one moment.
struct Backup {
    intakes: MemoryCopy,
    stages: MemoryCopy,
    archive: MemoryArchiveCopy,
    /// The state of the checks at that moment.
    check: Checker,
}

impl Backup {
    fn take(town: &SimulationRun) -> Self {
        let check = town.check(|check, _| check.clone());
        let (intakes, stages) = (town.intakes.copy(), town.stages.copy());
        Self { intakes, stages, archive: town.archive.copy(), check }
    }

    fn restore(&self, town: &SimulationRun, trace: &Trace) {
        trace.log("operator", 2, || "restores the backup".to_owned());
        town.intakes.restore(&self.intakes);
        town.stages.restore(&self.stages);
        town.archive.restore(&self.archive);
    }
}

/// Restores the stores, if the plan says so.
pub(super) async fn run(town: Arc<SimulationRun>) {
    let Some(plan) = town.plan.restore else { return };
    let chance = town.rng.fork();
    town.clock.sleep(plan.copied_at).await;
    town.trace.log("operator", 1, || "takes a backup of the stores".to_owned());
    let copy = Backup::take(&town);
    town.clock.sleep(plan.lost_period).await;
    if let Some(goes_on) = plan.keep_running_for {
        let stores = [&town.intake_store_faults, &town.stage_store_faults];
        town.trace.log("operator", 4, || "stops the stores, and forgets to stop the processes".to_owned());
        stores.iter().for_each(|store| store.set_unavailable(true));
        town.clock.sleep(RESTORE_DURATION).await;
        stores.iter().for_each(|store| store.set_unavailable(false));
        let lives = town.processes();
        town.check(|check, trace| {
            copy.restore(&town, trace);
            check.begin_live_restore(trace, &copy.check, &lives);
        });
        town.clock.sleep(goes_on).await;
    }
    let first = chance.index(town.plan.machines);
    town.set_start_policy(StartPolicy::OnlyOn(first));
    let lives = town.processes();
    for (machine, _) in &lives {
        process::crash(&town, *machine);
    }
    town.check(|check, trace| {
        copy.restore(&town, trace);
        check.record_restore(&copy.check, lives.iter().map(|(_, life)| life.id));
    });
    town.machine(first, |at| at.restored = true);
    let before = copy.check.epoch();
    while town.check(|check, _| check.epoch()) == before {
        town.clock.sleep(CHECK_INTERVAL).await;
    }
    town.trace.log("operator", 3, || format!("sees that {} has begun an epoch", machine_name(first)));
    town.set_start_policy(StartPolicy::Everywhere);
}
