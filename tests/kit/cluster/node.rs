//! A single Cassandra node: its configuration, its process, and how to kill and restart it.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use rustix::process::Signal;

use super::fetch::Tools;
use super::supervisor::{Process, Supervisor};
use super::{Datacenter, Speed};
use crate::rig::power::{SyncTracker, Unsynced, list_files};

/// The JVM heap size of a node. A node needs about the same amount again off-heap.
const HEAP: &str = "384M";

/// A node, running or not.
pub struct Node {
    number: u8,
    home: PathBuf,
    process: Option<Process>,
    power_supply: Option<SyncTracker>,
    /// The command prefix that enters the node's network namespace.
    enter_namespace: String,
    command: String,
    /// The command prefix that runs a Java class from Cassandra's jars.
    java: String,
    /// The contents of `cassandra.yaml`, without the extra setting that a simulated power supply requires.
    configuration: String,
}

/// The settings that all nodes of a cluster share.
pub(super) struct ClusterSettings<'a> {
    pub(super) supervisor: &'a Supervisor,
    pub(super) tools: &'a Tools,
    pub(super) seeds: String,
    pub(super) speed: Speed,
}

impl Node {
    /// Writes a node's configuration files. The node will run in the given network namespace, if any.
    pub(super) fn prepare(
        common: &ClusterSettings<'_>,
        number: u8,
        address: IpAddr,
        namespace: Option<&Path>,
    ) -> Self {
        let name = format!("n{number}");
        let home = common.supervisor.folder().join(&name);
        for folder in ["disk", "tmp"] {
            fs::create_dir_all(home.join(folder)).unwrap();
        }
        // Spread the tokens evenly around the ring.
        let token = i64::MIN.wrapping_add_unsigned(u64::MAX / 5 * u64::from(number - 1) + 1);
        let tier = match common.speed {
            Speed::Start => "1",
            Speed::Work => "4",
        };
        let fill = |template: &str| {
            let text = fs::read_to_string(super::template_dir().join(template)).unwrap();
            text.replace("@HOME@", home.to_str().expect("a temporary folder in UTF-8"))
                .replace("@ADDRESS@", &address.to_string())
                .replace("@SEEDS@", &common.seeds)
                .replace("@TOKEN@", &token.to_string())
                .replace("@HEAP@", HEAP)
                .replace("@TIER@", tier)
        };
        fs::write(home.join("jvm.options"), fill("jvm.options")).unwrap();
        fs::write(home.join("logback.xml"), fill("logback.xml")).unwrap();
        let datacenter = Datacenter::for_node(number).name();
        fs::write(home.join("rackdc.properties"), format!("dc={datacenter}\nrack=r{number}\n")).unwrap();
        let enter_namespace =
            namespace.map(|path| format!("nsenter --net={}", path.display())).unwrap_or_default();
        let command = [
            common.tools.java.display().to_string(),
            format!("@{}", home.join("jvm.options").display()),
            format!("-cp '{}'", common.tools.jars),
            "org.apache.cassandra.service.CassandraDaemon".to_owned(),
        ]
        .join(" ");
        let configuration = fill("cassandra.yaml");
        Self {
            number,
            home,
            process: None,
            power_supply: None,
            enter_namespace,
            command,
            java: format!("{} -cp '{}'", common.tools.java.display(), common.tools.jars),
            configuration,
        }
    }

    /// Returns the path of the node's log, relative to the cluster directory.
    pub(super) fn log(&self) -> String {
        format!("n{}/system.log", self.number)
    }

    /// Returns the name of the file that captures the node's standard output and error.
    pub(super) fn out(&self) -> String {
        format!("n{}.out", self.number)
    }

    /// Starts the node's process without waiting for it to become ready.
    pub(super) fn start(&mut self, supervisor: &Supervisor) {
        if self.is_running() {
            return;
        }
        let mut configuration = self.configuration.clone();
        let mut environment = String::new();
        if let Some(power) = &self.power_supply {
            // Writes through mmap cannot be intercepted. Enabling compression makes Cassandra write the commit log
            // with system calls instead.
            configuration += "commitlog_compression: [{ class_name: LZ4Compressor }]\n";
            let assignments: Vec<_> =
                power.env().iter().map(|(name, value)| format!("{name}='{}'", value.display())).collect();
            environment = format!("env {}", assignments.join(" "));
        }
        fs::write(self.home.join("cassandra.yaml"), configuration).unwrap();
        let home = self.home.display();
        let script =
            format!("cd '{home}' || exit 1\nexec {} {environment} {}\n", self.enter_namespace, self.command);
        self.process = Some(supervisor.run(&format!("n{}", self.number), &script));
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some_and(Process::is_running)
    }

