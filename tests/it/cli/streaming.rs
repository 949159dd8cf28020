//! Tests the commands that watch for changes. The real binary keeps running while incidents change and while the
//! server is down.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pd_kit::rig::{Rig, event, poll};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::LIMIT;

/// A running command and its output so far.
struct RunningCommand {
    name: String,
    child: Child,
    out: Lines,
    err: Lines,
}

type Lines = Arc<Mutex<Vec<String>>>;

impl RunningCommand {
    fn start(rig: &Rig, arguments: &[&str]) -> Self {
        let mut command = rig.command();
        command
            .args(arguments)
            // Nothing listens at the first URL.
            .env("PD_URL", format!("http://127.0.0.1:9,{}", rig.url()))
            .env("PD_TOKEN", &rig.context().token)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let out = collect_lines(child.stdout.take().unwrap());
        let err = collect_lines(child.stderr.take().unwrap());
        Self { name: arguments.join(" "), child, out, err }
    }

    fn out(&self) -> Vec<String> {
        self.out.lock().unwrap().clone()
    }

    fn err(&self) -> String {
        self.err.lock().unwrap().join("\n")
    }

    /// Waits until at least `count` lines of output contain `text`, then asserts that exactly `count` lines do.
    fn wait_for_lines(&self, text: &str, count: usize) {
        let found = || self.out().iter().filter(|line| line.contains(text)).count();
        let appeared = poll(LIMIT, || found() >= count);
        assert!(
            appeared,
            "{}: expected {count} occurrences of {text:?} in {:#?}; stderr:\n{}",
            self.name,
            self.out(),
            self.err()
        );
        assert_eq!(found(), count, "{}: {text:?} in {:#?}", self.name, self.out());
    }

    fn wait_for_error_text(&self, text: &str) {
        let appeared = poll(LIMIT, || self.err().contains(text));
        assert!(appeared, "{}: expected {text:?} in {}", self.name, self.err());
    }

    fn exit_code(&mut self) -> Option<i32> {
        poll(LIMIT, || self.child.try_wait().unwrap().is_some());
        self.child.try_wait().unwrap().and_then(|status| status.code())
    }

    fn interrupt(&mut self) -> Option<i32> {
        let pid = Pid::from_raw(i32::try_from(self.child.id()).unwrap()).unwrap();
        kill_process(pid, Signal::INT).unwrap();
        self.exit_code()
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn collect_lines(stream: impl std::io::Read + Send + 'static) -> Lines {
    let lines = Lines::default();
    let sink = Arc::clone(&lines);
    std::thread::spawn(move || {
        for line in BufReader::new(stream).lines().map_while(Result::ok) {
            sink.lock().unwrap().push(line);
        }
    });
    lines
}

fn incident(rig: &Rig, key: &str) -> Value {
    let mut found = Vec::new();
    rig.wait_until("it is an incident", LIMIT, || {
        found = rig.list(&format!("/incidents?incident_key={key}"), "incidents");
        !found.is_empty()
    });
    found.remove(0)
}

fn trigger(rig: &Rig, key: &str) -> Value {
    let response = rig.trigger(key);
    assert_eq!(response.status, 202, "{response}");
    incident(rig, key)
}

#[test]
fn streaming_commands_resume_after_server_restart() {
    let mut rig = Rig::start();
    rig.keep_address();
    trigger(&rig, "before");
    let list = RunningCommand::start(&rig, &["list", "--watch"]);
    let log = RunningCommand::start(&rig, &["log", "-f", "-o", "jsonl"]);
    let incident_log = RunningCommand::start(&rig, &["log", "before", "--follow"]);
    let watch = RunningCommand::start(
        &rig,
        &["watch", "--exec", "cat > told-$PD_INCIDENT_NUMBER; echo done; exit 3"],
    );
    let mut wait =
        RunningCommand::start(&rig, &["wait", "before", "--for", "acknowledged", "--timeout", "10m"]);
    list.wait_for_lines("disk of before is full", 1);
    log.wait_for_lines("trigger_log_entry", 1);
    assert!(
        poll(LIMIT, || incident_log.out().iter().any(|line| line.contains("\t#1\t"))),
        "{}",
        incident_log.err()
    );
    watch.wait_for_error_text("watching for changes; 1 open incident");

    trigger(&rig, "one");
    list.wait_for_lines("disk of one is full", 1);
    log.wait_for_lines("trigger_log_entry", 2);
    watch.wait_for_lines("\topened\t#2\thigh\tdefault\tdisk of one is full\t", 1);
    watch.wait_for_error_text("#2: command failed: exit status: 3");
    // The output of the hook goes to standard error, so standard output has only `pd`'s own lines.
    watch.wait_for_error_text("done");
    let hook_input = std::fs::read_to_string(rig.home().join("told-2")).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&hook_input).unwrap()["incident_key"], "one");

    // `pd wait` prints only new entries, so a note shows that it has connected.
    rig.wait_until("`pd wait` is connected", LIMIT, || {
        rig.ok(&["note", "before", "still there?"]);
        poll(Duration::from_secs(1), || !wait.out().is_empty())
    });
    rig.kill9();
    for running in [&list, &log, &incident_log, &watch, &wait] {
        running.wait_for_error_text("offline since ");
    }
    rig.up();
    trigger(&rig, "two");
    list.wait_for_lines("disk of two is full", 1);
    log.wait_for_lines("trigger_log_entry", 3);
    watch.wait_for_lines("\topened\t#3\t", 1);
    watch.wait_for_error_text("reconnected after ");

