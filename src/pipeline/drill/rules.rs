//! Decides when a drill is rejected or aborted. Delivering pages always takes priority over a drill. This module is
//! pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::text::duration_in_words;
use pd_domain::user::Channel;

use super::plan::{InjectedFault, Plan};

/// Maximum age of pending work before a drill is aborted.
pub(crate) const BACKLOG_AGE_MAX: Duration = Duration::from_secs(60);
/// Maximum time that an accepted canary may remain undelivered before the drill is aborted. This is well below
/// `LATE`.
pub const WAITING_MAX: Duration = Duration::from_secs(120);
/// A page is late if it is delivered more than this long after its event was accepted.
pub(crate) const LATE: Duration = Duration::from_secs(300);
/// Maximum time that a drill may stall the stages when no other process can take over.
pub(crate) const SINGLE_PROCESS_STALL_MAX: Duration = Duration::from_secs(30);
/// The intake is considered unavailable after this many consecutive canaries are rejected.
pub(crate) const REJECTED_MAX: u64 = 10;

/// Time allowed for detecting an outage and sending a page.
const OUTAGE_PAGE_MARGIN: Duration = Duration::from_secs(10);

/// Health of a process and its stores.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SystemHealth {
    pub cluster: bool,
    /// Number of other processes in the installation that are known to be healthy.
    pub healthy_peers: usize,
    /// Age of the oldest pending work.
    pub backlog_age: Duration,
    /// Why the process is unhealthy, if it is: either it is not ready, or a store is not accepting appends.
    pub failing: Option<String>,
    /// The quorum margin: how many more store nodes can fail before a store becomes unavailable, as seen by this
    /// process. This is the minimum across its stores, and is negative if one is already unavailable.
    pub margin: Option<i64>,
    /// The stores' datacenters, each with the quorum margin that would remain without its nodes.
    pub datacenters: BTreeMap<String, Option<i64>>,
    /// The datacenter that this process prefers.
    pub preferred: Option<String>,
    /// The channels that this process can send on.
    pub channels: BTreeSet<Channel>,
    /// A drill that another process has announced.
    pub other_drill: Option<String>,
    /// How long a buffered trigger waits before an outage page is sent, or `None` if there is no usable outage
    /// buffer.
    pub outage_page_after: Option<Duration>,
    /// Number of outage pages sent since the process started.
    pub outage_pages: u64,
}

/// Returns the reason why the drill must not start, or `None` if it may.
pub(crate) fn rejection_reason(plan: &Plan, health: &SystemHealth) -> Option<String> {
    if let Some(reason) = &health.failing {
        return Some(format!("this process is unhealthy: {reason}"));
    }
    if let Some(drill) = &health.other_drill {
        return Some(format!("another process is running a drill: {drill}"));
    }
    if health.backlog_age > BACKLOG_AGE_MAX / 2 {
        return Some(format!("processing is already {} s behind", health.backlog_age.as_secs()));
    }
    if health.cluster
        && let Some(reason) = margin_problem(&plan.fault, health)
    {
        return Some(reason);
    }
    if plan.fault == InjectedFault::Database && health.outage_page_after.is_none() {
        return Some("this node has no outage buffer: set `enabled = true` in [buffer]".to_owned());
    }
    let stops_processing = matches!(plan.fault, InjectedFault::Node | InjectedFault::Database);
    if stops_processing && health.healthy_peers == 0 && plan.duration > SINGLE_PROCESS_STALL_MAX {
        let max = duration_in_words(SINGLE_PROCESS_STALL_MAX);
        let requested = duration_in_words(plan.duration);
        return Some(format!(
            "no other process is available to take over: a single process can be stalled for at most {max}, \
             not {requested}"
        ));
    }
    None
}

