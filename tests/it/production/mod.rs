//! Production operation with the real binary: initial setup, process supervision, keys, and self-reporting.
#![allow(clippy::unwrap_used, reason = "tests")]

mod backups;
mod certificates;
mod first_minutes;
mod keys;
mod own_incidents;
mod slo;
mod supervisor;

use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::production::{Running, own_incident, write_certificate};
use pd_kit::rig::Rig;

/// Runs a shell script and asserts that it exits with `code`. Returns its stdout followed by its stderr.
fn run_expecting(rig: &Rig, code: i32, script: &str) -> String {
    let output = rig.shell(script);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{script}\n{text}\n{}", rig.output());
    text
}

fn run(rig: &Rig, script: &str) -> String {
    run_expecting(rig, 0, script)
}

/// Whether the tests run as root. If not, prints a notice that the calling test is skipped.
#[expect(clippy::print_stderr, reason = "a test that is left out says so")]
fn is_root() -> bool {
    let is_root = rustix::process::geteuid().is_root();
    if !is_root {
        eprintln!("{}: left out, it needs root", std::thread::current().name().unwrap_or_default());
    }
    is_root
}
