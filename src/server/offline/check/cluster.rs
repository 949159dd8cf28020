//! Checks of a keyspace on a Cassandra cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::clock::{Clock, SystemClock};
use pd_base::config::{Cassandra, CassandraUrl, CommitlogSync};
use pd_base::ids::{Ids as _, SystemIds};
use pd_domain::notify::limits::CLOCK_SKEW_MAX;
use pd_store::cassandra::journal::{CassandraJournalStore, Namespace};
use pd_store::cassandra::{Access, Examined, Node, Report, Store, examine};
use pd_store::journal::{
    AppendResult, Entry, JournalName, JournalStore as _, Seq, StoreUnusable, find_unusable,
};
use serde_json::json;

use super::{CheckStatus, Error, StoreChecks};

/// Number of measured appends.
const APPENDS: u64 = 20;
/// Size of a measured append: about a batch of one event.
const BODY_BYTES: usize = 1 << 10;
/// A longer median is a warning.
const SLOW_APPEND: Duration = Duration::from_secs(1);

pub(super) async fn check(
    found: &mut StoreChecks,
    url: &CassandraUrl,
    cassandra: &Cassandra,
    clock: &SystemClock,
) {
    let access = Access { url: url.clone(), cassandra: cassandra.clone() };
    let examined = match examine(&access, clock).await {
        Ok(examined) => examined,
        Err(error) => return found.add("reach", CheckStatus::Bad, error.to_string(), json!({})),
    };
    nodes(found, &examined);
    schema(found, &examined);
    replication(found, &examined.report);
    clocks(found, &examined.report);
    if examined.schema.is_none() {
        append(found, access).await;
    }
}

fn nodes(found: &mut StoreChecks, examined: &Examined) {
    for node in &examined.report.nodes {
        let risk = examined.risks.iter().find(|(address, _)| *address == node.address);
        let (verdict, result) = node_result(node, risk.map(|(_, risk)| risk.to_string()));
        let said = node.info.as_ref();
        let details = json!({
            "node": node.address, "datacenter": node.datacenter, "up": said.is_some(),
            "version": said.map(|said| said.version.as_str()),
            "commitlog_sync": said.map(|said| said.commitlog_sync.as_str()),
            "paxos_variant": said.map(|said| said.paxos.as_str()),
            "ahead_ms": said.map(|said| said.ahead_ms),
        });
        found.add("node", verdict, result, details);
    }
    let said = examined.report.nodes.iter().filter_map(|node| node.info.as_ref());
    let versions: BTreeSet<&str> = said.map(|said| said.version.as_str()).collect();
    if versions.len() > 1 {
        let versions: Vec<&str> = versions.into_iter().collect();
        let result = format!("the nodes have different releases: {}", versions.join(", "));
        found.add("versions", CheckStatus::Warning, result, json!({ "versions": versions }));
    }
}

fn node_result(node: &Node, risk: Option<String>) -> (CheckStatus, String) {
    let place = format!("{} in {}", node.address, node.datacenter);
    let Some(said) = &node.info else { return (CheckStatus::Warning, format!("{place}: does not answer")) };
    if let Some(risk) = risk {
        return (CheckStatus::Bad, format!("{place}: {risk}"));
    }
    let all = format!(
        "{place}: Cassandra {}, commitlog_sync {}, paxos_variant {}",
        said.version, said.commitlog_sync, said.paxos
    );
    match (said.paxos.as_str(), said.commitlog_sync.as_str()) {
        (_, "periodic") => (
            CheckStatus::Warning,
            format!("{all}: accepted events are lost if a quorum loses power (allowed by [store.cassandra])"),
        ),
        ("v2", _) => (CheckStatus::Ok, all),
        _ => (
            CheckStatus::Warning,
            format!("{all}: `paxos_variant: v2` would save two round trips per append"),
        ),
    }
}

fn schema(found: &mut StoreChecks, examined: &Examined) {
    match &examined.schema {
        Some(error) => found.add("schema", CheckStatus::Bad, error.to_string(), json!({})),
        None if examined.report.schema_agrees => {
            found.add("schema", CheckStatus::Ok, "all nodes that answer agree", json!({ "agrees": true }));
        }
        None => {
            let result = "the nodes disagree: `nodetool describecluster` shows which differ";
            found.add("schema", CheckStatus::Bad, result, json!({ "agrees": false }));
        }
    }
}

