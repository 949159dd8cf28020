//! Tests of a full disk and a read-only disk, using a small dedicated file system.

use std::path::Path;

use base64::Engine as _;
use pd_kit::conformance::stores::noise;
use pd_kit::rig::disk::{Disk, SIZE_MIB};
use pd_kit::rig::event;
use pd_kit::rig::http::Response;
use pd_kit::rig::load::SentEvent;
use serde_json::json;

use super::fixture::Fixture;
use crate::support::LIMIT;

/// Configures the disk space that the intake reserves for the stages.
const FREE_DISK: &str = "[limits]\nfree_disk = \"8MiB\"\n";

fn fixture_on(disk: &Path) -> Fixture {
    let mut fixture = Fixture::prepare(FREE_DISK);
    fixture.rig.set_data_dir(&disk.join("data"));
    fixture.rig.up();
    fixture.add_contact_methods();
    fixture
}

impl Fixture {
    fn send(&self, sent: &mut Vec<SentEvent>, dedup_key: &str, bytes: usize) -> Response {
        let mut body = event(&self.rig.context().routing_key, "trigger", dedup_key);
        // Entries are compressed, so only random data fills the disk.
        let filler = base64::prelude::BASE64_STANDARD.encode(noise(sent.len() as u64, bytes / 4 * 3));
        body["payload"]["custom_details"] = json!({ "filler": filler });
        let response = self.rig.post_event(&body);
        sent.push(SentEvent { dedup_key: dedup_key.to_owned(), status: Some(response.status) });
        response
    }
}

/// Checks that the response is a 503 that mentions the full disk. This message is what ends up in the alert
/// source's log.
fn assert_reason(response: &Response) {
    assert_eq!(response.status, 503, "{response}");
    let body = String::from_utf8_lossy(&response.body).to_lowercase();
    assert!(
        body.contains("disk") || body.contains("space"),
        "the response should mention the full disk: {response}"
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "mounts a Linux tmpfs")]
#[ignore = "needs root"]
fn server_rejects_events_on_full_disk_and_recovers() {
    let disk = Disk::mount();
    let mut fixture = fixture_on(&disk.path());
    let mut sent = Vec::new();
    // Send events until only the space reserved for the stages is left.
    let mut rejected = None;
    for number in 0..4 * SIZE_MIB {
        let response = fixture.send(&mut sent, &format!("large-{number}"), 256 << 10);
        if response.status != 202 {
            rejected = Some(response);
            break;
        }
    }
    assert_reason(&rejected.expect("the disk never filled up"));
    fixture.rig.wait_until("the health check reports that the disk is nearly full", LIMIT, || {
        let response = fixture.rig.get("/health");
        response.status == 503 && response.json()["why_not"].to_string().contains("nearly full")
    });
    let output = fixture.rig.pd(&["status"]);
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let store = stdout.lines().find(|line| line.starts_with("store intake"));
    assert!(store.is_some_and(|line| line.contains("8 MiB reserved for paging")), "{output:?}");
    assert!(!fixture.rig.ok(&["list"]).is_empty());
    // Another program fills the remaining space, so nothing can be written at all.
    disk.fill();
    for number in 0..10 {
        assert_reason(&fixture.send(&mut sent, &format!("full-{number}"), 10));
    }
    fixture.rig.wait_until("the health check fails", LIMIT, || fixture.rig.get("/health").status == 503);
    // Once space is freed, the server recovers automatically.
    disk.free_space();
    enlarge(&disk);
    let mut number = 0;
    let expectation = "an event is accepted again";
    assert!(
        pd_kit::rig::poll(LIMIT, || {
            number += 1;
            fixture.send(&mut sent, &format!("after-{number}"), 10).status == 202
        }),
        "timed out after {LIMIT:?} waiting until {expectation}; server output:\n{}",
        fixture.rig.output()
    );
    fixture.check_guarantees(&sent);
    fixture.rig.restart();
    fixture.check_guarantees(&sent);
}

/// Enlarges the disk, as an operator would.
fn enlarge(disk: &Disk) {
    disk.remount(&format!("size={}m", 2 * SIZE_MIB));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "mounts a Linux tmpfs")]
#[ignore = "needs root"]
fn server_does_not_start_until_disk_is_writable() {
    let disk = Disk::mount();
    let mut fixture = fixture_on(&disk.path());
    let mut sent = Vec::new();
    for number in 0..20 {
        assert_eq!(fixture.send(&mut sent, &format!("before-{number}"), 10).status, 202);
    }
    fixture.check_guarantees(&sent);
    fixture.rig.kill9();
    disk.remount("ro");
    let error = fixture.rig.try_up().expect_err("the server started although it cannot write");
    assert!(
        error.to_lowercase().contains("read-only"),
        "the error should mention the read-only disk: {error}"
    );
    disk.remount("rw");
    fixture.rig.up();
    assert_eq!(fixture.send(&mut sent, "after", 10).status, 202);
    fixture.check_guarantees(&sent);
}
