//! Non-destructive access to a cluster. Provides node addresses, keyspaces, and the network locations where a `pd`
//! server can run.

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

/// How long to wait for a new keyspace to reach every node.
const KEYSPACE_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for each network operation while executing a statement.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// The cluster operations that tests can use without disrupting other tests.
pub struct Access {
    pub network: Network,
    /// Number of keyspace names used so far.
    keyspaces: Mutex<u32>,
}

/// A network location where a `pd` server can run. Each datacenter has one, alongside its Cassandra nodes.
pub struct Place {
    /// The IP address of a server that runs in this place.
    pub address: IpAddr,
    /// The place's network namespace, if it has one.
    namespace: Option<PathBuf>,
}

impl Access {
    pub(super) fn new(network: Network) -> Self {
        Self { network, keyspaces: Mutex::new(0) }
    }

    /// Returns a node's IP address. Every node serves CQL on port 9042.
    pub fn address(&self, node: u8) -> IpAddr {
        self.network.address(Member::Node(node))
    }

    pub fn contact_points(&self) -> Vec<SocketAddr> {
        NODES.map(|node| SocketAddr::new(self.address(node), PORT)).collect()
    }

    /// Returns the store URL for a keyspace, with `datacenter` as the preferred datacenter.
    pub fn url(&self, keyspace: &str, datacenter: Datacenter) -> String {
        let hosts: Vec<_> = self.contact_points().iter().map(SocketAddr::to_string).collect();
        format!("cassandra://{}/{keyspace}?dc={}", hosts.join(","), datacenter.name())
    }

    /// Creates a new keyspace, waits until it exists on every node, and returns its name.
    pub fn keyspace(&self) -> String {
        static SCHEMA_LOCK: Mutex<()> = Mutex::new(());
        let name = self.keyspace_name();
        let create = format!("CREATE KEYSPACE IF NOT EXISTS {name} WITH replication = {REPLICATION}");
        // Create one keyspace at a time, because nodes are slow to apply concurrent schema changes.
        let _guard = SCHEMA_LOCK.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        self.retry_statement(1, &create);
        for node in NODES {
            self.retry_statement(node, &format!("USE {name}"));
        }
        name
    }

    /// Returns an unused keyspace name, for a test that creates the keyspace itself.
    pub fn keyspace_name(&self) -> String {
        let mut keyspaces = self.keyspaces.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        *keyspaces += 1;
        format!("pd_{keyspaces}")
    }

    /// Retries an idempotent statement on this node until it succeeds.
    fn retry_statement(&self, node: u8, statement: &str) {
        let mut last_error = String::new();
        let done = poll(KEYSPACE_TIMEOUT, || {
            let result = cql::execute(self.address(node), statement, Consistency::Quorum, STATEMENT_TIMEOUT);
            result.map_err(|error| last_error = error.to_string()).is_ok()
        });
        assert!(done, "node {node}: {statement}: {last_error}");
    }

    /// Returns the address at which servers can reach the test process, for example to call its webhook receiver.
    pub fn tests(&self) -> IpAddr {
        self.network.address(Member::Tests)
    }

    /// Returns the place for a server in this datacenter. Without root, all places share the host's network.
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
    /// Runs the closure on a separate thread in the place's network namespace. Sockets that the closure opens stay
    /// in that namespace.
    pub fn inside<T: Send>(&self, action: impl FnOnce() -> T + Send) -> T {
        let enter = || {
            if let Some(namespace) = &self.namespace {
                enter_network_namespace(namespace);
            }
            action()
        };
        std::thread::scope(|scope| scope.spawn(enter).join().unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// Returns a command that runs `program` in this place. There is no wrapper process, so signals reach the
    /// program directly.
    pub fn command(&self, program: &str) -> Command {
        let Some(namespace) = &self.namespace else { return Command::new(program) };
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", namespace.display())).arg(program);
        command
    }
}
