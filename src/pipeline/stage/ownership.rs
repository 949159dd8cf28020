//! Pure logic that assigns work to the processes that share a journal. The decision depends on whether the work is
//! progressing or has stalled.
//!
//! A process does not compete for work that it sees other processes doing. Due work that makes no progress within
//! the timeout counts as stalled. A process then takes the work over after a random delay, and keeps doing that
//! kind of work until it sees another process do it. There are no elections or leases: two processes may work at
//! the same time, and the first to append wins.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use uuid::Uuid;

/// A kind of work. Each kind is taken over separately, because a process may be able to do one but not another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WorkKind {
    /// Consuming the sources, which advances the cursors.
    Consuming,
    /// Deciding due timers.
    Timers,
    /// A named kind of work defined by the stage.
    Lane(&'static str),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DueWork {
    pub(super) kind: WorkKind,
    /// Identifies the first pending item. An unchanged value means that there has been no progress.
    pub(super) head: u128,
    /// Whether this process expects to fail at the work, in which case it gives other processes a long head start.
    pub(super) last_choice: bool,
    /// How long the work had already been due when this process noticed it.
    pub(super) unnoticed_for: Duration,
}

/// Inputs to a takeover decision.
#[derive(Clone, Copy, Debug)]
pub(super) struct TakeoverInput<'a> {
    /// Monotonic time up to which the other processes' work is known.
    pub(super) now: Duration,
    /// How long due work may go without progress before it counts as stalled.
    pub(super) stall_timeout: Duration,
    /// Whether this process's clock is skewed, in which case it lets other processes take over first.
    pub(super) clock_is_off: bool,
    pub(super) dead_peers: &'a BTreeSet<Uuid>,
}

/// The factor by which the stall timeout is multiplied for work that this process expects to fail at.
const LAST_CHOICE_FACTOR: u32 = 3;

/// The random delay before a takeover is at most the stall timeout divided by this value. The delay should exceed
/// the time for a poll plus an append, so that the other processes usually see the first takeover before they start
/// their own.
const JITTER_DIVISOR: u32 = 4;

/// Tracks which kinds of work this process owns, and the progress it has observed for each.
#[derive(Clone, Debug)]
pub(super) struct Ownership {
    /// Whether this is the only process, in which case it does all work immediately.
    alone: bool,
    work: BTreeMap<WorkKind, WorkState>,
}

#[derive(Clone, Debug, Default)]
struct WorkState {
    /// Whether this process is doing the work.
    owned: bool,
    /// Whether this process has appended an entry since taking the work over.
    proven: bool,
    /// The other process that was last seen doing the work, or nil if there was none.
    last_worker: Uuid,
    progress_at: Duration,
    /// The item that has stalled, and since when.
    stalled: Option<(u128, Duration)>,
    /// When this process takes over.
    takeover_at: Option<Duration>,
    /// Whether to release the work after one entry.
    last_choice: bool,
}

impl Ownership {
    /// Creates a tracker for a process that has exclusive use of the journal.
    pub(super) fn alone() -> Self {
        Self { alone: true, work: BTreeMap::new() }
    }

    /// Creates a tracker for one of several processes. The process starts out owning no work.
    pub(super) fn among_many() -> Self {
        Self { alone: false, work: BTreeMap::new() }
    }

    pub(super) fn is_alone(&self) -> bool {
        self.alone
    }

    pub(super) fn owns(&self, kind: WorkKind) -> bool {
        self.alone || self.work.get(&kind).is_some_and(|work| work.owned)
    }

    /// Returns the kinds of work that this process owns. The list is empty if this is the only process.
    pub(super) fn owned(&self) -> Vec<WorkKind> {
        self.work.iter().filter(|(_, work)| work.owned).map(|(kind, _)| *kind).collect()
    }

    /// Decides which work to take over. `due` must list all work that is currently due, and `jitter` returns a
    /// random delay below its argument.
    ///
    /// Returns each kind of work taken over, with the process that was last seen doing it.
    pub(super) fn decide(
        &mut self,
        due: &[DueWork],
        input: &TakeoverInput<'_>,
        mut jitter: impl FnMut(Duration) -> Duration,
    ) -> Vec<(WorkKind, Uuid)> {
        for (kind, work) in &mut self.work {
            if !due.iter().any(|due| due.kind == *kind) {
                work.stalled = None;
                work.takeover_at = None;
            }
        }
        let mut taken_over = Vec::new();
        for due in due {
            let work = self.work.entry(due.kind).or_default();
            if !work.owned && work.should_take_over(due, input, &mut jitter) {
                work.owned = true;
                work.proven = false;
                work.last_choice = due.last_choice;
                taken_over.push((due.kind, work.last_worker));
            }
        }
        taken_over
    }

