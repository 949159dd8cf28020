//! Deterministic simulation of the complete pipeline. Several processes built from the real components run on
//! virtual time from a single seed, while faults are injected into everything around them. The checks read the
//! journals directly.
//!
//! Start reading at `plan`, which derives a run's parameters from the seed, and `simulation_run`, which holds a
//! run's shared state. `process` covers the lifecycle of a process, and `background_tasks` covers the tasks that a
//! process runs alongside its stages.
//!
//! Failures are injected by `fault_schedule`, `snapshot_corruption`, `restoring`, `upgrade`, `outages`,
//! `provider_outages` and `overload`. The outside world is simulated by `monitoring`, `late_sources`, `responders`,
//! `people`, `administrator`, `providers` and `reply_providers`. Finally, `check` verifies the invariants and
//! `trace` records who did what.
#![allow(clippy::unwrap_used, reason = "tests")]

mod administrator;
mod background_tasks;
mod check;
mod clock;
mod fault_schedule;
mod gate;
mod holds;
mod installation;
mod late_sources;
mod monitoring;
mod outage_responses;
mod outages;
mod overload;
mod peer_network;
mod people;
mod plan;
mod process;
mod process_adapters;
mod provider_outages;
mod providers;
mod reply_providers;
mod responders;
mod restoring;
mod returning_server;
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
/// The number of journal checks between two busy-loop checks. Append attempts are counted over that window.
const BUSY_LOOP_CHECK_EVERY: u64 = 8;

#[derive(Debug)]
pub struct Report {
    /// The invariant violations that were found, if any.
    pub failures: Vec<String>,
    /// A fingerprint of the run. The same seed must always produce the same hash.
    pub hash: u64,
    /// A log with one line per action, if a trace was requested.
    pub trace: String,
    pub tally: Tally,
}

/// Totals for a run.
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
    /// Replies that were decided.
    pub replies: u64,
    /// Events that the forwarding receiver accepted.
    pub forwarded: u64,
    /// Journal entries written by both stages.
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

/// Runs one seed. If the run fails, repeats it with tracing enabled.
pub fn examine(seed: u64, mode: Mode) -> Report {
    let report = run(seed, mode, false);
    if report.failures.is_empty() {
        return report;
    }
    let mut traced = run(seed, mode, true);
    if traced.hash != report.hash {
        traced.failures.push("the same seed gave another run".to_owned());
    }
    traced
}

async fn simulate(seed: u64, mode: Mode, with_trace: bool) -> Report {
    let rng = Rng::new(seed);
    let plan = Plan::new(seed, mode, &rng);
    let (mode, outage) = (plan.mode, plan.outage);
    let simulation = SimulationRun::new(plan, rng, with_trace);
    simulation.trace.log("seed", seed, || format!("{seed} {:?}", simulation.plan));
    simulation.check(|check, _| check.write_installation());
    tokio::spawn(simulation.wake_order.clone().run());
    for machine in 0..simulation.plan.machines {
        tokio::spawn(fault_schedule::supervise(Arc::clone(&simulation), machine));
    }
    for monitor in 0..simulation.plan.monitors {
        if mode == Mode::Sources {
            tokio::spawn(late_sources::send_events(Arc::clone(&simulation), monitor));
        } else {
            tokio::spawn(monitoring::send_events(Arc::clone(&simulation), monitor));
        }
    }
    if mode == Mode::Overload {
        tokio::spawn(overload::run(Arc::clone(&simulation)));
    } else if mode == Mode::Providers {
        provider_outages::start(&simulation);
    } else if !outage.is_some_and(plan::OutageScenario::is_scripted) {
        tokio::spawn(fault_schedule::run(Arc::clone(&simulation)));
    }
    if mode == Mode::Replies {
        tokio::spawn(administrator::run(Arc::clone(&simulation), administrator::change_role_or_post_status));
    }
    if mode == Mode::Sources {
        tokio::spawn(administrator::run(Arc::clone(&simulation), administrator::replace_key_or_last_resort));
        tokio::spawn(administrator::run(Arc::clone(&simulation), administrator::change_shifts));
        tokio::spawn(administrator::run(Arc::clone(&simulation), administrator::edit_policy_or_schedule));
        tokio::spawn(administrator::run(Arc::clone(&simulation), administrator::report_outage));
    }
    if mode == Mode::Holds {
        tokio::spawn(administrator::run(Arc::clone(&simulation), holds::merge_into_paused));
    }
    if let Some(scenario) = outage {
        tokio::spawn(outages::run(Arc::clone(&simulation), scenario));
    }
    if mode == Mode::Upgrade {
        tokio::spawn(upgrade::run(Arc::clone(&simulation)));
    }
    tokio::spawn(restoring::run(Arc::clone(&simulation)));
    let mut check_count = 0u64;
    while simulation.elapsed() < simulation.plan.ends_at && !simulation.has_failed() {
        simulation.clock.sleep(CHECK_INTERVAL).await;
        check_count += 1;
        let processes = simulation.processes();
        simulation.check(|check, trace| check.check_processes(trace, &processes, check_count));
        if check_count.is_multiple_of(BUSY_LOOP_CHECK_EVERY) {
            let mut busy_loops = simulation.stage_store_faults.take_busy_loops();
            busy_loops.extend(simulation.intake_store_faults.take_busy_loops());
            simulation.check(|check, trace| check.fail_all(trace, busy_loops));
        }
    }
    let processes = simulation.processes();
    let tally = simulation.check(|check, trace| {
        check.finish(trace, &processes);
        check.tally()
    });
    let process_count: u32 = (0..simulation.plan.machines)
        .map(|machine| simulation.machine(machine, |state| state.process_count))
        .sum();
    for machine in 0..simulation.plan.machines {
        process::crash(&simulation, machine);
    }
    Report {
        failures: simulation.check(|check, _| check.failures()),
        hash: simulation.trace.hash(),
        trace: simulation.trace.text(),
        tally: Tally { processes: process_count.into(), steps: simulation.trace.steps(), ..tally },
    }
}
