//! Runs one seed of each simulation mode. The `simulation` benchmark runs any number of seeds.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests; the output names seeds")]

use pd_kit::simulation::{Mode, examine, run};

fn assert_clean(mode: Mode) {
    let seed = pd_kit::rig::rng::seed("simulation");
    println!("seed {seed}, {mode:?} mode");
    let report = examine(seed, mode);
    let found = report.failures.join("\n");
    assert!(report.failures.is_empty(), "{}\nseed {seed}, {mode:?} mode:\n{found}", report.trace);
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let [once, twice] = [true, true].map(|traced| run(7, Mode::Answers, traced));
    assert_eq!(once.trace, twice.trace);
    let [untraced, other] = [7, 8].map(|seed| run(seed, Mode::Overload, false).hash);
    assert_eq!(untraced, run(7, Mode::Overload, true).hash);
    assert_ne!(untraced, other);
}

#[test]
fn safety_mode_is_clean() {
    assert_clean(Mode::Safety);
}

#[test]
fn liveness_mode_is_clean() {
    assert_clean(Mode::Liveness);
}

#[test]
fn overload_mode_is_clean() {
    assert_clean(Mode::Overload);
}

#[test]
fn answers_mode_is_clean() {
    assert_clean(Mode::Answers);
}

#[test]
fn senders_mode_is_clean() {
    assert_clean(Mode::Senders);
}

#[test]
fn upgrade_mode_is_clean() {
    assert_clean(Mode::Upgrade);
}
