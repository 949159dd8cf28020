//! Chooses the order in which an attempt tries the nodes. This is the driver's order, except that any nodes to
//! avoid are moved to the end.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;
use scylla::cluster::{ClusterState, NodeRef};
use scylla::policies::load_balancing::{DefaultPolicy, FallbackPlan, LoadBalancingPolicy, RoutingInfo};
use scylla::routing::Shard;
use uuid::Uuid;

use super::session::SILENCE_MAX;

/// Returns the driver's load balancing policy. It tries replicas before other nodes, and the preferred datacenter
/// before other datacenters.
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
    /// When the isolation started, in monotonic time.
    pub(super) since: Duration,
}

impl IsolatedDatacenter {
    /// Whether a real outage would have been detected by `now`. From then on, the datacenter's nodes are no longer
    /// tried.
    pub(super) fn is_noticed(&self, now: Duration) -> bool {
        now.saturating_sub(self.since) >= SILENCE_MAX
    }
}

#[derive(Debug)]
pub(crate) struct Route {
    order: Arc<dyn LoadBalancingPolicy>,
    /// Nodes that are tried only when no other node is left.
    avoid: Vec<Uuid>,
    /// The datacenter that is treated as unreachable, and the start time of the attempt.
    isolated: Option<(Arc<IsolatedDatacenter>, Duration)>,
    first: Mutex<FirstNode>,
}

#[derive(Clone, Copy, Debug, Default)]
struct FirstNode {
    node: Option<Uuid>,
    /// Whether the node is in an isolated datacenter whose simulated outage has not been detected yet.
    is_isolated: bool,
}

impl Route {
    /// Creates the route for an attempt that starts at `now`, in monotonic time.
    pub(super) fn new(
        order: Arc<dyn LoadBalancingPolicy>,
        avoid: Vec<Uuid>,
        isolated: Option<Arc<IsolatedDatacenter>>,
        now: Duration,
    ) -> Self {
        Self { order, avoid, isolated: isolated.map(|isolated| (isolated, now)), first: Mutex::default() }
    }

    /// Returns the node that was tried first, or `None` if none has been tried yet.
    pub(super) fn node(&self) -> Option<Uuid> {
        self.first().node
    }

    /// If the attempt's node is isolated, returns the time until the simulated outage is detected and the attempt
    /// fails.
    pub(super) fn silent_for(&self) -> Option<Duration> {
        let (isolated, now) = self.isolated.as_ref().filter(|_| self.first().is_isolated)?;
        Some((isolated.since + SILENCE_MAX).saturating_sub(*now))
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
        // Returning `None` makes the driver use `fallback`, which yields the complete plan.
        None
    }

    fn fallback<'a>(&'a self, request: &'a RoutingInfo, cluster: &'a ClusterState) -> FallbackPlan<'a> {
        let first = self.order.pick(request, cluster);
        let rest = self.order.fallback(request, cluster);
        let mut plan: Vec<_> =
            first.into_iter().chain(rest).filter(|(node, _)| node.is_connected()).collect();
        let is_in_datacenter = |node: &NodeRef<'_>, isolated: &IsolatedDatacenter| {
            node.datacenter.as_deref() == Some(isolated.datacenter.as_str())
        };
        if let Some((isolated, now)) = &self.isolated
            && isolated.is_noticed(*now)
        {
            plan.retain(|(node, _)| !is_in_datacenter(node, isolated));
        }
        // The sort is stable, so the driver's order is preserved within each group.
        plan.sort_by_key(|(node, _)| self.avoid.contains(&node.host_id));
        if let Some((node, _)) = plan.first() {
            let is_isolated =
                self.isolated.as_ref().is_some_and(|(isolated, _)| is_in_datacenter(node, isolated));
            let first = FirstNode { node: Some(node.host_id), is_isolated };
            *self.first.lock() = first;
            if is_isolated {
                plan.clear();
            }
        }
        Box::new(plan.into_iter())
    }

    fn name(&self) -> String {
        "Route".to_owned()
    }
}
