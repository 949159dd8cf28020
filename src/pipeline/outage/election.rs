//! Decides which server pages during an outage. Each wait has a limit, because a duplicate page is better than none.

use std::time::Duration;

use pd_base::mutants::{self, Mutant};

use crate::peers::PeerStatus;

/// How long a server leaves the first move to a better candidate.
const CANDIDATE_WAIT: Duration = Duration::from_secs(8);
/// How long it tries to use the connection of a peer that has the database.
const RELAY_WAIT: Duration = Duration::from_secs(30);

/// Whether this server should page. `waited` is how long pages have been due without any server sending them.
pub(super) fn should_page(own: &PeerStatus, peers: &[PeerStatus], waited: Duration) -> bool {
    if !own.is_candidate || mutants::is(Mutant::EveryServerPages) {
        return own.is_candidate;
    }
    let is_better = |peer: &PeerStatus| peer.rank() > own.rank();
    if own.is_leader {
        return !peers.iter().any(|peer| peer.is_leader && is_better(peer));
    }
    // An outdated server does not know the messages that people may reply to.
    let is_outdated = |peer: &PeerStatus| {
        peer.synced.position < own.synced.position && peer.synced.is_long_before(own.synced)
    };
    let must_wait_for = |peer: &PeerStatus| {
        (peer.is_leader && !is_outdated(peer))
            || (peer.has_database && waited < RELAY_WAIT)
            || (peer.is_candidate && is_better(peer) && waited < CANDIDATE_WAIT)
    };
    !peers.iter().any(must_wait_for)
}

#[cfg(test)]
mod tests {
    use pd_base::time::Timestamp;
    use pd_domain::decide::outage::SyncPoint;

    use super::*;

    fn server(description: &str) -> PeerStatus {
        PeerStatus {
            node: description[..1].to_owned(),
            has_database: description.contains("healthy"),
            is_candidate: !description.contains("stopping"),
            is_leader: description.contains("paging"),
            synced: SyncPoint {
                position: if description.contains("restarted") {
                    0
                } else {
                    2 - u64::from(description.contains("behind"))
                },
                at: Timestamp::default()
                    .plus(Duration::from_mins((!description.contains("outdated")).into())),
                notify_position: if description.contains("sender") { 9 } else { 0 },
                ..SyncPoint::default()
            },
            ..PeerStatus::default()
        }
    }

    #[test]
    fn one_server_pages_unless_it_has_waited_too_long() {
        for (own, peer, seconds, expected) in [
            ("a", "b", 0, true),
            ("b", "a", 0, false),
            ("b", "a", 8, true),
            ("b", "a restarted", 0, true),
            ("b sender", "a", 0, true),
            ("b", "a sender behind", 0, true),
            ("b", "a stopping", 0, true),
            ("a", "b paging", 99, false),
            ("a", "b paging restarted", 0, false),
            ("a", "b paging restarted outdated", 0, true),
            ("b paging", "a", 0, true),
            ("b paging", "a paging", 0, false),
            ("a paging", "b paging", 0, true),
            ("a paging stopping", "b", 0, false),
            ("a", "b healthy", 29, false),
            ("a", "b healthy", 30, true),
        ] {
            let pages = should_page(&server(own), &[server(peer)], Duration::from_secs(seconds));
            assert_eq!(pages, expected, "{own}, with {peer}, after {seconds} s");
        }
    }
}
