//! End-to-end tests of drills on SQLite stores.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::Rig;
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(180);

/// Starts a drill and returns its ID.
fn start_drill(rig: &Rig, drill: &Value) -> String {
    let created = rig.rest("POST", "/drills", Some(&json!({ "drill": drill })));
    created["drill"]["id"].as_str().unwrap().to_owned()
}

fn drill(rig: &Rig, id: &str) -> Value {
    rig.rest("GET", &format!("/drills/{id}"), None)["drill"].clone()
}

fn wait_for_phase(rig: &Rig, id: &str, phase: &str) {
    rig.wait_until(&format!("the drill comes to `{phase}`"), TIMEOUT, || drill(rig, id)["phase"] == *phase);
}

/// Waits for a drill to end, asserts that it passed, and returns it.
fn wait_until_passed(rig: &Rig, id: &str) -> Value {
    wait_for_phase(rig, id, "ended");
    let drill = drill(rig, id);
    assert_eq!(drill["verdict"], "passed", "{drill:#}\n{}", rig.output());
    for phase in ["before", "during", "after"] {
        let stats = &drill[phase];
        assert!(
            stats["accepted"].as_u64().unwrap() > 0 && stats["reached"] == stats["accepted"],
            "{drill:#}"
        );
        assert_eq!((&stats["lost"], &stats["late"], &stats["repeated"]), (&json!(0), &json!(0), &json!(0)));
    }
    drill
}

fn metrics(rig: &Rig) -> String {
    String::from_utf8_lossy(&rig.get("/metrics").body).into_owned()
}

/// Returns the longest delay, in seconds, between a canary event and its notification during the given phase.
fn max_wait(drill: &Value, phase: &str) -> f64 {
    drill[phase]["page_seconds"]["max"].as_f64().unwrap()
}

/// Asserts that no drill incident is still open.
fn assert_nothing_open(rig: &Rig) {
    let open = rig.list("/incidents?statuses[]=triggered&statuses[]=acknowledged", "incidents");
    let drill_incidents = open.iter().filter(|incident| incident["service"]["summary"] == "pd drill");
    assert_eq!(drill_incidents.count(), 0, "{open:#?}");
}

#[test]
fn slow_store_and_duplicate_input_drills_pass() {
    let rig = Rig::start_alone("");
    // Run the drill from the CLI, which prints the report and reflects the verdict in its exit code.
    let report = rig.ok(&["drill", "run", "slow-store", "--by", "300ms", "--for", "3s"]);
    assert!(report.contains("drill slow-store on") && report.contains(": passed"), "{report}");
    let slow = rig.list("/drills", "drills")[0].clone();
    assert_eq!((&slow["verdict"], &slow["seconds"]), (&json!("passed"), &json!(3)));
    let accepted = &slow["during"]["accept_seconds"]["median"];
    assert!(accepted.as_f64().unwrap() >= 0.3, "accept latency should include the injected delay: {slow:#}");

    let id = start_drill(&rig, &json!({"kind": "duplicate-input", "seconds": 4}));
    let other = json!({"drill": {"kind": "clock", "seconds": 5}}).to_string().into_bytes();
    let response = rig.request("POST", "/drills", Some(&other)).unwrap();
    assert_eq!(response.status, 409, "only one drill should run at a time: {response}");
    wait_for_phase(&rig, &id, "during");
    rig.wait_until("the fault is injected", TIMEOUT, || {
        metrics(&rig).contains("pd_drill{drill=\"duplicate-input\"} 1")
    });
    assert_eq!(rig.trigger("twice").status, 202);
    wait_until_passed(&rig, &id);
    assert!(!metrics(&rig).contains("pd_drill{"), "the injected fault should be cleared after the drill");
    let incidents = rig.list("/incidents", "incidents");
    let matching: Vec<_> = incidents.iter().filter(|incident| incident["incident_key"] == "twice").collect();
    assert_eq!(matching.len(), 1, "{incidents:#?}");
    let number = matching[0]["incident_number"].as_u64().unwrap().to_string();
    assert!(
        rig.ok(&["log", &number]).contains("Triggered once more"),
        "the drill should have stored the event twice"
    );
    assert_nothing_open(&rig);
    let listed = rig.ok(&["drill", "report"]);
    assert_eq!(listed.lines().count(), 2, "{listed}");
    assert!(rig.ok(&["drill", "report", &id]).contains("is stored twice"));
    // The objects that drills create are exported, and applying the export changes nothing.
    std::fs::write(rig.home().join("all.toml"), rig.ok(&["export"])).unwrap();
    let file = rig.home().join("all.toml").display().to_string();
    let again = rig.pd(&["apply", "-f", &file, "--error-unchanged"]);
    assert_eq!(again.status.code(), Some(3), "{}", String::from_utf8_lossy(&again.stdout));
}

