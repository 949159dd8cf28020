//! Five real Cassandra nodes in three datacenters, started once for all tests of a run, with failures to inject.
//!
//! A test that only uses the cluster calls [`shared`]; one that breaks something calls [`alone`]. Exclusive access excludes
//! all other tests, and the cluster is repaired before the next one gets it. A benchmark starts its own with
//! [`Cluster::start`]. Calls block.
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

/// The nodes' numbers.
pub const NODES: RangeInclusive<u8> = 1..=5;
pub const DATACENTERS: [Datacenter; 3] = [Datacenter::One, Datacenter::Two, Datacenter::Three];
/// The replication of all keyspaces in tests: every node has everything.
pub const REPLICATION: &str = "{'class': 'NetworkTopologyStrategy', 'dc1': 2, 'dc2': 2, 'dc3': 1}";

/// How long it may take until all nodes serve. Generous: the machine may be busy with other tests.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// How long nodes that serve may take to find each other, and how often they are started until they do.
const RING_TIMEOUT: Duration = Duration::from_secs(150);
const STARTS_MAX: u32 = 4;
/// After this long without success, a change of the schema makes nodes ask for missing tables.
const SCHEMA_CHANGE_INTERVAL: Duration = Duration::from_secs(10);
/// How long nodes that reach each other may take to agree on the schema.
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(60);
/// How long each network operation of a statement may take.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// The table whose writes show that the cluster is complete.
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

/// What the JVMs of the nodes are optimised for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Speed {
    /// A quick start, and little load on the machine: for tests.
    Start,
    /// Cassandra's full speed: for benchmarks.
    Work,
}

/// A running cluster. It ends when dropped, and at the latest with this process.
///
/// [`Access`] has the methods to use it, `failures` those to break it.
pub struct Cluster {
    access: Access,
    pub nodes: Mutex<Vec<Node>>,
    // Last, because dropping it ends what the other fields refer to.
    pub supervisor: Supervisor,
}

impl Datacenter {
    /// Its name in Cassandra.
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
    /// A line that says what is missing on this machine.
    ///
    /// # Panics
    /// When the nodes do not come up.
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
            // Nodes that start together on a busy machine may fail to find each other for many minutes. Starting them
            // again is quicker.
            let ring = cluster.see_each_other(&NODES.collect::<Vec<_>>(), Consistency::All, RING_TIMEOUT);
            match ring.and_then(|()| cluster.wait_for_schema_agreement()) {
                Ok(()) => return Ok(cluster),
                Err(said) => assert!(attempts < STARTS_MAX, "{said}\n{}", cluster.logs()),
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

    /// Retries a repeatable statement until some node has executed it, because nodes of a new ring are not ready yet.
    fn retry_on_any_node(&self, statement: &str) {
        let mut said = String::new();
        let done = poll(START_TIMEOUT, || {
            let result = cql::execute(self.address(1), statement, Consistency::Quorum, STATEMENT_TIMEOUT);
            result.map_err(|error| said = error.to_string()).is_ok()
        });
        assert!(done, "{statement}: {said}\n{}", self.logs());
    }

    /// Waits until every node serves clients and reaches all others, so that a write to all succeeds.
    ///
    /// # Panics
    /// After `limit`; prints the nodes' last log lines.
    pub fn wait_until_whole(&self, limit: Duration) {
        self.wait_until_see_each_other(&NODES.collect::<Vec<_>>(), Consistency::All, limit);
    }

    /// Waits until each of these nodes, as a coordinator, writes with this consistency.
    ///
    /// # Panics
    /// After `limit`; prints the nodes' last log lines.
    pub fn wait_until_see_each_other(&self, nodes: &[u8], consistency: Consistency, limit: Duration) {
        if let Err(said) = self.see_each_other(nodes, consistency, limit) {
            panic!("{said}\n{}", self.logs());
        }
    }

    fn see_each_other(&self, nodes: &[u8], consistency: Consistency, limit: Duration) -> Result<(), String> {
        let statement = format!("INSERT INTO {HEALTH} (id, at) VALUES (0, now())");
        for &number in nodes {
            let (clock, mut nudges, mut said) = (SystemClock::new(), 0, String::new());
            let whole = poll(limit, || {
                let result = cql::execute(self.address(number), &statement, consistency, STATEMENT_TIMEOUT);
                if result.is_err() {
                    std::thread::sleep(Duration::from_millis(200));
                    // A node that missed the table asks for it when the schema changes.
                    if clock.monotonic() > SCHEMA_CHANGE_INTERVAL * (nudges + 1) {
                        nudges += 1;
                        let alter = format!("ALTER TABLE {HEALTH} WITH comment = '{number} {nudges}'");
                        let _ =
                            cql::execute(self.address(number), &alter, Consistency::One, STATEMENT_TIMEOUT);
                    }
                }
                result.map_err(|error| said = error.to_string()).is_ok()
            });
            if !whole {
                return Err(format!("node {number} does not write to all: {said}"));
            }
        }
        Ok(())
    }

    /// Without schema agreement, writes still succeed, but every `CREATE` through a driver times out.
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
