//! Fault injection: nodes that crash, freeze or lose unsynced data, and networks that drop packets.

use std::sync::MutexGuard;
use std::time::Duration;

use super::cql::{self, Consistency};
use super::network::Member;
use super::node::Node;
use super::{Cluster, Datacenter, NODES, START_TIMEOUT, STATEMENT_TIMEOUT};
use crate::rig::poll;
use crate::rig::power::Unsynced;

/// How long a broken cluster may take to recover.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(300);

impl Cluster {
    /// Kills these nodes with SIGKILL, and waits for them to exit.
    pub fn kill(&self, nodes: &[u8]) {
        self.for_each_node(nodes, Node::kill);
    }

    /// Freezes these nodes immediately. Their connections stay open, but they stop responding.
    pub fn freeze(&self, nodes: &[u8]) {
        self.for_each_node(nodes, |node| node.freeze());
    }

    /// Thaws frozen nodes.
    pub fn thaw(&self, nodes: &[u8]) {
        self.for_each_node(nodes, |node| node.thaw());
    }

    /// Starts killed nodes, and waits until each of them serves clients.
    pub fn start_nodes(&self, nodes: &[u8]) {
        self.spawn_nodes(nodes);
        for &number in nodes {
            let mut is_running = true;
            let serves = poll(START_TIMEOUT, || {
                std::thread::sleep(Duration::from_millis(100));
                is_running = self.is_running(number);
                let address = self.address(number);
                !is_running
                    || cql::execute(address, "USE system", Consistency::One, STATEMENT_TIMEOUT).is_ok()
            });
            assert!(serves && is_running, "node {number} did not come up\n{}", self.logs());
        }
    }

    /// Starts killed nodes without waiting for them.
    pub fn spawn_nodes(&self, nodes: &[u8]) {
        self.for_each_node(nodes, |node| node.start(&self.supervisor));
    }

    /// Returns whether a node's process exists, even if it is frozen.
    pub fn is_running(&self, node: u8) -> bool {
        self.nodes()[usize::from(node - 1)].is_running()
    }

    /// Restarts these nodes with a simulated power supply. Call this before [`cut_power`](Self::cut_power). The
    /// existing contents of the nodes' commit logs count as synced. The nodes run more slowly afterward, because
    /// every sync also writes to a disk image.
    pub fn add_power_supply(&self, nodes: &[u8]) {
        self.kill(nodes);
        self.for_each_node(nodes, Node::add_power_supply);
        self.start_nodes(nodes);
    }

    /// Cuts the power to these nodes simultaneously. On the next start, their commit logs contain all synced data
    /// and possibly some unsynced data. Their data files keep everything that was written.
    pub fn cut_power(&self, nodes: &[u8], unsynced: Unsynced) {
        // Freeze them first, so that they all stop at the same moment.
        self.freeze(nodes);
        self.kill(nodes);
        self.for_each_node(nodes, |node| node.cut_power(unsynced));
    }

    /// Silently drops all packets from any member of `from` to any member of `to`. The reverse direction is not
    /// affected.
    pub fn drop_packets(&self, from: &[Member], to: &[Member]) {
        from.iter().for_each(|&from| self.network.set_lost(from, to, true));
    }

    /// Silently drops all packets between the two groups, in both directions.
    pub fn partition(&self, these: &[Member], those: &[Member]) {
        self.drop_packets(these, those);
        self.drop_packets(those, these);
    }

    /// Whether packets can be dropped on this machine.
    pub fn can_partition(&self) -> bool {
        self.network.can_partition()
    }

    /// Stops dropping packets.
    pub fn heal(&self) {
        self.network.heal();
    }

    /// Undoes all injected faults, and waits until the cluster has recovered.
    ///
    /// # Panics
    /// Panics with the nodes' last log lines if the cluster does not recover.
    pub fn repair(&self) {
        let all: Vec<u8> = NODES.collect();
        self.heal();
        self.thaw(&all);
        let powered: Vec<u8> = all
            .iter()
            .copied()
            .filter(|&node| self.nodes()[usize::from(node - 1)].has_power_supply())
            .collect();
        self.kill(&powered);
        self.for_each_node(&powered, Node::remove_power_supply);
        self.start_nodes(&all);
        self.wait_until_whole(RECOVERY_TIMEOUT);
        if self.wait_for_schema_agreement().is_err() {
            // A restarted node pulls the schema from all peers again.
            self.kill(&all);
            self.start_nodes(&all);
            self.wait_until_whole(RECOVERY_TIMEOUT);
            self.wait_for_schema_agreement().unwrap_or_else(|error| panic!("{error}\n{}", self.logs()));
        }
    }

    fn for_each_node(&self, nodes: &[u8], mut action: impl FnMut(&mut Node)) {
        let mut all = self.nodes();
        nodes.iter().for_each(|&number| action(&mut all[usize::from(number - 1)]));
    }

    fn nodes(&self) -> MutexGuard<'_, Vec<Node>> {
        self.nodes.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

impl Datacenter {
    /// Returns the datacenter's nodes and the place where its server runs. Tests use these members to partition
    /// datacenters from each other.
    pub fn members(self) -> Vec<Member> {
        self.nodes().iter().map(|&node| Member::Node(node)).chain([Member::Place(self)]).collect()
    }
}
