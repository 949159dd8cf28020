//! Replays the outage of 2014-03-25 on five Cassandra nodes shared by all stages, to show why overload protection
//! is needed and to check its bounds.
//!
//! `cargo bench --bench replay [-- jobs|overload|repair…] [--seconds N]` measures the capacity, sends events at 70%
//! of it, and then adds one of these loads:
//!
//! - `jobs`: a day's worth of scheduled jobs. This runs first without overload protection, and then with it. The
//!   unprotected run must cause harm, or the replay proves nothing.
//! - `overload`: three times the capacity.
//! - `repair`: a load like that of a Cassandra repair.
//!
//! In `jobs`, one second represents a minute, so a page that takes more than 5 s counts as taking more than five
//! minutes. Data that is normally archived after a day is archived after 20 s. In the other scenarios, a page is
//! late after 60 s. Recovery may take up to 60 s of real time.
//!
//! The exit code is 1 if a bound was exceeded or the unprotected run caused no harm, and 2 for an unknown argument.
//!
//! `--against PROGRAM` skips the replay and only compares the capacity with that of another release. The option can
//! be given more than once.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::time::Duration;

use pd_kit::cluster::{Cluster, Speed};
use pd_kit::datacenter::{OverloadCause, ReplayParams, capacity, replay, warm_up};

const SCENARIOS: [(&str, OverloadCause); 3] =
    [("jobs", OverloadCause::Jobs), ("overload", OverloadCause::Overload), ("repair", OverloadCause::Repair)];

const ROUNDS: usize = 3;

fn main() -> ExitCode {
    let mut phase_duration = Duration::from_secs(30);
    let mut requested = Vec::new();
    let mut others = Vec::new();
    let mut words = std::env::args().skip(1).filter(|word| word != "--bench");
    while let Some(word) = words.next() {
        if word == "--seconds" {
            phase_duration =
                words.next().and_then(|value| value.parse().ok()).map_or(phase_duration, Duration::from_secs);
            continue;
        }
        if word == "--against" {
            others.extend(words.next());
            continue;
        }
        match SCENARIOS.iter().find(|(name, _)| *name == word) {
            Some((_, trouble)) => requested.push(*trouble),
            None => {
                println!("unknown replay `{word}`: use {}", SCENARIOS.map(|(name, _)| name).join(", "));
                return ExitCode::from(2);
            }
        }
    }
    let cluster = match Cluster::start(Speed::Work) {
        Ok(cluster) => cluster,
        Err(missing) => {
            println!("not run: {missing}");
            return ExitCode::FAILURE;
        }
    };
    let warm_up_rates: Vec<_> =
        warm_up(&cluster, phase_duration).iter().map(|rate| format!("{rate:.0}")).collect();
    println!("the nodes, until they were warm: {} pages/s", warm_up_rates.join(", "));
    if !others.is_empty() {
        compare(&cluster, &[vec![pd_kit::program()], others].concat(), phase_duration);
        return ExitCode::SUCCESS;
    }
    let mut passed = true;
    for (_, trouble) in
        SCENARIOS.iter().filter(|(_, trouble)| requested.is_empty() || requested.contains(trouble))
    {
        // The real outage was caused by the jobs, so only that scenario also runs unprotected. The other scenarios
        // just check that overload protection stays within its bounds.
        if *trouble == OverloadCause::Jobs {
            let result = replay(&cluster, ReplayParams { cause: *trouble, controls: false, phase_duration });
            println!("{result}");
            if !result.had_impact() {
                passed = false;
                println!("BLIND: no harm was done without overload protection");
            }
        }
        let result = replay(&cluster, ReplayParams { cause: *trouble, controls: true, phase_duration });
        println!("{result}");
        for violation in result.violations() {
            passed = false;
            println!("BROKEN: {violation}");
        }
    }
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Measures the capacity of each binary in interleaved rounds. Prints each binary's median capacity, and the first
/// binary's median divided by it.
fn compare(cluster: &Cluster, programs: &[String], phase_duration: Duration) {
    let mut rates = vec![Vec::new(); programs.len()];
    for _ in 0..ROUNDS {
        for (program, rates) in programs.iter().zip(&mut rates) {
            rates.push(capacity(cluster, program, phase_duration));
        }
    }
    rates.iter_mut().for_each(|rates| rates.sort_by(f64::total_cmp));
    for (program, program_rates) in programs.iter().zip(&rates) {
        let ours = rates[0][ROUNDS / 2];
        let theirs = program_rates[ROUNDS / 2];
        println!(
            "{program}: {theirs:.0} pages/s, ratio {:.2}; all rounds: {program_rates:.0?}",
            ours / theirs
        );
    }
}
