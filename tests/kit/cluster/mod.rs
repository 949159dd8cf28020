//! A real Cassandra cluster of five nodes in three datacenters, with fault injection. It is started once and shared
//! by all tests in a run.
//!
//! A test that only uses the cluster calls [`shared`]. A test that injects faults calls [`alone`], which makes all
//! other tests wait, and the cluster is repaired before the next test gets it. A benchmark starts its own cluster
//! with [`Cluster::start`]. All calls are blocking.
#![allow(clippy::unwrap_used, reason = "tests")]

mod access;
pub mod cql;
mod failures;
pub mod fetch;
mod gate;
mod network;
mod node;
pub mod supervisor;

use std::net::IpAddr;
use std::ops::{Deref, RangeInclusive};
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

pub use access::{Access, Place};
use cql::Consistency;
use fetch::Tools;
pub use gate::{Alone, Shared, alone, alone_with_partitions, shared};
pub use network::Member;
use pd_base::clock::{Clock as _, SystemClock};

use crate::rig::poll;
use network::Network;
use node::{ClusterSettings, Node};
use supervisor::Supervisor;

/// The node numbers.
pub const NODES: RangeInclusive<u8> = 1..=5;
pub const DATACENTERS: [Datacenter; 3] = [Datacenter::One, Datacenter::Two, Datacenter::Three];
/// The replication settings for all test keyspaces. Every node holds a replica of all data.
pub const REPLICATION: &str = "{'class': 'NetworkTopologyStrategy', 'dc1': 2, 'dc2': 2, 'dc3': 1}";

/// How long to wait until all nodes serve clients. This is generous because the machine may be busy with other
/// tests.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// How long to wait for running nodes to discover each other.
const RING_TIMEOUT: Duration = Duration::from_secs(150);
/// Maximum number of attempts to start the cluster.
const STARTS_MAX: u32 = 4;
/// How often to alter the schema while writes keep failing. A schema change prompts nodes to fetch missing tables.
const SCHEMA_CHANGE_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for connected nodes to agree on the schema.
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for each network operation while executing a statement.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// The table that health checks write to in order to verify that all nodes are reachable.
const HEALTH: &str = "pd_cluster.health";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Datacenter {
    /// Nodes 1 and 2.
    One,
    /// Nodes 3 and 4.
    Two,
    /// Node 5.
    Three,
}

/// What the nodes' JVMs are tuned for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Speed {
    /// Fast startup and low load on the machine, for tests and failover benchmarks.
    Start,
    /// Peak performance, for throughput benchmarks.
    Work,
}

/// A running cluster. It is stopped when dropped, or at the latest when this process exits.
///
/// The methods for using the cluster are on [`Access`], and the fault injection methods are in `failures`.
pub struct Cluster {
    access: Access,
    pub nodes: Mutex<Vec<Node>>,
    // Declared last, because dropping it tears down the resources that the other fields refer to.
    pub supervisor: Supervisor,
}

impl Datacenter {
    /// Returns the datacenter's name in Cassandra.
    pub fn name(self) -> &'static str {
        ["dc1", "dc2", "dc3"][self as usize]
    }

    pub fn nodes(self) -> &'static [u8] {
        [&[1, 2][..], &[3, 4], &[5]][self as usize]
    }

    fn for_node(number: u8) -> Self {
        let home = DATACENTERS.into_iter().find(|datacenter| datacenter.nodes().contains(&number));
        home.expect("a node's number")
    }
}

impl Cluster {
    /// Starts all nodes and waits until each of them sees all others.
    ///
    /// # Errors
    /// Returns a one-line message if a prerequisite is missing on this machine.
    ///
    /// # Panics
    /// Panics if the nodes do not come up.
    pub fn start(speed: Speed) -> Result<Self, String> {
        let tools = fetch::tools()?;
        let statements = [
            format!("CREATE KEYSPACE IF NOT EXISTS pd_cluster WITH replication = {REPLICATION}"),
            format!("CREATE TABLE IF NOT EXISTS {HEALTH} (id int PRIMARY KEY, at timeuuid)"),
        ];
        let mut attempts = 1;
        loop {
            let cluster = Self::prepare(&tools, speed);
            cluster.start_nodes(&NODES.collect::<Vec<_>>());
            for statement in &statements {
                cluster.retry_on_any_node(statement);
            }
            // Nodes that start together on a busy machine may fail to discover each other for many minutes.
            // Restarting them is quicker than waiting.
            let ring = cluster.see_each_other(&NODES.collect::<Vec<_>>(), Consistency::All, RING_TIMEOUT);
            match ring.and_then(|()| cluster.wait_for_schema_agreement()) {
                Ok(()) => return Ok(cluster),
                Err(error) => assert!(attempts < STARTS_MAX, "{error}\n{}", cluster.logs()),
            }
            attempts += 1;
        }
    }

