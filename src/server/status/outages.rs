//! Determines when no server could accept events, based on this server's status and its peers' status reports.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::span::Span;
use pd_domain::system::activity::DowntimeCause;
use pd_wire::status::ProcessReport;

use super::peers::is_recent;

/// Minimum duration that counts as an outage. Opening a database takes a moment at every startup, and load
/// balancers do not react to shorter interruptions.
const OUTAGE_MIN: Duration = Duration::from_secs(3);

/// If a server has to wait this long to read the status reports, it is assumed to have started during a store
/// outage.
const SLOW_STARTUP: Duration = Duration::from_secs(5);

/// Finds the periods in which this server did not accept events.
#[derive(Default)]
pub(super) struct OutageTracker {
    current: Option<(Timestamp, String)>,
}

impl OutageTracker {
    /// Records an observation. `problem` is the reason that events are currently not accepted, if any. If an outage
    /// has just ended, returns it with its initial cause.
    pub(super) fn observe(&mut self, now: Timestamp, problem: Option<String>) -> Option<(Span, String)> {
        if let Some(problem) = problem {
            self.current.get_or_insert((now, problem));
            return None;
        }
        let (start, reason) = self.current.take()?;
        (now.since(start) >= OUTAGE_MIN).then_some((Span { start, end: now }, reason))
    }
}

/// Returns the part of this server's outage during which no other server is known to have accepted events.
pub(super) fn shared_part(outage: Span, reports: &[ProcessReport], node: &str) -> Option<Span> {
    let mut shared = outage;
    for report in reports.iter().filter(|report| report.process.node != node) {
        let reported_at = Timestamp::parse(&report.told_at);
        let accepting_since = report.process.accepting_since.as_deref().and_then(Timestamp::parse);
        // Ignore reports from before the outage, which do not show whether the peer accepted events during it.
        if let Some(since) = accepting_since
            && reported_at > Some(outage.start)
        {
            shared.end = shared.end.min(since);
        }
    }
    (!shared.is_empty()).then_some(shared)
}

/// If no server was running when `node` started, returns when and why the last server stopped. `startup` is the
/// period from the start of this process until the reports were read.
pub(super) fn down_since(
    reports: &[ProcessReport],
    node: &str,
    startup: Span,
) -> Option<(Timestamp, DowntimeCause)> {
    // If the store was down, running servers could not renew their reports.
    let was_store_down = startup.end.since(startup.start) >= SLOW_STARTUP;
    // Ignore the report with this server's name, which comes from the previous process on this node.
    let is_running = |report: &ProcessReport| {
        let may_be_alive = is_recent(report, startup.start)
            || (was_store_down
                && reports.iter().any(|own| own.process.node == node && is_contemporary(report, own)));
        report.process.node != node && !report.process.has_exited && may_be_alive
    };
    if reports.iter().any(is_running) {
        return None;
    }
    let last = reports.iter().max_by_key(|report| Timestamp::parse(&report.told_at))?;
    let cause = if last.process.has_exited { DowntimeCause::Stopped } else { DowntimeCause::Unknown };
    Some((Timestamp::parse(&last.told_at)?, cause))
}

/// Whether the process behind `report` was still renewing its report when `other` was written.
fn is_contemporary(report: &ProcessReport, other: &ProcessReport) -> bool {
    Timestamp::parse(&other.told_at).is_some_and(|at| is_recent(report, at))
}

#[cfg(test)]
mod tests {
    use pd_wire::status::Process;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_millis(second * 1000)
    }

    /// Builds a status report. If `accepting_since` is `None`, the server has exited.
    fn report(node: &str, reported_at: i64, accepting_since: Option<i64>) -> ProcessReport {
        let process = Process {
            node: node.to_owned(),
            accepting_since: accepting_since.map(|second| at(second).to_iso()),
            has_exited: accepting_since.is_none(),
            ..Process::default()
        };
        ProcessReport { process, told_at: at(reported_at).to_iso() }
    }

    #[test]
    fn outage_counts_only_while_no_peer_accepts_events() {
        let outage = Span { start: at(100), end: at(200) };
        for (other, expected_end) in [
            (report("b", 190, Some(0)), None),
            (report("b", 95, Some(0)), Some(200)),
            (report("b", 199, Some(180)), Some(180)),
            (report("b", 50, None), Some(200)),
            (report("a", 199, Some(0)), Some(200)),
        ] {
            let expected = expected_end.map(|end| Span { end: at(end), ..outage });
            assert_eq!(shared_part(outage, std::slice::from_ref(&other), "a"), expected, "{other:?}");
        }
    }

    #[test]
    fn startup_records_downtime_only_if_no_peer_was_running() {
        for (reports, expected) in [
            (vec![], None),
            (vec![report("a", 98, None)], Some((at(98), DowntimeCause::Stopped))),
            (vec![report("a", 90, Some(0))], Some((at(90), DowntimeCause::Unknown))),
            (vec![report("a", 50, None), report("b", 90, Some(0))], None),
            (vec![report("a", 50, None), report("b", 90, None)], Some((at(90), DowntimeCause::Stopped))),
            (vec![report("b", 40, Some(0))], Some((at(40), DowntimeCause::Unknown))),
        ] {
            assert_eq!(
                down_since(&reports, "a", Span { start: at(100), end: at(101) }),
                expected,
                "{reports:?}"
            );
        }
    }

    #[test]
    fn peer_is_assumed_running_after_restart_during_store_outage() {
        let startup = Span { start: at(100), end: at(130) };
        assert_eq!(down_since(&[report("a", 45, Some(0)), report("b", 40, Some(0))], "a", startup), None);
        let long_gone = [report("a", 45, None), report("b", -100, Some(-200))];
        assert_eq!(down_since(&long_gone, "a", startup), Some((at(45), DowntimeCause::Stopped)));
    }

    #[test]
    fn brief_interruption_is_not_an_outage() {
        let mut tracker = OutageTracker::default();
        let mut observe =
            |second, problem: Option<&str>| tracker.observe(at(second), problem.map(str::to_owned));
        assert_eq!([observe(0, Some("starting")), observe(1, None)], [None, None]);
        assert_eq!([observe(10, Some("no quorum")), observe(11, Some("timeout"))], [None, None]);
        assert_eq!(observe(20, None), Some((Span { start: at(10), end: at(20) }, "no quorum".to_owned())));
        assert_eq!(observe(21, None), None);
    }
}
