//! Decides which process does which work when equal processes share a journal, from which work progresses and which has
//! stalled. Pure.
//!
//! A process leaves work alone that it sees others do. Due work without progress for the timeout has stalled; then a
//! process takes it over after a random delay, and does that kind of work until it sees another do it. Nobody is
//! elected and nothing is leased: two may work at once, and the append decides.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use uuid::Uuid;

/// A kind of work that is taken over separately: a process that can do one may be unable to do another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WorkKind {
    /// Consuming the sources: cursors move.
    Consuming,
    /// Deciding due timers.
    Timers,
    /// A kind that the stage itself distinguishes, by its name.
    Lane(&'static str),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DueWork {
    pub(super) kind: WorkKind,
    /// Identifies the first item: as long as it is the same, there is no progress.
    pub(super) head: u128,
    /// This process could only give the work up, so it lets others go first by far.
    pub(super) last_choice: bool,
    /// How long it was already due when this process noticed it.
    pub(super) unnoticed_for: Duration,
}

/// Inputs to a takeover decision.
#[derive(Clone, Copy, Debug)]
pub(super) struct TakeoverInput<'a> {
    /// Monotonic time up to which the others' work is known.
    pub(super) now: Duration,
    /// How long due work may be without progress.
    pub(super) stall_timeout: Duration,
    /// A process whose clock is off takes over after the others.
    pub(super) clock_is_off: bool,
    pub(super) dead_peers: &'a BTreeSet<Uuid>,
}

/// How many times longer a process waits before it takes over work that it could only give up.
const LAST_CHOICE_FACTOR: u32 = 3;

/// The random delay before a takeover is at most the stall timeout divided by this. It should exceed a poll and an
/// append, so that the other processes usually see the first takeover in time.
const JITTER_DIVISOR: u32 = 4;

/// Which work this process does, and what it has seen of each kind.
#[derive(Clone, Debug)]
pub(super) struct Ownership {
    /// There is no other process: everything is done at once.
    alone: bool,
    work: BTreeMap<WorkKind, WorkState>,
}

#[derive(Clone, Debug, Default)]
struct WorkState {
    /// Whether this process does it.
    owned: bool,
    /// Whether it has appended something since it took the work over.
    proven: bool,
    /// The other process that was last seen doing it; nil: none.
    last_worker: Uuid,
    progress_at: Duration,
    /// The item that has stalled, and since when.
    stalled: Option<(u128, Duration)>,
    /// When this process takes over.
    takeover_at: Option<Duration>,
    /// The work is released after one entry.
    last_choice: bool,
}

impl Ownership {
    /// For the only process.
    pub(super) fn alone() -> Self {
        Self { alone: true, work: BTreeMap::new() }
    }

    /// For one of many processes: it does nothing yet.
    pub(super) fn among_many() -> Self {
        Self { alone: false, work: BTreeMap::new() }
    }

    pub(super) fn is_alone(&self) -> bool {
        self.alone
    }

    pub(super) fn owns(&self, duty: WorkKind) -> bool {
        self.alone || self.work.get(&duty).is_some_and(|post| post.owned)
    }

    /// The work that this process does; empty for the only process.
    pub(super) fn owned(&self) -> Vec<WorkKind> {
        self.work.iter().filter(|(_, post)| post.owned).map(|(duty, _)| *duty).collect()
    }

    /// Decides about the work that is due; what is not in `due` is not. Returns the work that this process takes over,
    /// each with the process that was last seen doing it. `jitter` draws a delay below its argument.
    pub(super) fn decide(
        &mut self,
        due: &[DueWork],
        moment: &TakeoverInput<'_>,
        mut jitter: impl FnMut(Duration) -> Duration,
    ) -> Vec<(WorkKind, Uuid)> {
        for (duty, post) in &mut self.work {
            if !due.iter().any(|due| due.kind == *duty) {
                (post.stalled, post.takeover_at) = (None, None);
            }
        }
        let mut stepped = Vec::new();
        for due in due {
            let post = self.work.entry(due.kind).or_default();
            if !post.owned && post.should_take_over(due, moment, &mut jitter) {
                (post.owned, post.proven, post.last_choice) = (true, false, due.last_choice);
                stepped.push((due.kind, post.last_worker));
            }
        }
        stepped
    }

    /// Another process was seen doing this work.
    pub(super) fn record_remote_work(&mut self, duty: WorkKind, by: Uuid, now: Duration) {
        let post = self.work.entry(duty).or_default();
        let still = post.stalled.filter(|_| mutants::is(Mutant::OverdueByLateness));
        let moved_at = if still.is_some() { Duration::ZERO } else { now };
        *post = WorkState { last_worker: by, progress_at: moved_at, stalled: still, ..WorkState::default() };
    }

    /// An entry of this process did this work.
    pub(super) fn record_local_work(&mut self, duty: WorkKind, now: Duration) {
        match self.work.get_mut(&duty).filter(|post| post.owned) {
            Some(post) if post.last_choice => self.release(duty, now),
            Some(post) => post.proven = true,
            None => {}
        }
    }

