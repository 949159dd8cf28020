//! Starts and ends the machine, store and provider failures in a run.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::user::Channel;
use pd_store::journal::{Error, FailureKind, JournalName, JournalStore as _, Seq};

use super::check::ready_result;
use super::plan::{FaultKind, Mode};
use super::providers::ProviderFaults;
use super::rng::Rng;
use super::simulation_run::{SimulationRun, machine_name};
use super::store_faults::{CHECKER, FaultRates, JournalOutage};
use super::{CHECK_INTERVAL, monitoring, process, snapshot_corruption};

/// How often a supervisor checks that its process is alive.
const SUPERVISION_INTERVAL: Duration = Duration::from_millis(700);

/// How many slots into its next segment the incidents journal must grow before an outage of the notify journal
/// ends. This leaves room for two snapshots to be taken. The wait is limited to `OUTAGE_CHECKS_MAX` checks.
const SLOTS_IN_NEXT_SEGMENT: u64 = 100;
const OUTAGE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const OUTAGE_CHECKS_MAX: u32 = 60;

/// Maximum number of check intervals that `freeze_at_append` waits for the process to attempt an append.
const APPEND_CHECKS_MAX: u32 = 80;

/// Starts the machine's process whenever it is not running, as a supervisor would.
pub(super) async fn supervise(simulation: Arc<SimulationRun>, machine: usize) {
    let rng = simulation.rng.fork();
    loop {
        if simulation.machine(machine, |state| state.process.is_none()) {
            if simulation.machine(machine, |state| state.process_count) > 0 {
                let slow = simulation.elapsed() < simulation.plan.heals_at && rng.permille(300);
                simulation.clock.sleep(rng.millis(100, if slow { 60_000 } else { 3_000 })).await;
            }
            if simulation.may_start(machine) {
                process::start(&simulation, machine);
            }
        }
        simulation.clock.sleep(SUPERVISION_INTERVAL).await;
    }
}

/// Injects faults until the scheduled end, and then heals everything if the mode requires it.
pub(super) async fn run(simulation: Arc<SimulationRun>) {
    let rng = simulation.rng.fork();
    loop {
        let quiet_period = rng.duration_around(simulation.plan.fault_interval);
        if simulation.elapsed() + quiet_period >= simulation.plan.heals_at {
            break;
        }
        simulation.clock.sleep(quiet_period).await;
        let kind = *rng.pick(&simulation.plan.fault_kinds);
        tokio::spawn(inject(Arc::clone(&simulation), kind, rng.fork()));
    }
    if simulation.plan.mode != Mode::Safety {
        simulation.clock.sleep(simulation.plan.heals_at.saturating_sub(simulation.elapsed())).await;
        heal(&simulation, &rng);
    }
}

/// Returns a random fault duration that does not extend past the time at which everything heals.
fn fault_duration(simulation: &SimulationRun, rng: &Rng, mean: u64) -> Duration {
    let remaining = simulation.plan.heals_at.saturating_sub(simulation.elapsed());
    rng.duration_around(Duration::from_secs(mean)).min(remaining)
}

