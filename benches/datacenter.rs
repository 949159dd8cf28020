//! Three servers on five Cassandra nodes in three datacenters, under constant load, while one failure follows another.
//!
//! `cargo bench --bench datacenter [-- SCENARIO…] [--rate N] [--seconds N] [--asleep N]` prints a line for each
//! scenario; all of them by default. `--rate` is the number of events per second for each server. `--drills SECONDS`
//! runs each drill of `pd drill` for so long instead, and prints its report. `--store postgres` runs two servers on three
//! nodes of Patroni instead: a server is killed, the primary is switched over, and then its node is killed.
//! `--buffer` turns the outage buffer on.
//! The exit code is 1 if anything was lost or repeated, or a bound was exceeded, and 2 if a scenario is unknown.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::time::Duration;

use pd_kit::cluster::{Cluster, Speed};
use pd_kit::datacenter::{Failure, Figures, Installation, Pace, drill, on_postgres, run, warm_up};
use pd_kit::postgres::Patroni;

/// Senders for each server.
const SOURCES: usize = 16;
const WARM_UP_ROUND: Duration = Duration::from_secs(10);

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let failures = match named_scenarios(&arguments) {
        Ok(failures) => failures,
        Err(unknown) => {
            let known = Failure::ALL.map(Failure::name).join(", ");
            println!("unknown scenario `{unknown}`: use {known}");
            return ExitCode::from(2);
        }
    };
    let number = |name: &str, default: u32| {
        let at = arguments.iter().position(|argument| argument == name);
        at.and_then(|at| arguments.get(at + 1)?.parse().ok()).unwrap_or(default)
    };
    let seconds = |name: &str, default: u32| Duration::from_secs(number(name, default).into());
    let pace = Pace {
        clients: SOURCES,
        pause: Duration::from_secs(SOURCES as u64) / number("--rate", 40).max(1),
        before: Duration::from_secs(5),
        during: seconds("--seconds", 20),
        freeze_duration: seconds("--asleep", 60),
        after: Duration::from_secs(10),
        needs_sole_worker: true,
    };
    let config = if arguments.iter().any(|argument| argument == "--buffer") {
        "[buffer]\nenabled = true\n"
    } else {
        ""
    };
    if arguments.windows(2).any(|two| two == ["--store", "postgres"]) {
        return on_patroni(&pace, config);
    }
    let cluster = match Cluster::start(Speed::Work) {
        Ok(cluster) => cluster,
        Err(missing) => {
            println!("not run: {missing}");
            return ExitCode::FAILURE;
        }
    };
    // Otherwise the first scenario would also measure the nodes' JIT compilers.
    warm_up(&cluster, WARM_UP_ROUND);
    let mut installation = Installation::start_configured(&cluster, config);
    let mut held = true;
    if let lasts @ 1.. = number("--drills", 0) {
        return drills(&installation, lasts);
    }
    for failure in failures {
        if failure.needs_partitioning() && !cluster.can_partition() {
            println!("{}: not run: network namespaces need root and iproute2", failure.name());
            continue;
        }
        held &= report(&run(&cluster, &mut installation, failure, &pace), &installation);
    }
    if held { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints the figures, and returns whether all promises and bounds have held.
fn report(figures: &Figures, installation: &Installation) -> bool {
    println!("{figures}");
    let broken = figures.violations();
    broken.iter().for_each(|broken| println!("BROKEN: {broken}"));
    if std::env::var_os("PD_BENCH_LOGS").is_some() {
        println!("{}", installation.output());
    }
    broken.is_empty()
}

fn on_patroni(pace: &Pace, config: &str) -> ExitCode {
    let patroni = Patroni::start();
    let mut installation = Installation::on_postgres(&patroni.new_url(), config);
    let figures = [
        on_postgres::kill_server(&mut installation, pace),
        on_postgres::interrupt_database(&mut installation, "switchover", pace, || patroni.switch_over()),
        {
            patroni.wait_until_healthy();
            on_postgres::interrupt_database(&mut installation, "failover", pace, || patroni.kill_primary())
        },
    ];
    let broken = figures.iter().filter(|figures| !report(figures, &installation)).count();
    if broken == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs each drill on the server beside the first datacenter.
fn drills(installation: &Installation, seconds: u32) -> ExitCode {
    let mut held = true;
    let lasts = format!("{seconds}s");
    for arguments in [
        ["datacenter"].as_slice(),
        &["slow-store"],
        &["node"],
        &["provider", "--channel", "email"],
        &["duplicate-input"],
        &["clock"],
    ] {
        let (report, passed) = drill(installation, 0, &[arguments, &["--for", &lasts]].concat());
        println!("$ pd drill run {} --for {lasts}\n{report}", arguments.join(" "));
        held &= passed;
    }
    if held { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The scenarios that the arguments name; all by default.
fn named_scenarios(arguments: &[String]) -> Result<Vec<Failure>, &str> {
    let mut asked = Vec::new();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        if word.starts_with("--") {
            if word != "--buffer" {
                words.next();
            }
            continue;
        }
        let found = Failure::ALL.into_iter().find(|failure| failure.name() == word);
        asked.push(found.ok_or(word.as_str())?);
    }
    Ok(if asked.is_empty() { Failure::ALL.to_vec() } else { asked })
}
