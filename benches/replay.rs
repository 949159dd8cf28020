//! A replay of the outage of 2014-03-25 on five Cassandra nodes that all stages share: shows what overload protection
//! is for, and checks its bounds.
//!
//! `cargo bench --bench replay [-- jobs|overload|repair…] [--seconds N]` measures the capacity, sends 70 % of it, and
//! then adds a day's worth of scheduled jobs (first without overload protection, which must do harm, or the replay
//! proves nothing; then with it), three times the capacity, or a load like that of a repair. With the jobs, one second
//! stands for a minute: a page after more than 5 s counts as one after more than five minutes, and what is archived
//! after a day is archived after 20 s. Otherwise a page is late after 60 s. The return to normal may take 60 real
//! seconds. The exit code is 1 if a bound was exceeded or no harm was done, and 2 for an unknown argument.
//!
//! `--against PROGRAM`, which can be repeated, only compares the capacity with that of other releases.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::time::Duration;

use pd_kit::cluster::{Cluster, Speed};
use pd_kit::datacenter::{OverloadCause, ReplayParams, capacity, replay, warm_up};

const SCENARIOS: [(&str, OverloadCause); 3] =
    [("jobs", OverloadCause::Jobs), ("overload", OverloadCause::Overload), ("repair", OverloadCause::Repair)];

const ROUNDS: usize = 3;

fn main() -> ExitCode {
    let mut part = Duration::from_secs(30);
    let (mut asked, mut others) = (Vec::new(), Vec::new());
    let mut words = std::env::args().skip(1).filter(|word| word != "--bench");
    while let Some(word) = words.next() {
        if word == "--seconds" {
            part = words.next().and_then(|it| it.parse().ok()).map_or(part, Duration::from_secs);
            continue;
        }
        if word == "--against" {
            others.extend(words.next());
            continue;
        }
        match SCENARIOS.iter().find(|(name, _)| *name == word) {
            Some((_, trouble)) => asked.push(*trouble),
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
    let warming: Vec<_> = warm_up(&cluster, part).iter().map(|rate| format!("{rate:.0}")).collect();
    println!("the nodes, until they were warm: {} pages/s", warming.join(", "));
    if !others.is_empty() {
        compare(&cluster, &[vec![pd_kit::program()], others].concat(), part);
        return ExitCode::SUCCESS;
    }
    let mut held = true;
    for (_, trouble) in SCENARIOS.iter().filter(|(_, it)| asked.is_empty() || asked.contains(it)) {
        // Only the jobs caused the real outage; the others show that overload protection keeps its bounds.
        if *trouble == OverloadCause::Jobs {
            let seen =
                replay(&cluster, ReplayParams { cause: *trouble, controls: false, phase_duration: part });
            println!("{seen}");
            if !seen.had_impact() {
                held = false;
                println!("BLIND: no harm was done without overload protection");
            }
        }
        let seen = replay(&cluster, ReplayParams { cause: *trouble, controls: true, phase_duration: part });
        println!("{seen}");
        for broken in seen.violations() {
            held = false;
            println!("BROKEN: {broken}");
        }
    }
    if held { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Measures the programs in turn, and prints the median of each with the ratio of the first to it.
fn compare(cluster: &Cluster, programs: &[String], part: Duration) {
    let mut rates = vec![Vec::new(); programs.len()];
    for _ in 0..ROUNDS {
        for (program, rates) in programs.iter().zip(&mut rates) {
            rates.push(capacity(cluster, program, part));
        }
    }
    rates.iter_mut().for_each(|rates| rates.sort_by(f64::total_cmp));
    for (program, of_program) in programs.iter().zip(&rates) {
        let (ours, theirs) = (rates[0][ROUNDS / 2], of_program[ROUNDS / 2]);
        println!("{program}: {theirs:.0} pages/s, ratio {:.2}; all rounds: {of_program:.0?}", ours / theirs);
    }
}