pub(super) async fn inject(simulation: Arc<SimulationRun>, kind: FaultKind, rng: Rng) {
    let machine = rng.index(simulation.plan.machines);
    let name = machine_name(machine);
    match kind {
        FaultKind::Crash => process::crash(&simulation, machine),
        FaultKind::Stop => {
            if let Some(process) = simulation.machine(machine, |state| state.process.clone()) {
                simulation.trace.log(name, "stop", || "is told to stop".to_owned());
                process.stop.cancel();
            }
        }
        FaultKind::Freeze => freeze_randomly(&simulation, &rng, machine, 12).await,
        FaultKind::LongFreeze => {
            if rng.permille(500) {
                freeze_at_append(&simulation, machine).await;
            }
            freeze_randomly(&simulation, &rng, machine, 120).await;
        }
        FaultKind::Isolation => {
            let intakes = rng.permille(600);
            let stages = rng.permille(600);
            isolate(&simulation, &rng, machine, (intakes, stages)).await;
        }
        FaultKind::StoreFaults => {
            let intakes = rng.permille(600);
            let stages = rng.permille(700);
            let everywhere = rng.permille(300);
            let rates = random_fault_rates(&rng);
            let machines = if everywhere { 0..simulation.plan.machines } else { machine..machine + 1 };
            let set = |rates| {
                for machine in machines.clone() {
                    if intakes {
                        simulation.intake_store_faults.set_rates(machine, rates);
                    }
                    if stages {
                        simulation.stage_store_faults.set_rates(machine, rates);
                    }
                }
            };
            let scope = if everywhere { "everybody" } else { name };
            simulation.trace.log("the store", machine, || {
                format!("(doors: {intakes}, stages: {stages}) starts failing for {scope}: {rates:?}")
            });
            set(rates);
            simulation.clock.sleep(fault_duration(&simulation, &rng, 40)).await;
            simulation.trace.log("the store", machine, || format!("works again for {scope}"));
            set(FaultRates::default());
        }
        FaultKind::Clock => {
            let offset = simulation.plan.offset(&rng) * if rng.permille(500) { 5 } else { 60 };
            let clock = simulation.machine(machine, |state| Arc::clone(&state.clock));
            simulation.trace.log(name, offset, || format!("has a clock that is wrong by {offset} ms"));
            clock.set_offset(offset);
            simulation.clock.sleep(fault_duration(&simulation, &rng, 40)).await;
            let offset = simulation.plan.offset(&rng);
            simulation.trace.log(name, offset, || format!("has a clock that is wrong by only {offset} ms"));
            clock.set_offset(offset);
        }
        FaultKind::Provider => {
            let channel = *rng.pick(simulation.plan.channels());
            let faults = ProviderFaults {
                transient_failures: rng.below(400),
                // Never reject a subscription's messages. A rejection disables the subscription, and it is then
                // expected to lose events.
                rejects: if channel == Channel::Subscription { 0 } else { rng.below(100) },
                hangs: rng.below(250),
                drops_response: rng.below(250),
                longest_ms: 100 + rng.below(9000),
                ..ProviderFaults::default()
            };
            simulation.trace.log("provider", channel as u8, || format!("of {channel:?} becomes {faults:?}"));
            simulation.set_provider_faults(channel, faults);
            simulation.clock.sleep(fault_duration(&simulation, &rng, 60)).await;
            simulation.trace.log("provider", channel as u8, || format!("of {channel:?} works again"));
            simulation.set_provider_faults(channel, ProviderFaults::default());
        }
        FaultKind::Journal => journal_outage(&simulation, &rng).await,
        FaultKind::SnapshotCorruption => snapshot_corruption::corrupt_snapshot(&simulation, &rng),
        FaultKind::UnreadIntake => crash_with_unread_intake(&simulation, &rng, machine).await,
        FaultKind::Archive => {
            let outcome = if rng.permille(500) { FailureKind::Unknown } else { FailureKind::NotDone };
            simulation.trace.log("archive", 1, || format!("does not answer, its outcome is {outcome:?}"));
            simulation
                .archive
                .fail_with(Some(Error::Unavailable { reason: "away".to_owned(), kind: outcome }));
            simulation.clock.sleep(fault_duration(&simulation, &rng, 30)).await;
            simulation.trace.log("archive", 2, || "answers again".to_owned());
            simulation.archive.fail_with(None);
        }
    }
}

async fn freeze_randomly(simulation: &SimulationRun, rng: &Rng, machine: usize, mean: u64) {
    freeze_for(simulation, machine, fault_duration(simulation, rng, mean)).await;
}

