//! Which failures machines, stores and providers have in this run, and when they end.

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

/// The notify journal stays unavailable until the incidents journal is this far into its next segment, so that two
/// snapshots may exist, but for no more than `OUTAGE_CHECKS_MAX` checks.
const SLOTS_IN_NEXT_SEGMENT: u64 = 100;
const OUTAGE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const OUTAGE_CHECKS_MAX: u32 = 60;

/// Number of checks for which the next append of a process is awaited, to freeze it there.
const APPEND_CHECKS_MAX: u32 = 80;

/// Starts missing processes, as a supervisor does.
pub(super) async fn supervise(town: Arc<SimulationRun>, machine: usize) {
    let chance = town.rng.fork();
    loop {
        if town.machine(machine, |at| at.process.is_none()) {
            if town.machine(machine, |at| at.process_count) > 0 {
                let slow = town.elapsed() < town.plan.heals_at && chance.permille(300);
                town.clock.sleep(chance.millis(100, if slow { 60_000 } else { 3_000 })).await;
            }
            if town.may_start(machine) {
                process::start(&town, machine);
            }
        }
        town.clock.sleep(SUPERVISION_INTERVAL).await;
    }
}

/// Injects faults until the scheduled end, and then heals everything if the mode asks for it.
pub(super) async fn run(town: Arc<SimulationRun>) {
    let chance = town.rng.fork();
    loop {
        let peace = chance.duration_around(town.plan.fault_interval);
        if town.elapsed() + peace >= town.plan.heals_at {
            break;
        }
        town.clock.sleep(peace).await;
        let trouble = *chance.pick(&town.plan.fault_kinds);
        tokio::spawn(inject(Arc::clone(&town), trouble, chance.fork()));
    }
    if town.plan.mode != Mode::Safety {
        town.clock.sleep(town.plan.heals_at.saturating_sub(town.elapsed())).await;
        heal(&town, &chance);
    }
}

/// How long a fault lasts: never beyond the moment when everything heals.
fn fault_duration(town: &SimulationRun, chance: &Rng, mean: u64) -> Duration {
    let left = town.plan.heals_at.saturating_sub(town.elapsed());
    chance.duration_around(Duration::from_secs(mean)).min(left)
}

pub(super) async fn inject(town: Arc<SimulationRun>, trouble: FaultKind, chance: Rng) {
    let machine = chance.index(town.plan.machines);
    let who = machine_name(machine);
    match trouble {
        FaultKind::Crash => process::crash(&town, machine),
        FaultKind::Stop => {
            if let Some(life) = town.machine(machine, |at| at.process.clone()) {
                town.trace.log(who, "stop", || "is told to stop".to_owned());
                life.stop.cancel();
            }
        }
        FaultKind::Freeze => freeze_randomly(&town, &chance, machine, 12).await,
        FaultKind::LongFreeze => {
            if chance.permille(500) {
                freeze_at_append(&town, machine).await;
            }
            freeze_randomly(&town, &chance, machine, 120).await;
        }
        FaultKind::Isolation => {
            let (intakes, stages) = (chance.permille(600), chance.permille(600));
            isolate(&town, &chance, machine, (intakes, stages)).await;
        }
        FaultKind::StoreFaults => {
            let (intakes, stages) = (chance.permille(600), chance.permille(700));
            let everywhere = chance.permille(300);
            let climate = random_fault_rates(&chance);
            let machines = if everywhere { 0..town.plan.machines } else { machine..machine + 1 };
            let set = |climate| {
                for machine in machines.clone() {
                    if intakes {
                        town.intake_store_faults.set_rates(machine, climate);
                    }
                    if stages {
                        town.stage_store_faults.set_rates(machine, climate);
                    }
                }
            };
            let what = if everywhere { "everybody" } else { who };
            town.trace.log("the store", machine, || {
                format!("(doors: {intakes}, stages: {stages}) starts failing for {what}: {climate:?}")
            });
            set(climate);
            town.clock.sleep(fault_duration(&town, &chance, 40)).await;
            town.trace.log("the store", machine, || format!("works again for {what}"));
            set(FaultRates::default());
        }
        FaultKind::Clock => {
            let off = town.plan.offset(&chance) * if chance.permille(500) { 5 } else { 60 };
            let time = town.machine(machine, |at| Arc::clone(&at.clock));
            town.trace.log(who, off, || format!("has a clock that is wrong by {off} ms"));
            time.set_offset(off);
            town.clock.sleep(fault_duration(&town, &chance, 40)).await;
            let off = town.plan.offset(&chance);
            town.trace.log(who, off, || format!("has a clock that is wrong by only {off} ms"));
            time.set_offset(off);
        }
        FaultKind::Provider => {
            let channel = *chance.pick(town.plan.channels());
            let mood = ProviderFaults {
                transient_failures: chance.below(400),
                // Its subscription would be disabled, and rightly lose events.
                rejects: if channel == Channel::Subscription { 0 } else { chance.below(100) },
                hangs: chance.below(250),
                drops_response: chance.below(250),
                longest_ms: 100 + chance.below(9000),
                ..ProviderFaults::default()
            };
            town.trace.log("provider", channel as u8, || format!("of {channel:?} becomes {mood:?}"));
            town.set_provider_faults(channel, mood);
            town.clock.sleep(fault_duration(&town, &chance, 60)).await;
            town.trace.log("provider", channel as u8, || format!("of {channel:?} works again"));
            town.set_provider_faults(channel, ProviderFaults::default());
        }
        FaultKind::Journal => journal_outage(&town, &chance).await,
        FaultKind::SnapshotCorruption => snapshot_corruption::corrupt_snapshot(&town, &chance),
        FaultKind::UnreadIntake => crash_with_unread_intake(&town, &chance, machine).await,
        FaultKind::Archive => {
            let outcome = if chance.permille(500) { FailureKind::Unknown } else { FailureKind::NotDone };
            town.trace.log("archive", 1, || format!("does not answer, its outcome is {outcome:?}"));
            town.archive.fail_with(Some(Error::Unavailable { reason: "away".to_owned(), kind: outcome }));
            town.clock.sleep(fault_duration(&town, &chance, 30)).await;
            town.trace.log("archive", 2, || "answers again".to_owned());
            town.archive.fail_with(None);
        }
    }
}

