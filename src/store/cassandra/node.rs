//! Queries each node's version and settings, and determines which nodes are unsafe.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use pd_base::clock::{Clock, within};
use pd_base::config::CommitlogSync;
use scylla::client::session::Session;
use scylla::cluster::Node as Known;
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::serialize::row::SerializeRow;
use scylla::statement::Statement;
use scylla::value::CqlTimestamp;

use super::error::classify;
use super::init::Replication;
use super::statement::prepare;

/// Time limit for all queries to one node.
const QUERIES_MAX: Duration = Duration::from_secs(5);

/// Placeholder for the value of a setting that cannot be read.
const UNKNOWN: &str = "unknown";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    pub address: String,
    pub datacenter: String,
    /// `None` if the node is not connected or did not respond.
    pub info: Option<NodeInfo>,
}

/// What a node reports about itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeInfo {
    /// The Cassandra version.
    pub version: String,
    /// The `paxos_variant` setting. `v2` needs two fewer round trips than `v1`.
    pub paxos: String,
    /// The `commitlog_sync` setting, or `unknown` if the role may not read the node's settings.
    pub commitlog_sync: String,
    /// The `auth_read_consistency_level` setting.
    pub auth_consistency: String,
    pub is_scylla: bool,
    /// How far the node's clock is ahead of ours, accurate to half of `took`.
    pub ahead_ms: i64,
    /// Round-trip time of the clock query.
    pub took: Duration,
}

/// The reason why a node is unsafe to use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Risk {
    /// The node runs a Cassandra version in which conditional writes can resurrect deleted rows.
    TooOld { version: String },
    /// The node acknowledges writes before they reach its disk.
    Periodic { commitlog_sync: String },
    /// The node's commit log setting cannot be read.
    Unverified,
    /// ScyllaDB implements Paxos and the commit log differently, and `pd` has not been tested on it.
    Scylla,
}

impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unverified => f.write_str(
                "cannot verify that it syncs writes to disk: run `GRANT SELECT ON KEYSPACE system_views TO <role>` for \
                 the role in [store.cassandra]",
            ),
            Self::Scylla => f.write_str("ScyllaDB is not supported: use Apache Cassandra or PostgreSQL"),
            Self::TooOld { version } => write!(
                f,
                "Cassandra {version} is too old: use 4.1.6 or later, or 5.0 or later; earlier versions can \
                 resurrect deleted rows"
            ),
            Self::Periodic { commitlog_sync } => write!(
                f,
                "commitlog_sync is `{commitlog_sync}`, so writes are acknowledged before they reach the disk; \
                 set it to `batch` in cassandra.yaml and remove `commitlog_sync_period`, or accept the risk with \
                 commitlog_sync = \"any\" in [store.cassandra]"
            ),
        }
    }
}

impl NodeInfo {
    /// Returns the node's most serious risk, if any.
    pub(super) fn risk(&self, allowed: CommitlogSync) -> Option<Risk> {
        if self.is_scylla {
            return Some(Risk::Scylla);
        }
        if !is_supported_version(&self.version) {
            return Some(Risk::TooOld { version: self.version.clone() });
        }
        if self.commitlog_sync == UNKNOWN && allowed == CommitlogSync::BatchOrGroup {
            return Some(Risk::Unverified);
        }
        let synced = matches!(self.commitlog_sync.as_str(), "batch" | "group");
        (!synced && allowed == CommitlogSync::BatchOrGroup)
            .then(|| Risk::Periodic { commitlog_sync: self.commitlog_sync.clone() })
    }
}

fn is_supported_version(version: &str) -> bool {
    let mut numbers = version.split(['.', '-', '~']).map(|part| part.parse::<u32>().unwrap_or(0));
    let major = numbers.next();
    let minor = numbers.next();
    let patch = numbers.next();
    (major, minor, patch) >= (Some(4), Some(1), Some(6))
}

/// The state of the cluster at one point in time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// Sorted by datacenter and address.
    pub nodes: Vec<Node>,
    /// The keyspace's replication, or `None` if the keyspace does not use `NetworkTopologyStrategy`.
    pub replication: Option<Replication>,
    /// Whether all responding nodes have the same schema.
    pub schema_agrees: bool,
}