    /// Kills the process. Unsynced writes survive, because the machine itself keeps running.
    pub(super) fn kill(&mut self) {
        if let Some(process) = self.process.take() {
            process.kill();
        }
    }

    /// Freezes the process immediately. Its connections stay open.
    pub(super) fn freeze(&self) {
        self.signal(Signal::STOP);
    }

    /// Thaws the process.
    pub(super) fn thaw(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        if let Some(process) = self.process {
            process.signal(signal);
        }
    }

    /// Configures the node to require a password after its next start. TLS connections also need a client
    /// certificate signed by `authority`, but plaintext connections are still accepted. Both arguments are PEM
    /// files.
    pub fn require_login(&mut self, identity: &Path, authority: &Path) {
        let settings = format!(
            "client_encryption_options:\n  enabled: true\n  optional: true\n  require_client_auth: true\n  \
             ssl_context_factory:\n    class_name: org.apache.cassandra.security.PEMBasedSslContextFactory\n  \
             keystore: {}\n  truststore: {}\n",
            identity.display(),
            authority.display()
        );
        let open = std::mem::take(&mut self.configuration);
        self.configuration = open
            .replace("AllowAllAuthenticator", "PasswordAuthenticator")
            .replace("AllowAllAuthorizer", "CassandraAuthorizer")
            + &settings;
    }

    /// Enables JMX, which [`nodetool`](Self::nodetool) needs. The change takes effect on the node's next start. JMX
    /// listens only on the loopback address.
    pub fn enable_jmx(&self) {
        let path = self.home.join("jvm.options");
        let options =
            fs::read_to_string(&path).unwrap().replace("mbean_registration=true", "mbean_registration=false");
        fs::write(path, format!("{options}-Dcassandra.jmx.local.port={}\n", self.jmx_port())).unwrap();
    }

    /// Returns the node's JMX port. Each node needs its own port, because without root all nodes share one loopback
    /// address.
    fn jmx_port(&self) -> u16 {
        17_190 + u16::from(self.number)
    }

    /// Runs Cassandra's `nodetool` against this node.
    pub fn nodetool(&self, arguments: &str) -> Output {
        let node_options = fs::read_to_string(self.home.join("jvm.options")).unwrap();
        let module_options: Vec<_> = node_options.lines().filter(|line| line.starts_with("--add-")).collect();
        // Override `user.home`, because nodetool writes a history file there.
        let options = format!(
            "-Xmx128M -XX:TieredStopAtLevel=1 -Duser.home='{}' {}",
            self.home.display(),
            module_options.join(" ")
        );
        let script = format!(
            "{} {} {options} org.apache.cassandra.tools.NodeTool -h 127.0.0.1 -p {} {arguments}",
            self.enter_namespace,
            self.java,
            self.jmx_port()
        );
        Command::new("bash").args(["-c", &script]).output().unwrap()
    }

    /// Adds a line to `cassandra.yaml`. The setting takes effect on the next start.
    pub fn add_setting(&mut self, line: &str) {
        self.configuration += &format!("{line}\n");
    }

    /// Puts the commit log on a simulated power supply, beginning with the next start. The node must not be
    /// running.
    pub(super) fn add_power_supply(&mut self) {
        assert!(!self.is_running(), "the simulated power supply must be added before the node starts");
        // Only the commit log is tracked. The data files do not need tracking, because Cassandra does not depend on
        // any file that it leaves unsynced. It either rebuilds such a file or reads a different one.
        let commitlog = self.home.join("disk/commitlog");
        fs::create_dir_all(&commitlog).unwrap();
        self.power_supply = Some(SyncTracker::of(&commitlog));
    }

    /// Reduces the commit log to what would survive a power failure. The node must have a simulated power supply,
    /// and must already have been killed.
    pub(super) fn cut_power(&mut self, unsynced: Unsynced) {
        assert!(!self.is_running(), "the node must be killed before its power is cut");
        let commitlog = self.home.join("disk/commitlog");
        let before = list_files(&commitlog);
        self.power_supply.take().expect("a power supply since the start").cut(unsynced);
        // Cassandra never syncs the commit log directory, so the disk image still contains segments that Cassandra
        // has deleted. Remove them, because a real disk would have persisted the deletions soon afterward, and the
        // segments contain nothing that is still needed.
        for segment in list_files(&commitlog).iter().filter(|segment| !before.contains(segment)) {
            fs::remove_file(commitlog.join(segment)).unwrap();
        }
    }

    pub(super) fn has_power_supply(&self) -> bool {
        self.power_supply.is_some()
    }

    /// Removes the simulated power supply. The change takes effect on the next start.
    pub(super) fn remove_power_supply(&mut self) {
        self.power_supply = None;
    }
}
