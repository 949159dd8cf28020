//! The network that connects the nodes and the servers. It uses network namespaces when running as root, and
//! loopback addresses otherwise.

use std::fs;
use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use super::supervisor::{Process, Supervisor};
use super::{DATACENTERS, Datacenter, NODES};
use crate::rig::poll;

/// Number of subnets to choose from. They are the /24 subnets of 198.18.0.0/15, a range that is reserved for
/// network testing.
const NETWORKS: u32 = 512;
const NAMESPACE_TIMEOUT: Duration = Duration::from_secs(30);
/// The last byte of a MAC address that belongs to no member. Packets sent to this address are lost.
const UNUSED_ADDRESS: u8 = 0xff;

/// A participant in the network.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Member {
    /// A Cassandra node, numbered from 1.
    Node(u8),
    /// The place where a datacenter's `pd` server runs.
    Place(Datacenter),
    /// The process that runs the tests, and everything else outside the cluster.
    Tests,
}

/// The network of one cluster.
pub enum Network {
    /// Each member has its own namespace. A bridge in a separate namespace connects them, and this process has a
    /// link to that bridge. ARP is never used, because each member starts with a complete neighbor table.
    Namespaces { net: [u8; 3], link: String, holders: Vec<(Member, Process)> },
    /// The members use loopback addresses on this machine. The TCP listener acts as a lock that keeps other test
    /// runs from using the same subnet.
    Loopback { net: [u8; 3], _claim: TcpListener },
}

impl Member {
    fn all() -> impl Iterator<Item = Self> {
        let places = DATACENTERS.into_iter().map(Self::Place);
        NODES.map(Self::Node).chain(places).chain([Self::Tests])
    }

    /// Returns the last byte of the member's IP address and MAC address.
    fn number(self) -> u8 {
        match self {
            Self::Node(number) => number,
            Self::Place(datacenter) => 11 + datacenter as u8,
            Self::Tests => 254,
        }
    }
}

impl Network {
    /// Creates the network, using namespaces if this process may create them, and loopback addresses otherwise.
    ///
    /// # Panics
    /// Panics if namespaces are permitted but cannot be created.
    pub fn create(supervisor: &Supervisor) -> Self {
        if rustix::process::geteuid().is_root() && can_create_namespaces() {
            Self::namespaces(supervisor)
        } else {
            Self::loopback()
        }
    }

    fn loopback() -> Self {
        let start = std::process::id();
        let free = (0..250 * 250).find_map(|step| {
            let at = start + step;
            let net = [127, u8::try_from(1 + at / 250 % 250).unwrap(), u8::try_from(at % 250).unwrap()];
            let claim = TcpListener::bind((address(net, 254), super::cql::PORT)).ok()?;
            Some(Self::Loopback { net, _claim: claim })
        });
        free.expect("a free loopback network")
    }

    fn namespaces(supervisor: &Supervisor) -> Self {
        let hub = namespace(supervisor, "hub");
        let members = Member::all().filter(|&member| member != Member::Tests);
        let holders: Vec<_> = members
            .map(|member| (member, namespace(supervisor, &format!("net{}", member.number()))))
            .collect();
        // Each subnet has its own link name, and link names must be unique on a machine. Concurrent runs therefore
        // cannot pick the same subnet.
        let start = std::process::id();
        let (net, link) = (0..NETWORKS)
            .find_map(|step| {
                let at = (start + step) % NETWORKS;
                let net = [198, 18 + u8::try_from(at / 256).unwrap(), u8::try_from(at % 256).unwrap()];
                let link = format!("pdc{at}");
                let mac = mac(Member::Tests.number());
                let add = format!("link add {link} address {mac} type veth peer name up0 netns {}", hub.id());
                match ip(None, &add) {
                    Ok(()) => Some((net, link)),
                    Err(error) if error.contains("File exists") => None,
                    Err(error) => panic!("no network for the cluster: {error}"),
                }
            })
            .expect("a free network");
        let mut lines = "link add br0 type bridge\nlink set br0 up\nlink set up0 master br0 up\n".to_owned();
        for (member, holder) in &holders {
            let number = member.number();
            let id = holder.id();
            let mac = mac(number);
            lines += &format!("link add m{number} type veth peer name eth0 address {mac} netns {id}\n");
            lines += &format!("link set m{number} master br0 up\n");
        }
        ip(Some(hub), &lines).unwrap();
        let network = Self::Namespaces { net, link, holders };
        Member::all().for_each(|member| network.configure(member));
        network
    }

    /// Assigns a member its IP address, and adds the MAC addresses of all other members to its neighbor table.
    fn configure(&self, member: Member) {
        let Self::Namespaces { link, .. } = self else { return };
        let own = self.address(member);
        let (holder, device) = self.namespace_and_device(member);
        let mut lines = match holder {
            Some(_) => format!("link set lo up\naddr add {own}/24 dev {device}\nlink set {device} up\n"),
            None => format!("addr add {own}/24 dev {link}\nlink set {link} up\n"),
        };
        for other in Member::all().filter(|&other| other != member) {
            lines += &self.neighbor(other, device, other.number());
        }
        ip(holder, &lines).unwrap();
    }