    rig.ok(&["ack", "before", "two"]);
    assert_eq!(wait.exit_code(), Some(0), "{}", wait.err());
    wait.wait_for_lines("\tAcknowledged by ", 1);
    wait.wait_for_error_text("#1 disk of before is full is acknowledged");
    incident_log.wait_for_lines("Acknowledged by ", 1);
    watch.wait_for_lines("\tacknowledged\t", 2);
    list.wait_for_lines("#1\tacknowledged\t", 1);
    rig.ok(&["resolve", "two"]);
    watch.wait_for_lines("\tresolved\t#3\t", 1);
    list.wait_for_lines("#3\tresolved\t", 1);
    log.wait_for_lines("\"resolve_log_entry\"", 1);

    // Each timeline entry was printed once.
    let ids = || {
        let id_of =
            |line: &String| serde_json::from_str::<Value>(line).unwrap()["id"].as_str().unwrap().to_owned();
        let mut ids: Vec<String> = log.out().iter().map(id_of).collect();
        ids.sort();
        ids
    };
    let all = || {
        let entries = rig.list("/log_entries", "log_entries");
        let mut all: Vec<String> =
            entries.iter().map(|entry| entry["id"].as_str().unwrap().to_owned()).collect();
        all.sort();
        all
    };
    let same = poll(LIMIT, || ids() == all());
    assert!(same, "{:#?}\n{:#?}", ids(), all());
    for mut running in [list, log, incident_log, watch] {
        assert_eq!(running.interrupt(), Some(130), "{}", running.name);
    }
}

#[test]
fn wait_exits_on_timeout_or_when_status_is_reached() {
    let rig = Rig::start();
    trigger(&rig, "k");
    let mut late = RunningCommand::start(&rig, &["wait", "k", "--for", "acknowledged", "--timeout", "1s"]);
    assert_eq!(late.exit_code(), Some(6));
    late.wait_for_error_text("timed out: #1 disk of k is full is still triggered");
    rig.ok(&["ack", "k"]);
    assert_eq!(RunningCommand::start(&rig, &["wait", "k", "--for", "acknowledged"]).exit_code(), Some(0));
    let mut resolved = RunningCommand::start(&rig, &["wait", "1", "--for", "resolved", "-o", "json"]);
    rig.post_event(&event(&rig.context().routing_key, "resolve", "k"));
    assert_eq!(resolved.exit_code(), Some(0));
    let shown: Value = serde_json::from_str(&resolved.out().join("\n")).unwrap();
    assert_eq!(shown["status"], "resolved");
    // Waiting for an acknowledgment also succeeds if the incident is resolved.
    assert_eq!(RunningCommand::start(&rig, &["wait", "k", "--for", "acknowledged"]).exit_code(), Some(0));
    assert_eq!(RunningCommand::start(&rig, &["wait", "nothing", "--for", "resolved"]).exit_code(), Some(5));
}

#[test]
fn open_streams_do_not_block_server_shutdown() {
    let mut rig = Rig::start_alone("[limits]\nrequests = 2\nstreams = 5\n");
    let start_watcher = |_| {
        let running = RunningCommand::start(&rig, &["watch"]);
        running.wait_for_error_text("watching for changes; 0 open incidents");
        running
    };
    let listening: Vec<_> = (0..5).map(start_watcher).collect();
    // Streams do not count toward the request limit.
    trigger(&rig, "k");
    for running in &listening {
        running.wait_for_lines("\topened\t#1\t", 1);
    }
    let mut sixth = RunningCommand::start(&rig, &["watch"]);
    assert_eq!(sixth.exit_code(), Some(6));
    sixth.wait_for_error_text("stream connection limit (5) reached");
    rig.signal(Signal::TERM);
    assert!(
        rig.wait_for_exit(Duration::from_secs(15)).is_some_and(|status| status.success()),
        "{}",
        rig.output()
    );
    for running in &listening {
        running.wait_for_error_text("offline since ");
    }
}

#[test]
fn watch_filters_by_service_and_urgency() {
    let rig = Rig::start();
    let service = serde_json::json!({"service": {"type": "service", "name": "database",
        "escalation_policy": {"id": rig.list("/escalation_policies", "escalation_policies")[0]["id"], "type": "escalation_policy_reference"}}});
    rig.rest("POST", "/services", Some(&service));
    let database = RunningCommand::start(&rig, &["watch", "--service", "database", "-o", "jsonl"]);
    let all = RunningCommand::start(&rig, &["watch"]);
    let low = RunningCommand::start(&rig, &["list", "-w", "--urgency", "low", "-q"]);
    all.wait_for_error_text("watching for changes; 0 open incidents");
    // Some of these commands print nothing when they connect. Start one more command and wait for it to connect. By
    // then, the earlier commands have connected as well.
    RunningCommand::start(&rig, &["watch"]).wait_for_error_text("watching for changes; 0 open incidents");
    let first = trigger(&rig, "k");
    let id = first["id"].as_str().unwrap();
    all.wait_for_lines("\topened\t#1\t", 1);
    rig.ok(&["urgency", "low", "k"]);
    low.wait_for_lines(id, 1);
    assert!(database.out().is_empty(), "{:?}", database.out());
}