async fn freeze_randomly(town: &SimulationRun, chance: &Rng, machine: usize, mean: u64) {
    freeze_for(town, machine, fault_duration(town, chance, mean)).await;
}

/// Freezes the process on this machine for this time.
pub(super) async fn freeze_for(town: &SimulationRun, machine: usize, time: Duration) {
    let Some(life) = town.machine(machine, |at| at.process.clone()) else { return };
    town.trace.log(machine_name(machine), "freeze", || format!("freezes for {} ms", time.as_millis()));
    life.gate.freeze(true);
    town.clock.sleep(time).await;
    if town.is_lost(machine) {
        return;
    }
    town.trace.log(machine_name(machine), "thaw", || "goes on".to_owned());
    life.gate.freeze(false);
}

async fn isolate(town: &SimulationRun, chance: &Rng, machine: usize, (intakes, stages): (bool, bool)) {
    let number = u32::try_from(machine).unwrap_or(u32::MAX);
    town.trace.log(machine_name(machine), (intakes, stages), || {
        format!("is cut off from the stores (doors: {intakes}, stages: {stages})")
    });
    if intakes {
        town.intakes.cut_off(number, true);
    }
    if stages {
        town.stages.cut_off(number, true);
    }
    town.clock.sleep(fault_duration(town, chance, 25)).await;
    town.trace.log(machine_name(machine), "reaches", || "reaches the stores again".to_owned());
    town.intakes.cut_off(number, false);
    town.stages.cut_off(number, false);
}

/// Waits for the next append of this process to a stage's journal, lets it fail, and freezes the process there: when it
/// thaws, it first repeats the append, into a slot that may be truncated.
async fn freeze_at_append(town: &SimulationRun, machine: usize) {
    let Some(life) = town.machine(machine, |at| at.process.clone()) else { return };
    town.stage_store_faults.freeze_at_append(Some((machine, life.gate)));
    for _ in 0..APPEND_CHECKS_MAX {
        if !town.stage_store_faults.awaits_append() || town.elapsed() + CHECK_INTERVAL >= town.plan.heals_at {
            break;
        }
        town.clock.sleep(CHECK_INTERVAL).await;
    }
    town.stage_store_faults.freeze_at_append(None);
}

