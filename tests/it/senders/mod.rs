//! Senders other than those of Events v2, against the real program.
#![allow(clippy::unwrap_used, reason = "tests")]

mod calls;
mod email;
mod opsgenie;
mod order;
mod pagerduty;
mod webhooks;

use std::time::Duration;

use pd_kit::rig::http::{Connection, Response};
use pd_kit::rig::{Rig, poll};

const SOON: Duration = Duration::from_secs(60);

fn path(file: &str) -> String {
    format!("{}/{file}", env!("CARGO_MANIFEST_DIR"))
}

/// Without a token.
fn post(rig: &Rig, path: &str, headers: &str, body: &str) -> Response {
    Connection::open(&rig.context().address)
        .unwrap()
        .request_with("POST", path, headers, Some(body.as_bytes()))
        .unwrap()
}

/// Waits until the incidents, other than those of self-monitoring, are these: `STATUS TITLE`, oldest first.
#[track_caller]
fn expect_incidents(rig: &Rig, expected: &[&str]) {
    let mut seen: Vec<String> = Vec::new();
    poll(SOON, || {
        let all = rig.list("/incidents?date_range=all&sort_by=incident_number:asc", "incidents");
        let all = all.iter().filter(|it| it["service"]["summary"] != "pd");
        seen = all
            .map(|it| format!("{} {}", it["status"].as_str().unwrap(), it["title"].as_str().unwrap()))
            .collect();
        seen == expected
    });
    assert_eq!(seen, expected, "{}", rig.ok(&["integration", "watch", "--once"]));
}

/// Waits until a command prints all these texts, and returns its output.
#[track_caller]
fn expect_output(rig: &Rig, command: &str, texts: &[&str]) -> String {
    let mut said = String::new();
    let found = poll(SOON, || {
        said = String::from_utf8_lossy(&rig.pd(&command.split(' ').collect::<Vec<_>>()).stdout).into_owned();
        texts.iter().all(|text| said.contains(text))
    });
    assert!(found, "pd {command} does not say {texts:?}:\n{said}");
    said
}

#[track_caller]
fn expect_ingest_records(rig: &Rig, texts: &[&str]) {
    expect_output(rig, "integration watch --once", texts);
}

/// Ann and Bob with telephones, on two levels of the first service, and a policy with only Bob.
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