    /// Records that another process was seen doing this work.
    pub(super) fn record_remote_work(&mut self, kind: WorkKind, process: Uuid, now: Duration) {
        let work = self.work.entry(kind).or_default();
        let stalled = work.stalled.filter(|_| mutants::is(Mutant::OverdueByLateness));
        let progress_at = if stalled.is_some() { Duration::ZERO } else { now };
        *work = WorkState { last_worker: process, progress_at, stalled, ..WorkState::default() };
    }

    /// Restarts the stall timeout from `now`, because another process is about to do this work.
    pub(super) fn postpone_takeover(&mut self, kind: WorkKind, now: Duration) {
        let work = self.work.entry(kind).or_default();
        work.progress_at = work.progress_at.max(now);
        work.takeover_at = None;
    }

    /// Records that an entry from this process performed this work.
    pub(super) fn record_local_work(&mut self, kind: WorkKind, now: Duration) {
        match self.work.get_mut(&kind).filter(|work| work.owned) {
            Some(work) if work.last_choice => self.release(kind, now),
            Some(work) => work.proven = true,
            None => {}
        }
    }

    /// Makes this process the owner, without a takeover.
    pub(super) fn adopt(&mut self, kind: WorkKind) {
        let work = self.work.entry(kind).or_default();
        work.owned = true;
        work.proven = true;
    }

    /// Whether this process owns the work and has appended an entry for it.
    pub(super) fn has_proven(&self, kind: WorkKind) -> bool {
        self.work.get(&kind).is_some_and(|work| work.owned && work.proven)
    }

    /// Whether this process has taken the work over and not appended anything yet.
    pub(super) fn is_unproven(&self, kind: WorkKind) -> bool {
        self.takes_over_from(kind).is_some()
    }

    /// Returns the previous owner of work that this process is taking over. The takeover completes with this
    /// process's next entry. Returns `None` if this process does not own the work or has already completed the
    /// takeover.
    pub(super) fn takes_over_from(&self, kind: WorkKind) -> Option<Uuid> {
        self.work.get(&kind).filter(|work| work.owned && !work.proven).map(|work| work.last_worker)
    }

    /// Whether this process has begun, but not completed, a takeover of any work from `process`.
    pub(super) fn is_taking_over_from(&self, process: Uuid) -> bool {
        self.work.keys().any(|kind| self.takes_over_from(*kind) == Some(process))
    }

    /// Returns the monotonic time since which this work has made no progress.
    pub(super) fn stalled_since(&self, kind: WorkKind) -> Option<Duration> {
        self.work.get(&kind)?.stalled.map(|(_, since)| since)
    }

    /// Releases all work after this process was suspended, because other processes will have taken it over in the
    /// meantime.
    pub(super) fn reset_after_suspension(&mut self, now: Duration) {
        for work in self.work.values_mut() {
            *work = WorkState { last_worker: work.last_worker, progress_at: now, ..WorkState::default() };
        }
    }

    /// Gives up ownership of work that produced no entry, or that was taken over for a single entry only.
    pub(super) fn release(&mut self, kind: WorkKind, now: Duration) {
        if let Some(work) = self.work.get_mut(&kind) {
            *work = WorkState { last_worker: work.last_worker, progress_at: now, ..WorkState::default() };
        }
    }
}

