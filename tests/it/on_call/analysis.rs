//! End-to-end tests of `pd check`, `pd simulate` and `pd explain`.

use std::time::Duration;

use pd_kit::mocks::http;
use pd_kit::rig::Rig;
use serde_json::{Value, json};

fn parse_json(text: &[u8]) -> Value {
    let text = String::from_utf8_lossy(text);
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Runs `pd`, checks its exit code, and returns its output.
fn pd(rig: &Rig, args: &[&str], code: i32) -> Vec<u8> {
    let output = rig.pd(args);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(code), "{args:?}: {stderr}{stdout}");
    output.stdout
}

fn assert_contains(text: &[u8], words: &[&str]) {
    let text = String::from_utf8_lossy(text);
    for word in words {
        assert!(text.contains(word), "no `{word}` in\n{text}");
    }
}

/// Adds a webhook contact method, with a notification rule for each urgency. The rules have a delay of `minutes`.
fn add_webhook(rig: &Rig, hook: &http::Server, user: &str, minutes: u64) {
    let method =
        json!({"contact_method": {"type": "webhook_contact_method", "label": "hook", "address": hook.url()}});
    let created = rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
    for urgency in ["high", "low"] {
        let rule = json!({"notification_rule": {"type": "assignment_notification_rule", "urgency": urgency,
            "start_delay_in_minutes": minutes,
            "contact_method": {"id": created["contact_method"]["id"], "type": "webhook_contact_method"}}});
        rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }
}

