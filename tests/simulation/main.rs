//! Runs one seed of each simulation mode. The `simulation` benchmark runs any number of seeds.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests; the output names seeds")]

use pd_simulator::{Mode, Report, examine, run};

fn seed() -> u64 {
    pd_kit::rig::rng::seed("simulation")
}

fn clean_run(seed: u64, mode: Mode, with_trace: bool) -> Report {
    println!("seed {seed}, {mode:?} mode");
    let report = if with_trace { run(seed, mode, true) } else { examine(seed, mode) };
    let failures = report.failures.join("\n");
    assert!(report.failures.is_empty(), "{}\nseed {seed}, {mode:?} mode:\n{failures}", report.trace);
    report
}

#[test]
fn safety_mode_is_clean() {
    clean_run(seed(), Mode::Safety, false);
}

#[test]
fn liveness_mode_is_clean() {
    clean_run(seed(), Mode::Liveness, false);
}

#[test]
fn overload_mode_is_clean_and_unaffected_by_tracing() {
    assert_eq!(clean_run(seed(), Mode::Overload, false).hash, clean_run(seed(), Mode::Overload, true).hash);
}

#[test]
fn replies_mode_is_clean_and_repeatable() {
    assert_eq!(clean_run(seed(), Mode::Replies, true).trace, clean_run(seed(), Mode::Replies, true).trace);
}

#[test]
fn sources_mode_is_clean() {
    clean_run(seed(), Mode::Sources, false);
}

#[test]
fn outage_mode_is_clean() {
    clean_run(seed(), Mode::Outage, false);
}

#[test]
fn providers_mode_is_clean() {
    clean_run(seed(), Mode::Providers, false);
}

#[test]
fn upgrade_mode_is_clean_and_depends_on_the_seed() {
    assert_ne!(
        clean_run(seed(), Mode::Upgrade, false).hash,
        clean_run(seed() + 1, Mode::Upgrade, false).hash
    );
}
