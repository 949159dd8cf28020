//! Tests with a disk that becomes read-only while the server is running, and with a disk that fails to sync.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt as _;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::disk_faults::DiskFaults;
use pd_kit::rig::http::Response;
use pd_kit::rig::load::{Load, SentEvent};
use pd_kit::rig::rng::{Rng, seed};
use pd_kit::rig::{event, poll};
use serde_json::{Value, json};

use super::fixture::Fixture;
use crate::support::LIMIT;

/// The delay between a client's events.
const PAUSE: Duration = Duration::from_millis(25);
const CLIENTS: usize = 3;
/// Number of times the disk becomes read-only under load.
const CHANGES: usize = 6;

fn start(mut fixture: Fixture) -> (Fixture, DiskFaults) {
    let faults = DiskFaults::install(&mut fixture.rig);
    fixture.rig.up();
    fixture.add_contact_methods();
    (fixture, faults)
}

impl Fixture {
    fn trigger(&self, sent: &mut Vec<SentEvent>, dedup_key: &str) -> Response {
        let response = self.rig.post_event(&event(&self.rig.context().routing_key, "trigger", dedup_key));
        sent.push(SentEvent { dedup_key: dedup_key.to_owned(), status: Some(response.status) });
        response
    }

    fn load(&self, name: &str) -> Load {
        let context = self.rig.context();
        Load::start(&context.address, &context.routing_key, name, CLIENTS, PAUSE)
    }

    fn status(&self) -> Value {
        self.rig.rest("GET", "/status", None)["status"].clone()
    }

    fn health(&self) -> (u16, String) {
        let response = self.rig.get("/health");
        (response.status, response.json()["why_not"].to_string())
    }

    fn keys(&self) -> BTreeSet<String> {
        let keys = self.incidents().into_iter();
        keys.map(|incident| incident["incident_key"].as_str().unwrap_or_default().to_owned()).collect()
    }
}

fn names_fatal_error(log: &str) -> bool {
    log.contains("unknown state; exiting") || log.contains("fatal error; exiting")
}