/// Whether this is a database drill that lasts long enough that an outage page is expected. With a healthy
/// peer, the server is expected to work through that peer instead.
pub(crate) fn expects_outage_page(plan: &Plan, before: &SystemHealth) -> bool {
    plan.fault == InjectedFault::Database
        && before.healthy_peers == 0
        && before.outage_page_after.is_some_and(|delay| plan.duration >= delay + OUTAGE_PAGE_MARGIN)
}

fn margin_problem(fault: &InjectedFault, health: &SystemHealth) -> Option<String> {
    let Some(margin) = health.margin else {
        return Some(
            "cannot determine how many node failures the store can tolerate: run `pd store check`".to_owned(),
        );
    };
    if let InjectedFault::Datacenter(name) = fault {
        let left = health.datacenters.get(name).copied().flatten();
        return match left {
            Some(left) if left >= 0 => None,
            Some(_) => Some(format!("the store would lose quorum without the nodes in {name}")),
            None => Some(format!("cannot determine whether the store would keep quorum without {name}")),
        };
    }
    (margin < 1).then(|| "the store would lose quorum if one more node failed".to_owned())
}

/// Progress of a drill's canaries.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct CanaryProgress {
    /// How long the oldest undelivered canary has been waiting since it was accepted.
    pub waiting: Duration,
    /// Number of canaries that have been rejected since the last accepted one.
    pub rejected_in_a_row: u64,
}

