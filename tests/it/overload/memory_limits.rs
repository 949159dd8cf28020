//! Tests that the server and the CLI keep working under a memory limit, because they reject input that could expand
//! without bound.

use std::os::unix::fs::PermissionsExt as _;

use pd_kit::rig::{Rig, event};
use serde_json::{Value, json};

/// Address space limit for a process, in KiB. It is enough for normal work, but not for unbounded expansion.
const CAP_KIB: u64 = 3_000_000;

/// Starts a server whose address space is limited to `CAP_KIB`.
fn limited_server() -> Rig {
    limited_server_with("")
}

pub(super) fn limited_server_with(config: &str) -> Rig {
    let mut rig = Rig::prepare(config);
    let script = rig.home().join("capped");
    let text = format!("#!/bin/bash\nulimit -v {CAP_KIB}\nexec '{}' \"$@\"\n", env!("CARGO_BIN_EXE_pd"));
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    rig.set_program(script.to_str().unwrap());
    rig.up();
    rig
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn runaway_jq_filter_or_template_fails_with_clear_error() {
    let rig = Rig::start();
    let repeat = |text: &str, count: usize| text.repeat(count);
    let cases = [
        ("--jq", r#""abc" * 1000000000"#.to_owned(), "exceeded the 1024 MiB memory limit"),
        ("--jq", "def f: 1 + f; f".to_owned(), "or the recursion limit"),
        ("--jq", format!("{}1{}", repeat("(", 30_000), repeat(")", 30_000)), "exceeds 20000 characters"),
        ("--jq", format!("{}1{}", repeat("(", 2_000), repeat(")", 2_000)), ""),
        (
            "--template",
            "{% set x = namespace(y='ab') %}{% for i in range(60) %}{% set x.y = x.y ~ x.y %}{% endfor %}"
                .to_owned(),
            "exceeded the 1024 MiB memory limit",
        ),
        ("--template", format!("{{{{ {}1 }}}}", repeat("-", 50_000)), ""),
    ];
    for (option, text, expected) in cases {
        let script = format!("ulimit -v {CAP_KIB}; timeout 40 pd service list \"$@\"");
        let output = rig.shell(&format!("set -- {option} '{}'; {script}", text.replace('\'', r"'\''")));
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        let code = output.status.code();
        let start = &text[..text.len().min(60)];
        assert_eq!(code, Some(if expected.is_empty() { 0 } else { 2 }), "{option} {start}: {stderr}");
        // On a busy machine, the time limit may be reached before the memory limit.
        let timed_out = stderr.contains("timed out after");
        assert!(timed_out || stderr.contains(expected), "{option} {start}: {stderr}");
    }
    assert_eq!(rig.ok(&["service", "list", "--jq", "[.[] | select(.name == \"pd\")] | length"]), "1\n");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn alert_list_size_is_bounded_for_large_events() {
    let rig = limited_server();
    let grouped =
        json!({"service": {"alert_grouping_parameters": {"type": "time", "config": {"timeout": 0}}}});
    let service =
        rig.list("/services", "services").into_iter().find(|service| service["name"] == "default").unwrap();
    let path = format!("/services/{}", service["id"].as_str().unwrap());
    rig.rest("PUT", &path, Some(&grouped));
    let log = "all of \"it\" ".repeat(35_000);
    for n in 0..12 {
        let mut event = event(&rig.context().routing_key, "trigger", &format!("k{n}"));
        event["payload"]["custom_details"] = json!({"host": format!("db{n}"), "log": log});
        assert_eq!(rig.post_event(&event).status, 202);
    }
    let alerts = || rig.list("/incidents/1/alerts", "alerts");
    rig.wait_until("all alerts are grouped into the incident", std::time::Duration::from_secs(20), || {
        alerts().len() == 12
    });
    let response = rig.get("/incidents/1/alerts?limit=100");
    assert!(response.body.len() < 8 << 20, "{} bytes", response.body.len());
    let alerts = alerts();
    let log_length = |n: usize| alerts[n]["body"]["details"]["log"].as_str().unwrap().len();
    let lengths: Vec<usize> = (0..12).map(log_length).collect();
    assert_eq!(lengths.iter().filter(|length| **length == log.len()).count(), 4, "{lengths:?}");
    for alert in &alerts {
        assert!(alert["body"]["details"]["host"].as_str().unwrap().starts_with("db"), "{}", alert["summary"]);
    }
    let last = alerts.iter().find(|alert| alert["body"]["details"]["log"] != json!(log)).unwrap();
    let single = rig.rest("GET", &format!("/incidents/1/alerts/{}", last["id"].as_str().unwrap()), None);
    assert_eq!(
        single["alert"]["body"]["details"]["log"],
        json!(log),
        "an alert fetched individually should have its full details"
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn deeply_nested_details_are_accepted_and_shown() {
    let rig = limited_server();
    for (n, depth) in [(1, 123), (2, 100_000)] {
        let event = event(&rig.context().routing_key, "trigger", &format!("deep-{depth}")).to_string();
        let deep = format!("{}\"bottom\"{}", r#"{"a":["#.repeat(depth / 2), "]}".repeat(depth / 2));
        let details = format!(r#""payload":{{"custom_details":{{"host":"db1","deep":{deep}}},"#);
        let event = event.replace(r#""payload":{"#, &details);
        let response = rig.request("POST", "/v2/enqueue", Some(event.as_bytes())).unwrap();
        assert_eq!(response.status, 202, "{response}");
        let number = n.to_string();
        rig.wait_until("the incident is created", std::time::Duration::from_secs(20), || {
            rig.pd(&["show", &number]).status.success()
        });
        let shown = rig.ok(&["show", &number]);
        for part in ["host: db1", "were stored as text"] {
            assert!(shown.contains(part), "{part}: {shown:.3000}");
        }
        let events = rig.get(&format!("/incidents/{n}/events"));
        assert!(
            String::from_utf8_lossy(&events.body).contains("(too deeply nested, stored as text) "),
            "{events}"
        );
        let json: Value = serde_json::from_str(&rig.ok(&["show", &number, "-o", "json"])).unwrap();
        assert_eq!(json["incident_number"], n);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux enforces ulimit -v")]
fn calendar_feed_is_bounded_for_very_short_shifts() {
    let rig = limited_server();
    let users: Vec<Value> =
        (0..40).map(|n| json!({"email": format!("u{n}@example.org"), "name": format!("U{n}")})).collect();
    let emails: Vec<&str> = users.iter().map(|user| user["email"].as_str().unwrap()).collect();
    let layer = |n: usize| json!({"name": format!("l{n}"), "users": emails, "rotation_start": "2020-01-01T00:00:00", "turn": "15m"});
    let layers: Vec<Value> = (0..20).map(layer).collect();
    let all = json!({"users": users, "schedules": [{"name": "quick", "time_zone": "UTC", "layers": layers}]});
    std::fs::write(rig.home().join("all.json"), all.to_string()).unwrap();
    rig.ok(&["apply", "--yes", "-f", "all.json"]);
    let output = rig.ok(&["feed", "create", "--schedule", "quick"]);
    let path = output.lines().next().unwrap().split_once("/ical/").unwrap().1.to_owned();
    let feed = String::from_utf8(rig.get(&format!("/ical/{path}")).body).unwrap();
    let events = feed.matches("BEGIN:VEVENT").count();
    assert!((50..20_000).contains(&events), "{events}");
}