fn assert_reason(response: &Response) {
    assert_eq!(response.status, 503, "{response}");
    assert!(
        String::from_utf8_lossy(&response.body).contains("read-only"),
        "the response should mention the read-only disk: {response}"
    );
    assert!(response.header("retry-after").parse::<u32>().is_ok_and(|seconds| seconds > 0), "{response:?}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn server_with_read_only_disk_rejects_writes_but_serves_reads() {
    let (mut fixture, faults) = start(Fixture::prepare(""));
    let mut sent = Vec::new();
    for number in 0..20 {
        assert_eq!(fixture.trigger(&mut sent, &format!("before-{number}")).status, 202);
    }
    fixture.check_guarantees(&sent);
    fixture.rig.wait_until_idle();
    let process = fixture.status()["process"].clone();

    faults.read_only();
    for number in 0..10 {
        assert_reason(&fixture.trigger(&mut sent, &format!("refused-{number}")));
    }
    fixture.rig.wait_until("the health check reports the read-only disk", LIMIT, || {
        let (status, why_not) = fixture.health();
        status == 503 && why_not.contains("read-only")
    });
    // By now the server knows that the disk is read-only without attempting another write.
    assert_reason(&fixture.trigger(&mut sent, "refused-10"));
    fixture.reads_still_work();
    // Commands are rejected for the same reason, and change nothing.
    let first =
        fixture.incidents().into_iter().find(|incident| incident["incident_key"] == "before-0").unwrap();
    let path = format!("/incidents/{}", first["id"].as_str().unwrap());
    let body = json!({"incident": {"type": "incident_reference", "status": "acknowledged"}}).to_string();
    assert_reason(&fixture.rig.request("PUT", &path, Some(body.as_bytes())).unwrap());
    let output = fixture.rig.pd(&["ack", "before-0"]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && stderr.contains("read-only"), "{output:?}");
    assert_eq!(fixture.rig.rest("GET", &path, None)["incident"]["status"], "triggered");

    // When the disk becomes writable again under load, the server recovers automatically.
    let load = fixture.load("load");
    std::thread::sleep(Duration::from_millis(500));
    assert_eq!(load.accepted(), 0, "no events should be accepted while the disk is read-only");
    faults.recover();
    fixture.rig.wait_until("events are accepted again", LIMIT, || load.accepted() > 10);
    sent.extend(load.finish());
    fixture.rig.wait_until("the health check passes again", LIMIT, || fixture.health().0 == 200);
    assert_eq!(fixture.status()["process"], process, "the server should recover without a restart");
    fixture.rig.ok(&["ack", "before-0"]);
    fixture.check_guarantees(&sent);
    let keys = fixture.keys();
    let rejected = keys.iter().filter(|key| key.starts_with("refused")).collect::<Vec<_>>();
    assert!(rejected.is_empty(), "rejected events were stored: {rejected:?}");
    assert_eq!(fixture.rig.term(), Some(0));
    fixture.rig.up();
    fixture.check_guarantees(&sent);
    assert_eq!(fixture.keys(), keys);
}

impl Fixture {
    fn reads_still_work(&self) {
        let list = self.rig.ok(&["list"]);
        assert!(list.contains("before-0") && list.contains("before-19"), "{list}");
        let shown = self.rig.ok(&["show", "before-7"]);
        assert!(shown.contains("First event for disk of before-7 is full"), "{shown}");
        assert!(!self.rig.ok(&["log", "before-7"]).is_empty());
        let output = self.rig.pd(&["status"]);
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        let store = stdout.lines().find(|line| line.starts_with("store intake"));
        assert!(store.is_some_and(|line| line.contains("read-only")), "{output:?}");
        assert_eq!(
            output.status.code(),
            Some(1),
            "pd status should exit with 1 when the server is not ready"
        );
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn no_events_are_lost_when_disk_becomes_read_only_under_load() {
    let mut rng = Rng::new(seed("read-only under load"));
    let (mut fixture, faults) = start(Fixture::prepare(""));
    let load = fixture.load("load");
    // If the disk turns read-only during a commit, the store's state is unknown and the server exits. The exit can
    // come after the disk has already recovered, so keep checking for it throughout the wait.
    let mut wait_for_an_event = || {
        let before = load.accepted();
        let is_accepted = poll(LIMIT, || {
            if fixture.rig.wait_for_exit(Duration::ZERO).is_some() {
                assert!(names_fatal_error(&fixture.rig.output()), "{}", fixture.rig.output());
                fixture.rig.up();
                load.redirect(&fixture.rig.context().address);
            }
            load.accepted() > before
        });
        assert!(is_accepted, "no event was accepted within {LIMIT:?}\n{}", fixture.rig.output());
    };
    for _ in 0..CHANGES {
        wait_for_an_event();
        std::thread::sleep(Duration::from_millis(rng.below(400)));
        faults.read_only();
        std::thread::sleep(Duration::from_millis(100 + rng.below(900)));
        faults.recover();
    }
    wait_for_an_event();
    fixture.check_guarantees(&load.finish());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn sync_failure_aborts_the_server() {
    let (mut fixture, faults) = start(Fixture::prepare(""));
    let load = fixture.load("load");
    fixture.rig.wait_until("events are accepted", LIMIT, || load.accepted() > 20);
    faults.fail_syncs();
    let exit_status = fixture.rig.wait_for_exit(LIMIT).expect("the server keeps running after a failed sync");
    assert_eq!(
        exit_status.signal(),
        Some(rustix::process::Signal::ABORT.as_raw()),
        "{}",
        fixture.rig.output()
    );
    assert!(
        poll(LIMIT, || names_fatal_error(&fixture.rig.output())),
        "the log should name the fatal error: {}",
        fixture.rig.output()
    );
    // The server does not start while syncs keep failing.
    let error = fixture.rig.try_up().expect_err("the server started on a disk that does not sync");
    assert!(error.contains("Input/output error"), "the error should mention the I/O failure: {error}");
    faults.recover();
    fixture.rig.up();
    load.redirect(&fixture.rig.context().address);
    let before = load.accepted();
    fixture.rig.wait_until("events are accepted again", LIMIT, || load.accepted() > before + 20);
    fixture.check_guarantees(&load.finish());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn archiving_resumes_after_read_only_disk_recovers() {
    let mut fixture = Fixture::prepare("[retention]\nincidents = \"10s\"\n");
    // Control the clock so that the ten-second retention elapses only after the disk has become read-only.
    fixture.rig.stop_clock_at(&(SystemClock::new().now().as_millis() / 1000).to_string());
    fixture.rig.control_clock();
    let (mut fixture, faults) = start(fixture);
    let mut sent = Vec::new();
    assert_eq!(fixture.trigger(&mut sent, "kept").status, 202);
    fixture.check_guarantees(&sent);
    fixture.rig.ok(&["resolve", "kept"]);
    let resolved = || fixture.status()["incidents"]["resolved"].clone();
    fixture.rig.wait_until("the incident is resolved", LIMIT, || resolved() == 1);
    fixture.rig.wait_until_idle();
    let process = fixture.status()["process"].clone();
    faults.read_only();
    assert_eq!(resolved(), 1, "the incident should not be archived before it is due");
    fixture.rig.advance_clock(Duration::from_secs(11));
    fixture.rig.wait_until("the status reports that archiving failed", LIMIT, || {
        let hints = fixture.status()["hints"].to_string();
        hints.contains("`archiving` failed") && hints.contains("read-only")
    });
    assert_eq!(resolved(), 1);
    assert!(fixture.rig.ok(&["show", "kept"]).contains("disk of kept is full"));
    faults.recover();
    fixture.rig.wait_until("the incident is archived", LIMIT, || resolved() == 0);
    fixture.rig.wait_until("there are no hints", LIMIT, || fixture.status()["hints"] == json!([]));
    assert_eq!(fixture.status()["process"], process, "the server should recover without a restart");
    assert!(fixture.rig.ok(&["show", "kept"]).contains("disk of kept is full"));
    assert_eq!(fixture.rig.term(), Some(0));
}
