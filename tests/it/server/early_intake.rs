//! Tests that a server using SQLite accepts events during startup, as soon as it has loaded the routing keys.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SystemClock;
use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event, poll};
use pd_pipeline::incidents::{Incidents, load_keys};
use pd_pipeline::stage::Replica;
use pd_store::journal::{JournalName, JournalStore as _};
use pd_store::sqlite::journal::{Options, SqliteStore};

use crate::support::LIMIT;

fn post(address: &str, routing_key: &str, dedup_key: &str) -> Option<u16> {
    let body = event(routing_key, "trigger", dedup_key).to_string();
    let response = Connection::open(address).ok()?.request("POST", "/v2/enqueue", "", Some(body.as_bytes()));
    response.ok().map(|response| response.status)
}

#[test]
fn events_are_accepted_during_startup_while_other_requests_wait() {
    let mut rig = Rig::start_alone("");
    rig.keep_address();
    rig.term();
    // The server reads this file during startup, so making it a FIFO blocks startup until the test writes to it.
    let pipe = rig.data().join(pd_server::REVOKED_TOKENS);
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    rig.spawn();
    let address = rig.context().address.clone();
    let key = rig.context().routing_key.clone();
    assert!(poll(LIMIT, || post(&address, &key, "early") == Some(202)), "{}", rig.output());
    assert!(!rig.output().contains("listening on"), "{}", rig.output());

    std::thread::scope(|scope| {
        let unknown_key = scope.spawn(|| post(&address, &"0".repeat(32), "wrong"));
        let health = scope.spawn(|| Connection::open(&address).unwrap().request("GET", "/health", "", None));
        // Normally, an event with an unknown key waits a limited time for the state to catch up, and is then
        // accepted. During startup, it must keep waiting. Sleep past the normal limit to check this.
        std::thread::sleep(Duration::from_millis(2_500));
        assert!(!unknown_key.is_finished() && !health.is_finished());
        std::fs::write(&pipe, "").unwrap();
        assert_eq!(unknown_key.join().unwrap(), Some(400));
        assert_eq!(health.join().unwrap().unwrap().status, 200);
    });
    rig.wait_until("the event is an incident", LIMIT, || rig.list("/incidents", "incidents").len() == 1);
}

/// Loads a stopped server's store twice, once in full and once for the routing keys only, and checks that both
/// loads find the same keys. Returns whether the store has a snapshot.
fn compare_keys(rig: &Rig) -> bool {
    let store = SqliteStore::open(rig.data().join("pd.db"), Options::default(), Arc::new(SystemClock::new()));
    let store = store.unwrap();
    let log = JournalName::incidents();
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
        let full = Replica::<Incidents>::load(&store, &log).await.unwrap().state;
        let keys = load_keys(&store).await.unwrap();
        assert_eq!((keys.format, &keys.routing_keys), (full.format, &full.routing_keys));
        assert!(keys.services.values().eq(full.services.values()));
        assert!(keys.incidents.is_empty() && !full.incidents.is_empty());
        !store.snapshots(&log).await.unwrap().is_empty()
    })
}

fn change_keys(rig: &Rig, service: &str) {
    assert_eq!(rig.trigger(service).status, 202);
    rig.add_integration(&[
        "github",
        "--name",
        service,
        "--secret-file",
        &rig.secret_file("secret", "hush-hush"),
    ]);
    rig.add_integration(&["alertmanager"]);
    rig.ok(&["integration", "delete", "default", "alertmanager", "--yes"]);
    rig.ok(&["integration", "rotate-key", "default", service]);
    for name in [service, "passing"] {
        rig.ok(&["service", "create", name, "--policy", "default"]);
    }
    rig.ok(&["service", "set", service, "--urgency", "low"]);
    rig.ok(&["service", "delete", "passing", "--confirm", "passing"]);
}

#[test]
fn loading_only_integration_keys_gives_same_keys_as_full_load() {
    let mut rig = Rig::start_alone("");
    change_keys(&rig, "first");
    rig.term();
    assert!(!compare_keys(&rig));

    // With such a short retention, a snapshot is taken almost immediately.
    rig.configure("[retention]\njournal = \"1s\"\n");
    assert!(poll(LIMIT, || {
        rig.up();
        std::thread::sleep(Duration::from_secs(2));
        rig.term();
        compare_keys(&rig)
    }));

    rig.configure("");
    rig.up();
    change_keys(&rig, "second");
    rig.term();
    assert!(compare_keys(&rig));
}
