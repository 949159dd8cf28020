//! A disk that becomes read-only while the server runs, and a disk that fails to sync.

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

const LIMIT: Duration = Duration::from_secs(60);
/// Between two events of a sender.
const PAUSE: Duration = Duration::from_millis(25);
const CLIENTS: usize = 3;
/// How often the disk becomes read-only under load.
const CHANGES: usize = 6;

fn start(mut world: Fixture) -> (Fixture, DiskFaults) {
    let switch = DiskFaults::install(&mut world.rig);
    world.rig.up();
    world.add_contact_methods();
    (world, switch)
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
    assert!(String::from_utf8_lossy(&response.body).contains("read-only"), "no reason in {response}");
    assert!(response.header("retry-after").parse::<u32>().is_ok_and(|seconds| seconds > 0), "{response:?}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn a_disk_that_turns_read_only_refuses_shows_and_recovers() {
    let (mut world, switch) = start(Fixture::prepare(""));
    let mut sent = Vec::new();
    for number in 0..20 {
        assert_eq!(world.trigger(&mut sent, &format!("before-{number}")).status, 202);
    }
    world.check_guarantees(&sent);
    world.rig.wait_until_idle();
    let process = world.status()["process"].clone();

    switch.read_only();
    for number in 0..10 {
        assert_reason(&world.trigger(&mut sent, &format!("refused-{number}")));
    }
    world.rig.wait_until("the health check says why", LIMIT, || {
        let (status, why_not) = world.health();
        status == 503 && why_not.contains("read-only")
    });
    // The server knows it by now, without another attempt to write.
    assert_reason(&world.trigger(&mut sent, "refused-10"));
    world.reads_still_work();
    // Commands are refused with the same reason, and change nothing.
    let first = world.incidents().into_iter().find(|it| it["incident_key"] == "before-0").unwrap();
    let path = format!("/incidents/{}", first["id"].as_str().unwrap());
    let body = json!({"incident": {"type": "incident_reference", "status": "acknowledged"}}).to_string();
    assert_reason(&world.rig.request("PUT", &path, Some(body.as_bytes())).unwrap());
    let output = world.rig.pd(&["ack", "before-0"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && said.contains("read-only"), "{output:?}");
    assert_eq!(world.rig.rest("GET", &path, None)["incident"]["status"], "triggered");

    // The disk works again under load: the server recovers by itself.
    let load = world.load("load");
    std::thread::sleep(Duration::from_millis(500));
    assert_eq!(load.accepted(), 0, "accepted on a read-only disk");
    switch.recover();
    world.rig.wait_until("events are accepted again", LIMIT, || load.accepted() > 10);
    sent.extend(load.finish());
    world.rig.wait_until("the health check is good again", LIMIT, || world.health().0 == 200);
    assert_eq!(world.status()["process"], process, "the server was restarted");
    world.rig.ok(&["ack", "before-0"]);
    world.check_guarantees(&sent);
    let keys = world.keys();
    let rejected = keys.iter().filter(|key| key.starts_with("refused")).collect::<Vec<_>>();
    assert!(rejected.is_empty(), "refused, but stored: {rejected:?}");
    assert_eq!(world.rig.term(), Some(0));
    world.rig.up();
    world.check_guarantees(&sent);
    assert_eq!(world.keys(), keys);
}

impl Fixture {
    fn reads_still_work(&self) {
        let list = self.rig.ok(&["list"]);
        assert!(list.contains("before-0") && list.contains("before-19"), "{list}");
        let shown = self.rig.ok(&["show", "before-7"]);
        assert!(shown.contains("First event for disk of before-7 is full"), "{shown}");
        assert!(!self.rig.ok(&["log", "before-7"]).is_empty());
        let output = self.rig.pd(&["status"]);
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        let store = said.lines().find(|line| line.starts_with("store intake"));
        assert!(store.is_some_and(|line| line.contains("read-only")), "{output:?}");
        assert_eq!(output.status.code(), Some(1), "pd status of a server that is not ready");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn a_disk_that_turns_read_only_under_load_loses_nothing() {
    let mut chance = Rng::new(seed("read-only under load"));
    let (mut world, switch) = start(Fixture::prepare(""));
    let load = world.load("load");
    // If the disk changes during a commit, its content is unknown and the server exits. The exit can come
    // after the disk has recovered, so it is watched for during the whole wait.
    let mut wait_for_an_event = || {
        let before = load.accepted();
        let is_accepted = poll(LIMIT, || {
            if world.rig.wait_for_exit(Duration::ZERO).is_some() {
                assert!(names_fatal_error(&world.rig.output()), "{}", world.rig.output());
                world.rig.up();
                load.redirect(&world.rig.context().address);
            }
            load.accepted() > before
        });
        assert!(is_accepted, "no event was accepted within {LIMIT:?}\n{}", world.rig.output());
    };
    for _ in 0..CHANGES {
        wait_for_an_event();
        std::thread::sleep(Duration::from_millis(chance.below(400)));
        switch.read_only();
        std::thread::sleep(Duration::from_millis(100 + chance.below(900)));
        switch.recover();
    }
    wait_for_an_event();
    world.check_guarantees(&load.finish());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn a_disk_that_fails_to_sync_ends_the_server() {
    let (mut world, switch) = start(Fixture::prepare(""));
    let load = world.load("load");
    world.rig.wait_until("events are accepted", LIMIT, || load.accepted() > 20);
    switch.fail_syncs();
    let ended = world.rig.wait_for_exit(LIMIT).expect("the server keeps running after a failed sync");
    assert_eq!(ended.signal(), Some(rustix::process::Signal::ABORT.as_raw()), "{}", world.rig.output());
    assert!(poll(LIMIT, || names_fatal_error(&world.rig.output())), "no reason in {}", world.rig.output());
    // It does not start while the disk fails.
    let said = world.rig.try_up().expect_err("the server started on a disk that does not sync");
    assert!(said.contains("Input/output error"), "no reason in {said}");
    switch.recover();
    world.rig.up();
    load.redirect(&world.rig.context().address);
    let before = load.accepted();
    world.rig.wait_until("events are accepted again", LIMIT, || load.accepted() > before + 20);
    world.check_guarantees(&load.finish());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn the_archive_outlives_a_read_only_disk() {
    let mut world = Fixture::prepare("[retention]\nincidents = \"10s\"\n");
    // The ten seconds pass only after the disk has become read-only.
    world.rig.stop_clock_at(&(SystemClock::new().now().as_millis() / 1000).to_string());
    world.rig.control_clock();
    let (mut world, switch) = start(world);
    let mut sent = Vec::new();
    assert_eq!(world.trigger(&mut sent, "kept").status, 202);
    world.check_guarantees(&sent);
    world.rig.ok(&["resolve", "kept"]);
    let resolved = || world.status()["incidents"]["resolved"].clone();
    world.rig.wait_until("it is resolved", LIMIT, || resolved() == 1);
    world.rig.wait_until_idle();
    let process = world.status()["process"].clone();
    switch.read_only();
    assert_eq!(resolved(), 1, "archived before it was due");
    world.rig.advance_clock(Duration::from_secs(11));
    world.rig.wait_until("the status names what the archive lacks", LIMIT, || {
        let hints = world.status()["hints"].to_string();
        hints.contains("`archiving` failed") && hints.contains("read-only")
    });
    assert_eq!(resolved(), 1);
    assert!(world.rig.ok(&["show", "kept"]).contains("disk of kept is full"));
    switch.recover();
    world.rig.wait_until("it is archived", LIMIT, || resolved() == 0);
    world.rig.wait_until("there are no hints", LIMIT, || world.status()["hints"] == json!([]));
    assert_eq!(world.status()["process"], process, "the server was restarted");
    assert!(world.rig.ok(&["show", "kept"]).contains("disk of kept is full"));
    assert_eq!(world.rig.term(), Some(0));
}
