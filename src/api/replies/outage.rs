//! Detects whether another server may have sent pages that this one does not know about.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::system::outage::Outages;
use pd_wire::status::{Process, ProcessReport};
use tokio::sync::watch;

/// How old a server's last report must be for the server to count as silent. Servers report every 15 seconds, and
/// their reports are read every 5 seconds.
const SILENT_AFTER: Duration = Duration::from_secs(25);
/// How long a server must be silent before it is assumed to have been removed, rather than cut off from the
/// database.
const GONE_AFTER: Duration = Duration::from_hours(24);

/// The status of this server and of the others.
#[derive(Clone)]
pub(super) struct Servers {
    pub(super) own: watch::Receiver<Arc<Process>>,
    pub(super) peers: watch::Receiver<Arc<Vec<ProcessReport>>>,
}

impl Servers {
    pub(super) fn may_have_paged(&self, outages: &Outages, now: Timestamp) -> bool {
        let own = Arc::clone(&self.own.borrow());
        let reports = Arc::clone(&self.peers.borrow());
        // A server that can be reached shares its pages.
        let reachable = own.buffer.as_ref().map(|buffer| &buffer.reachable_peers[..]).unwrap_or_default();
        let is_unreachable = |node: &str| node != own.node && !reachable.iter().any(|peer| peer == node);
        // A server that has started without the database has no reports.
        if reports.is_empty() && outages.is_local() {
            return outages.reservations.keys().any(|node| is_unreachable(node));
        }
        reports.iter().any(|report| is_unreachable(&report.process.node) && peer_may_have_paged(report, now))
    }
}

/// Whether a peer may have sent outage pages. A server that is cut off from the database cannot report its status,
/// so a silent peer may be sending such pages.
fn peer_may_have_paged(report: &ProcessReport, now: Timestamp) -> bool {
    let Some(age) = Timestamp::parse(&report.told_at).map(|at| now.since(at)) else { return false };
    let server = &report.process;
    let can_buffer = server.buffer.as_ref().is_some_and(|buffer| buffer.enabled);
    let may_be_cut_off = can_buffer && !server.has_exited && age > SILENT_AFTER;
    age < GONE_AFTER && may_be_cut_off
}

#[cfg(test)]
mod tests {
    use pd_domain::system::outage::Reservation;
    use pd_wire::buffer::Buffer;

    use super::*;

    fn server(node: &str, has_exited: bool) -> Process {
        let buffer =
            Some(Buffer { enabled: true, reachable_peers: vec!["c".to_owned()], ..Buffer::default() });
        Process { node: node.to_owned(), buffer, has_exited, ..Process::default() }
    }

    #[test]
    fn restarted_server_knows_its_peers_by_their_reservations() {
        let now = Timestamp::default();
        let reservation = Reservation { from: 100, digit: 1, at: now };
        let servers = Servers {
            own: watch::channel(Arc::new(server("a", false))).1,
            peers: watch::channel(Arc::default()).1,
        };
        for (node, expected) in [("a", false), ("b", true), ("c", false)] {
            let mut outages = Outages::default();
            outages.local = Some(reservation);
            outages.reservations.insert(node.into(), reservation);
            assert_eq!(servers.may_have_paged(&outages, now), expected, "{node}");
        }
    }

    #[test]
    fn unknown_pages_are_assumed_if_a_peer_is_silent_and_unreachable() {
        let now = Timestamp::from_millis(1_800_000_000_000);
        for (peer, silent_seconds, expected) in [
            (server("b", false), 10, false),
            (server("b", false), 40, true),
            (server("c", false), 40, false),
            (server("b", true), 40, false),
            (server("b", false), 100_000, false),
            (server("a", false), 40, false),
        ] {
            let told_at = now.minus(Duration::from_secs(silent_seconds)).to_iso();
            let servers = Servers {
                own: watch::channel(Arc::new(server("a", false))).1,
                peers: watch::channel(Arc::new(vec![ProcessReport { process: peer.clone(), told_at }])).1,
            };
            assert_eq!(
                servers.may_have_paged(&Outages::default(), now),
                expected,
                "{silent_seconds} {peer:?}"
            );
        }
    }
}
