//! The failure scenarios: how each failure is injected and repaired, and the phases of a run.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;

use super::installation::Installation;
use super::load_generators::LoadGenerator;
use super::measurements::{Figures, Impact, Times};
use crate::cluster::cql::{self, Consistency};
use crate::cluster::{Cluster, DATACENTERS, Datacenter, Member, NODES};
use crate::rig::poll;
use crate::rig::power::Unsynced;

/// How long a repaired cluster may take to recover. The limit is generous because the machine may be busy with
/// other tests.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(300);
const SOLE_WORKER_ATTEMPTS: usize = 10;
/// The nodes to take down in order to lose quorum. Only two of the five nodes remain.
const QUORUM: [u8; 3] = [3, 4, 5];

/// The intensity of the load and the duration of each phase.
pub struct Pace {
    /// Number of clients per server.
    pub clients: usize,
    /// Interval between two events from the same client.
    pub pause: Duration,
    pub before: Duration,
    pub during: Duration,
    /// How long a server is frozen.
    pub freeze_duration: Duration,
    pub after: Duration,
    /// Whether one server must be doing all the work before it fails. Moving the work to one server takes time, and
    /// it only matters for measurements.
    pub needs_sole_worker: bool,
}

/// A failure to inject. Server failures always hit the active server, because losing an idle one would have no
/// effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    NodeKilled,
    DatacenterKilled,
    /// Freezes a datacenter other than the active server's preferred one.
    DatacenterFrozen,
    /// Freezes the active server's preferred datacenter.
    PreferredFrozen,
    ServerKilled,
    ServerFrozen,
    /// Kills a datacenter's nodes and its server.
    SiteLost,
    Partition,
    PartitionOneWay,
    QuorumKilled,
    QuorumFrozen,
    /// A server cannot reach any node.
    ServerCutOff,
    /// Quorum is lost, and a server is killed and restarted halfway through the outage.
    RestartInOutage,
    PowerLost,
    /// Servers running an earlier release are upgraded one at a time, and then the storage format is upgraded. Not
    /// included in [`Self::ALL`].
    Upgrade,
}

impl Failure {
    /// All failures, with the quickest scenarios first.
    pub const ALL: [Self; 14] = [
        Self::DatacenterFrozen,
        Self::PreferredFrozen,
        Self::ServerKilled,
        Self::ServerFrozen,
        Self::Partition,
        Self::PartitionOneWay,
        Self::QuorumFrozen,
        Self::ServerCutOff,
        Self::NodeKilled,
        Self::DatacenterKilled,
        Self::SiteLost,
        Self::QuorumKilled,
        Self::RestartInOutage,
        Self::PowerLost,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::NodeKilled => "node-killed",
            Self::DatacenterKilled => "datacenter-killed",
            Self::DatacenterFrozen => "datacenter-frozen",
            Self::PreferredFrozen => "preferred-frozen",
            Self::ServerKilled => "server-killed",
            Self::ServerFrozen => "server-frozen",
            Self::SiteLost => "site-lost",
            Self::Partition => "partition",
            Self::PartitionOneWay => "partition-one-way",
            Self::QuorumKilled => "quorum-killed",
            Self::QuorumFrozen => "quorum-frozen",
            Self::ServerCutOff => "server-cut-off",
            Self::RestartInOutage => "restart-in-outage",
            Self::PowerLost => "power-lost",
            Self::Upgrade => "upgrade",
        }
    }

    fn impact(self) -> Impact {
        match self {
            Self::QuorumKilled | Self::QuorumFrozen | Self::ServerCutOff | Self::RestartInOutage => {
                Impact::Outage
            }
            _ => Impact::StaysUp,
        }
    }

    /// Whether this failure requires a network that can drop packets.
    pub fn needs_partitioning(self) -> bool {
        matches!(self, Self::Partition | Self::PartitionOneWay | Self::ServerCutOff)
    }

    fn affects_server(self) -> bool {
        matches!(self, Self::ServerKilled | Self::ServerFrozen | Self::SiteLost | Self::RestartInOutage)
    }
}

/// A load that is still running and has completed its first phase, so the failure can be injected.
pub(super) struct ActiveLoad {
    pub(super) load: LoadGenerator,
    pub(super) began: Timestamp,
    /// The index of the active server.
    pub(super) worker: usize,
}

impl ActiveLoad {
    /// Starts the load. If the work is split between servers and that would distort the measurement, moves the work
    /// to one server and starts over.
    pub(super) fn start(installation: &Installation, name: &str, pace: &Pace, server_fails: bool) -> Self {
        let needs_sole_worker = server_fails && pace.needs_sole_worker;
        let routing_keys = [installation.context().routing_key.clone()];
        for _ in 0..SOLE_WORKER_ATTEMPTS {
            let began = SystemClock::new().now();
            let name = format!("{name}-{}", began.as_millis());
            let load = LoadGenerator::start(installation.addresses(), &routing_keys, &name, pace);
            std::thread::sleep(pace.before);
            let worker =
                if needs_sole_worker { installation.sole_worker() } else { Some(installation.worker()) };
            if let Some(worker) = worker {
                return Self { load, began, worker };
            }
            load.finish();
            installation.concentrate_work();
        }
        panic!("the work stays split between servers\n{}", installation.output());
    }
}

/// A run with one failure.
struct Scenario<'a> {
    cluster: &'a Cluster,
    installation: &'a mut Installation,
    failure: Failure,
    worker: usize,
}

