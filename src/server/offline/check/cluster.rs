//! Checks for a Cassandra keyspace.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::clock::SystemClock;
use pd_base::config::{Cassandra, CassandraUrl, CommitlogSync};
use pd_base::ids::SystemIds;
use pd_store::cassandra::{Access, Examined, Node, Report, Store, examine};
use pd_store::shared::Database;
use serde_json::json;

use super::{CheckStatus, StoreChecks, appends, clock_verdict, describe_offset};

pub(super) async fn check(
    results: &mut StoreChecks,
    url: &CassandraUrl,
    cassandra: &Cassandra,
    clock: &SystemClock,
) {
    let access = Access { url: url.clone(), cassandra: cassandra.clone() };
    let examined = match examine(&access, clock).await {
        Ok(examined) => examined,
        Err(error) => return results.add("reach", CheckStatus::Bad, error.to_string(), json!({})),
    };
    nodes(results, &examined);
    schema(results, &examined);
    replication(results, &examined, &url.keyspace);
    if cassandra.login.is_some() {
        let (verdict, result) = authentication(&examined);
        results.add("auth", verdict, result, json!({}));
    }
    clocks(results, &examined.report);
    if examined.schema.is_none() {
        append(results, access).await;
    }
}

fn nodes(results: &mut StoreChecks, examined: &Examined) {
    for node in &examined.report.nodes {
        let risk = examined.risks.iter().find(|(address, _)| *address == node.address);
        let (verdict, result) = node_result(node, risk.map(|(_, risk)| risk.to_string()));
        let info = node.info.as_ref();
        let details = json!({
            "node": node.address, "datacenter": node.datacenter, "up": info.is_some(),
            "version": info.map(|info| info.version.as_str()),
            "commitlog_sync": info.map(|info| info.commitlog_sync.as_str()),
            "paxos_variant": info.map(|info| info.paxos.as_str()),
            "ahead_ms": info.map(|info| info.ahead_ms),
        });
        results.add("node", verdict, result, details);
    }
    let infos = examined.report.nodes.iter().filter_map(|node| node.info.as_ref());
    let versions: BTreeSet<&str> = infos.map(|info| info.version.as_str()).collect();
    if versions.len() > 1 {
        let versions: Vec<&str> = versions.into_iter().collect();
        let result = format!("the nodes run different versions: {}", versions.join(", "));
        results.add("versions", CheckStatus::Warning, result, json!({ "versions": versions }));
    }
}

fn node_result(node: &Node, risk: Option<String>) -> (CheckStatus, String) {
    let location = format!("{} in {}", node.address, node.datacenter);
    let Some(info) = &node.info else { return (CheckStatus::Warning, format!("{location}: not responding")) };
    if let Some(risk) = risk {
        return (CheckStatus::Bad, format!("{location}: {risk}"));
    }
    let summary = format!(
        "{location}: Cassandra {}, commitlog_sync {}, paxos_variant {}",
        info.version, info.commitlog_sync, info.paxos
    );
    match (info.paxos.as_str(), info.commitlog_sync.as_str()) {
        (_, "periodic") => (
            CheckStatus::Warning,
            format!(
                "{summary}: accepted events are lost if a quorum loses power (allowed by [store.cassandra])"
            ),
        ),
        ("v2", _) => (CheckStatus::Ok, summary),
        _ => (
            CheckStatus::Warning,
            format!("{summary}: `paxos_variant: v2` would save two round trips per append"),
        ),
    }
}

fn schema(results: &mut StoreChecks, examined: &Examined) {
    match &examined.schema {
        Some(error) => results.add("schema", CheckStatus::Bad, error.to_string(), json!({})),
        None if examined.report.schema_agrees => {
            results.add("schema", CheckStatus::Ok, "all responding nodes agree", json!({ "agrees": true }));
        }
        None => {
            let result = "schema disagreement: run `nodetool describecluster` to see which nodes differ";
            results.add("schema", CheckStatus::Bad, result, json!({ "agrees": false }));
        }
    }
}

/// Checks the replication of `system_auth`. Each node rereads roles and permissions from this keyspace every few
/// seconds, so it must be as available as pd's own keyspace.
fn authentication(examined: &Examined) -> (CheckStatus, String) {
    let required = examined.report.replication.as_ref().unwrap_or(&examined.default_replication);
    if examined.report.nodes.len() == 1 {
        return (CheckStatus::Ok, "single node, so `system_auth` needs no replication".to_owned());
    }
    let is_replicated = examined.auth_replication.as_ref().is_some_and(|auth| {
        required.0.iter().all(|(datacenter, replicas)| auth.0.get(datacenter) >= Some(replicas))
    });
    if !is_replicated {
        let advice = required.alter_advice("system_auth");
        return (
            CheckStatus::Bad,
            format!(
                "`system_auth` is not replicated like pd's data, so a node failure can stop paging: {advice}"
            ),
        );
    }
    let has_small_datacenter = required.0.values().any(|replicas| *replicas == 2);
    for node in &examined.report.nodes {
        let Some(info) = &node.info else { continue };
        let verdict = match info.auth_consistency.as_str() {
            "QUORUM" | "ONE" | "LOCAL_ONE" | "TWO" | "THREE" => continue,
            "LOCAL_QUORUM" if !has_small_datacenter => continue,
            "ALL" | "EACH_QUORUM" => CheckStatus::Bad,
            _ => CheckStatus::Warning,
        };
        let result = format!(
            "{}: auth_read_consistency_level is {}, so it may reject requests while another node is down; set it \
             to QUORUM in cassandra.yaml",
            node.address, info.auth_consistency
        );
        return (verdict, result);
    }
    (CheckStatus::Ok, "`system_auth` is replicated at least as widely as pd's data".to_owned())
}

