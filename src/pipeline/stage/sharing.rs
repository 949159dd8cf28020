//! Whether a stage's process has the journal to itself, or shares it with equal processes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use tokio::sync::watch;
use uuid::Uuid;

use super::WorkKind;

#[derive(Clone, Debug, Default)]
pub enum Sharing {
    /// This is the only process: it does all work at once.
    #[default]
    Exclusive,
    /// Equal processes: each follows the journal, and takes over work that has stalled.
    Shared(PeerSettings),
}

/// How processes share journals. The stages of one process share a clone.
#[derive(Clone, Debug)]
pub struct PeerSettings {
    /// Pause between two reads of the stage's own journal, whatever the load; an active process reads its sources as
    /// often.
    pub poll: Duration,
    /// Pause between two checks of a passive process for work in the sources.
    pub check_interval: Duration,
    /// Due work without progress for this long has stalled,
    pub stall_timeout: Duration,
    /// or for this many times the p99 of this process's appends, if that is longer,
    pub stall_p99_factor: u32,
    /// but for no longer than this, however slow the store is, as callers wait. If two processes work at once, only one
    /// append succeeds, so a mistake costs one append. The loss of a datacenter makes some appends slow, too, so this is
    /// the time that counts then.
    pub stall_timeout_max: Duration,
    /// p99 of this process's appends elsewhere, such as at its door; zero: unknown.
    pub append_p99: watch::Receiver<Duration>,
    /// A process whose clock is off takes over after the others.
    pub clock_is_off: watch::Receiver<bool>,
    pub(super) dead_peers: DeadPeers,
}

impl PeerSettings {
    /// The default timings.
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
    /// For a process with a correct clock and no appends but its stages' own.
    fn default() -> Self {
        Self::new(watch::channel(Duration::ZERO).1, watch::channel(false).1)
    }
}

/// Maximum number of remembered processes; a forgotten one has to be detected again.
const PEERS_MAX: usize = 64;

/// Processes whose work was taken over and that have been silent for a while. The stages of a process share this: after
/// one has waited for the timeout, the other need not. Only work that every process can do counts, and only if the
/// entry that took it over proves that there was some.
#[derive(Clone, Debug, Default)]
pub(super) struct DeadPeers(Arc<watch::Sender<BTreeMap<Uuid, PeerState>>>);

#[derive(Clone, Copy, Debug, Default)]
struct PeerState {
    last_seen_at: Option<Duration>,
    dead: bool,
}

impl DeadPeers {
    /// Records that this process's work was taken over. A process that any stage has heard of within `patience` is not
    /// dead, only late with one kind of work.
    pub(super) fn record_takeover(&self, process: Uuid, now: Duration, patience: Duration) {
        self.update(process, |known| {
            known.dead |= known.last_seen_at.is_none_or(|at| now.saturating_sub(at) >= patience);
        });
    }

    pub(super) fn record_alive(&self, process: Uuid, now: Duration) {
        self.update(process, |known| {
            *known = PeerState { last_seen_at: known.last_seen_at.max(Some(now)), dead: false }
        });
    }

    pub(super) fn all(&self) -> BTreeSet<Uuid> {
        self.0.borrow().iter().filter(|(_, known)| known.dead).map(|(process, _)| *process).collect()
    }

    fn update(&self, process: Uuid, change: impl FnOnce(&mut PeerState)) {
        self.0.send_modify(|all| {
            if all.len() >= PEERS_MAX && !all.contains_key(&process) {
                let oldest =
                    all.iter().min_by_key(|(_, known)| known.last_seen_at).map(|(process, _)| *process);
                oldest.and_then(|process| all.remove(&process));
            }
            change(all.entry(process).or_default());
        });
    }
}

/// A kind of a stage's work that is taken over separately.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lane {
    /// The stage's name for it.
    pub name: &'static str,
    /// When its first item is due.
    pub due: Timestamp,
    /// Identifies the first item: another value means progress.
    pub head: u128,
    /// This process could only give the work up, so it lets others go first by far.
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

    pub(super) fn of(duties: &[WorkKind]) -> Self {
        let lane = |duty: &WorkKind| if let WorkKind::Lane(name) = duty { Some(*name) } else { None };
        Self::Only(duties.iter().filter_map(lane).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALL_TIMEOUT: Duration = Duration::from_secs(5);

    #[test]
    fn who_was_heard_of_lately_is_not_silent_and_who_is_heard_of_no_longer() {
        let (silent, them) = (DeadPeers::default(), Uuid::from_u128(7));
        let at = Duration::from_secs;
        silent.record_alive(them, at(10));
        silent.record_takeover(them, at(14), STALL_TIMEOUT);
        assert!(silent.all().is_empty());
        silent.record_takeover(them, at(15), STALL_TIMEOUT);
        assert_eq!(silent.all(), BTreeSet::from([them]));
        silent.record_alive(them, at(16));
        assert!(silent.all().is_empty());
        // Nobody was ever seen doing it.
        silent.record_takeover(Uuid::nil(), at(16), STALL_TIMEOUT);
        assert_eq!(silent.all(), BTreeSet::from([Uuid::nil()]));
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let silent = DeadPeers::default();
        for process in 1..=1000 {
            silent.record_alive(Uuid::from_u128(process), Duration::from_secs(1));
            silent.record_takeover(Uuid::from_u128(process), Duration::from_secs(60), STALL_TIMEOUT);
        }
        assert_eq!(silent.0.borrow().len(), PEERS_MAX);
    }
}