/// Returns the reason why the drill must be aborted, or `None` if it may continue. `before` is the system's health
/// when the drill started.
pub(crate) fn abort_reason(
    fault: &InjectedFault,
    before: &SystemHealth,
    now: &SystemHealth,
    progress: &CanaryProgress,
) -> Option<String> {
    if now.backlog_age > BACKLOG_AGE_MAX {
        return Some(format!("processing is {} s behind", now.backlog_age.as_secs()));
    }
    if progress.waiting > WAITING_MAX {
        return Some(format!(
            "a canary was accepted {} s ago and has still not been delivered",
            progress.waiting.as_secs()
        ));
    }
    if progress.rejected_in_a_row >= REJECTED_MAX {
        return Some(format!("{REJECTED_MAX} canaries in a row were rejected"));
    }
    let expected = if let InjectedFault::Datacenter(name) = fault {
        before.datacenters.get(name).copied().flatten()
    } else {
        before.margin
    };
    match (expected, now.margin) {
        (Some(expected), Some(margin)) if margin < expected => {
            Some(format!("the store's quorum margin fell to {margin} (expected {expected})"))
        }
        (Some(_), None) => Some("cannot determine how many more database nodes can fail".to_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn five_nodes() -> SystemHealth {
        SystemHealth {
            cluster: true,
            healthy_peers: 2,
            margin: Some(2),
            datacenters: [("dc1".to_owned(), Some(0)), ("dc3".to_owned(), Some(1))].into(),
            ..SystemHealth::default()
        }
    }

    #[test]
    fn drill_is_rejected_if_it_would_endanger_the_slo() {
        let check =
            |fault: InjectedFault, secs: u64, change: fn(&mut SystemHealth), rejected: Option<&str>| {
                let mut health = five_nodes();
                change(&mut health);
                let plan = Plan { fault: fault.clone(), duration: Duration::from_secs(secs) };
                let reason = rejection_reason(&plan, &health);
                match rejected {
                    None => assert_eq!(reason, None, "{fault:?}"),
                    Some(part) => {
                        assert!(
                            reason.as_ref().is_some_and(|reason| reason.contains(part)),
                            "{fault:?}: {reason:?}"
                        )
                    }
                }
            };
        let dc = |name: &str| InjectedFault::Datacenter(name.to_owned());
        let same = |_: &mut SystemHealth| {};
        check(dc("dc1"), 300, same, None);
        check(dc("dc3"), 300, same, None);
        check(
            dc("dc1"),
            300,
            |f| _ = f.datacenters.insert("dc1".to_owned(), Some(-1)),
            Some("would lose quorum without the nodes in dc1"),
        );
        check(dc("dc1"), 300, |f| f.datacenters.clear(), Some("cannot determine whether"));
        check(dc("dc1"), 300, |f| f.margin = None, Some("cannot determine how many"));
        check(InjectedFault::SlowStore(LATE), 300, same, None);
        check(InjectedFault::SlowStore(LATE), 300, |f| f.margin = Some(1), None);
        check(
            InjectedFault::SlowStore(LATE),
            300,
            |f| f.margin = Some(0),
            Some("would lose quorum if one more node failed"),
        );
        check(InjectedFault::Clock(1), 300, |f| f.margin = None, Some("cannot determine how many"));
        check(InjectedFault::Clock(1), 300, |f| (f.cluster, f.margin) = (false, None), None);
        check(InjectedFault::Node, 300, same, None);
        check(InjectedFault::Node, 300, |f| f.healthy_peers = 0, Some("no other process"));
        check(InjectedFault::Node, 30, |f| f.healthy_peers = 0, None);
        check(InjectedFault::Node, 31, |f| f.healthy_peers = 0, Some("no other process"));
        check(
            InjectedFault::DuplicateInput,
            5,
            |f| f.failing = Some("disk full".to_owned()),
            Some("disk full"),
        );
        check(
            InjectedFault::DuplicateInput,
            5,
            |f| f.other_drill = Some("clock on b".to_owned()),
            Some("clock on b"),
        );
        check(InjectedFault::DuplicateInput, 5, |f| f.backlog_age = Duration::from_secs(30), None);
        check(
            InjectedFault::DuplicateInput,
            5,
            |f| f.backlog_age = Duration::from_secs(31),
            Some("already 31 s behind"),
        );
    }

    #[test]
    fn drill_is_aborted_when_impact_is_worse_than_planned() {
        let check = |fault: &InjectedFault,
                     change: fn(&mut SystemHealth, &mut CanaryProgress),
                     aborted: Option<&str>| {
            let before = five_nodes();
            let mut now = five_nodes();
            let mut progress = CanaryProgress::default();
            if let InjectedFault::Datacenter(name) = fault {
                now.margin = before.datacenters[name];
            }
            change(&mut now, &mut progress);
            let reason = abort_reason(fault, &before, &now, &progress);
            match aborted {
                None => assert_eq!(reason, None, "{fault:?}"),
                Some(part) => {
                    assert!(
                        reason.as_ref().is_some_and(|reason| reason.contains(part)),
                        "{fault:?}: {reason:?}"
                    )
                }
            }
        };
        let datacenter_down = InjectedFault::Datacenter("dc1".to_owned());
        check(&datacenter_down, |_, _| {}, None);
        check(&datacenter_down, |now, _| now.margin = Some(-1), Some("fell to -1"));
        check(&datacenter_down, |now, _| now.margin = None, Some("cannot determine how many more"));
        check(&InjectedFault::Node, |_, _| {}, None);
        check(&InjectedFault::Node, |now, _| now.margin = Some(1), Some("fell to 1"));
        check(&InjectedFault::Node, |now, _| now.backlog_age = BACKLOG_AGE_MAX, None);
        check(
            &InjectedFault::Node,
            |now, _| now.backlog_age = BACKLOG_AGE_MAX + LATE,
            Some("processing is 360 s behind"),
        );
        check(&InjectedFault::Node, |_, seen| seen.waiting = WAITING_MAX, None);
        check(&InjectedFault::Node, |_, seen| seen.waiting = Duration::from_secs(121), Some("121 s ago"));
        check(&InjectedFault::Node, |_, seen| seen.rejected_in_a_row = 9, None);
        check(
            &InjectedFault::Node,
            |_, seen| seen.rejected_in_a_row = 10,
            Some("10 canaries in a row were rejected"),
        );
    }

    #[test]
    fn drill_continues_when_quorum_margin_is_unknown() {
        let alone = SystemHealth::default();
        assert_eq!(abort_reason(&InjectedFault::Node, &alone, &alone, &CanaryProgress::default()), None);
    }
}
