//! Deterministic simulation of the complete pipeline: several processes made of the real components, on virtual time
//! and one seed, while everything around them fails in the ways it can, and checks that read the journals themselves.
//!
//! Reading order: `plan`, what a seed decides; `simulation_run`, the parts of a run; `process`, a process from
//! start to end, and `background_tasks`, what it runs beside its stages; `fault_schedule`, `snapshot_corruption`, `restoring`, `upgrade`, `outages`,
//! `provider_outages` and `overload`, the failures; `monitoring`, `late_sources`, `responders`, `people`, `administrator`, `providers` and `reply_providers`, the
//! outside world; `check`, what must hold; `trace`, who did what.
#![allow(clippy::unwrap_used, reason = "tests")]

mod administrator;
mod background_tasks;
mod check;
mod clock;
mod fault_schedule;
mod gate;
mod installation;
mod late_sources;
mod monitoring;
mod outages;
mod overload;
mod people;
mod plan;
mod process;
mod provider_outages;
mod providers;
mod reply_providers;
mod responders;
mod restoring;
mod rng;
mod simulation_run;
mod snapshot_corruption;
mod store_faults;
mod trace;
mod upgrade;
mod wake_order;

use std::sync::Arc;
use std::time::Duration;

pub use plan::Mode;

use plan::Plan;
use rng::Rng;
use simulation_run::SimulationRun;

/// How often the journals are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Append attempts are counted over this many checks.
const BUSY_LOOP_CHECK_EVERY: u64 = 8;

#[derive(Debug)]
pub struct Report {
    /// Broken promises; empty if none was found.
    pub failures: Vec<String>,
    /// Equal for equal runs: a seed must always give the same.
    pub hash: u64,
    /// Who did what, one line each, if requested.
    pub trace: String,
    pub tally: Tally,
}

/// Totals of a run.
#[derive(Clone, Copy, Default, Debug)]
pub struct Tally {
    /// Accepted events.
    pub events: u64,
    pub incidents: u64,
    /// Messages that providers accepted.
    pub messages: u64,
    /// Events that went to an outage buffer.
    pub buffered: u64,
    /// Outage pages that providers accepted.
    pub outage_pages: u64,
    /// Answers that were decided.
    pub replies: u64,
    /// Events that the receiver of the forward took.
    pub forwarded: u64,
    /// Journal entries of both stages.
    pub entries: u64,
    /// Processes that were started.
    pub processes: u64,
    pub steps: u64,
}

pub fn run(seed: u64, mode: Mode, with_trace: bool) -> Report {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without I/O needs nothing from the system");
    let report = runtime.block_on(simulate(seed, mode, with_trace));
    runtime.shutdown_background();
    report
}

/// Whether the stores are restored from a backup in this run.
pub fn restores(seed: u64, mode: Mode) -> bool {
    Plan::new(seed, mode, &Rng::new(seed)).restore.is_some()
}

/// Runs one seed, and again with a trace if it fails.
pub fn examine(seed: u64, mode: Mode) -> Report {
    let report = run(seed, mode, false);
    if report.failures.is_empty() {
        return report;
    }
    let mut again = run(seed, mode, true);
    if again.hash != report.hash {
        again.failures.push("the same seed gave another run".to_owned());
    }
    again
}

async fn simulate(seed: u64, mode: Mode, with_trace: bool) -> Report {
    let chance = Rng::new(seed);
    let plan = Plan::new(seed, mode, &chance);
    let town = SimulationRun::new(plan, chance, with_trace);
    town.trace.log("seed", seed, || format!("{seed} {:?}", town.plan));
    town.check(|check, _| check.write_installation());
    tokio::spawn(town.wake_order.clone().run());
    for machine in 0..town.plan.machines {
        tokio::spawn(fault_schedule::supervise(Arc::clone(&town), machine));
    }
    for monitor in 0..town.plan.monitors {
        if mode == Mode::Sources {
            tokio::spawn(late_sources::send_events(Arc::clone(&town), monitor));
        } else {
            tokio::spawn(monitoring::send_events(Arc::clone(&town), monitor));
        }
    }
    if mode == Mode::Overload {
        tokio::spawn(overload::run(Arc::clone(&town)));
    } else if mode == Mode::Providers {
        provider_outages::start(&town);
    } else {
        tokio::spawn(fault_schedule::run(Arc::clone(&town)));
    }
    if mode == Mode::Replies {
        tokio::spawn(administrator::run(Arc::clone(&town), administrator::change_role_or_post_status));
    }
    if mode == Mode::Sources {
        tokio::spawn(administrator::run(Arc::clone(&town), administrator::replace_key_or_last_resort));
        tokio::spawn(administrator::run(Arc::clone(&town), administrator::change_shifts));
        tokio::spawn(administrator::run(Arc::clone(&town), administrator::edit_policy_or_schedule));
        tokio::spawn(administrator::run(Arc::clone(&town), administrator::report_outage));
    }
    if mode == Mode::Outage {
        tokio::spawn(outages::run(Arc::clone(&town)));
    }
    if mode == Mode::Upgrade {
        tokio::spawn(upgrade::run(Arc::clone(&town)));
    }
    tokio::spawn(restoring::run(Arc::clone(&town)));
    let mut looks = 0u64;
    while town.elapsed() < town.plan.ends_at && !town.has_failed() {
        town.clock.sleep(CHECK_INTERVAL).await;
        looks += 1;
        let lives = town.processes();
        town.check(|check, trace| check.check_processes(trace, &lives, looks));
        if looks.is_multiple_of(BUSY_LOOP_CHECK_EVERY) {
            let mut busy_loops = town.stage_store_faults.take_busy_loops();
            busy_loops.extend(town.intake_store_faults.take_busy_loops());
            town.check(|check, trace| check.fail_all(trace, busy_loops));
        }
    }
    let lives = town.processes();
    let tally = town.check(|check, trace| {
        check.finish(trace, &lives);
        check.tally()
    });
    let lives: u32 =
        (0..town.plan.machines).map(|machine| town.machine(machine, |at| at.process_count)).sum();
    for machine in 0..town.plan.machines {
        process::crash(&town, machine);
    }
    Report {
        failures: town.check(|check, _| check.failures()),
        hash: town.trace.hash(),
        trace: town.trace.text(),
        tally: Tally { processes: lives.into(), steps: town.trace.steps(), ..tally },
    }
}