/// Freezes the process on this machine for the given duration.
pub(super) async fn freeze_for(simulation: &SimulationRun, machine: usize, duration: Duration) {
    let Some(process) = simulation.machine(machine, |state| state.process.clone()) else { return };
    simulation
        .trace
        .log(machine_name(machine), "freeze", || format!("freezes for {} ms", duration.as_millis()));
    process.gate.freeze(true);
    simulation.clock.sleep(duration).await;
    if simulation.is_lost(machine) {
        return;
    }
    simulation.trace.log(machine_name(machine), "thaw", || "goes on".to_owned());
    process.gate.freeze(false);
}

async fn isolate(simulation: &SimulationRun, rng: &Rng, machine: usize, (intakes, stages): (bool, bool)) {
    let number = u32::try_from(machine).unwrap_or(u32::MAX);
    simulation.trace.log(machine_name(machine), (intakes, stages), || {
        format!("is cut off from the stores (doors: {intakes}, stages: {stages})")
    });
    if intakes {
        simulation.intakes.cut_off(number, true);
    }
    if stages {
        simulation.stages.cut_off(number, true);
    }
    simulation.clock.sleep(fault_duration(simulation, rng, 25)).await;
    simulation.trace.log(machine_name(machine), "reaches", || "reaches the stores again".to_owned());
    simulation.intakes.cut_off(number, false);
    simulation.stages.cut_off(number, false);
}

/// Waits for this process's next append to a stage's journal, makes the append fail, and freezes the process at
/// that point. When the process thaws, it first retries the append, although the slot may have been truncated by
/// then.
async fn freeze_at_append(simulation: &SimulationRun, machine: usize) {
    let Some(process) = simulation.machine(machine, |state| state.process.clone()) else { return };
    simulation.stage_store_faults.freeze_at_append(Some((machine, process.gate)));
    for _ in 0..APPEND_CHECKS_MAX {
        if !simulation.stage_store_faults.awaits_append()
            || simulation.elapsed() + CHECK_INTERVAL >= simulation.plan.heals_at
        {
            break;
        }
        simulation.clock.sleep(CHECK_INTERVAL).await;
    }
    simulation.stage_store_faults.freeze_at_append(None);
}

/// Makes a process's intake journal unreadable while the process accepts events, and then crashes the process. The
/// other processes notice the crash and close the intake, but for a long time they can read only the last entry of
/// its journal.
async fn crash_with_unread_intake(simulation: &SimulationRun, rng: &Rng, machine: usize) {
    let processes: Vec<_> =
        simulation.processes().into_iter().filter(|(index, _)| *index == machine).collect();
    let Some(log) = simulation.check(|check, _| check.event_journals(&processes)).into_iter().next() else {
        return;
    };
    simulation.trace.log("the store", (log.as_str(), 1), || format!("cannot read {log}"));
    simulation.intake_store_faults.start_outage(&log, JournalOutage::Reads, None);
    simulation.clock.sleep(rng.millis(5_000, 40_000)).await;
    process::crash(simulation, machine);
    let next =
        ready_result(simulation.intakes.handle(CHECKER).extent(&log)).map_or(0, |extent| extent.next.0);
    simulation.intake_store_faults.end_outage(&log);
    simulation.intake_store_faults.start_outage(
        &log,
        JournalOutage::ReadsBelow(Seq(next.saturating_sub(1))),
        None,
    );
    let outage_duration = simulation.plan.purge.silence + rng.millis(10_000, 60_000);
    simulation
        .clock
        .sleep(outage_duration.min(simulation.plan.heals_at.saturating_sub(simulation.elapsed())))
        .await;
    simulation.trace.log("the store", (log.as_str(), 2), || format!("can read {log} again"));
    simulation.intake_store_faults.end_outage(&log);
}