fn replication(found: &mut StoreChecks, report: &Report) {
    let (Some(replication), Some(margin)) = (&report.replication, report.margin()) else {
        let result = "expected NetworkTopologyStrategy: `pd store init` creates such a keyspace";
        return found.add("replication", CheckStatus::Bad, result, json!({}));
    };
    let (total, quorum) = (replication.total(), replication.quorum());
    let details = json!({ "replicas": replication.0, "quorum": quorum });
    let (verdict, more) = match total {
        0..3 => (CheckStatus::Warning, ": with fewer than three, no node may be lost"),
        _ => (CheckStatus::Ok, ""),
    };
    found.add(
        "replication",
        verdict,
        format!("{replication}; a quorum is {quorum} of {total}{more}"),
        details,
    );
    let (verdict, result) = match margin {
        ..0 => (CheckStatus::Bad, format!("{} missing for a quorum: the store is unavailable", -margin)),
        0 => (CheckStatus::Warning, "no more nodes may be lost".to_owned()),
        1 => (CheckStatus::Ok, "1 more node may be lost, whichever it is".to_owned()),
        _ => (CheckStatus::Ok, format!("{margin} more nodes may be lost, whichever they are")),
    };
    found.add("margin", verdict, result, json!({ "margin": margin }));
}

fn clocks(found: &mut StoreChecks, report: &Report) {
    let (Some(skew), Some(ahead)) = (report.skew_ms(), report.ahead_ms()) else { return };
    let bound = i64::try_from(CLOCK_SKEW_MAX.as_millis()).unwrap_or(i64::MAX);
    let verdict = |off: i64| if off.abs() > bound { CheckStatus::Bad } else { CheckStatus::Ok };
    let result = format!("the nodes' clocks are within {skew} ms of each other");
    found.add("skew", verdict(skew), result, json!({ "skew_ms": skew }));
    let result = format!(
        "the median of the nodes' clocks is {} ms {} this machine's",
        ahead.abs(),
        match ahead {
            ..0 => "behind",
            _ => "ahead of",
        }
    );
    found.add("clock", verdict(ahead), result, json!({ "ahead_ms": ahead }));
}

/// Measures appends to a temporary journal. `commitlog_sync` is not enforced here: the check of each node reports it.
async fn append(found: &mut StoreChecks, mut access: Access) {
    access.cassandra.commitlog_sync = CommitlogSync::Any;
    let measured = async {
        let store = Store::open(&access, Arc::new(SystemClock::new()), Arc::new(SystemIds)).await?;
        let marks = CassandraJournalStore::open(Arc::clone(&store), Namespace::JOURNALS).await?;
        let refused = find_unusable(&marks).await?;
        let journal = CassandraJournalStore::open(store, Namespace::SCRATCH).await?;
        Ok::<_, Error>((refused, measure(&journal).await?))
    };
    let (refused, mut times) = match measured.await {
        Ok(measured) => measured,
        Err(error) => return found.add("append", CheckStatus::Bad, error.to_string(), json!({})),
    };
    times.sort_unstable();
    let ms = |time: Duration| (time.as_secs_f64() * 10_000.0).round() / 10.0;
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    let slowest = times.last().copied().unwrap_or_default();
    let verdict = if median > SLOW_APPEND { CheckStatus::Warning } else { CheckStatus::Ok };
    let result = format!(
        "a conditional append from here takes {} ms, the slowest of {} took {} ms",
        ms(median),
        times.len(),
        ms(slowest)
    );
    found.add("append", verdict, result, json!({ "median_ms": ms(median), "slowest_ms": ms(slowest) }));
    if let Some(refused) = refused {
        let verdict = match refused {
            StoreUnusable::Moved(_) => CheckStatus::Bad,
            StoreUnusable::Unfinished(_) => CheckStatus::Warning,
        };
        found.add("content", verdict, refused.to_string(), json!({}));
    }
}

/// Durations of consecutive appends. The journal is dropped afterwards, even when one has failed.
async fn measure(journal: &CassandraJournalStore) -> Result<Vec<Duration>, pd_store::journal::Error> {
    let clock = SystemClock::new();
    let name = format!("check/{}", SystemIds.uuid(clock.now()).simple());
    let log: JournalName = name.parse().map_err(|_| pd_store::journal::Error::Invalid(name.clone()))?;
    let mut body = vec![0; BODY_BYTES];
    SystemIds.fill(&mut body);
    let body = Bytes::from(body);
    let appends = async {
        let mut times = Vec::new();
        // The first append creates the journal's row and is not counted.
        for slot in 0..=APPENDS {
            let now = clock.now();
            let id = SystemIds.uuid(now);
            let entry = Entry { id, writer: id, at: now, format: 1, body: body.clone() };
            let began = clock.monotonic();
            let answer = journal.append(&log, Seq(slot), entry).await?;
            if answer != AppendResult::Appended {
                return Err(pd_store::journal::Error::Invalid(format!(
                    "{log}: an append was answered {answer:?}"
                )));
            }
            times.push(clock.monotonic().saturating_sub(began));
        }
        Ok(times.split_off(1))
    };
    let times = appends.await;
    journal.close(&log).await?;
    journal.drop_closed(&log).await?;
    times
}
