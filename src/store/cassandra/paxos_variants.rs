//! Which nodes are known to use Paxos v2: only there, too few live replicas mean that a conditional write was not done.
//!
//! With v1 the coordinator counts the live replicas once more for the commit, after a majority has accepted the write;
//! so it may report the same for a write that is completed later.

use std::collections::BTreeMap;

use pd_base::mutex::Mutex;

use super::node::Report;

/// By the node's address, whether it last reported v2; one that has not answered yet may use either.
#[derive(Debug, Default)]
pub(super) struct PaxosVariants(Mutex<BTreeMap<String, bool>>);

impl PaxosVariants {
    /// Updates from what the nodes report now. What a node reported before it went down still counts.
    pub(super) fn learn(&self, report: &Report) {
        let mut known = self.0.lock();
        known.retain(|address, _| report.nodes.iter().any(|node| node.address == *address));
        for node in &report.nodes {
            match &node.info {
                Some(said) => known.insert(node.address.clone(), said.paxos == "v2"),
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
    fn only_what_every_node_has_said_counts() {
        let node = |address: &str, paxos: &str| {
            let said = NodeInfo {
                auth_consistency: String::new(),
                is_scylla: false,
                version: "5.0.6".to_owned(),
                paxos: paxos.to_owned(),
                commitlog_sync: "batch".to_owned(),
                ahead_ms: 0,
                took: Duration::ZERO,
            };
            let said = (!paxos.is_empty()).then_some(said);
            Node { address: address.to_owned(), datacenter: "dc1".to_owned(), info: said }
        };
        let variants = PaxosVariants::default();
        for (nodes, all) in [
            (vec![node("a", "v2"), node("b", "")], false),
            (vec![node("a", "v2"), node("b", "v2")], true),
            // It is down now, and has answered before.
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
