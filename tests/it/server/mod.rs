//! Running a server: startup, shutdown, TLS, supervision and self-monitoring.

mod certificates;
mod config_check;
mod disk_and_clock;
mod doctor;
mod drills;
mod early_intake;
mod first_start;
mod keys;
mod lifecycle;
mod self_monitoring;
mod supervisor;
mod tls;

pub(crate) use pd_kit::office::{LIMIT, assert_contains_all};
pub(crate) use pd_kit::production::{Running, own_incident, write_certificate};
use pd_kit::rig::Rig;

/// Runs a shell script and asserts that it exits with `code`. Returns its stdout followed by its stderr.
pub(crate) fn run_expecting(rig: &Rig, code: i32, script: &str) -> String {
    let output = rig.shell(script);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{script}\n{text}\n{}", rig.output());
    text
}

pub(crate) fn run(rig: &Rig, script: &str) -> String {
    run_expecting(rig, 0, script)
}
