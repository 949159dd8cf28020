//! Alert sources: how events are ingested, and how invalid events are handled.

mod bad_input;
mod calls;
mod email;
mod encodings;
mod lost_responses;
mod opsgenie;
mod order;
mod pagerduty;
mod rules_and_heartbeats;
mod webhooks;

use pd_kit::rig::http::{Connection, Response};
use pd_kit::rig::{Rig, poll};

use crate::support::LIMIT;

fn path(file: &str) -> String {
    format!("{}/{file}", env!("CARGO_MANIFEST_DIR"))
}

/// Sends a POST request without an API token.
fn post(rig: &Rig, path: &str, headers: &str, body: &str) -> Response {
    Connection::open(&rig.context().address)
        .unwrap()
        .request_with("POST", path, headers, Some(body.as_bytes()))
        .unwrap()
}

/// Waits until the incidents match `expected`, ignoring self-monitoring incidents. Each entry has the form
/// `STATUS TITLE`, and the oldest incident comes first.
#[track_caller]
fn expect_incidents(rig: &Rig, expected: &[&str]) {
    let mut seen: Vec<String> = Vec::new();
    poll(LIMIT, || {
        let all = rig.list("/incidents?date_range=all&sort_by=incident_number:asc", "incidents");
        let all = all.iter().filter(|incident| incident["service"]["summary"] != "pd");
        seen = all
            .map(|incident| {
                format!("{} {}", incident["status"].as_str().unwrap(), incident["title"].as_str().unwrap())
            })
            .collect();
        seen == expected
    });
    assert_eq!(seen, expected, "{}", rig.ok(&["integration", "watch", "--once"]));
}

/// Waits until the output of `command` contains every string in `texts`, and returns that output.
#[track_caller]
fn expect_output(rig: &Rig, command: &str, texts: &[&str]) -> String {
    let mut stdout = String::new();
    let found = poll(LIMIT, || {
        stdout =
            String::from_utf8_lossy(&rig.pd(&command.split(' ').collect::<Vec<_>>()).stdout).into_owned();
        texts.iter().all(|text| stdout.contains(text))
    });
    assert!(found, "pd {command} should print {texts:?}, got:\n{stdout}");
    stdout
}

#[track_caller]
fn expect_ingest_records(rig: &Rig, texts: &[&str]) {
    expect_output(rig, "integration watch --once", texts);
}

/// Adds Ann and Bob, each with a phone number, as levels 1 and 2 of the default service's policy. Also adds a
/// second policy that contains only Bob.
fn add_team(rig: &Rig) {
    let user = |name: &str, number: &str| {
        serde_json::json!({
            "name": name, "email": format!("{name}@example.org"),
            "notification_rules": [{"urgency": "high", "contact_method": "email"}],
            "contact_methods": [{"type": "phone", "address": number}, {"type": "email", "address": format!("{name}@example.org")}],
        })
    };
    let level = |name: &str| serde_json::json!({"delay": "30m", "targets": [{"user": format!("{name}@example.org")}]});
    rig.apply(&serde_json::json!({
        "users": [user("ann", "+4917012345671"), user("bob", "+4917012345672")],
        "escalation_policies": [
            {"name": "ops", "levels": [level("ann"), level("bob")]}, {"name": "night", "levels": [level("bob")]},
        ],
        "services": [{"name": "default", "escalation_policy": "ops"}],
    }));
}
