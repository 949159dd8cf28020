//! Tracks which nodes are known to use Paxos v2. Only with v2 does an `Unavailable` error mean that a conditional
//! write was not applied.
//!
//! With v1, the coordinator counts the live replicas again for the commit, after a majority has accepted the write.
//! It may therefore report `Unavailable` for a write that completes later.

use std::collections::BTreeMap;

use pd_base::mutex::Mutex;

use super::node::Report;

/// Maps each node's address to whether it last reported v2. A node that has never responded could use either
/// variant, so it counts as `false`.
#[derive(Debug, Default)]
pub(super) struct PaxosVariants(Mutex<BTreeMap<String, bool>>);

impl PaxosVariants {
    /// Updates the variants from `report`. A node that is down keeps the variant that it last reported.
    pub(super) fn learn(&self, report: &Report) {
        let mut known = self.0.lock();
        known.retain(|address, _| report.nodes.iter().any(|node| node.address == *address));
        for node in &report.nodes {
            match &node.info {
                Some(info) => known.insert(node.address.clone(), info.paxos == "v2"),
                None => Some(*known.entry(node.address.clone()).or_default()),
            };
        }
    }

    pub(super) fn all_v2(&self) -> bool {
        self.0.lock().values().all(|v2| *v2)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::node::{Node, NodeInfo};
    use super::*;

    #[test]
    fn cluster_counts_as_paxos_v2_only_if_every_node_reported_v2() {
        let node = |address: &str, paxos: &str| {
            let info = NodeInfo {
                auth_consistency: String::new(),
                is_scylla: false,
                version: "5.0.6".to_owned(),
                paxos: paxos.to_owned(),
                commitlog_sync: "batch".to_owned(),
                ahead_ms: 0,
                took: Duration::ZERO,
            };
            let info = (!paxos.is_empty()).then_some(info);
            Node { address: address.to_owned(), datacenter: "dc1".to_owned(), info }
        };
        let variants = PaxosVariants::default();
        for (nodes, all) in [
            (vec![node("a", "v2"), node("b", "")], false),
            (vec![node("a", "v2"), node("b", "v2")], true),
            // Node `b` is down, but reported v2 earlier.
            (vec![node("a", "v2"), node("b", "")], true),
            (vec![node("a", "v1"), node("b", "v2")], false),
            (vec![node("b", "v2")], true),
        ] {
            let report = Report { nodes, replication: None, schema_agrees: true };
            variants.learn(&report);
            assert_eq!(variants.all_v2(), all, "{report:?}");
        }
    }
}
