//! Settings that determine whether a process has exclusive use of a stage's journal or shares it with peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use tokio::sync::watch;
use uuid::Uuid;

use super::WorkKind;

#[derive(Clone, Debug, Default)]
pub enum Sharing {
    /// This is the only process, so it does all work immediately.
    #[default]
    Exclusive,
    /// Several peers share the journal. Each follows it and takes over work that has stalled.
    Shared(PeerSettings),
}

/// Settings for sharing journals with other processes. Both stages of a process use clones of the same value.
#[derive(Clone, Debug)]
pub struct PeerSettings {
    /// Interval between reads of the stage's own journal, regardless of load. An active process reads its sources
    /// at the same interval.
    pub poll: Duration,
    /// Interval at which a passive process checks the sources for pending work.
    pub check_interval: Duration,
    /// Minimum time that due work must go without progress to count as stalled.
    pub stall_timeout: Duration,
    /// The stall timeout is raised to at least this multiple of the process's p99 append latency.
    pub stall_p99_factor: u32,
    /// Upper bound on the stall timeout. Callers are waiting, so even a slow store must not delay a takeover for
    /// longer.
    ///
    /// An unnecessary takeover costs only one wasted append, since only one of two competing appends succeeds. When
    /// a datacenter is lost, slow appends raise the p99 latency, and this bound becomes the effective timeout.
    pub stall_timeout_max: Duration,
    /// The p99 latency of this process's other appends, such as those to its intake, or zero if unknown.
    pub append_p99: watch::Receiver<Duration>,
    /// Whether this process's clock is skewed. If it is, this process lets other processes take over first.
    pub clock_is_off: watch::Receiver<bool>,
    pub(super) dead_peers: DeadPeers,
}

impl PeerSettings {
    /// Creates settings with the default timings.
    pub fn new(append_p99: watch::Receiver<Duration>, clock_is_off: watch::Receiver<bool>) -> Self {
        Self {
            poll: Duration::from_millis(200),
            check_interval: Duration::from_secs(1),
            stall_timeout: Duration::from_secs(2),
            stall_p99_factor: 20,
            stall_timeout_max: Duration::from_secs(3),
            append_p99,
            clock_is_off,
            dead_peers: DeadPeers::default(),
        }
    }
}

impl Default for PeerSettings {
    /// Returns the settings for a process that has a correct clock and appends only from its stages.
    fn default() -> Self {
        Self::new(watch::channel(Duration::ZERO).1, watch::channel(false).1)
    }
}

/// Maximum number of tracked peers. An evicted peer has to be detected as dead again.
const PEERS_MAX: usize = 64;

/// Tracks peers whose work was taken over and that have been silent for a while.
///
/// Both stages of a process share this tracker, so once one stage has waited out the timeout, the other does not
/// have to. A takeover marks a peer as dead only under two conditions: every process is able to do that kind of
/// work, and the resulting entry proves that work was pending.
#[derive(Clone, Debug, Default)]
pub(super) struct DeadPeers(Arc<watch::Sender<BTreeMap<Uuid, PeerState>>>);

#[derive(Clone, Copy, Debug, Default)]
struct PeerState {
    last_seen_at: Option<Duration>,
    /// One stall timeout before the latest takeover from this peer, or `None` if there was no takeover.
    expected_after: Option<Duration>,
}

impl PeerState {
    fn is_dead(self) -> bool {
        self.expected_after.is_some_and(|expected| self.last_seen_at.is_none_or(|seen| seen <= expected))
    }
}

impl DeadPeers {
    /// Records that work was taken over from `process`. If any stage has heard from that process within
    /// `stall_timeout`, the process is merely behind on one kind of work and is not marked as dead.
    pub(super) fn record_takeover(&self, process: Uuid, now: Duration, stall_timeout: Duration) {
        self.update(process, |peer| peer.expected_after = Some(now.saturating_sub(stall_timeout)));
    }

    /// Records that `process` was alive at a time, which may be well in the past if a stage's reads were delayed.
    pub(super) fn record_alive(&self, process: Uuid, at: Duration) {
        self.update(process, |peer| peer.last_seen_at = peer.last_seen_at.max(Some(at)));
    }

    pub(super) fn all(&self) -> BTreeSet<Uuid> {
        self.0.borrow().iter().filter(|(_, peer)| peer.is_dead()).map(|(process, _)| *process).collect()
    }

    fn update(&self, process: Uuid, change: impl FnOnce(&mut PeerState)) {
        self.0.send_modify(|peers| {
            if peers.len() >= PEERS_MAX && !peers.contains_key(&process) {
                let oldest =
                    peers.iter().min_by_key(|(_, peer)| peer.last_seen_at).map(|(process, _)| *process);
                oldest.and_then(|process| peers.remove(&process));
            }
            change(peers.entry(process).or_default());
        });
    }
}

/// A category of a stage's work that can be taken over independently of the rest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lane {
    /// The name that the stage gives this lane.
    pub name: &'static str,
    /// When the lane's first item is due.
    pub due: Timestamp,
    /// Identifies the first pending item. A change in this value means progress.
    pub head: u128,
    /// Whether this process expects to fail at the work, for example because it has no provider for the channel. If
    /// so, it gives other processes a long head start.
    pub last_choice: bool,
}

/// Lanes that this process may serve in a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Lanes {
    /// There is no other process.
    All,
    Only(Vec<&'static str>),
}

impl Lanes {
    pub fn has(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.contains(&name),
        }
    }

    pub(super) fn of(kinds: &[WorkKind]) -> Self {
        let lane = |kind: &WorkKind| if let WorkKind::Lane(name) = kind { Some(*name) } else { None };
        Self::Only(kinds.iter().filter_map(lane).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALL_TIMEOUT: Duration = Duration::from_secs(5);

    #[test]
    fn timed_out_peer_is_considered_dead_until_seen_again() {
        let dead_peers = DeadPeers::default();
        let peer = Uuid::from_u128(7);
        let at = Duration::from_secs;
        dead_peers.record_alive(peer, at(10));
        dead_peers.record_takeover(peer, at(14), STALL_TIMEOUT);
        assert!(dead_peers.all().is_empty());
        dead_peers.record_takeover(peer, at(15), STALL_TIMEOUT);
        assert_eq!(dead_peers.all(), BTreeSet::from([peer]));
        dead_peers.record_alive(peer, at(9));
        assert_eq!(dead_peers.all(), BTreeSet::from([peer]), "an old entry is no sign of life");
        dead_peers.record_alive(peer, at(16));
        assert!(dead_peers.all().is_empty());
        // The nil ID means that no process was ever seen doing the work.
        dead_peers.record_takeover(Uuid::nil(), at(16), STALL_TIMEOUT);
        assert_eq!(dead_peers.all(), BTreeSet::from([Uuid::nil()]));
    }

    #[test]
    fn number_of_tracked_peers_is_bounded() {
        let dead_peers = DeadPeers::default();
        for process in 1..=1000 {
            dead_peers.record_alive(Uuid::from_u128(process), Duration::from_secs(1));
            dead_peers.record_takeover(Uuid::from_u128(process), Duration::from_secs(60), STALL_TIMEOUT);
        }
        assert_eq!(dead_peers.0.borrow().len(), PEERS_MAX);
    }
}
