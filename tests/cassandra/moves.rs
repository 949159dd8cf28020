//! Moves an installation from SQLite to Cassandra and back.

use crate::move_helpers::{new_move, run, run_until};
use pd_base::config::Stores;
use pd_kit::cluster::{Datacenter, Shared, shared};
use pd_kit::conformance::content::{create_installation, in_files, on_cluster, stores};
use pd_kit::conformance::moves::{
    INCIDENT_TIMEOUT, failing_output, find_check, open_incident, open_incidents, read_marker,
};
use pd_kit::rig::Rig;
use pd_server::offline::{self, Error, Phase};
use pd_store::journal::StoreUnusable;
use serde_json::Value;

/// The stores in a new keyspace.
async fn keyspace(cluster: &Shared) -> Stores {
    let url = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let stores = stores(&url);
    let done = offline::init(&stores, None).await.unwrap();
    assert_eq!((done.len(), done[0].keyspace, done[0].tables.len()), (1, true, 9), "{done:?}");
    let again = offline::init(&stores, None).await.unwrap();
    assert_eq!((again[0].keyspace, again[0].tables.len()), (false, 0), "{again:?}");
    stores
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_installation_moves_to_the_cluster_and_back() {
    let cluster = shared();
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    create_installation(data).await;
    let before = in_files(data, "pd").await;
    let (files, middle, back) = (stores("sqlite:pd.db"), keyspace(&cluster).await, stores("sqlite:back.db"));

    // Interrupted at various points: each time, the same call continues.
    let there = new_move(&files, &middle, data);
    for at in [(Phase::Copying, 300), (Phase::Copying, 600), (Phase::Checking, 200)] {
        let done = run_until(&there, |progress| progress.phase == at.0 && progress.done >= at.1).await;
        assert!(done.is_none(), "{at:?}: {done:?}");
        assert_eq!(in_files(data, "pd").await, before, "the source is as it was");
        assert_eq!(read_marker(data, "pd.db").await, None);
    }
    let moved = run(&there).await.unwrap();
    assert_eq!((moved.journals as usize, moved.incidents), (before.logs.len(), 100));
    assert_eq!(before.counts().1, 100);
    assert_eq!(before.counts().2, 11, "events of archived incidents, and one of an open one");
    assert_eq!(on_cluster(&middle.incidents).await, before);
    assert_eq!(in_files(data, "pd").await, in_files(data, "pd").await.sealed());
    assert!(matches!(read_marker(data, "pd-doors.db").await, Some(StoreUnusable::Moved(_))));

    run(&new_move(&middle, &back, data)).await.unwrap();
    assert_eq!(in_files(data, "back").await, before);
    assert_eq!((read_marker(data, "back.db").await, read_marker(data, "back-doors.db").await), (None, None));
    let again = run(&new_move(&middle, &stores("sqlite:third.db"), data)).await.unwrap_err();
    assert!(
        matches!(&again, Error::Unusable { rejected: StoreUnusable::Moved(note), .. }
        if note.stores.iter().any(|store| store.ends_with("back.db"))),
        "{again}"
    );
}

#[test]
fn an_installation_is_moved_to_a_cluster_and_back() {
    let cluster = shared();
    let url = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let mut rig = Rig::start();
    assert_eq!(open_incident(&rig, "first"), 1);
    assert_eq!(rig.term(), Some(0));
    let data = rig.data().to_str().unwrap().to_owned();

    let said = failing_output(&rig, &["store", "check", &url], 1);
    assert!(said.contains("pd store init"), "{said}");
    let said = rig.ok(&["store", "init", &url, "--replication", "dc1=2,dc2=2,dc3=1"]);
    assert!(said.contains("created the keyspace (dc1 2, dc2 2, dc3 1)"), "{said}");
    let said = rig.ok(&["store", "init", &url]);
    assert!(said.contains("already initialized"), "{said}");
    let said = failing_output(&rig, &["store", "init", &url, "--replication", "dc1=1"], 1);
    assert!(said.contains("nothing was changed"), "{said}");

    // Other tests change the schema meanwhile, and nodes of a busy machine may be slow to agree and to answer.
    let check = ["store", "check", &url, "-o", "json"];
    let mut found: Vec<Value> = Vec::new();
    rig.wait_until("all is well", INCIDENT_TIMEOUT * 3, || {
        let output = rig.pd(&check);
        found = serde_json::from_slice(&output.stdout).unwrap_or_default();
        output.status.success()
    });
    assert_eq!(found.iter().filter(|check| check["check"] == "node").count(), 5, "{found:?}");
    assert_eq!(find_check(&found, "margin")["margin"], 2);
    assert_eq!(find_check(&found, "node")["commitlog_sync"], "batch");
    assert_eq!(find_check(&found, "node")["paxos_variant"], "v2");
    assert!(find_check(&found, "append")["median_ms"].as_f64().unwrap() > 0.0);
    assert_eq!(find_check(&found, "schema")["verdict"], "ok");
    assert!(
        find_check(&found, "skew")["skew_ms"].is_i64() && find_check(&found, "clock")["ahead_ms"].is_i64()
    );

    rig.ok(&["store", "copy", "sqlite:pd.db", &url, "--data", &data]);
    let error = rig.try_up().unwrap_err();
    assert!(error.contains("was moved to cassandra://"), "{error}");
    rig.configure(&format!("[store]\ndefault = \"{url}\"\n"));
    rig.up();
    rig.wait_until("what was open", INCIDENT_TIMEOUT, || open_incidents(&rig).len() == 1);
    assert_eq!(open_incident(&rig, "second"), 2, "numbers go on");
    assert_eq!(rig.term(), Some(0));

    let back = ["store", "copy", &url, "sqlite:back.db", "--data", &data];
    let said = failing_output(&rig, &back, 1);
    assert!(said.contains("within the last minute"), "{said}");
    rig.ok(&[&back[..], &["--force"]].concat());
    let error = rig.try_up().unwrap_err();
    assert!(error.contains("was moved to sqlite:"), "{error}");
    let said = failing_output(&rig, &["store", "check", &url], 1);
    assert!(said.contains("was moved to"), "{said}");
    rig.configure("[store]\ndefault = \"sqlite:back.db\"\n");
    rig.up();
    assert_eq!(open_incidents(&rig).len(), 2);
    assert_eq!(open_incident(&rig, "third"), 3);
}