    /// Returns the process that holds a member's namespace, and the name of the member's device in it.
    fn namespace_and_device(&self, member: Member) -> (Option<Process>, &str) {
        let Self::Namespaces { link, holders, .. } = self else { return (None, "lo") };
        match holders.iter().find(|(holder, _)| *holder == member) {
            Some((_, process)) => (Some(*process), "eth0"),
            None => (None, link),
        }
    }

    /// Returns the `ip` command that sets a member's MAC address in the neighbor table.
    fn neighbor(&self, member: Member, device: &str, number: u8) -> String {
        let address = self.address(member);
        let mac = mac(number);
        format!("neigh replace {address} lladdr {mac} dev {device} nud permanent\n")
    }

    /// Returns the name of the link from this process to the other members, if there is one.
    pub fn link(&self) -> Option<&str> {
        match self {
            Self::Namespaces { link, .. } => Some(link),
            Self::Loopback { .. } => None,
        }
    }

    /// Whether packets can be dropped.
    pub fn can_partition(&self) -> bool {
        matches!(self, Self::Namespaces { .. })
    }

    /// Returns a member's IP address. Without namespaces, the places and the test process share 127.0.0.1.
    pub fn address(&self, member: Member) -> IpAddr {
        match (self, member) {
            (Self::Loopback { net, .. }, Member::Node(number)) => address(*net, number),
            (Self::Loopback { .. }, _) => IpAddr::V4(Ipv4Addr::LOCALHOST),
            (Self::Namespaces { net, .. }, _) => address(*net, member.number()),
        }
    }

    /// Returns the path of a member's namespace, or `None` if the member uses the host's network.
    pub fn namespace_of(&self, member: Member) -> Option<PathBuf> {
        self.namespace_and_device(member).0.map(namespace_path)
    }

    /// Starts or stops silently dropping every packet from `from` to `to`.
    ///
    /// Packets are dropped by sending them to a MAC address that does not exist.
    pub fn set_lost(&self, from: Member, to: &[Member], lost: bool) {
        assert!(self.can_partition(), "simulating packet loss requires network namespaces");
        let (holder, device) = self.namespace_and_device(from);
        let others = to.iter().filter(|&&to| to != from);
        let lines: String = others
            .map(|&to| self.neighbor(to, device, if lost { UNUSED_ADDRESS } else { to.number() }))
            .collect();
        ip(holder, &lines).unwrap();
    }

    /// Stops dropping packets.
    pub fn heal(&self) {
        if self.can_partition() {
            let all: Vec<_> = Member::all().collect();
            all.iter().for_each(|&from| self.set_lost(from, &all, false));
        }
    }
}

fn address(net: [u8; 3], last: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(net[0], net[1], net[2], last))
}

fn mac(last: u8) -> String {
    format!("02:70:64:00:00:{last:02x}")
}

/// Starts a process that holds a new network namespace. When the process exits, the namespace and its links are
/// removed.
fn namespace(supervisor: &Supervisor, name: &str) -> Process {
    let process = supervisor.run(name, "exec unshare --net sleep infinity\n");
    let ours = fs::read_link("/proc/self/ns/net").ok();
    let appeared = poll(NAMESPACE_TIMEOUT, || {
        let theirs = fs::read_link(namespace_path(process)).ok();
        theirs.is_some() && theirs != ours
    });
    assert!(appeared, "the network namespace was not created: {}", supervisor.tail(&format!("{name}.out")));
    process
}

/// Whether this process may create network namespaces. Even root may lack the capability in a container.
fn can_create_namespaces() -> bool {
    let runs = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    };
    runs("unshare", &["--net", "ip", "link", "add", "up0", "type", "veth", "peer", "name", "up1"])
        && runs("unshare", &["--net", "ip", "link", "add", "br0", "type", "bridge"])
        && runs("nsenter", &["--version"])
}

fn namespace_path(process: Process) -> PathBuf {
    Path::new("/proc").join(process.id().to_string()).join("ns/net")
}

/// Runs a batch of `ip` commands in the namespace of the process `inside`, or in the current namespace if `inside`
/// is `None`.
fn ip(inside: Option<Process>, lines: &str) -> Result<(), String> {
    let mut command = Command::new(if inside.is_some() { "nsenter" } else { "ip" });
    if let Some(process) = inside {
        command.arg(format!("--net={}", namespace_path(process).display())).arg("ip");
    }
    command.args(["-batch", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| format!("ip: {error}"))?;
    child.stdin.take().expect("piped").write_all(lines.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(format!("{}\n{lines}", stderr.trim())) }
}
