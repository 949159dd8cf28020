//! Runs many seeds of the simulation on all cores.
//!
//! `cargo bench --bench simulation [-- --seeds N] [--from SEED] [--mode safety|liveness|overload|answers|senders|holds|upgrade|outage|providers] [--trace]`
//! prints the number of seeds per second. If a seed fails, it prints the seed and its trace, and exits with code 1.
//!
//! - `--keep-going` runs all seeds and lists the ones that failed.
//! - `--restored` runs only seeds in which stores are restored.
//! - `--mutants [--only NAME]` searches for a seed that detects each mutant (a deliberate bug), and prints how many
//!   steps it needed. It requires `--features mutants`.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]
#![allow(clippy::cast_precision_loss, reason = "figures for people")]

mod mutants;

use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use pd_base::clock::{Clock as _, SystemClock};
use pd_simulator::{self, Mode, Report, Tally, examine};

struct Arguments(Vec<String>);

impl Arguments {
    fn text(&self, name: &str) -> Option<&str> {
        let at = self.0.iter().position(|argument| argument == name)?;
        self.0.get(at + 1).map(String::as_str)
    }

    fn number(&self, name: &str, default: u64) -> u64 {
        self.text(name).map_or(default, |text| text.parse().expect("a number"))
    }

    fn has(&self, name: &str) -> bool {
        self.0.iter().any(|argument| argument == name)
    }
}

fn main() -> ExitCode {
    let arguments = Arguments(std::env::args().skip(1).collect());
    let modes: &[Mode] = match arguments.text("--mode") {
        Some("safety") => &[Mode::Safety],
        Some("liveness") => &[Mode::Liveness],
        Some("overload") => &[Mode::Overload],
        Some("answers") => &[Mode::Replies],
        Some("senders") => &[Mode::Sources],
        Some("holds") => &[Mode::Holds],
        Some("upgrade") => &[Mode::Upgrade],
        Some("outage") => &[Mode::Outage],
        Some("providers") => &[Mode::Providers],
        _ => &[
            Mode::Safety,
            Mode::Liveness,
            Mode::Replies,
            Mode::Sources,
            Mode::Holds,
            Mode::Upgrade,
            Mode::Outage,
            Mode::Providers,
        ],
    };
    let from = arguments.number("--from", 1);
    if arguments.has("--trace") {
        for mode in modes {
            let report = pd_simulator::run(from, *mode, true);
            println!("{}\n{mode:?} {:#?}\n{}", report.trace, report.tally, report.failures.join("\n"));
        }
        return ExitCode::SUCCESS;
    }
    let seeds = arguments.number("--seeds", 200);
    if arguments.has("--mutants") {
        if !pd_base::mutants::ENABLED {
            println!("this build has no deliberate bugs: add `--features mutants`");
            return ExitCode::FAILURE;
        }
        let all = [
            Mode::Safety,
            Mode::Liveness,
            Mode::Overload,
            Mode::Replies,
            Mode::Sources,
            Mode::Holds,
            Mode::Upgrade,
            Mode::Outage,
            Mode::Providers,
        ];
        let modes = if arguments.text("--mode").is_some() { modes } else { &all };
        return mutants::search(from, seeds, modes, arguments.text("--only"), arguments.has("--restored"));
    }
    let options =
        RunOptions { keep_going: arguments.has("--keep-going"), restored: arguments.has("--restored") };
    let mut clean = true;
    for mode in modes {
        clean &= run_seeds(*mode, from, seeds, options);
    }
    if clean { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[derive(Clone, Copy)]
struct RunOptions {
    /// Continue after a seed has failed.
    keep_going: bool,
    /// Run only seeds in which stores are restored.
    restored: bool,
}

/// Runs the seeds on all cores, and returns whether all of them passed.
fn run_seeds(mode: Mode, from: u64, seeds: u64, options: RunOptions) -> bool {
    let RunOptions { keep_going, restored } = options;
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let clock = SystemClock::new();
    let next = AtomicU64::new(from);
    let ran = AtomicU64::new(0);
    let sum = Mutex::new(Tally::default());
    let failed: Mutex<Vec<(u64, Report)>> = Mutex::default();
    let work = || loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed >= from + seeds || (!keep_going && !failed.lock().unwrap().is_empty()) {
            return;
        }
        if restored && !pd_simulator::restores(seed, mode) {
            continue;
        }
        ran.fetch_add(1, Ordering::Relaxed);
        let report = examine(seed, mode);
        let done = seed - from + 1;
        if keep_going && done.is_multiple_of(1000) {
            println!("{mode:?}: {done} seeds after {:.0} s", clock.monotonic().as_secs_f64());
        }
        add(&mut sum.lock().unwrap(), &report.tally);
        if !report.failures.is_empty() {
            if keep_going {
                println!("seed {seed}, {mode:?} mode: {}", report.failures.join("; "));
            }
            failed.lock().unwrap().push((seed, report));
        }
    };
    thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(work);
        }
    });
    let took = clock.monotonic().as_secs_f64();
    let sum = sum.into_inner().unwrap();
    let failed = failed.into_inner().unwrap();
    let done = ran.into_inner() as f64;
    println!(
        "{mode:?}: {done} seeds in {took:.1} s on {cores} cores: {:.1} a second on a core; {} failed",
        done / took / cores as f64,
        failed.len()
    );
    let per_seed = |total: u64| total as f64 / done;
    println!(
        "a seed has {:.0} accepted events, {:.0} incidents, {:.0} messages, {:.0} answers, {:.0} forwarded events, \
         {:.0} entries, {:.1} processes",
        per_seed(sum.events),
        per_seed(sum.incidents),
        per_seed(sum.messages),
        per_seed(sum.replies),
        per_seed(sum.forwarded),
        per_seed(sum.entries),
        per_seed(sum.processes)
    );
    if mode == Mode::Outage {
        println!(
            "a seed has {:.0} buffered events and {:.0} outage pages",
            per_seed(sum.buffered),
            per_seed(sum.outage_pages)
        );
    }
    if let Some((seed, report)) = failed.first() {
        if !keep_going {
            println!("{}\nseed {seed}, {mode:?} mode:\n{}", report.trace, report.failures.join("\n"));
        }
        return false;
    }
    true
}

fn add(sum: &mut Tally, one: &Tally) {
    sum.events += one.events;
    sum.incidents += one.incidents;
    sum.messages += one.messages;
    sum.buffered += one.buffered;
    sum.outage_pages += one.outage_pages;
    sum.replies += one.replies;
    sum.forwarded += one.forwarded;
    sum.entries += one.entries;
    sum.processes += one.processes;
    sum.steps += one.steps;
}
