//! Tests keyspace creation, the checks that run before a store is opened, and the store's cluster report.

use std::time::Duration;

use pd_base::config::CommitlogSync;
use pd_store::cassandra::{InitError, OpenError, connect, default_replication, init};
use scylla::statement::Statement;

use crate::store::{access, open, store};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_rejects_invalid_replication_and_foreign_keyspace() {
    let store = store().await;
    let access = access(store.name());
    let session = connect(&access).await.unwrap();
    let keyspace = &access.url.keyspace;
    let replication = default_replication(&session);
    init(&session, keyspace, &replication).await.expect("the second time, there is nothing to do");
    let mut other = replication.clone();
    let (datacenter, count) = other.0.pop_first().unwrap();
    if !other.0.is_empty() {
        let result = init(&session, keyspace, &other).await;
        assert!(matches!(result, Err(InitError::OtherReplication { .. })), "{result:?}");
    }
    other.0.insert(datacenter, count + 100);
    let result = init(&session, "pd_nowhere", &other).await;
    assert!(matches!(result, Err(InitError::TooFewNodes { .. })), "{result:?}");
    let result = init(&session, "system_auth", &replication).await;
    assert!(result.is_err(), "initializing a keyspace that does not belong to pd should fail");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn opening_store_detects_schema_durability_and_datacenter_problems() {
    let store = store().await;
    let address = store.name().split('?').next().unwrap().to_owned();
    let (hosts, _) = address.rsplit_once('/').unwrap();
    let missing = open(&access(&format!("{hosts}/pd_nothing"))).await.unwrap_err();
    assert!(missing.to_string().contains("keyspace `pd_nothing`: run `pd store init`"), "{missing}");
    let partly = open(&access(&format!("{hosts}/system_traces"))).await.unwrap_err();
    assert!(matches!(partly, OpenError::NoSchema { .. }), "{partly}");
    // Without `durable_writes`, this keyspace bypasses the commit log, regardless of the commit log's settings.
    let session = connect(&access(store.name())).await.unwrap();
    let replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}";
    let mut create = Statement::new(format!(
        "CREATE KEYSPACE IF NOT EXISTS pd_volatile WITH replication = {replication} AND durable_writes = false"
    ));
    // The session's timeout is for reads and writes. As in `pd store init`, a schema change gets longer.
    create.set_request_timeout(Some(Duration::from_mins(1)));
    session.query_unpaged(create, ()).await.unwrap();
    let mut volatile = access(&format!("{hosts}/pd_volatile"));
    let error = open(&volatile).await.unwrap_err();
    assert!(error.to_string().contains("ALTER KEYSPACE pd_volatile WITH durable_writes = true"), "{error}");
    volatile.cassandra.commitlog_sync = CommitlogSync::Any;
    let allowed = open(&volatile).await.unwrap_err();
    assert!(matches!(allowed, OpenError::NoSchema { .. }), "{allowed}");
    let elsewhere = open(&access(&format!("{address}?dc=atlantis"))).await.unwrap_err();
    assert!(matches!(&elsewhere, OpenError::NoDatacenter { known, .. } if !known.is_empty()), "{elsewhere}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_reports_cluster_health() {
    let store = store().await;
    // Other tests create keyspaces concurrently, and the nodes take a moment to agree on the schema.
    let agreed = async {
        loop {
            let report = store.refresh_report().await;
            if report.schema_agrees && report.nodes.iter().all(|node| node.info.is_some()) {
                return report;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    let report = tokio::time::timeout(Duration::from_mins(1), agreed).await.unwrap();
    assert_eq!(report, store.report());
    let replication = report.replication.as_ref().unwrap();
    let margin = i64::try_from(replication.total() - replication.quorum()).unwrap();
    assert_eq!(report.margin(), Some(margin));
    for node in &report.nodes {
        let info = node.info.as_ref().unwrap();
        assert_eq!((info.commitlog_sync.as_str(), info.paxos.as_str()), ("batch", "v2"));
    }
    assert_eq!(store.risks(&report).count(), 0);
    assert!(report.skew_ms().unwrap() < 5_000 && report.ahead_ms().unwrap().abs() < 5_000);
    assert!(store.budget_remaining() > 0.9);
}
