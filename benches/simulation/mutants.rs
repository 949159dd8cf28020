//! Searches for seeds that detect mutants, which are deliberate bugs.

use std::process::ExitCode;
use std::sync::Mutex;
use std::thread;

use pd_base::mutants::{self, Mutant};
use pd_simulator::{Mode, Report, run};

/// Number of failing seeds to collect for each mutant. The seed with the shortest run is reported, for use in the
/// test suite.
const CANDIDATES: usize = 8;

/// For each mutant, tries up to `seeds` seeds starting at `from`, and prints the seed that detects the mutant in
/// the fewest steps. If `restored` is set, only seeds that restore a backup are run.
pub(super) fn search(from: u64, seeds: u64, modes: &[Mode], only: Option<&str>, restored: bool) -> ExitCode {
    let is_selected = |mutant: &&Mutant| only.is_none_or(|only| format!("{mutant:?}") == only);
    let remaining: Mutex<Vec<_>> =
        Mutex::new(Mutant::ALL.iter().rev().filter(is_selected).copied().collect());
    let missed = Mutex::new(0);
    let work = || loop {
        let Some(mutant) = remaining.lock().unwrap().pop() else { return };
        mutants::set(Some(mutant));
        let found = find(from, seeds, modes, restored);
        mutants::set(None);
        match found {
            Some((seed, mode, report)) => {
                println!(
                    "{mutant:?}: seed {seed} in {mode:?} mode, {} steps: {}",
                    report.tally.steps, report.failures[0]
                );
            }
            None => {
                println!("{mutant:?}: not found by {seeds} seeds ({})", mutant.says());
                *missed.lock().unwrap() += 1;
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    if missed.into_inner().unwrap() == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn find(from: u64, seeds: u64, modes: &[Mode], restored: bool) -> Option<(u64, Mode, Report)> {
    let tries = (from..from + seeds).flat_map(|seed| modes.iter().map(move |mode| (seed, *mode)));
    tries
        .filter(|(seed, mode)| !restored || pd_simulator::restores(*seed, *mode))
        .map(|(seed, mode)| (seed, mode, run(seed, mode, false)))
        .filter(|(.., report)| !report.failures.is_empty())
        .take(CANDIDATES)
        .min_by_key(|(.., report)| report.tally.steps)
}
