//! Where one attempt goes: the driver's order of nodes, with those to avoid at its end.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;
use scylla::cluster::{ClusterState, NodeRef};
use scylla::policies::load_balancing::{DefaultPolicy, FallbackPlan, LoadBalancingPolicy, RoutingInfo};
use scylla::routing::Shard;
use uuid::Uuid;

use super::session::SILENCE_MAX;

/// The driver's order: replicas first, and the nodes of the preferred datacenter before all others.
pub(super) fn order(datacenter: Option<&str>) -> Arc<dyn LoadBalancingPolicy> {
    let policy = DefaultPolicy::builder().token_aware(true);
    match datacenter {
        Some(name) => policy.prefer_datacenter(name.to_owned()).permit_dc_failover(true).build(),
        None => policy.build(),
    }
}

/// A datacenter whose nodes are treated as unreachable.
#[derive(Debug)]
pub(super) struct IsolatedDatacenter {
    pub(super) datacenter: String,
    /// Monotonic.
    pub(super) since: Duration,
}

impl IsolatedDatacenter {
    /// Whether that would have been noticed by now: its nodes are not tried any more.
    pub(super) fn is_noticed(&self, now: Duration) -> bool {
        now.saturating_sub(self.since) >= SILENCE_MAX
    }
}

#[derive(Debug)]
pub(crate) struct Route {
    order: Arc<dyn LoadBalancingPolicy>,
    /// Tried only when no other node is left.
    avoid: Vec<Uuid>,
    /// The datacenter that is treated as unreachable, and when the attempt starts.
    isolated: Option<(Arc<IsolatedDatacenter>, Duration)>,
    first: Mutex<FirstNode>,
}

#[derive(Clone, Copy, Debug, Default)]
struct FirstNode {
    node: Option<Uuid>,
    /// It is treated as unreachable, and nobody has noticed that yet.
    is_isolated: bool,
}

impl Route {
    /// `now` is monotonic.
    pub(super) fn new(
        order: Arc<dyn LoadBalancingPolicy>,
        avoid: Vec<Uuid>,
        gone: Option<Arc<IsolatedDatacenter>>,
        now: Duration,
    ) -> Self {
        Self { order, avoid, isolated: gone.map(|gone| (gone, now)), first: Mutex::default() }
    }

    /// The node that was tried first; `None` before.
    pub(super) fn node(&self) -> Option<Uuid> {
        self.first().node
    }

    /// After how long the attempt fails, if its node is treated as unreachable: when that would be noticed.
    pub(super) fn silent_for(&self) -> Option<Duration> {
        let (gone, now) = self.isolated.as_ref().filter(|_| self.first().is_isolated)?;
        Some((gone.since + SILENCE_MAX).saturating_sub(*now))
    }

    fn first(&self) -> FirstNode {
        *self.first.lock()
    }
}

impl LoadBalancingPolicy for Route {
    fn pick<'a>(
        &'a self,
        _request: &'a RoutingInfo,
        _cluster: &'a ClusterState,
    ) -> Option<(NodeRef<'a>, Option<Shard>)> {
        // The fallback plan is the whole order.
        None
    }

    fn fallback<'a>(&'a self, request: &'a RoutingInfo, cluster: &'a ClusterState) -> FallbackPlan<'a> {
        let first = self.order.pick(request, cluster);
        let rest = self.order.fallback(request, cluster);
        let mut plan: Vec<_> =
            first.into_iter().chain(rest).filter(|(node, _)| node.is_connected()).collect();
        let is_gone = |node: &NodeRef<'_>, gone: &IsolatedDatacenter| {
            node.datacenter.as_deref() == Some(gone.datacenter.as_str())
        };
        if let Some((gone, now)) = &self.isolated
            && gone.is_noticed(*now)
        {
            plan.retain(|(node, _)| !is_gone(node, gone));
        }
        // Stable: the order stays within each part.
        plan.sort_by_key(|(node, _)| self.avoid.contains(&node.host_id));
        if let Some((node, _)) = plan.first() {
            let gone = self.isolated.as_ref().is_some_and(|(gone, _)| is_gone(node, gone));
            let first = FirstNode { node: Some(node.host_id), is_isolated: gone };
            *self.first.lock() = first;
            if gone {
                plan.clear();
            }
        }
        Box::new(plan.into_iter())
    }

    fn name(&self) -> String {
        "Route".to_owned()
    }
}