    /// Makes this process the owner, without a takeover.
    pub(super) fn adopt(&mut self, duty: WorkKind) {
        let post = self.work.entry(duty).or_default();
        (post.owned, post.proven) = (true, true);
    }

    /// Whether this process has taken the work over and not appended anything yet.
    pub(super) fn is_unproven(&self, duty: WorkKind) -> bool {
        self.takes_over_from(duty).is_some()
    }

    /// From which process this one takes the work over with the next entry; `None`: it does the work already, or not at
    /// all.
    pub(super) fn takes_over_from(&self, duty: WorkKind) -> Option<Uuid> {
        self.work.get(&duty).filter(|post| post.owned && !post.proven).map(|post| post.last_worker)
    }

    /// Since when this work has made no progress, in monotonic time.
    pub(super) fn stalled_since(&self, duty: WorkKind) -> Option<Duration> {
        self.work.get(&duty)?.stalled.map(|(_, since)| since)
    }

    /// This process was suspended: others did all work meanwhile.
    pub(super) fn reset_after_suspension(&mut self, now: Duration) {
        for post in self.work.values_mut() {
            *post = WorkState { last_worker: post.last_worker, progress_at: now, ..WorkState::default() };
        }
    }

    /// Releases the work: it led to no entry, or should lead to no more than one.
    pub(super) fn release(&mut self, duty: WorkKind, now: Duration) {
        if let Some(post) = self.work.get_mut(&duty) {
            *post = WorkState { last_worker: post.last_worker, progress_at: now, ..WorkState::default() };
        }
    }
}

impl WorkState {
    /// Whether to take over now.
    fn should_take_over(
        &mut self,
        due: &DueWork,
        moment: &TakeoverInput<'_>,
        jitter: &mut impl FnMut(Duration) -> Duration,
    ) -> bool {
        let TakeoverInput { now, stall_timeout: patience, clock_is_off, dead_peers: silent } = *moment;
        let since = match self.stalled {
            Some((head, since)) if head == due.head || mutants::is(Mutant::OverdueByLateness) => since,
            _ => {
                let since = now.saturating_sub(due.unnoticed_for);
                (self.stalled, self.takeover_at) = (Some((due.head, since)), None);
                since
            }
        };
        let late = patience * u32::from(clock_is_off);
        let steps_in_at = if silent.contains(&self.last_worker) && !due.last_choice {
            // That process is known to be dead, after the timeout: no need to wait for it again.
            since + late
        } else {
            *self.takeover_at.get_or_insert_with(|| {
                let patience = if due.last_choice { patience * LAST_CHOICE_FACTOR } else { patience };
                since.max(self.progress_at) + patience + late + jitter(patience / JITTER_DIVISOR)
            })
        };
        let never = mutants::is(Mutant::NeverTakesOver) && !self.last_worker.is_nil();
        now >= steps_in_at && !never
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NO_WORKER: Uuid = Uuid::nil();
    const OTHER: Uuid = Uuid::from_u128(7);
    const STALL_TIMEOUT: Duration = Duration::from_secs(5);

    /// What happens at a second, and whether the process does the work after it.
    #[derive(Clone, Copy, Debug)]
    enum Seen {
        /// Nothing is due.
        Idle,
        /// This is due.
        Head(u128),
        /// This is due, and the process could only give it up.
        LastChoice(u128),
        /// Another's entry did some of it.
        RemoteWork,
        /// A local entry did.
        LocalWork,
        /// It led to no entry.
        Released,
    }
    use Seen::{Head, Idle, LastChoice, LocalWork, Released, RemoteWork};

    struct Case {
        clock_is_off: bool,
        dead_peers: &'static [Uuid],
        /// The drawn delay, in percent of its limit.
        jitter_percent: u32,
        /// In seconds.
        unnoticed_for: u64,
    }

    const USUAL: Case = Case { clock_is_off: false, dead_peers: &[], jitter_percent: 0, unnoticed_for: 0 };

    fn check(case: &Case, script: &[(u64, Seen, bool)]) {
        let mut standing = Ownership::among_many();
        let silent = case.dead_peers.iter().copied().collect();
        for (at, seen, works) in script {
            let now = Duration::from_secs(*at);
            let moment = TakeoverInput {
                now,
                stall_timeout: STALL_TIMEOUT,
                clock_is_off: case.clock_is_off,
                dead_peers: &silent,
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
                    standing.record_remote_work(WorkKind::Timers, OTHER, now);
                    continue;
                }
                LocalWork => {
                    standing.record_local_work(WorkKind::Timers, now);
                    continue;
                }
                Released => {
                    standing.release(WorkKind::Timers, now);
                    continue;
                }
            };
            let stepped = standing.decide(&due, &moment, |limit| limit * case.jitter_percent / 100);
            assert_eq!(standing.owns(WorkKind::Timers), *works, "at {at}: {seen:?}, {stepped:?}");
        }
    }

