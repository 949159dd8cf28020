//! When a drill is refused or aborted: the delivery of pages comes before what a drill could show. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_domain::user::Channel;

use super::plan::{InjectedFault, Plan};

/// Pending work that is older than this aborts a drill.
pub(crate) const BACKLOG_AGE_MAX: Duration = Duration::from_secs(60);
/// So does an accepted canary that has reached nobody for this long. After `LATE` it would be late.
pub const WAITING_MAX: Duration = Duration::from_secs(120);
/// A page is late if it comes this long after its event was accepted.
pub(crate) const LATE: Duration = Duration::from_secs(300);
/// Maximum stall of the stages while no other process can take over.
pub(crate) const SINGLE_PROCESS_STALL_MAX: Duration = Duration::from_secs(30);
/// After this many refused canaries in a row the door counts as closed.
pub(crate) const REJECTED_MAX: u64 = 10;

/// Time to detect an outage and to send a page.
const OUTAGE_PAGE_MARGIN: Duration = Duration::from_secs(10);

/// Health of a process and its stores.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SystemHealth {
    pub cluster: bool,
    /// Number of other processes of the installation that are known to be healthy.
    pub healthy_peers: usize,
    /// Age of the oldest pending work.
    pub backlog_age: Duration,
    /// Why the process is unhealthy: it is not ready, or a store accepts no appends.
    pub failing: Option<String>,
    /// Number of further store nodes that may fail before a store stops, as this process sees it; the minimum over its
    /// stores; negative: one has stopped.
    pub margin: Option<i64>,
    /// The datacenters of its stores, and what the margin would be without the nodes of each.
    pub datacenters: BTreeMap<String, Option<i64>>,
    /// The datacenter that this process prefers.
    pub preferred: Option<String>,
    /// The channels that this process can send by.
    pub channels: BTreeSet<Channel>,
    /// A drill that another process has announced.
    pub other_drill: Option<String>,
    /// How long a buffered trigger waits for its outage page; `None` without a usable outage buffer.
    pub outage_page_after: Option<Duration>,
    /// Since the process started.
    pub outage_pages: u64,
}

/// Why the drill may not start; `None`: it may.
pub(crate) fn rejection_reason(plan: &Plan, facts: &SystemHealth) -> Option<String> {
    if let Some(reason) = &facts.failing {
        return Some(format!("this process is unhealthy: {reason}"));
    }
    if let Some(drill) = &facts.other_drill {
        return Some(format!("another process is running a drill: {drill}"));
    }
    if facts.backlog_age > BACKLOG_AGE_MAX / 2 {
        return Some(format!("processing is already {} s behind", facts.backlog_age.as_secs()));
    }
    if facts.cluster
        && let Some(reason) = margin_problem(&plan.fault, facts)
    {
        return Some(reason);
    }
    if plan.fault == InjectedFault::Database && facts.outage_page_after.is_none() {
        return Some("this node has no outage buffer: set `enabled = true` in [buffer]".to_owned());
    }
    let stops_processing = matches!(plan.fault, InjectedFault::Node | InjectedFault::Database);
    if stops_processing && facts.healthy_peers == 0 && plan.duration > SINGLE_PROCESS_STALL_MAX {
        let (max, asked) = (SINGLE_PROCESS_STALL_MAX.as_secs(), plan.duration.as_secs());
        return Some(format!(
            "no other process is available to take over: a single process can be stalled for at most {max} s, \
             not {asked} s"
        ));
    }
    None
}

/// Whether the drill lasts long enough that it must cause an outage page.
pub(crate) fn expects_outage_page(plan: &Plan, before: &SystemHealth) -> bool {
    plan.fault == InjectedFault::Database
        && before.outage_page_after.is_some_and(|delay| plan.duration >= delay + OUTAGE_PAGE_MARGIN)
}

fn margin_problem(effect: &InjectedFault, facts: &SystemHealth) -> Option<String> {
    let Some(margin) = facts.margin else {
        return Some(
            "cannot determine how many node failures the store can tolerate: run `pd store check`".to_owned(),
        );
    };
    if let InjectedFault::Datacenter(name) = effect {
        let left = facts.datacenters.get(name).copied().flatten();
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
    /// How long the oldest accepted canary has been waiting.
    pub waiting: Duration,
    /// Number of canaries that were refused in a row until now.
    pub rejected_in_a_row: u64,
}

/// Why the drill must be aborted; `None`: it may continue. `before` is the health when it started.
pub(crate) fn abort_reason(
    effect: &InjectedFault,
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
    let expected = if let InjectedFault::Datacenter(name) = effect {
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
    fn it_is_refused_where_the_promise_would_hang_by_a_thread() {
        let check =
            |effect: InjectedFault, secs: u64, change: fn(&mut SystemHealth), rejected: Option<&str>| {
                let mut facts = five_nodes();
                change(&mut facts);
                let plan = Plan { fault: effect.clone(), duration: Duration::from_secs(secs) };
                let said = rejection_reason(&plan, &facts);
                match rejected {
                    None => assert_eq!(said, None, "{effect:?}"),
                    Some(part) => {
                        assert!(said.as_ref().is_some_and(|it| it.contains(part)), "{effect:?}: {said:?}")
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
    fn it_is_aborted_when_more_fails_than_was_meant_to() {
        let check = |effect: &InjectedFault,
                     change: fn(&mut SystemHealth, &mut CanaryProgress),
                     aborted: Option<&str>| {
            let (before, mut now, mut progress) = (five_nodes(), five_nodes(), CanaryProgress::default());
            if let InjectedFault::Datacenter(name) = effect {
                now.margin = before.datacenters[name];
            }
            change(&mut now, &mut progress);
            let said = abort_reason(effect, &before, &now, &progress);
            match aborted {
                None => assert_eq!(said, None, "{effect:?}"),
                Some(part) => {
                    assert!(said.as_ref().is_some_and(|it| it.contains(part)), "{effect:?}: {said:?}")
                }
            }
        };
        let gone = InjectedFault::Datacenter("dc1".to_owned());
        check(&gone, |_, _| {}, None);
        check(&gone, |now, _| now.margin = Some(-1), Some("fell to -1"));
        check(&gone, |now, _| now.margin = None, Some("cannot determine how many more"));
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
    fn a_file_has_no_margin_to_lose() {
        let alone = SystemHealth::default();
        assert_eq!(abort_reason(&InjectedFault::Node, &alone, &alone, &CanaryProgress::default()), None);
    }
}