fn replication(results: &mut StoreChecks, examined: &Examined, keyspace: &str) {
    let report = &examined.report;
    let (Some(replication), Some(margin)) = (&report.replication, report.margin()) else {
        let advice = match examined.schema {
            Some(_) => "`pd store init` creates a suitable keyspace".to_owned(),
            None => examined.default_replication.alter_advice(keyspace),
        };
        let result = format!("expected NetworkTopologyStrategy: {advice}");
        return results.add("replication", CheckStatus::Bad, result, json!({}));
    };
    let total = replication.total();
    let quorum = replication.quorum();
    let details = json!({ "replicas": replication.0, "quorum": quorum });
    let (verdict, note) = match total {
        0..3 => (CheckStatus::Warning, "; with fewer than three replicas, any node failure loses quorum"),
        _ => (CheckStatus::Ok, ""),
    };
    results.add(
        "replication",
        verdict,
        format!("{replication}; a quorum is {quorum} of {total}{note}"),
        details,
    );
    let (verdict, result) = match margin {
        ..0 => (CheckStatus::Bad, format!("{} short of quorum: the store is unavailable", -margin)),
        0 => (CheckStatus::Warning, "one more node failure loses quorum".to_owned()),
        1 => (CheckStatus::Ok, "can tolerate 1 more node failure".to_owned()),
        _ => (CheckStatus::Ok, format!("can tolerate {margin} more node failures")),
    };
    results.add("margin", verdict, result, json!({ "margin": margin }));
}

fn clocks(results: &mut StoreChecks, report: &Report) {
    let (Some(skew), Some(ahead)) = (report.skew_ms(), report.ahead_ms()) else { return };
    let result = format!("the nodes' clocks are within {skew} ms of each other");
    results.add("skew", clock_verdict(skew), result, json!({ "skew_ms": skew }));
    let result = format!("the median node clock is {}", describe_offset(ahead));
    results.add("clock", clock_verdict(ahead), result, json!({ "ahead_ms": ahead }));
}

/// Runs the append check. `commitlog_sync` is not enforced here, because the per-node check already reports it.
async fn append(results: &mut StoreChecks, mut access: Access) {
    access.cassandra.commitlog_sync = CommitlogSync::Any;
    match Store::open(&access, Arc::new(SystemClock::new()), Arc::new(SystemIds)).await {
        Ok(store) => appends::check(results, &Database::Cassandra(store)).await,
        Err(error) => results.add("append", CheckStatus::Bad, error.to_string(), json!({})),
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::time::Duration;

    use pd_store::cassandra::NodeInfo;

    use super::*;

    #[test]
    fn check_reports_when_auth_keyspace_is_less_available_than_data() {
        const SPREAD: &str = "dc1=2,dc2=2,dc3=1";
        for (auth, consistency, expected, advice) in [
            ("SimpleStrategy", "QUORUM", CheckStatus::Bad, "ALTER KEYSPACE system_auth"),
            ("dc1=2,dc2=2", "QUORUM", CheckStatus::Bad, "'dc3': 1"),
            (SPREAD, "EACH_QUORUM", CheckStatus::Bad, "to QUORUM"),
            (SPREAD, "LOCAL_QUORUM", CheckStatus::Warning, "to QUORUM"),
            (SPREAD, "unknown", CheckStatus::Warning, "is unknown"),
            (SPREAD, "QUORUM", CheckStatus::Ok, "is replicated"),
        ] {
            let info = NodeInfo {
                version: "5.0.6".into(),
                paxos: "v2".into(),
                commitlog_sync: "batch".into(),
                auth_consistency: consistency.into(),
                is_scylla: false,
                ahead_ms: 0,
                took: Duration::ZERO,
            };
            let nodes = ["dc1", "dc1", "dc2", "dc2", "dc3"].map(|datacenter| Node {
                address: "node".into(),
                datacenter: datacenter.into(),
                info: Some(info.clone()),
            });
            let report =
                Report { nodes: nodes.into(), replication: SPREAD.parse().ok(), schema_agrees: true };
            let (verdict, result) = authentication(&Examined {
                report: Arc::new(report),
                schema: None,
                risks: Vec::new(),
                default_replication: SPREAD.parse().unwrap(),
                auth_replication: auth.parse().ok(),
            });
            assert!(verdict == expected && result.contains(advice), "{auth}, {consistency}: {result}");
        }
    }
}