    #[test]
    fn work_that_stands_still_is_taken_over() {
        check(&USUAL, &[(0, Head(1), false), (4, Head(1), false), (5, Head(1), true), (60, Head(2), true)]);
        let drawn = Case { jitter_percent: 100, ..USUAL };
        check(&drawn, &[(0, Head(1), false), (5, Head(1), false), (6, Head(1), false), (7, Head(1), true)]);
    }

    #[test]
    fn the_timeout_starts_when_work_was_due_but_not_before_the_last_progress() {
        let noticed_late = Case { unnoticed_for: 2, ..USUAL };
        check(&noticed_late, &[(10, Head(1), false), (12, Head(1), false), (13, Head(1), true)]);
        check(
            &noticed_late,
            &[(9, RemoteWork, false), (10, Head(1), false), (13, Head(1), false), (14, Head(1), true)],
        );
    }

    #[test]
    fn work_that_moves_is_not_however_late_it_is() {
        let moving: Vec<_> = (0..100).map(|at| (at, Head(u128::from(at / 4)), false)).collect();
        check(&USUAL, &moving);
        let served: Vec<_> =
            (0..100).flat_map(|n| [(4 * n, Head(1), false), (4 * n, RemoteWork, false)]).collect();
        check(&USUAL, &served);
        check(&USUAL, &[(0, Head(1), false), (4, Idle, false), (6, Head(1), false), (10, Head(1), false)]);
    }

    #[test]
    fn what_moves_while_the_delay_passes_is_left_alone() {
        let drawn = Case { jitter_percent: 100, ..USUAL };
        check(&drawn, &[(0, Head(1), false), (6, Head(1), false), (7, Head(2), false), (13, Head(2), false)]);
        check(
            &drawn,
            &[(0, Head(1), false), (6, Head(1), false), (7, RemoteWork, false), (9, Head(1), false)],
        );
    }

    #[test]
    fn whoever_is_overtaken_is_passive_for_a_full_period() {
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
    fn stepping_in_for_nothing_ends_again() {
        check(&USUAL, &[(0, Head(1), false), (5, Head(1), true), (5, Released, false), (6, Head(1), false)]);
        check(&USUAL, &[(0, Head(1), false), (5, Head(1), true), (5, Released, false), (11, Head(1), false)]);
    }

    #[test]
    fn a_process_whose_clock_is_off_goes_last() {
        let off = Case { clock_is_off: true, ..USUAL };
        check(&off, &[(0, Head(1), false), (9, Head(1), false), (10, Head(1), true)]);
        let silent = Case { clock_is_off: true, dead_peers: &[NO_WORKER], ..USUAL };
        check(&silent, &[(0, Head(1), false), (4, Head(1), false), (5, Head(1), true)]);
    }

    #[test]
    fn what_a_silent_process_did_is_not_waited_for_again() {
        let silent = Case { dead_peers: &[OTHER], jitter_percent: 100, ..USUAL };
        check(&silent, &[(0, RemoteWork, false), (1, Head(1), true)]);
        check(&silent, &[(0, Head(1), false), (1, RemoteWork, false), (2, Head(1), true)]);
        check(&silent, &[(1, RemoteWork, false), (1, LastChoice(1), false), (9, LastChoice(1), false)]);
    }

    #[test]
    fn a_reluctant_process_leaves_it_to_others_for_long() {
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
    fn kinds_of_work_are_judged_by_themselves() {
        let mut standing = Ownership::among_many();
        let silent = BTreeSet::new();
        let moment = |now| TakeoverInput {
            now: Duration::from_secs(now),
            stall_timeout: STALL_TIMEOUT,
            clock_is_off: false,
            dead_peers: &silent,
        };
        let due = |duty| DueWork { kind: duty, head: 0, last_choice: false, unnoticed_for: Duration::ZERO };
        let all = [due(WorkKind::Consuming), due(WorkKind::Timers), due(WorkKind::Lane("a"))];
        assert_eq!(standing.decide(&all, &moment(0), |_| Duration::ZERO), []);
        standing.record_remote_work(WorkKind::Consuming, OTHER, Duration::from_secs(3));
        let stepped = standing.decide(&all, &moment(5), |_| Duration::ZERO);
        assert_eq!(stepped, [(WorkKind::Timers, Uuid::nil()), (WorkKind::Lane("a"), Uuid::nil())]);
        assert_eq!(standing.owned(), [WorkKind::Timers, WorkKind::Lane("a")]);
        assert!(standing.is_unproven(WorkKind::Timers));
        standing.record_local_work(WorkKind::Timers, Duration::from_secs(6));
        assert!(!standing.is_unproven(WorkKind::Timers) && standing.owns(WorkKind::Timers));
        assert_eq!(standing.decide(&all, &moment(9), |_| Duration::ZERO), []);
        assert_eq!(standing.decide(&all, &moment(10), |_| Duration::ZERO), [(WorkKind::Consuming, OTHER)]);
        assert!(Ownership::alone().owns(WorkKind::Lane("b")) && Ownership::alone().is_alone());
    }
}