impl Report {
    /// Returns how many more nodes can fail, in the worst case, before quorum is lost. The result is negative if
    /// quorum is already lost, and `None` if the replication is unknown.
    pub fn margin(&self) -> Option<i64> {
        let replication = self.replication.as_ref()?;
        let mut available = 0;
        for (datacenter, replicas) in &replication.0 {
            let nodes = self.nodes.iter().filter(|node| node.datacenter == *datacenter);
            let down = nodes.clone().filter(|node| node.info.is_none()).count();
            // Cassandra allows more replicas than there are nodes. The extra replicas raise the quorum size, but
            // can never respond.
            available += nodes.count().min(*replicas).saturating_sub(down);
        }
        let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        Some(number(available) - number(replication.quorum()))
    }

    /// Returns the report as seen by a client that cannot reach `datacenter`.
    pub fn without(&self, datacenter: &str) -> Self {
        let mut report = self.clone();
        for node in report.nodes.iter_mut().filter(|node| node.datacenter == datacenter) {
            node.info = None;
        }
        report
    }

    /// Returns how far the median node clock is ahead of ours, or `None` if no node responded.
    pub fn ahead_ms(&self) -> Option<i64> {
        let mut ahead: Vec<i64> = self.clocks().collect();
        ahead.sort_unstable();
        ahead.get(ahead.len().checked_sub(1)? / 2).copied()
    }

    /// The largest difference between the clocks of two nodes.
    pub fn skew_ms(&self) -> Option<i64> {
        Some(self.clocks().max()? - self.clocks().min()?)
    }

    fn clocks(&self) -> impl Iterator<Item = i64> {
        self.nodes.iter().filter_map(|node| node.info.as_ref()).map(|info| info.ahead_ms)
    }
}

/// Queries every node that is connected.
pub(super) async fn query_nodes(session: &Session, clock: &dyn Clock) -> Vec<Node> {
    let known = session.get_cluster_state();
    let mut nodes = join_all(known.get_nodes_info().iter().map(|node| async move {
        let info = if node.is_connected() {
            within(clock, QUERIES_MAX, query_node(session, node, clock)).await.and_then(Result::ok)
        } else {
            None
        };
        let datacenter = node.datacenter.clone().unwrap_or_default();
        Node { address: node.address.to_string(), datacenter, info }
    }))
    .await;
    nodes.sort_by(|a, b| (&a.datacenter, &a.address).cmp(&(&b.datacenter, &b.address)));
    nodes
}

type QueryError = Box<dyn std::error::Error + Send + Sync>;

async fn query_node(session: &Session, node: &Arc<Known>, clock: &dyn Clock) -> Result<NodeInfo, QueryError> {
    let local = "SELECT release_version FROM system.local WHERE key = 'local'";
    let (version,) = query_one::<(String,)>(session, node, local, ()).await?;
    let commitlog_sync = setting(session, node, "commitlog_sync").await?;
    let paxos = setting(session, node, "paxos_variant").await?;
    let auth_consistency = setting(session, node, "auth_read_consistency_level").await?;
    // Only ScyllaDB reports shard information.
    let is_scylla = node.sharder().is_some();
    let now = "SELECT toTimestamp(now()) FROM system.local WHERE key = 'local'";
    // Warm up first, so that preparing the statement is not included in the measurement.
    query_one::<(CqlTimestamp,)>(session, node, now, ()).await?;
    let before = clock.monotonic();
    let at = clock.now();
    let (theirs,) = query_one::<(CqlTimestamp,)>(session, node, now, ()).await?;
    let took = clock.monotonic().saturating_sub(before);
    let ahead_ms = theirs.0 - at.plus(took / 2).as_millis();
    Ok(NodeInfo { version, paxos, commitlog_sync, auth_consistency, is_scylla, ahead_ms, took })
}

/// Reads a setting from one node. Returns `unknown` instead of an error if the node denies the query or lacks the
/// setting. An error would make a running node look down, and its safety check would be postponed.
async fn setting(session: &Session, node: &Arc<Known>, name: &str) -> Result<String, QueryError> {
    // Do not prepare the statement, so that any error is known to come from this node.
    let mut statement =
        Statement::new(format!("SELECT value FROM system_views.settings WHERE name = '{name}'"));
    let target = SingleTargetLoadBalancingPolicy::new(NodeIdentifier::Node(Arc::clone(node)), None);
    statement.set_load_balancing_policy(Some(target));
    let row = match session.query_unpaged(statement, ()).await {
        Ok(result) => result.into_rows_result()?.maybe_first_row::<(String,)>()?,
        Err(error) if classify(&error, false).retryable => return Err(error.into()),
        Err(_) => None,
    };
    Ok(row.map_or_else(|| UNKNOWN.to_owned(), |(value,)| value))
}