#[test]
fn drill_verdict_reflects_how_the_drill_ended() {
    let mut rig = Rig::start_alone("");
    let rejected = rig.pd(&["drill", "run", "node", "--for", "31s"]);
    let stderr = String::from_utf8_lossy(&rejected.stderr).into_owned();
    assert!(
        rejected.status.code() == Some(1) && stderr.contains("no other process is available to take over"),
        "{stderr}"
    );
    let rejected = rig.pd(&["drill", "run", "datacenter"]);
    assert_eq!(rejected.status.code(), Some(1));

    let id = start_drill(&rig, &json!({"kind": "node", "seconds": 4}));
    wait_for_phase(&rig, &id, "during");
    rig.wait_until("the fault is injected", TIMEOUT, || metrics(&rig).contains("pd_drill{drill=\"node\"} 1"));
    let node = wait_until_passed(&rig, &id);
    assert!(
        max_wait(&node, "during") >= 2.0,
        "the first event should have waited until the fault ended: {node:#}"
    );
    // The incident's timeline records each step of the drill, starting with the announcement.
    let number = node["incident_number"].as_u64().unwrap().to_string();
    let log = rig.ok(&["log", &number]);
    for expected in ["drill node on", "announced", "fault injected: ", "ended as planned", "passed"] {
        assert!(log.contains(expected), "{expected}: {log}");
    }

    let id = start_drill(&rig, &json!({"kind": "clock", "seconds": 120, "by_ms": 50_000}));
    wait_for_phase(&rig, &id, "during");
    rig.kill9();
    rig.up();
    let interrupted = drill(&rig, &id);
    rig.wait_until("the restarted server marks the drill as interrupted", TIMEOUT, || {
        drill(&rig, &id)["verdict"] == "interrupted"
    });
    assert!(clock_offset(&rig).abs() < 15_000, "the failure outlived the process: {interrupted:#}");
    rig.wait_until("the drill's incidents are resolved", TIMEOUT, || {
        let open = rig.list("/incidents?statuses[]=triggered", "incidents");
        !open.iter().any(|incident| incident["service"]["summary"] == "pd drill")
    });
    // Another drill can now be started, and stopped manually.
    let id = start_drill(&rig, &json!({"kind": "duplicate-input", "seconds": 120}));
    wait_for_phase(&rig, &id, "during");
    rig.ok(&["drill", "stop"]);
    wait_for_phase(&rig, &id, "ended");
    assert_eq!(drill(&rig, &id)["verdict"], "stopped");
    assert_nothing_open(&rig);
    assert_eq!(rig.pd(&["drill", "stop"]).status.code(), Some(5));
}

/// Returns how far ahead the server's clock is, in milliseconds.
fn clock_offset(rig: &Rig) -> i64 {
    let status = rig.rest("GET", "/status", None);
    let now = pd_base::time::Timestamp::parse(status["status"]["now"].as_str().unwrap()).unwrap();
    now.as_millis() - SystemClock::new().now().as_millis()
}

#[test]
fn provider_outage_and_clock_skew_drills_pass() {
    let rig = Rig::start_alone("");
    let id = start_drill(&rig, &json!({"kind": "provider", "seconds": 3}));
    let provider = wait_until_passed(&rig, &id);
    assert!(provider["does"].as_str().unwrap().contains("webhook"), "{provider:#}");
    let metrics = metrics(&rig);
    let postponed = "pd_messages_total{channel=\"webhook\",outcome=\"postponed\"} ";
    let count = metrics.split_once(postponed).map_or("", |(_, rest)| rest.lines().next().unwrap());
    assert!(count.parse::<u64>().unwrap() > 0, "{metrics}");

    let id = start_drill(&rig, &json!({"kind": "clock", "seconds": 4, "by_ms": -50_000}));
    wait_for_phase(&rig, &id, "during");
    rig.wait_until("the clock is skewed", TIMEOUT, || {
        clock_offset(&rig) < -25_000 || drill(&rig, &id)["phase"] != "during"
    });
    wait_until_passed(&rig, &id);
    assert!(clock_offset(&rig).abs() < 25_000, "the clock is still wrong");
    assert_nothing_open(&rig);
}
