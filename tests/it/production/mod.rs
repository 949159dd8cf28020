//! A server in production, by the real program: its first minutes, its supervisor, its keys, and what it says of itself.
#![allow(clippy::unwrap_used, reason = "tests")]

mod backups;
mod certificates;
mod first_minutes;
mod keys;
mod own_incidents;
mod promise;
mod supervisor;

use std::time::Duration;

use pd_kit::rig::Rig;
use serde_json::json;

/// A generous limit: the machine may be busy with other tests.
const LIMIT: Duration = Duration::from_secs(90);

/// A program that is killed when the test ends.
struct Running(std::process::Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// Starts a server, and waits until its data have the newest format.
fn start(config: &str) -> Rig {
    let rig = Rig::start_with(config);
    rig
}

/// Runs a script that must end with this code; returns all its output.
fn ends(rig: &Rig, code: i32, script: &str) -> String {
    let output = rig.shell(script);
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{script}\n{said}\n{}", rig.output());
    said
}

fn run(rig: &Rig, script: &str) -> String {
    ends(rig, 0, script)
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

/// Says so if a test is left out for want of it.
#[expect(clippy::print_stderr, reason = "a test that is left out says so")]
fn is_root() -> bool {
    let is_root = rustix::process::geteuid().is_root();
    if !is_root {
        eprintln!("{}: left out, it needs root", std::thread::current().name().unwrap_or_default());
    }
    is_root
}

/// Waits for an incident of the service `pd` with this status and this in its title; returns the title.
fn own_incident(rig: &Rig, status: &str, part: &str) -> String {
    let mut found = None;
    rig.wait_until(&format!("an incident with {part:?} is {status}"), LIMIT, || {
        let incidents = rig.list(&format!("/incidents?statuses[]={status}&date_range=all"), "incidents");
        let mut titles =
            incidents.iter().filter(|it| it["service"]["summary"] == "pd").map(|it| it["title"].to_string());
        found = titles.find(|title| title.contains(part));
        found.is_some()
    });
    found.unwrap()
}
