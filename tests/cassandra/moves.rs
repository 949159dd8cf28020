//! Tests migrating an installation from SQLite to Cassandra and back.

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

/// Initializes a new keyspace and returns its stores. Also checks that initializing it again changes nothing.
async fn keyspace(cluster: &Shared) -> Stores {
    let url = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let stores = stores(&url);
    let initialized = offline::init(&stores, None).await.unwrap();
    assert_eq!(
        (initialized.len(), initialized[0].keyspace, initialized[0].tables.len()),
        (1, true, 9),
        "{initialized:?}"
    );
    let again = offline::init(&stores, None).await.unwrap();
    assert_eq!((again[0].keyspace, again[0].tables.len()), (false, 0), "{again:?}");
    stores
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn move_to_cassandra_and_back_survives_interruptions() {
    let cluster = shared();
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    create_installation(data).await;
    let before = in_files(data, "pd").await;
    let files = stores("sqlite:pd.db");
    let middle = keyspace(&cluster).await;
    let back = stores("sqlite:back.db");

    // Interrupt the move at several points. Each time, repeating the same call resumes it.
    let to_cluster = new_move(&files, &middle, data);
    for stop_at in [(Phase::Copying, 300), (Phase::Copying, 600), (Phase::Checking, 200)] {
        let result =
            run_until(&to_cluster, |progress| progress.phase == stop_at.0 && progress.done >= stop_at.1)
                .await;
        assert!(result.is_none(), "{stop_at:?}: {result:?}");
        assert_eq!(
            in_files(data, "pd").await,
            before,
            "an interrupted migration should leave the source unchanged"
        );
        assert_eq!(read_marker(data, "pd.db").await, None);
    }
    let moved = run(&to_cluster).await.unwrap();
    assert_eq!((moved.journals as usize, moved.incidents), (before.logs.len(), 100));
    assert_eq!(before.counts().1, 100);
    assert_eq!(
        before.counts().2,
        11,
        "expected the events of archived incidents plus one event of an open incident"
    );
    assert_eq!(on_cluster(&middle.incidents).await, before);
    assert_eq!(in_files(data, "pd").await, in_files(data, "pd").await.sealed());
    assert!(matches!(read_marker(data, "pd-doors.db").await, Some(StoreUnusable::Moved(_))));

    run(&new_move(&middle, &back, data)).await.unwrap();
    assert_eq!(in_files(data, "back").await, before);
    assert_eq!((read_marker(data, "back.db").await, read_marker(data, "back-doors.db").await), (None, None));
    let error = run(&new_move(&middle, &stores("sqlite:third.db"), data)).await.unwrap_err();
    assert!(
        matches!(&error, Error::Unusable { rejected: StoreUnusable::Moved(note), .. }
        if note.stores.iter().any(|store| store.ends_with("back.db"))),
        "{error}"
    );
}

#[test]
fn store_copy_command_moves_installation_to_cassandra_and_back() {
    let cluster = shared();
    let url = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let mut rig = Rig::start();
    assert_eq!(open_incident(&rig, "first"), 1);
    assert_eq!(rig.term(), Some(0));
    let data = rig.data().to_str().unwrap().to_owned();

    let output = failing_output(&rig, &["store", "check", &url], 1);
    assert!(output.contains("pd store init"), "{output}");
    let output = rig.ok(&["store", "init", &url, "--replication", "dc1=2,dc2=2,dc3=1"]);
    assert!(output.contains("created the keyspace (dc1 2, dc2 2, dc3 1)"), "{output}");
    let output = rig.ok(&["store", "init", &url]);
    assert!(output.contains("already initialized"), "{output}");
    let output = failing_output(&rig, &["store", "init", &url, "--replication", "dc1=1"], 1);
    assert!(output.contains("nothing was changed"), "{output}");

    // Retry the check. Other tests change the schema concurrently, and on a busy machine the nodes may be slow to
    // respond or to agree on the schema.
    let check = ["store", "check", &url, "-o", "json"];
    let mut checks: Vec<Value> = Vec::new();
    rig.wait_until("`pd store check` passes", INCIDENT_TIMEOUT * 3, || {
        let output = rig.pd(&check);
        checks = serde_json::from_slice(&output.stdout).unwrap_or_default();
        output.status.success()
    });
    assert_eq!(checks.iter().filter(|check| check["check"] == "node").count(), 5, "{checks:?}");
    assert_eq!(find_check(&checks, "margin")["margin"], 2);
    assert_eq!(find_check(&checks, "node")["commitlog_sync"], "batch");
    assert_eq!(find_check(&checks, "node")["paxos_variant"], "v2");
    assert!(find_check(&checks, "append")["median_ms"].as_f64().unwrap() > 0.0);
    assert_eq!(find_check(&checks, "schema")["verdict"], "ok");
    assert!(
        find_check(&checks, "skew")["skew_ms"].is_i64() && find_check(&checks, "clock")["ahead_ms"].is_i64()
    );

    rig.ok(&["store", "copy", "sqlite:pd.db", &url, "--data", &data]);
    let error = rig.try_up().unwrap_err();
    assert!(error.contains("was moved to cassandra://"), "{error}");
    rig.configure(&format!("[store]\ndefault = \"{url}\"\n"));
    rig.up();
    rig.wait_until("the open incident is listed after the move", INCIDENT_TIMEOUT, || {
        open_incidents(&rig).len() == 1
    });
    assert_eq!(open_incident(&rig, "second"), 2, "incident numbering should continue after the migration");
    assert_eq!(rig.term(), Some(0));

    let back = ["store", "copy", &url, "sqlite:back.db", "--data", &data];
    let output = failing_output(&rig, &back, 1);
    assert!(output.contains("within the last minute"), "{output}");
    rig.ok(&[&back[..], &["--force"]].concat());
    let error = rig.try_up().unwrap_err();
    assert!(error.contains("was moved to sqlite:"), "{error}");
    let output = failing_output(&rig, &["store", "check", &url], 1);
    assert!(output.contains("was moved to"), "{output}");
    rig.configure("[store]\ndefault = \"sqlite:back.db\"\n");
    rig.up();
    assert_eq!(open_incidents(&rig).len(), 2);
    assert_eq!(open_incident(&rig, "third"), 3);
}
