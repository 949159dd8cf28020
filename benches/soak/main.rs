//! Runs the real binary through a simulated month of a team's on-call work, with restarts, provider outages and
//! configuration changes.
//!
//! `cargo bench --bench soak` prints a line per day, and fails if memory, disk use or startup time keeps growing, an
//! accepted event is lost, or an incident reaches nobody. `docs/design/testing.md` has the options and the method.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

mod audit;
mod calendar;
mod options;
mod problem;
mod providers;
mod report;
mod run;
mod server;
mod store;
mod team;

use std::process::ExitCode;

use calendar::Calendar;
use options::Options;
use run::Run;

fn main() -> ExitCode {
    let options = match Options::parse(std::env::args().skip(1)) {
        Ok(options) => options,
        Err(error) => {
            println!("{error}\n{}", options::USAGE);
            return ExitCode::from(2);
        }
    };
    let calendar = Calendar { days: options.days };
    let mut run = Run::start(&options);
    println!("{:?}, {} days, seed {}\n{}", options.store, options.days, options.seed, report::HEADER);
    let mut samples = Vec::new();
    for day in 0..calendar.days {
        let sample = run.day(calendar, day);
        println!("{sample}");
        samples.push(sample);
    }
    let mut checks = report::growth_checks(calendar, &samples);
    checks.extend(run.finish());

    println!();
    for check in &checks {
        println!("{check}");
    }
    if checks.iter().all(report::Check::has_passed) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