/// A process dies after accepting events that could not be read. Others see that it is dead and close its door, but can
/// read only the end of the journal until long after that.
async fn crash_with_unread_intake(town: &SimulationRun, chance: &Rng, machine: usize) {
    let lives: Vec<_> = town.processes().into_iter().filter(|(at, _)| *at == machine).collect();
    let Some(log) = town.check(|check, _| check.event_journals(&lives)).into_iter().next() else { return };
    town.trace.log("the store", (log.as_str(), 1), || format!("cannot read {log}"));
    town.intake_store_faults.start_outage(&log, JournalOutage::Reads, None);
    town.clock.sleep(chance.millis(5_000, 40_000)).await;
    process::crash(town, machine);
    let next = ready_result(town.intakes.handle(CHECKER).extent(&log)).map_or(0, |extent| extent.next.0);
    town.intake_store_faults.end_outage(&log);
    town.intake_store_faults.start_outage(&log, JournalOutage::ReadsBelow(Seq(next.saturating_sub(1))), None);
    let given_up = town.plan.purge.silence + chance.millis(10_000, 60_000);
    town.clock.sleep(given_up.min(town.plan.heals_at.saturating_sub(town.elapsed()))).await;
    town.trace.log("the store", (log.as_str(), 2), || format!("can read {log} again"));
    town.intake_store_faults.end_outage(&log);
}

/// One machine, or all of them, cannot use the journal of a stage, or cannot read the events of a door.
async fn journal_outage(town: &Arc<SimulationRun>, chance: &Rng) {
    let lives = town.processes();
    let of_events = town.check(|check, _| check.event_journals(&lives));
    let (weather, log, outage) = match chance.below(4) {
        0 => (&town.stage_store_faults, JournalName::incidents(), JournalOutage::Complete),
        1 => (&town.stage_store_faults, JournalName::notify(), JournalOutage::Complete),
        _ if of_events.is_empty() => return,
        _ => (&town.intake_store_faults, chance.pick(&of_events).clone(), JournalOutage::Reads),
    };
    let machine = chance.index(town.plan.machines);
    let from = chance.permille(400).then(|| u32::try_from(machine).unwrap_or(0));
    town.trace.log("the store", (log.as_str(), from), || match from {
        Some(_) => format!("does not serve {log} to {}: {outage:?}", machine_name(machine)),
        None => format!("does not serve {log} to anybody: {outage:?}"),
    });
    weather.start_outage(&log, outage, from);
    if outage == JournalOutage::Reads {
        tokio::spawn(monitoring::flap(Arc::clone(town), chance.fork()));
    }
    if log == JournalName::notify() && from.is_none() {
        wait_for_next_segment(town).await;
    } else {
        let mean = if outage == JournalOutage::Reads { 30 } else { 90 };
        town.clock.sleep(fault_duration(town, chance, mean)).await;
    }
    town.trace.log("the store", log.as_str(), || format!("has {log} again"));
    weather.end_outage(&log);
}

/// Waits until a segment of the incidents journal could be truncated if nobody had to read it.
async fn wait_for_next_segment(town: &SimulationRun) {
    let next = || town.check(|check, _| check.incidents_next());
    let enough = next().0 + town.plan.segment + SLOTS_IN_NEXT_SEGMENT;
    for _ in 0..OUTAGE_CHECKS_MAX {
        if next().0 >= enough || town.elapsed() + OUTAGE_CHECK_INTERVAL >= town.plan.heals_at {
            break;
        }
        town.clock.sleep(OUTAGE_CHECK_INTERVAL).await;
    }
}

fn random_fault_rates(chance: &Rng) -> FaultRates {
    let some = |limit| if chance.permille(500) { chance.below(limit) } else { 0 };
    FaultRates {
        late: some(80),
        lost_reply: some(150),
        doubled: some(150),
        unavailable: some(300),
        no_space: some(60),
        slow: some(300),
        gap: some(400),
        delay_max_ms: *chance.pick(&[50, 1_000, 8_000, 30_000]),
    }
}

/// Ends all faults.
pub(super) fn heal(town: &SimulationRun, chance: &Rng) {
    town.trace.log("everything", 0, || "works from now on".to_owned());
    for machine in 0..town.plan.machines {
        let number = u32::try_from(machine).unwrap_or(u32::MAX);
        town.intakes.cut_off(number, false);
        town.stages.cut_off(number, false);
        town.intake_store_faults.set_rates(machine, FaultRates::default());
        town.stage_store_faults.set_rates(machine, FaultRates::default());
        let offset = town.plan.offset(chance);
        town.machine(machine, |at| at.clock.set_offset(offset));
    }
    town.intake_store_faults.end_all_outages();
    town.stage_store_faults.end_all_outages();
    for (machine, life) in town.processes() {
        match town.plan.lost_machine.filter(|lost| lost.machine == machine) {
            Some(lost) if lost.frozen => life.gate.freeze(true),
            Some(_) => process::crash(town, machine),
            None => life.gate.freeze(false),
        }
    }
    for channel in town.plan.channels() {
        town.set_provider_faults(*channel, ProviderFaults::default());
    }
    town.archive.fail_with(None);
}
