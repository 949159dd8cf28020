//! Helpers for tests that migrate an installation between stores, through the library or the binary.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_store::journal::{StoreUnusable, find_unusable};
use pd_store::sqlite::journal::{Options, SqliteStore};
use serde_json::Value;

use crate::rig::Rig;

/// How long an incident may take to appear.
pub const INCIDENT_TIMEOUT: Duration = Duration::from_secs(60);

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Runs a command that must fail with exit code `code`, and returns its combined output.
pub fn failing_output(rig: &Rig, arguments: &[&str], code: i32) -> String {
    let output = rig.pd(arguments);
    let combined = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "pd {arguments:?}: {combined}");
    combined
}

/// Sends a trigger, and returns the number of its incident.
pub fn open_incident(rig: &Rig, key: &str) -> u64 {
    assert_eq!(rig.trigger(key).status, 202, "{}", rig.output());
    let mut number = None;
    rig.wait_until("the incident is opened", INCIDENT_TIMEOUT, || {
        number =
            open_incidents(rig).into_iter().find(|(_, title)| title.contains(key)).map(|(number, _)| number);
        number.is_some()
    });
    number.unwrap()
}

/// Returns the numbers and titles of the triggered incidents.
pub fn open_incidents(rig: &Rig) -> Vec<(u64, String)> {
    let incidents = rig.list("/incidents?statuses[]=triggered", "incidents").into_iter();
    incidents
        .map(|incident| {
            (incident["incident_number"].as_u64().unwrap(), incident["title"].as_str().unwrap().to_owned())
        })
        .collect()
}

pub fn run_checks(rig: &Rig, arguments: &[&str]) -> Vec<Value> {
    serde_json::from_str(&rig.ok(arguments)).unwrap()
}

pub fn find_check<'a>(checks: &'a [Value], name: &str) -> &'a Value {
    checks.iter().find(|check| check["check"] == name).unwrap_or_else(|| panic!("no {name} in {checks:?}"))
}

pub async fn read_marker(data: &Path, file: &str) -> Option<StoreUnusable> {
    let store = open(data, file);
    find_unusable(&store).await.unwrap()
}

pub fn open(data: &Path, file: &str) -> SqliteStore {
    SqliteStore::open(data.join(file), Options::default(), Arc::new(pd_base::clock::SystemClock::new()))
        .unwrap()
}
