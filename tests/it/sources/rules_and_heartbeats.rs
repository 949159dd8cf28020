//! End-to-end tests of event rules, maintenance windows, heartbeats and `pd exec`.

use std::process::Stdio;

use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::LIMIT;

fn parse_json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

#[test]
fn event_rules_can_be_tested_applied_and_replaced() {
    let rig = Rig::start();
    rig.ok(&["rule", "add", "tests", "--if", "source is matching('test-*')", "--drop"]);
    rig.ok(&[
        "rule",
        "add",
        "mild",
        "--if",
        "custom_details.env == 'lab'",
        "--suppress",
        "--service",
        "default",
    ]);
    let output = rig.ok(&["route", "test", "disk full", "--source", "test-1", "--expect", "default"]);
    assert!(output.contains("dropped") && output.contains("`tests`"), "{output}");
    let output = rig.ok(&["route", "test", "disk full", "--source", "db-1", "-d", "env=lab", "-o", "json"]);
    let output = parse_json(&output);
    assert_eq!(
        (output["outcome"].as_str(), output["incident"]["hold"]["type"].as_str()),
        (Some("opens"), Some("suppressed"))
    );
    let wrong = rig.pd(&["route", "test", "disk full", "--expect", "elsewhere"]);
    assert_eq!(wrong.status.code(), Some(1));
    let rejected = rig.pd(&["rule", "add", "bad", "--if", "sorce == 'x'", "--drop"]);
    let stderr = String::from_utf8_lossy(&rejected.stderr).into_owned();
    assert!(rejected.status.code() == Some(1) && stderr.contains("did you mean `source`?"), "{stderr}");

    let key = rig.context().routing_key.clone();
    let event = |source: &str, env: &str| {
        json!({"routing_key": key, "event_action": "trigger", "dedup_key": source, "payload": {
            "summary": format!("{source} is broken"), "source": source, "severity": "error", "custom_details": {"env": env}}})
    };
    for (source, env) in [("test-1", ""), ("db-1", "lab"), ("db-2", "prod")] {
        assert_eq!(rig.post_event(&event(source, env)).status, 202);
    }
    rig.wait_until("the events are decided", LIMIT, || {
        parse_json(&rig.ok(&["list", "-o", "json"])).as_array().is_some_and(|list| list.len() == 1)
    });
    let held = parse_json(&rig.ok(&["list", "--held", "-o", "json"]));
    assert_eq!(held[0]["title"], "db-1 is broken");
    let rules = parse_json(&rig.ok(&["rule", "list", "-o", "json"]));
    assert_eq!(rules[0]["counts"]["dropped"], 1);
    // `pd rule set` accepts the output of `pd rule list`.
    let file = rig.home().join("rules.json");
    std::fs::write(&file, rules.to_string()).unwrap();
    rig.ok(&["rule", "set", file.to_str().unwrap()]);
    std::fs::write(&file, "[[event_rules]]\nname = \"one\"\nactions = { severity = \"info\" }\n").unwrap();
    let listed = rig.ok(&["rule", "set", file.to_str().unwrap(), "-o", "json"]);
    assert_eq!(parse_json(&listed)[0]["actions"]["severity"], "info");
    rig.ok(&["rule", "remove", "one"]);
    let metrics = rig.get("/metrics");
    let metrics = String::from_utf8_lossy(&metrics.body).into_owned();
    assert!(metrics.contains("pd_events_dropped_total 1"), "{metrics}");
}

