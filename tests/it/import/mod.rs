//! Migration from PagerDuty, Opsgenie, Grafana OnCall and spreadsheets.

mod accounts;
mod other_pd;
mod pagerduty_clients;
mod spreadsheets;

use std::time::Duration;

use pd_kit::rig::Rig;
use serde_json::Value;

pub(crate) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) fn start() -> Rig {
    start_with("")
}

pub(crate) fn start_with(config: &str) -> Rig {
    let allow = "allow = [\"127.0.0.0/8\"]";
    Rig::start_with(&format!("[deliver.webhook]\n{allow}\n[deliver.ntfy]\n{allow}\n{config}"))
}

/// Runs a shell script and asserts that it exits with `code`. Returns its stdout followed by its stderr.
#[track_caller]
pub(crate) fn run_expecting(rig: &Rig, code: i32, script: &str) -> String {
    let output = rig.shell(&format!("cd; {script}"));
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{script}\n{text}");
    text
}

#[track_caller]
pub(crate) fn run(rig: &Rig, script: &str) -> String {
    run_expecting(rig, 0, script)
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

pub(crate) fn incident(rig: &Rig, number: u64) -> Value {
    let path = format!("/incidents/{number}");
    rig.wait_until("the incident opens", LIMIT, || rig.get(&path).status == 200);
    rig.get(&path).json()["incident"].take()
}