/// Makes a stage's journal unavailable, or an intake's event journal unreadable, for one machine or for all of
/// them.
async fn journal_outage(simulation: &Arc<SimulationRun>, rng: &Rng) {
    let processes = simulation.processes();
    let event_journals = simulation.check(|check, _| check.event_journals(&processes));
    let (faults, log, outage) = match rng.below(4) {
        0 => (&simulation.stage_store_faults, JournalName::incidents(), JournalOutage::Complete),
        1 => (&simulation.stage_store_faults, JournalName::notify(), JournalOutage::Complete),
        _ if event_journals.is_empty() => return,
        _ => (&simulation.intake_store_faults, rng.pick(&event_journals).clone(), JournalOutage::Reads),
    };
    let machine = rng.index(simulation.plan.machines);
    let from = rng.permille(400).then(|| u32::try_from(machine).unwrap_or(0));
    simulation.trace.log("the store", (log.as_str(), from), || match from {
        Some(_) => format!("does not serve {log} to {}: {outage:?}", machine_name(machine)),
        None => format!("does not serve {log} to anybody: {outage:?}"),
    });
    faults.start_outage(&log, outage, from);
    if outage == JournalOutage::Reads {
        tokio::spawn(monitoring::flap(Arc::clone(simulation), rng.fork()));
    }
    if log == JournalName::notify() && from.is_none() {
        wait_for_next_segment(simulation).await;
    } else {
        let mean = if outage == JournalOutage::Reads { 30 } else { 90 };
        simulation.clock.sleep(fault_duration(simulation, rng, mean)).await;
    }
    simulation.trace.log("the store", log.as_str(), || format!("has {log} again"));
    faults.end_outage(&log);
}

/// Waits until the incidents journal has grown enough that a segment would be truncated if no reader still needed
/// it.
async fn wait_for_next_segment(simulation: &SimulationRun) {
    let next = || simulation.check(|check, _| check.incidents_next());
    let enough = next().0 + simulation.plan.segment + SLOTS_IN_NEXT_SEGMENT;
    for _ in 0..OUTAGE_CHECKS_MAX {
        if next().0 >= enough || simulation.elapsed() + OUTAGE_CHECK_INTERVAL >= simulation.plan.heals_at {
            break;
        }
        simulation.clock.sleep(OUTAGE_CHECK_INTERVAL).await;
    }
}

fn random_fault_rates(rng: &Rng) -> FaultRates {
    let random_rate = |limit| if rng.permille(500) { rng.below(limit) } else { 0 };
    FaultRates {
        late: random_rate(80),
        lost_reply: random_rate(150),
        doubled: random_rate(150),
        unavailable: random_rate(300),
        no_space: random_rate(60),
        slow: random_rate(300),
        gap: random_rate(400),
        delay_max_ms: *rng.pick(&[50, 1_000, 8_000, 30_000]),
    }
}

/// Ends all faults.
pub(super) fn heal(simulation: &SimulationRun, rng: &Rng) {
    simulation.trace.log("everything", 0, || "works from now on".to_owned());
    for machine in 0..simulation.plan.machines {
        let number = u32::try_from(machine).unwrap_or(u32::MAX);
        simulation.intakes.cut_off(number, false);
        simulation.stages.cut_off(number, false);
        simulation.intake_store_faults.set_rates(machine, FaultRates::default());
        simulation.stage_store_faults.set_rates(machine, FaultRates::default());
        let offset = simulation.plan.offset(rng);
        simulation.machine(machine, |state| state.clock.set_offset(offset));
    }
    simulation.intake_store_faults.end_all_outages();
    simulation.stage_store_faults.end_all_outages();
    for (machine, process) in simulation.processes() {
        match simulation.plan.lost_machine.filter(|lost| lost.machine == machine) {
            Some(lost) if lost.frozen => process.gate.freeze(true),
            Some(_) => process::crash(simulation, machine),
            None => process.gate.freeze(false),
        }
    }
    for channel in simulation.plan.channels() {
        simulation.set_provider_faults(*channel, ProviderFaults::default());
    }
    simulation.archive.fail_with(None);
}