#[test]
fn maintenance_window_holds_incidents_until_ended_manually() {
    let rig = Rig::start();
    let created = parse_json(&rig.ok(&[
        "maintenance",
        "create",
        "upgrade",
        "--service",
        "default",
        "--for",
        "1h",
        "-o",
        "json",
    ]));
    let id = created["id"].as_str().unwrap().to_owned();
    rig.trigger("db1");
    rig.wait_until("the incident is held", LIMIT, || rig.ok(&["list", "--held"]).contains("db1"));
    assert!(rig.ok(&["list", "--status", "held"]).contains("db1"));
    assert!(rig.ok(&["maintenance", "list"]).contains("upgrade"));
    rig.ok(&["maintenance", "end", &id]);
    rig.wait_until("it pages now", LIMIT, || rig.ok(&["log", "1"]).contains("Level 1 paged"));
    assert!(rig.ok(&["maintenance", "list", "--all"]).contains("past"));
    let again = rig.pd(&["maintenance", "end", &id]);
    assert_eq!(again.status.code(), Some(1));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn exec_wraps_a_job_and_pings_its_heartbeat() {
    let mut rig = Rig::start();
    let create_args = ["heartbeat", "create", "job", "--service", "default", "--period", "1d", "-o", "json"];
    let key = parse_json(&rig.ok(&create_args))["key"].as_str().unwrap().to_owned();
    let status = |rig: &Rig| parse_json(&rig.ok(&["heartbeat", "list", "-o", "json"]))[0].clone();

    for (method, path) in [("GET", ""), ("POST", "/start"), ("POST", "/0")] {
        let response = rig.request(method, &format!("/heartbeat/{key}{path}"), Some(b"all is well")).unwrap();
        assert_eq!(response.status, 200, "{method} {path}");
    }
    for (path, expected) in
        [("x".repeat(32), 404), (format!("{key}/256"), 404), (format!("{key}?at=soon"), 400)]
    {
        let response = rig.request("POST", &format!("/heartbeat/{path}"), None).unwrap();
        assert_eq!(response.status, expected, "{path}");
    }
    rig.wait_until("it is up", LIMIT, || status(&rig)["status"] == "up");
    assert_eq!(status(&rig)["last_ping"]["detail"], "all is well");

    // The command's output and exit code are passed through, and a failure opens an incident.
    let output = rig.pd(&["exec", "--heartbeat", &key, "--", "sh", "-c", "echo out; echo err >&2; exit 3"]);
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(3), b"out\n".as_slice()));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "err\n");
    rig.wait_until("an incident is open", LIMIT, || {
        rig.ok(&["list"]).contains("heartbeat job failed with exit status 3")
    });
    assert_eq!(rig.pd(&["exec", "--heartbeat", &key, "--", "true"]).status.code(), Some(0));
    rig.wait_until("it is resolved", LIMIT, || {
        status(&rig)["status"] == "up" && !rig.ok(&["list"]).contains("job")
    });
    let graceful = "trap 'exit 0' TERM; while :; do sleep 0.1; done";
    rig.pd(&["exec", "--heartbeat", &key, "--limit", "1s", "--", "sh", "-c", graceful]);
    rig.wait_until("the stopped run has failed", LIMIT, || status(&rig)["status"] == "failed");
    let timed_out = rig.pd(&["exec", "--heartbeat", &key, "--limit", "1s", "--", "sleep", "600"]);
    assert_eq!(timed_out.status.code(), Some(128 + 15));
    assert_eq!(rig.pd(&["exec", "--heartbeat", &key, "--", "/no/such/command"]).status.code(), Some(127));

    // A signal is forwarded to the command, and the command's exit code is returned.
    let script = "trap 'exit 7' TERM; echo ready; while :; do sleep 0.1; done";
    let mut command = rig.command();
    command.env("PD_URL", rig.url());
    let child = command.args(["exec", "--heartbeat", &key, "--", "sh", "-c", script]);
    let mut child = child.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut line = String::new();
    std::io::BufRead::read_line(&mut std::io::BufReader::new(child.stdout.take().unwrap()), &mut line)
        .unwrap();
    assert_eq!(line, "ready\n");
    // Wait until `pd` has installed its signal handlers. Before that, the signal would kill `pd` instead of being
    // forwarded.
    let pid = rustix::process::Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap();
    rig.wait_until("it handles signals", LIMIT, || {
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
        // Signal numbers start at 1, and SIGUSR2 is the last signal that `pd` installs a handler for.
        u64::from_str_radix(caught.trim(), 16).unwrap() & (1 << (rustix::process::Signal::USR2.as_raw() - 1))
            != 0
    });
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(7));

    // While the server is unavailable, pings are spooled; the exit code is still the command's.
    let old_url = rig.url();
    rig.term();
    let output = rig.pd(&["exec", "--heartbeat", &key, "--retry", "0s", "--", "sh", "-c", "exit 4"]);
    assert_eq!(output.status.code(), Some(4));
    let spooled = rig.ok(&["spool", "list", "-o", "json"]);
    assert!(spooled.contains("ping exit"), "{spooled}");
    rig.up();
    // Spooled events are only sent to their original URL, but the server has restarted on a different port. Rewrite
    // the URL in the spool to match.
    let spool = format!(
        "grep -rl '{old_url}' {home} | xargs sed -i 's#{old_url}#{new}#g'",
        home = rig.home().display(),
        new = rig.url()
    );
    assert!(rig.shell(&spool).status.success());
    rig.ok(&["spool", "flush"]);
    rig.wait_until("the ping arrived", LIMIT, || status(&rig)["last_ping"]["exit_status"] == 4);
    assert!(!status(&rig)["due_at"].is_null());
    rig.ok(&["heartbeat", "delete", "job"]);
    // Unlike API reads, the intake does not wait for its process to catch up with the store. When the test runs
    // with two servers, this read ensures that the second server has seen the deletion.
    rig.ok(&["heartbeat", "list"]);
    assert_eq!(rig.request("POST", &format!("/heartbeat/{key}"), None).unwrap().status, 404);
}