#[test]
fn check_simulate_and_explain_commands_describe_who_is_paged() {
    let hook = http::Server::start();
    let rig = Rig::start_with("[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n");
    // This server has neither a terminal nor an email relay, so no one can be reached.
    let report = pd(&rig, &["check"], 9);
    assert_contains(
        &report,
        &[
            // Do not match the list of services, because on a slow machine the `pd` service may already have an
            // incident.
            "problem: policy default (services: ",
            "): never reaches anyone",
            "the last resort",
            "the server is not running in a terminal",
        ],
    );
    let admin = rig.list("/users", "users").remove(0)["id"].as_str().unwrap().to_owned();
    add_webhook(&rig, &hook, &admin, 0);
    let user = json!({"user": {"name": "bob", "email": "bob@example.org", "time_zone": "UTC"}});
    let bob = rig.rest("POST", "/users", Some(&user))["user"]["id"].as_str().unwrap().to_owned();
    assert_contains(&pd(&rig, &["check"], 0), &["ok: escalation policies always reach someone"]);

    // Create a schedule in a time zone east of UTC, with a one-hour gap every day.
    let schedule = json!({"schedule": {"name": "Primary", "time_zone": "Asia/Tokyo", "schedule_layers": [
        {"name": "Days", "start": "2026-01-05T00:00:00Z", "rotation_virtual_start": "2026-01-05T00:00:00Z",
         "rotation_turn_length_seconds": 86_400, "users": [{"user": {"id": admin, "type": "user_reference"}}],
         "restrictions": [{"type": "daily_restriction", "start_time_of_day": "09:00:00", "duration_seconds": 82_800}]}]}});
    let primary = rig.rest("POST", "/schedules", Some(&schedule))["schedule"]["id"].clone();
    let policy = rig.list("/escalation_policies", "escalation_policies").remove(0);
    let path = format!("/escalation_policies/{}", policy["id"].as_str().unwrap());
    let levels = |second: Value| {
        json!({"escalation_policy": {"escalation_rules": [
            {"escalation_delay_in_minutes": 30, "targets": [{"id": primary, "type": "schedule_reference"}]},
            {"escalation_delay_in_minutes": 30, "targets": [second]}]}})
    };
    rig.rest("PUT", &path, Some(&levels(json!({"id": bob, "type": "user_reference"}))));
    let check = parse_json(&pd(&rig, &["check", "--weeks", "1", "-o", "json"], 9));
    let gap = check["findings"]
        .as_array()
        .unwrap()
        .iter()
        .find(|finding| finding["type"] == "policy_reaches_nobody")
        .unwrap();
    let all = check["findings"].as_array().unwrap().iter();
    let mentions =
        all.filter(|finding| finding["summary"].as_str().unwrap().contains("for schedule Primary")).count();
    assert_eq!(
        mentions, 1,
        "the gap should be reported once, not again for the level or the schedule: {check}"
    );
    assert!(!check.to_string().contains("schedule_gap"), "{check}");
    let span = &gap["spans"][0];
    assert!(
        span["start"].as_str().unwrap().contains("T08:00:00+09:00")
            || gap["spans"][1]["start"].as_str().unwrap().contains("T08:00:00+09:00"),
        "{gap}"
    );
    assert!(gap["spans"].as_array().unwrap().len() >= 7, "{gap}");
    assert_contains(
        &pd(&rig, &["check", "--weeks", "1"], 9),
        &["nobody is on call for schedule Primary", "09:00 Asia/Tokyo", "(1h)"],
    );
    add_webhook(&rig, &hook, &bob, 5);
    assert_contains(
        &pd(&rig, &["check"], 0),
        &["warning: schedule Primary: has gaps with nobody on call (used by: default)"],
    );
    let strict = String::from_utf8(pd(&rig, &["check", "--strict"], 9)).unwrap();
    assert!(strict.contains("failed: ") && !strict.contains("ok: "), "{strict}");
    pd(&rig, &["check", "--weeks", "27"], 2);

    // Simulate an event at noon in Tokyo, when the admin is on call.
    let event = rig.home().join("event.json");
    let key = rig.context().routing_key.clone();
    let body = json!({"routing_key": key, "event_action": "trigger", "dedup_key": "disk",
        "payload": {"summary": "disk full", "source": "db-1", "severity": "critical"}});
    std::fs::write(&event, body.to_string()).unwrap();
    let noon = "2099-06-01T03:00:00Z";
    assert_contains(&pd(&rig, &["simulate", event.to_str().unwrap(), "--at", noon], 1), &[]);
    let simulation = pd(&rig, &["simulate", event.to_str().unwrap(), "--at", "24h"], 0);
    assert_contains(
        &simulation,
        &[
            "the event would open an incident",
            "> bob by webhook (hook); level 2; rule: after 5m",
            "nobody left to escalate to",
        ],
    );
    let simulation = parse_json(&pd(&rig, &["simulate", "--summary", "disk full", "-o", "json"], 0));
    assert_eq!((&simulation["end"], &simulation["route"]["outcome"]), (&json!("exhausted"), &json!("opens")));
    assert!(rig.list("/incidents", "incidents").is_empty(), "no incident should be stored");

    pd(&rig, &["override", "create", "primary", "--user", &admin, "--for", "4h"], 0);
    assert_eq!(rig.post_event(&body).status, 202);
    rig.wait_until("the page is explained", Duration::from_secs(60), || {
        let output = rig.pd(&["explain", "disk"]);
        let explanation = String::from_utf8_lossy(&output.stdout).into_owned();
        explanation.contains("paged at level 1 because the incident was triggered")
            && explanation.contains("(override)")
            && explanation.contains("bob: not paged")
            && explanation.contains("level 2 will be paged at ")
    });
    pd(&rig, &["ack", "disk"], 0);
    let explained = parse_json(&pd(&rig, &["explain", "disk", "-o", "json"], 0));
    let bob = explained["people"]
        .as_array()
        .unwrap()
        .iter()
        .find(|person| person["user"]["summary"] == "bob")
        .unwrap();
    assert_contains(
        bob["reasons"][0]["summary"].as_str().unwrap().as_bytes(),
        &["level 2 was not paged", "acknowledged at "],
    );
    pd(&rig, &["explain", "nothing-like-it"], 5);
}