    pub fn prepare(tools: &Tools, speed: Speed) -> Self {
        let supervisor = Supervisor::start();
        let network = Network::create(&supervisor);
        let addresses: Vec<IpAddr> = NODES.map(|number| network.address(Member::Node(number))).collect();
        let seeds: Vec<_> = addresses.iter().map(|address| format!("{address}:7000")).collect();
        let common = ClusterSettings { supervisor: &supervisor, tools, seeds: seeds.join(","), speed };
        let nodes = NODES.zip(&addresses).map(|(number, address)| {
            Node::prepare(&common, number, *address, network.namespace_of(Member::Node(number)).as_deref())
        });
        let nodes = Mutex::new(nodes.collect());
        Self { access: Access::new(network), nodes, supervisor }
    }

    /// Retries an idempotent statement until it succeeds. Retries are needed because the nodes of a new ring take a
    /// while to become ready.
    fn retry_on_any_node(&self, statement: &str) {
        let mut last_error = String::new();
        let done = poll(START_TIMEOUT, || {
            let result = cql::execute(self.address(1), statement, Consistency::Quorum, STATEMENT_TIMEOUT);
            result.map_err(|error| last_error = error.to_string()).is_ok()
        });
        assert!(done, "{statement}: {last_error}\n{}", self.logs());
    }

    /// Waits until every node serves clients and can reach all the others, so that a write at consistency `ALL`
    /// succeeds.
    ///
    /// # Panics
    /// Panics with the nodes' last log lines if this takes longer than `limit`.
    pub fn wait_until_whole(&self, limit: Duration) {
        self.wait_until_see_each_other(&NODES.collect::<Vec<_>>(), Consistency::All, limit);
    }

    /// Waits until each of these nodes can coordinate a write at the given consistency level.
    ///
    /// # Panics
    /// Panics with the nodes' last log lines if this takes longer than `limit`.
    pub fn wait_until_see_each_other(&self, nodes: &[u8], consistency: Consistency, limit: Duration) {
        if let Err(error) = self.see_each_other(nodes, consistency, limit) {
            panic!("{error}\n{}", self.logs());
        }
    }

    fn see_each_other(&self, nodes: &[u8], consistency: Consistency, limit: Duration) -> Result<(), String> {
        let statement = format!("INSERT INTO {HEALTH} (id, at) VALUES (0, now())");
        for &number in nodes {
            let clock = SystemClock::new();
            let mut nudges = 0;
            let mut last_error = String::new();
            let succeeded = poll(limit, || {
                let result = cql::execute(self.address(number), &statement, consistency, STATEMENT_TIMEOUT);
                if result.is_err() {
                    std::thread::sleep(Duration::from_millis(200));
                    // A node that missed the table's creation fetches it on the next schema change.
                    if clock.monotonic() > SCHEMA_CHANGE_INTERVAL * (nudges + 1) {
                        nudges += 1;
                        let alter = format!("ALTER TABLE {HEALTH} WITH comment = '{number} {nudges}'");
                        let _ =
                            cql::execute(self.address(number), &alter, Consistency::One, STATEMENT_TIMEOUT);
                    }
                }
                result.map_err(|error| last_error = error.to_string()).is_ok()
            });
            if !succeeded {
                return Err(format!("node {number} does not write to all: {last_error}"));
            }
        }
        Ok(())
    }

    /// Waits until all nodes report the same schema version. Without schema agreement, writes still succeed, but
    /// every `CREATE` through a driver times out.
    fn wait_for_schema_agreement(&self) -> Result<(), String> {
        let mut versions = Vec::new();
        let agree = poll(SCHEMA_TIMEOUT, || {
            let version = |number| cql::schema_version(self.address(number), STATEMENT_TIMEOUT).ok();
            versions = NODES.map(version).collect();
            let agree = versions.iter().all(|version| version.is_some() && *version == versions[0]);
            if !agree {
                std::thread::sleep(Duration::from_millis(200));
            }
            agree
        });
        if agree { Ok(()) } else { Err(format!("the nodes disagree on the schema: {versions:02x?}")) }
    }

    pub fn logs(&self) -> String {
        let nodes = self.nodes.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let tails = nodes
            .iter()
            .flat_map(|node| [node.log(), node.out()])
            .map(|file| (self.supervisor.tail(&file), file));
        tails.map(|(tail, file)| format!("== {file}\n{tail}\n")).collect()
    }
}

impl Deref for Cluster {
    type Target = Access;

    fn deref(&self) -> &Access {
        &self.access
    }
}

/// The directory with the nodes' configuration templates.
fn template_dir() -> PathBuf {
    crate::in_repository("tests/kit/cluster/templates")
}