async fn query_one<R>(
    session: &Session,
    node: &Arc<Known>,
    cql: &str,
    values: impl SerializeRow,
) -> Result<R, QueryError>
where
    R: for<'a> scylla::deserialize::row::DeserializeRow<'a, 'a>,
{
    let mut statement = prepare(session, cql).await?;
    let target = SingleTargetLoadBalancingPolicy::new(NodeIdentifier::Node(Arc::clone(node)), None);
    statement.set_load_balancing_policy(Some(target));
    Ok(session.execute_unpaged(&statement, values).await?.into_rows_result()?.single_row::<R>()?)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn node_info(version: &str, commitlog_sync: &str, ahead_ms: i64) -> NodeInfo {
        let text = str::to_owned;
        let version = text(version);
        let commitlog_sync = text(commitlog_sync);
        NodeInfo {
            version,
            paxos: text("v2"),
            auth_consistency: text("QUORUM"),
            is_scylla: false,
            commitlog_sync,
            ahead_ms,
            took: Duration::ZERO,
        }
    }

    #[test]
    fn outdated_and_non_durable_nodes_are_rejected() {
        let scylla = NodeInfo { is_scylla: true, ..node_info("3.0.8", UNKNOWN, 0) };
        assert_eq!(scylla.risk(CommitlogSync::Any), Some(Risk::Scylla));
        for (version, sync, allowed, expected) in [
            ("5.0.6", "batch", CommitlogSync::BatchOrGroup, ""),
            ("4.1.6", "group", CommitlogSync::BatchOrGroup, ""),
            ("5.0-beta1", "group", CommitlogSync::BatchOrGroup, ""),
            ("4.1.5", "batch", CommitlogSync::Any, "4.1.6"),
            ("4.1", "batch", CommitlogSync::Any, "4.1.6"),
            ("3.11.19", "batch", CommitlogSync::BatchOrGroup, "too old"),
            ("5.0.6", "periodic", CommitlogSync::BatchOrGroup, "`periodic`"),
            ("5.0.6", "periodic", CommitlogSync::Any, ""),
            ("5.0.6", UNKNOWN, CommitlogSync::BatchOrGroup, "GRANT SELECT"),
            ("5.0.6", UNKNOWN, CommitlogSync::Any, ""),
        ] {
            let risk =
                node_info(version, sync, 0).risk(allowed).map(|risk| risk.to_string()).unwrap_or_default();
            assert_eq!(risk.is_empty(), expected.is_empty(), "{version} {sync}: {risk}");
            assert!(risk.contains(expected), "{risk}");
        }
    }

    #[test]
    fn failure_margin_assumes_the_worst_case() {
        let node = |datacenter: &str, ahead: Option<i64>| Node {
            address: "a".to_owned(),
            datacenter: datacenter.to_owned(),
            info: ahead.map(|ahead| node_info("5.0.6", "batch", ahead)),
        };
        let replication: BTreeMap<String, usize> =
            [("dc1", 2), ("dc2", 2), ("dc3", 1)].map(|(name, replicas)| (name.to_owned(), replicas)).into();
        let mut report = Report {
            nodes: vec![
                node("dc1", Some(5)),
                node("dc1", Some(-3)),
                node("dc2", Some(900)),
                node("dc2", None),
                node("dc3", Some(1)),
            ],
            replication: Some(Replication(replication)),
            schema_agrees: true,
        };
        assert_eq!((report.margin(), report.ahead_ms(), report.skew_ms()), (Some(1), Some(1), Some(903)));
        for at in [0, 1] {
            report.nodes[at].info = None;
        }
        assert_eq!(report.margin(), Some(-1));
        report.nodes.extend([node("dc4", None), node("dc4", None)]);
        assert_eq!(report.margin(), Some(-1), "a datacenter without replicas should not affect the margin");

        report.nodes = vec![node("dc1", Some(0))];
        report.replication = "dc1=3".parse().ok();
        assert_eq!(report.margin(), Some(-1), "a single node should count as only one of three replicas");
    }
}