impl WorkState {
    /// Whether to take over now.
    fn should_take_over(
        &mut self,
        due: &DueWork,
        input: &TakeoverInput<'_>,
        jitter: &mut impl FnMut(Duration) -> Duration,
    ) -> bool {
        let TakeoverInput { now, stall_timeout, clock_is_off, dead_peers } = *input;
        let since = match self.stalled {
            Some((head, since)) if head == due.head || mutants::is(Mutant::OverdueByLateness) => since,
            _ => {
                let since = now.saturating_sub(due.unnoticed_for);
                self.stalled = Some((due.head, since));
                self.takeover_at = None;
                since
            }
        };
        let skew_penalty = stall_timeout * u32::from(clock_is_off);
        let takeover_at = if dead_peers.contains(&self.last_worker) && !due.last_choice {
            // The previous owner has already timed out and is known to be dead, so there is no need to wait for it
            // again.
            since + skew_penalty
        } else {
            *self.takeover_at.get_or_insert_with(|| {
                let timeout =
                    if due.last_choice { stall_timeout * LAST_CHOICE_FACTOR } else { stall_timeout };
                since.max(self.progress_at) + timeout + skew_penalty + jitter(timeout / JITTER_DIVISOR)
            })
        };
        let never = mutants::is(Mutant::NeverTakesOver) && !self.last_worker.is_nil();
        now >= takeover_at && !never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NO_WORKER: Uuid = Uuid::nil();
    const OTHER: Uuid = Uuid::from_u128(7);
    const STALL_TIMEOUT: Duration = Duration::from_secs(5);

    /// An event in a test script. Each script step has a time in seconds, an event, and whether the process should
    /// own the work afterward.
    #[derive(Clone, Copy, Debug)]
    enum Seen {
        /// Nothing is due.
        Idle,
        /// This item is due.
        Head(u128),
        /// This item is due, and the process expects to fail at it.
        LastChoice(u128),
        /// Another process's entry performed some of the work.
        RemoteWork,
        /// Another process is about to do the work.
        Postponed,
        /// A local entry performed some of the work.
        LocalWork,
        /// The work produced no entry and was released.
        Released,
    }
    use Seen::{Head, Idle, LastChoice, LocalWork, Postponed, Released, RemoteWork};

    struct Case {
        clock_is_off: bool,
        dead_peers: &'static [Uuid],
        /// The random delay, as a percentage of its limit.
        jitter_percent: u32,
        /// How long the work was due before it was noticed, in seconds.
        unnoticed_for: u64,
    }

    const USUAL: Case = Case { clock_is_off: false, dead_peers: &[], jitter_percent: 0, unnoticed_for: 0 };

    fn check(case: &Case, script: &[(u64, Seen, bool)]) {
        let mut ownership = Ownership::among_many();
        let dead_peers = case.dead_peers.iter().copied().collect();
        for (at, seen, should_own) in script {
            let now = Duration::from_secs(*at);
            let input = TakeoverInput {
                now,
                stall_timeout: STALL_TIMEOUT,
                clock_is_off: case.clock_is_off,
                dead_peers: &dead_peers,
            };
            let unnoticed_for = Duration::from_secs(case.unnoticed_for);
            let due = |head, last_choice| {
                vec![DueWork { kind: WorkKind::Timers, head, last_choice, unnoticed_for }]
            };
            let due = match seen {
                Idle => Vec::new(),
                Head(head) => due(*head, false),
                LastChoice(head) => due(*head, true),
                RemoteWork => {
                    ownership.record_remote_work(WorkKind::Timers, OTHER, now);
                    continue;
                }
                Postponed => {
                    ownership.postpone_takeover(WorkKind::Timers, now);
                    continue;
                }
                LocalWork => {
                    ownership.record_local_work(WorkKind::Timers, now);
                    continue;
                }
                Released => {
                    ownership.release(WorkKind::Timers, now);
                    continue;
                }
            };
            let taken_over = ownership.decide(&due, &input, |limit| limit * case.jitter_percent / 100);
            assert_eq!(ownership.owns(WorkKind::Timers), *should_own, "at {at}: {seen:?}, {taken_over:?}");
        }
    }

    #[test]
    fn stalled_work_is_taken_over() {
        check(&USUAL, &[(0, Head(1), false), (4, Head(1), false), (5, Head(1), true), (60, Head(2), true)]);
        let max_jitter = Case { jitter_percent: 100, ..USUAL };
        check(
            &max_jitter,
            &[(0, Head(1), false), (5, Head(1), false), (6, Head(1), false), (7, Head(1), true)],
        );
    }

    #[test]
    fn stall_timeout_counts_from_due_time_or_last_progress() {
        let noticed_late = Case { unnoticed_for: 2, ..USUAL };
        check(&noticed_late, &[(10, Head(1), false), (12, Head(1), false), (13, Head(1), true)]);
        check(
            &noticed_late,
            &[(9, RemoteWork, false), (10, Head(1), false), (13, Head(1), false), (14, Head(1), true)],
        );
    }

    #[test]
    fn progressing_work_is_never_taken_over() {
        let moving: Vec<_> = (0..100).map(|at| (at, Head(u128::from(at / 4)), false)).collect();
        check(&USUAL, &moving);
        let served: Vec<_> =
            (0..100).flat_map(|n| [(4 * n, Head(1), false), (4 * n, RemoteWork, false)]).collect();
        check(&USUAL, &served);
        check(&USUAL, &[(0, Head(1), false), (4, Idle, false), (6, Head(1), false), (10, Head(1), false)]);
    }

    #[test]
    fn postponed_takeover_waits_another_full_timeout() {
        check(&USUAL, &[(0, Head(1), false), (4, Postponed, false), (8, Head(1), false), (9, Head(1), true)]);
    }

    #[test]
    fn progress_during_jitter_delay_cancels_takeover() {
        let max_jitter = Case { jitter_percent: 100, ..USUAL };
        check(
            &max_jitter,
            &[(0, Head(1), false), (6, Head(1), false), (7, Head(2), false), (13, Head(2), false)],
        );
        check(
            &max_jitter,
            &[(0, Head(1), false), (6, Head(1), false), (7, RemoteWork, false), (9, Head(1), false)],
        );
    }

    #[test]
    fn displaced_owner_waits_full_timeout_to_reclaim_work() {
        let overtaken = [
            (0, Head(1), false),
            (5, Head(1), true),
            (6, LocalWork, true),
            (9, Head(2), true),
            (10, RemoteWork, false),
            (11, Head(3), false),
            (15, Head(3), false),
            (16, Head(3), true),
        ];
        check(&USUAL, &overtaken);
        check(
            &USUAL,
            &[(0, RemoteWork, false), (0, Head(1), false), (4, Head(1), false), (5, Head(1), true)],
        );
    }

    #[test]
    fn released_work_is_not_immediately_taken_over_again() {
        check(&USUAL, &[(0, Head(1), false), (5, Head(1), true), (5, Released, false), (6, Head(1), false)]);
        check(&USUAL, &[(0, Head(1), false), (5, Head(1), true), (5, Released, false), (11, Head(1), false)]);
    }

    #[test]
    fn process_with_skewed_clock_takes_over_last() {
        let off = Case { clock_is_off: true, ..USUAL };
        check(&off, &[(0, Head(1), false), (9, Head(1), false), (10, Head(1), true)]);
        let dead_peers = Case { clock_is_off: true, dead_peers: &[NO_WORKER], ..USUAL };
        check(&dead_peers, &[(0, Head(1), false), (4, Head(1), false), (5, Head(1), true)]);
    }

    #[test]
    fn takeover_is_immediate_when_peer_is_dead() {
        let dead_peers = Case { dead_peers: &[OTHER], jitter_percent: 100, ..USUAL };
        check(&dead_peers, &[(0, RemoteWork, false), (1, Head(1), true)]);
        check(&dead_peers, &[(0, Head(1), false), (1, RemoteWork, false), (2, Head(1), true)]);
        check(&dead_peers, &[(1, RemoteWork, false), (1, LastChoice(1), false), (9, LastChoice(1), false)]);
    }

    #[test]
    fn work_expected_to_fail_is_taken_over_late_for_one_entry() {
        check(&USUAL, &[(0, LastChoice(1), false), (14, LastChoice(1), false), (15, LastChoice(1), true)]);
        let once = [
            (0, LastChoice(1), false),
            (15, LastChoice(1), true),
            (15, LocalWork, false),
            (16, LastChoice(2), false),
        ];
        check(&USUAL, &once);
    }

    #[test]
    fn each_kind_of_work_is_taken_over_independently() {
        let mut ownership = Ownership::among_many();
        let dead_peers = BTreeSet::new();
        let input = |now| TakeoverInput {
            now: Duration::from_secs(now),
            stall_timeout: STALL_TIMEOUT,
            clock_is_off: false,
            dead_peers: &dead_peers,
        };
        let due = |kind| DueWork { kind, head: 0, last_choice: false, unnoticed_for: Duration::ZERO };
        let all = [due(WorkKind::Consuming), due(WorkKind::Timers), due(WorkKind::Lane("a"))];
        assert_eq!(ownership.decide(&all, &input(0), |_| Duration::ZERO), []);
        ownership.record_remote_work(WorkKind::Consuming, OTHER, Duration::from_secs(3));
        let taken_over = ownership.decide(&all, &input(5), |_| Duration::ZERO);
        assert_eq!(taken_over, [(WorkKind::Timers, Uuid::nil()), (WorkKind::Lane("a"), Uuid::nil())]);
        assert_eq!(ownership.owned(), [WorkKind::Timers, WorkKind::Lane("a")]);
        assert!(ownership.is_unproven(WorkKind::Timers));
        ownership.record_local_work(WorkKind::Timers, Duration::from_secs(6));
        assert!(!ownership.is_unproven(WorkKind::Timers) && ownership.owns(WorkKind::Timers));
        assert_eq!(ownership.decide(&all, &input(9), |_| Duration::ZERO), []);
        assert_eq!(ownership.decide(&all, &input(10), |_| Duration::ZERO), [(WorkKind::Consuming, OTHER)]);
        assert!(Ownership::alone().owns(WorkKind::Lane("b")) && Ownership::alone().is_alone());
    }
}
