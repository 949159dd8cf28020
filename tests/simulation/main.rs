//! Runs one seed of each simulation mode, and a few seeds that reach rare cases. The `simulation` benchmark runs any number of seeds.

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
fn safety_mode_violates_no_invariants() {
    clean_run(seed(), Mode::Safety, false);
}

#[test]
fn liveness_mode_violates_no_invariants() {
    clean_run(seed(), Mode::Liveness, false);
}

#[test]
fn tracing_does_not_change_outcome_of_overload_mode() {
    assert_eq!(clean_run(seed(), Mode::Overload, false).hash, clean_run(seed(), Mode::Overload, true).hash);
}

#[test]
fn replies_mode_produces_same_trace_for_same_seed() {
    assert_eq!(clean_run(seed(), Mode::Replies, true).trace, clean_run(seed(), Mode::Replies, true).trace);
}

#[test]
fn sources_mode_violates_no_invariants() {
    clean_run(seed(), Mode::Sources, false);
}

#[test]
fn holds_mode_violates_no_invariants() {
    clean_run(seed(), Mode::Holds, false);
}

#[test]
fn outage_mode_violates_no_invariants() {
    clean_run(seed(), Mode::Outage, false);
}

#[test]
fn outage_mode_produces_same_run_for_same_seed() {
    // The default seed follows a script, and the next one has random faults.
    let hash = || clean_run(seed() + 1, Mode::Outage, false).hash;
    assert_eq!(hash(), hash());
}

#[test]
fn providers_mode_violates_no_invariants() {
    clean_run(seed(), Mode::Providers, false);
}

#[test]
fn upgrade_mode_produces_different_runs_for_different_seeds() {
    assert_ne!(
        clean_run(seed(), Mode::Upgrade, false).hash,
        clean_run(seed() + 1, Mode::Upgrade, false).hash
    );
}

// Each of these seeds reaches a case that about one seed in a thousand does.

#[test]
fn standby_that_cannot_load_a_snapshot_backs_off() {
    clean_run(901_082_270, Mode::Liveness, false);
}

#[test]
fn thawed_server_does_not_take_over_from_a_peer_on_a_slow_store() {
    clean_run(901_081_677, Mode::Overload, false);
}

#[test]
fn recovery_waits_for_a_paging_peer_that_returns_with_the_database() {
    clean_run(901_082_228, Mode::Outage, false);
}
