//! Checks that the real binary purges expired data across restarts and crashes.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use serde_json::{Value, json};

use super::stores::noise;
use crate::rig::http::Connection;
use crate::rig::{Rig, event};

/// The size of each event's details, in bytes. Compression reduces this by about half.
pub const DETAILS_BYTES: usize = 128 << 10;

/// A generous timeout, because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Number of events prepared for each run of the server. The server is stopped after it has accepted half of them.
const EVENTS_PER_RUN: usize = 12;

/// How much the store may grow during the test. This allows for snapshots, the stages' current segments, and the
/// free pages in three SQLite files. For comparison, the events from all runs take up at least 7 MiB.
const GROWTH_BYTES: u64 = 5 << 20;

const OPEN: &str = "/incidents?date_range=all&statuses[]=triggered";
const OPEN_AND_RESOLVED: &str = "/incidents?date_range=all&statuses[]=triggered&statuses[]=resolved";

/// Restarts a server 20 times under load, killing it every other time. After every tenth run, checks that no
/// accepted event was lost, that only the current run's journals remain, and that `stored_bytes` drops back to
/// about its initial value.
///
/// `rig` must not be running yet. `store` is the configuration for its store, which must be empty.
pub fn only_retained_data_remains(mut rig: Rig, store: &str, stored_bytes: impl Fn(&Rig) -> u64) {
    let configuration = |archive: &str| {
        format!("{store}\n[retention]\njournal = '1s'\nincidents = '1s'\narchive = '{archive}'\n")
    };
    rig.ignore_topology();
    // Disable overload protection. When it is enabled, background jobs pause in proportion to the store's latency,
    // and the test's timing would depend on the machine's load.
    rig.add_arguments(&["--without-controls"]);
    rig.configure(&configuration("1d"));
    rig.up();
    let initial_bytes = stored_bytes(&rig);
    let mut accepted: Vec<String> = Vec::new();
    for run in 1..=20 {
        if run == 10 {
            wait_until_earlier_intakes_are_gone(&rig);
            let shown = rig.ok(&["show", &accepted[0], "-o", "json"]);
            assert!(shown.contains(&details(0)), "an open incident has lost its event");
            rig.configure(&configuration("1s"));
        }
        accepted.extend(stop_under_load(&mut rig, run, run % 2 == 0));
        rig.up();
        if run % 10 != 0 {
            continue;
        }
        wait_until_earlier_intakes_are_gone(&rig);
        let open = load_incidents(&rig, OPEN);
        for key in std::mem::take(&mut accepted) {
            assert!(open.iter().any(|incident| incident["incident_key"] == key), "{key} was lost");
        }
        wait_slowly(&rig, "the incidents have expired", || {
            resolve(&rig, &load_incidents(&rig, OPEN));
            load_incidents(&rig, OPEN_AND_RESOLVED).is_empty()
        });
        wait_slowly(&rig, "the space is free again", || stored_bytes(&rig) <= initial_bytes + GROWTH_BYTES);
    }
}

fn details(number: usize) -> String {
    noise(number as u64 + 1, DETAILS_BYTES / 2).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Stops the server while it is receiving events. Returns the dedup keys of the events that it accepted.
fn stop_under_load(rig: &mut Rig, run: usize, use_sigkill: bool) -> Vec<String> {
    let mut connection = Connection::open(&rig.context().address).unwrap();
    let mut keys: Vec<String> = (0..EVENTS_PER_RUN).map(|number| format!("load-{run}-{number}.")).collect();
    let mut bodies = Vec::new();
    for (number, key) in keys.iter().enumerate() {
        let mut body = event(&rig.context().routing_key, "trigger", key);
        body["payload"]["custom_details"] = json!({"dump": details(number)});
        bodies.push(body.to_string());
    }
    let accepted = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while let Some(body) = bodies.get(accepted.load(Ordering::Relaxed)) {
                let Ok(response) = connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes()))
                else {
                    return;
                };
                accepted.fetch_add(usize::from(response.status == 202), Ordering::Relaxed);
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        let is_halfway = crate::rig::poll(TIMEOUT, || accepted.load(Ordering::Relaxed) >= EVENTS_PER_RUN / 2);
        let output = rig.output();
        // Stop the server before asserting, because the sending thread may not exit while the server is running.
        if use_sigkill {
            rig.kill9();
        } else {
            assert_eq!(rig.term(), Some(0));
        }
        assert!(is_halfway, "too few events were accepted; server output:\n{output}");
    });
    keys.truncate(accepted.into_inner());
    keys
}

/// Waits for a condition that is expensive to check. Pauses between checks.
fn wait_slowly(rig: &Rig, what: &str, mut condition: impl FnMut() -> bool) {
    rig.wait_until(what, TIMEOUT, || {
        let holds = condition();
        if !holds {
            std::thread::sleep(Duration::from_millis(300));
        }
        holds
    });
}

/// Waits until the intake journals of earlier runs are dropped. The current run must not have received any events
/// yet.
fn wait_until_earlier_intakes_are_gone(rig: &Rig) {
    let [config, data] = [&rig.home().join("pd.toml"), rig.data()].map(|path| path.display().to_string());
    wait_slowly(rig, "the journals of earlier runs are dropped", || {
        let listed = rig.pd(&["journal", "--config", &config, "--data", &data, "-o", "jsonl"]);
        let mut intakes = BTreeSet::new();
        let mut bytes = 0;
        for line in String::from_utf8_lossy(&listed.stdout).lines() {
            let journal: Value = serde_json::from_str(line).unwrap();
            if let ["door", intake, _] = journal["log"].as_str().unwrap().split('/').collect::<Vec<_>>()[..] {
                intakes.insert(intake.to_owned());
                bytes += journal["bytes"].as_u64().unwrap();
            }
        }
        listed.status.success() && intakes.len() <= 1 && bytes < DETAILS_BYTES as u64
    });
}

/// Lists the incidents opened by the test load, excluding those that the server opens about itself.
fn load_incidents(rig: &Rig, path: &str) -> Vec<Value> {
    let mut incidents = rig.list(path, "incidents");
    incidents
        .retain(|incident| incident["incident_key"].as_str().is_some_and(|key| key.starts_with("load-")));
    incidents
}

/// Tries to resolve the incidents. Requests may be throttled, so the caller must check that the incidents were
/// resolved.
fn resolve(rig: &Rig, incidents: &[Value]) {
    for batch in incidents.chunks(50) {
        let changes: Vec<_> =
            batch.iter().map(|incident| json!({"id": incident["id"], "status": "resolved"})).collect();
        let body = json!({"incidents": changes}).to_string();
        let response = rig.request("PUT", "/incidents", Some(body.as_bytes())).unwrap();
        assert!(matches!(response.status, 200 | 429 | 503), "{response}");
    }
}