/// Injects a failure under load, repairs it, waits until everything is processed, and collects the figures.
pub fn run(cluster: &Cluster, installation: &mut Installation, failure: Failure, pace: &Pace) -> Figures {
    let clock = SystemClock::new();
    if failure == Failure::PowerLost {
        cluster.add_power_supply(Datacenter::One.nodes());
        cluster.wait_until_whole(RECOVERY_TIMEOUT);
    }
    installation.wait_ready();
    let ActiveLoad { load, began, worker } =
        ActiveLoad::start(installation, failure.name(), pace, failure.affects_server());
    let mut scenario = Scenario { cluster, installation, failure, worker };
    let broken = clock.now();
    scenario.inject();
    let is_frozen = failure == Failure::ServerFrozen;
    let half = if is_frozen { pace.freeze_duration } else { pace.during } / 2;
    std::thread::sleep(half);
    if failure == Failure::RestartInOutage {
        scenario.server().restart_without_database();
        load.redirect(scenario.installation.addresses());
    }
    std::thread::sleep(half);
    let repaired = scenario.repair(&load, &clock);
    std::thread::sleep(pace.after);
    let stopped = clock.now();
    let sent = load.finish();
    cluster.start_nodes(&NODES.collect::<Vec<_>>());
    cluster.wait_until_whole(RECOVERY_TIMEOUT);
    if failure == Failure::RestartInOutage {
        // The restarted server cannot list incidents until it has loaded the incidents from all earlier scenarios.
        scenario.installation.wait_ready();
    }
    let failed_server = failure.affects_server().then_some(worker);
    Figures::collect(
        scenario.installation,
        (failure.name(), failure.impact()),
        &sent,
        failed_server,
        &Times { began, broken, repaired, stopped },
    )
}

impl Scenario<'_> {
    /// Returns the datacenter that is `offset` positions after the active server's preferred datacenter, wrapping
    /// around.
    fn datacenter(&self, offset: usize) -> Datacenter {
        DATACENTERS[(self.worker + offset) % DATACENTERS.len()]
    }

    fn server(&mut self) -> &mut crate::rig::Rig {
        &mut self.installation.servers[self.worker]
    }

    fn inject(&mut self) {
        let cluster = self.cluster;
        match self.failure {
            Failure::NodeKilled => cluster.kill(&[2]),
            Failure::DatacenterKilled => cluster.kill(Datacenter::Two.nodes()),
            Failure::DatacenterFrozen => cluster.freeze(self.datacenter(1).nodes()),
            Failure::PreferredFrozen => cluster.freeze(self.datacenter(0).nodes()),
            Failure::ServerKilled => self.server().kill9(),
            Failure::ServerFrozen => self.server().signal(rustix::process::Signal::STOP),
            Failure::SiteLost => {
                cluster.kill(self.datacenter(0).nodes());
                self.server().kill9();
            }
            Failure::Partition => cluster.partition(&Datacenter::One.members(), &Datacenter::Two.members()),
            Failure::PartitionOneWay => {
                cluster.drop_packets(&Datacenter::One.members(), &Datacenter::Two.members())
            }
            Failure::QuorumKilled | Failure::RestartInOutage => cluster.kill(&QUORUM),
            Failure::ServerCutOff => {
                let nodes: Vec<_> = NODES.map(Member::Node).collect();
                cluster.partition(&[Member::Place(self.datacenter(0))], &nodes);
            }
            Failure::QuorumFrozen => cluster.freeze(&QUORUM),
            Failure::PowerLost => cluster.cut_power(Datacenter::One.nodes(), Unsynced::Lost),
            Failure::Upgrade => {}
        }
    }

    fn upgrade(&mut self, load: &LoadGenerator) {
        for index in 0..self.installation.servers.len() {
            let server = &mut self.installation.servers[index];
            assert_eq!(server.term(), Some(0));
            server.set_program(&crate::program());
            server.up();
            load.redirect(self.installation.addresses());
            self.installation.wait_ready();
        }
        let server = &self.installation.servers[0];
        assert!(poll(RECOVERY_TIMEOUT, || server.pd(&["store", "upgrade"]).status.success()));
    }

    /// Repairs the failure and returns the time of the repair. Restarted nodes take a while to come up, and this
    /// function waits for them only if quorum was lost.
    fn repair(&mut self, load: &LoadGenerator, clock: &SystemClock) -> Timestamp {
        let cluster = self.cluster;
        let all: Vec<u8> = NODES.collect();
        match self.failure {
            Failure::ServerFrozen => self.server().signal(rustix::process::Signal::CONT),
            Failure::DatacenterFrozen | Failure::PreferredFrozen => cluster.thaw(&all),
            Failure::Partition | Failure::PartitionOneWay | Failure::ServerCutOff => cluster.heal(),
            Failure::NodeKilled | Failure::DatacenterKilled | Failure::PowerLost => cluster.spawn_nodes(&all),
            Failure::ServerKilled | Failure::SiteLost => {
                cluster.spawn_nodes(&all);
                self.server().up();
                load.redirect(self.installation.addresses());
            }
            Failure::Upgrade => self.upgrade(load),
            Failure::QuorumKilled | Failure::QuorumFrozen | Failure::RestartInOutage => {
                cluster.thaw(&all);
                cluster.spawn_nodes(&all);
                let write = "INSERT INTO pd_cluster.health (id, at) VALUES (1, now())";
                let limit = Duration::from_millis(500);
                let has_quorum = poll(RECOVERY_TIMEOUT, || {
                    cql::execute(cluster.address(1), write, Consistency::Quorum, limit).is_ok()
                });
                assert!(has_quorum, "quorum was not restored");
            }
        }
        clock.now()
    }
}
