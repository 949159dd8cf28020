//! Using a cluster: its addresses, keyspaces, and places to run a server in.

use std::net::{IpAddr, SocketAddr};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use super::cql::{self, Consistency, PORT};
use super::network::{Member, Network};
use super::{DATACENTERS, Datacenter, NODES, REPLICATION};
use crate::rig::poll;

/// How long it may take until every node knows a new keyspace.
const KEYSPACE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long each network operation of a statement may take.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// What tests may use of a cluster without breaking it.
pub struct Access {
    pub network: Network,
    /// Number of keyspace names used so far.
    keyspaces: Mutex<u32>,
}

/// Where a server can run: beside the nodes of a datacenter.
pub struct Place {
    /// Where a server here listens, and others reach it.
    pub address: IpAddr,
    /// Its network namespace, if it has one.
    namespace: Option<PathBuf>,
}

impl Access {
    pub(super) fn new(network: Network) -> Self {
        Self { network, keyspaces: Mutex::new(0) }
    }

    /// The address of a node, which serves CQL on port 9042.
    pub fn address(&self, node: u8) -> IpAddr {
        self.network.address(Member::Node(node))
    }

    pub fn contact_points(&self) -> Vec<SocketAddr> {
        NODES.map(|node| SocketAddr::new(self.address(node), PORT)).collect()
    }

    /// The store URL of a keyspace, with this datacenter as the preferred one.
    pub fn url(&self, keyspace: &str, datacenter: Datacenter) -> String {
        let hosts: Vec<_> = self.contact_points().iter().map(SocketAddr::to_string).collect();
        format!("cassandra://{}/{keyspace}?dc={}", hosts.join(","), datacenter.name())
    }

    /// Creates a new keyspace, waits until every node knows it, and returns its name.
    pub fn keyspace(&self) -> String {
        static SCHEMA_LOCK: Mutex<()> = Mutex::new(());
        let name = self.keyspace_name();
        let create = format!("CREATE KEYSPACE IF NOT EXISTS {name} WITH replication = {REPLICATION}");
        // One at a time: nodes are slow to learn several new schemas at once.
        let _one = SCHEMA_LOCK.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        self.retry_statement(1, &create);
        for node in NODES {
            self.retry_statement(node, &format!("USE {name}"));
        }
        name
    }

    /// An unused name, for a test that creates the keyspace itself.
    pub fn keyspace_name(&self) -> String {
        let mut keyspaces = self.keyspaces.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        *keyspaces += 1;
        format!("pd_{keyspaces}")
    }

    /// Retries a statement on this node until it succeeds. It must be repeatable.
    fn retry_statement(&self, node: u8, statement: &str) {
        let mut said = String::new();
        let done = poll(KEYSPACE_TIMEOUT, || {
            let result = cql::execute(self.address(node), statement, Consistency::Quorum, STATEMENT_TIMEOUT);
            result.map_err(|error| said = error.to_string()).is_ok()
        });
        assert!(done, "node {node}: {statement}: {said}");
    }

    /// Where servers reach this process, such as a receiver of webhooks in it.
    pub fn tests(&self) -> IpAddr {
        self.network.address(Member::Tests)
    }

    /// The place for a server in this datacenter. Without root, all places are this machine itself.
    pub fn place(&self, datacenter: Datacenter) -> Place {
        let member = Member::Place(datacenter);
        Place { address: self.network.address(member), namespace: self.network.namespace_of(member) }
    }

    pub fn places(&self) -> Vec<Place> {
        DATACENTERS.into_iter().map(|datacenter| self.place(datacenter)).collect()
    }
}

#[cfg(target_os = "linux")]
fn enter_network_namespace(path: &Path) {
    use std::os::fd::AsFd as _;

    use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

    let namespace = std::fs::File::open(path).unwrap();
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
}

#[cfg(not(target_os = "linux"))]
fn enter_network_namespace(_path: &Path) {
    panic!("network namespaces require Linux");
}

impl Place {
    /// Runs `what` in the place's network namespace, on a separate thread. Sockets that it opens stay in the namespace.
    pub fn inside<T: Send>(&self, what: impl FnOnce() -> T + Send) -> T {
        let enter = || {
            if let Some(space) = &self.namespace {
                enter_network_namespace(space);
            }
            what()
        };
        std::thread::scope(|scope| scope.spawn(enter).join().unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// A command that runs this program in the place. The process is that of the program itself, so signals reach it.
    pub fn command(&self, program: &str) -> Command {
        let Some(space) = &self.namespace else { return Command::new(program) };
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", space.display())).arg(program);
        command
    }
}
