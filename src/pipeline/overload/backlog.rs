//! Inputs that were accepted and are not processed yet, by sender; and whether one more may be accepted.
//!
//! A door can be faster than the stages behind it. Then its backlog grows for as long as that lasts, and in the end
//! everything in it is late. So no more may wait than the stages process within [`DELAY_MAX`], at the best speed of the
//! last minute. While nothing has to wait, the speed only shows how much came, so many inputs are allowed.
//!
//! The limit is meant to stop a flood, so there are two exceptions. Normal traffic may wait for longer, because a store
//! that is slow for half a minute is no reason to reject it. And a quiet sender is accepted even beyond the limit.
//!
//! If nothing is processed at all, the stage's process or its store is down, and the door has to stay open meanwhile.
//! So the limit applies only while there is progress. What arrives while there is none does not count: it will be late
//! in any case, and rejecting what comes next would be a second failure.

use std::collections::VecDeque;
use std::time::Duration;

use super::source_quota::{QuotaExceeded, SourceQuota};
use super::{Bound, PipelineProgress, SourceId, StageProgress};

/// How long an accepted input may have to wait, unless the stages have become slower since. A page is late after
/// minutes. And while inputs continue at two thirds of the stages' speed, it takes twice as long until nothing has to
/// wait any more, which should be less than a minute.
const DELAY_MAX: Duration = Duration::from_secs(15);

/// How long inputs may wait if they arrive at the normal rate: the highest recent rate at which none had to wait.
const NORMAL_DELAY_MAX: Duration = Duration::from_secs(45);
/// Traffic up to this many times the normal rate is no flood.
const NORMAL_RATE_MARGIN: f64 = 1.25;

/// A known sender may have this many inputs waiting, even beyond the limit.
const QUIET_INPUTS: usize = 8;
/// A flood can be spread over many routing keys, so that each of them looks quiet. Together, they may take the initial
/// limit divided by this.
const QUIET_RESERVE_DIVISOR: usize = 4;

/// An input that waits for longer had to wait; below that, it is the usual latency.
const DELAYED_AFTER: Duration = Duration::from_secs(2);

/// Minimum time over which the speed is measured: the stages' progress shows in steps.
const WINDOW: Duration = Duration::from_secs(5);

/// A measured speed is ignored after this time.
const SPEED_RETENTION: Duration = Duration::from_secs(60);

/// After this long without progress, nobody processes the inputs. It is less than [`DELAY_MAX`], so that inputs that
/// arrive at the measured speed are accepted until then.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// Minimum limit, however slow the stages are: inputs that arrive together have to find space.
const INPUTS_MIN: usize = 1024;

/// Upper bound on the limit, because the sender of each waiting input is tracked in memory. A stage must read at least
/// this far ahead, or quiet senders cannot overtake the backlog.
const INPUTS_MAX: usize = 64 << 10;

/// Maximum number of remembered entries; if there are more, only every second is, then every fourth…
const ENTRIES_MAX: usize = 32 << 10;

/// Inputs that were accepted and are not processed yet, in the order in which they were stored.
#[derive(Clone, Debug)]
pub struct Backlog {
    /// The limit while the speed of the stages is unknown.
    initial_limit: usize,
    /// The entries of the door's journal that are not processed.
    entries: VecDeque<Stored>,
    /// How many of the journal's entries one item stands for.
    group_size: usize,
    progress: PipelineProgress,
    /// The senders of the inputs that count, the oldest first.
    sources: VecDeque<Option<SourceId>>,
    quota: SourceQuota,
    progressed_at: Duration,
    rejected_at: Option<Duration>,
    window: Option<Window>,
    /// In order of measurement.
    speeds: VecDeque<Speed>,
}

/// One entry, or several adjacent ones.
#[derive(Clone, Copy, Debug)]
struct Stored {
    entries: usize,
    /// Position of the last one.
    seq: u64,
    inputs: usize,
    at: Duration,
}

impl Stored {
    fn join(&mut self, seq: u64, inputs: usize) {
        self.entries += 1;
        self.seq = seq;
        self.inputs += inputs;
    }
}

/// A period in which inputs are processed.
#[derive(Clone, Copy, Debug)]
struct Window {
    began: Duration,
    inputs: usize,
    /// Whether inputs had to wait.
    waited: bool,
}

#[derive(Clone, Copy, Debug)]
struct Speed {
    per_second: f64,
    at: Duration,
    waited: bool,
}

impl Backlog {
    /// An empty backlog; `unknown` is the limit while nothing has to wait for long.
    pub fn new(unknown: usize) -> Self {
        Self {
            initial_limit: unknown,
            entries: VecDeque::new(),
            group_size: 1,
            progress: PipelineProgress::default(),
            sources: VecDeque::new(),
            quota: SourceQuota::default(),
            progressed_at: Duration::ZERO,
            rejected_at: None,
            window: None,
            speeds: VecDeque::new(),
        }
    }

    /// Adds an entry of the door's journal with inputs of these senders; `seq` is above all earlier ones.
    pub fn stored(&mut self, now: Duration, seq: u64, sources: impl Iterator<Item = Option<SourceId>>) {
        if self.entries.is_empty() {
            (self.progressed_at, self.group_size) = (now, 1);
        }
        let counts = !self.forget_if_stalled(now);
        let mut inputs = 0;
        for source in sources {
            inputs += 1;
            if counts {
                self.sources.push_back(source);
                self.quota.enter(source, 0);
            }
        }
        match self.entries.back_mut().filter(|last| last.entries < self.group_size) {
            Some(last) => last.join(seq, inputs),
            None => self.entries.push_back(Stored { entries: 1, seq, inputs, at: now }),
        }
        if self.entries.len() >= ENTRIES_MAX {
            self.coarsen();
        }
    }

    /// Removes what the stages have processed by now.
    pub fn update(&mut self, now: Duration, at: StageProgress) {
        let next = self.progress.passed(at);
        self.forget_if_stalled(now);
        let had_to_wait = self.has_to_wait(now);
        let mut inputs = 0;
        while let Some(stored) = self.entries.front().filter(|stored| stored.seq < next) {
            inputs += stored.inputs;
            self.entries.pop_front();
        }
        if inputs == 0 {
            return;
        }
        self.progressed_at = now;
        for source in self.sources.drain(..inputs.min(self.sources.len())) {
            self.quota.leave(source, 0);
        }
        self.measure(now, inputs, had_to_wait);
    }

    /// Whether one more input of this sender may be accepted.
    pub fn check(&mut self, now: Duration, source: SourceId) -> Result<(), QuotaExceeded> {
        self.forget_if_stalled(now);
        let is_quiet = source != SourceId::Unknown
            && self.quota.inputs_of(source) < QUIET_INPUTS
            && self.quota.sources() * QUIET_INPUTS < self.initial_limit / QUIET_RESERVE_DIVISOR;
        if is_quiet {
            return Ok(());
        }
        self.quota.check(self.bound(now), Some(source), 0).inspect_err(|_| self.rejected_at = Some(now))
    }

    /// The present limit.
    pub fn max(&self, now: Duration) -> usize {
        if !self.recent_speeds(now).any(|speed| speed.waited) {
            return self.initial_limit;
        }
        let best_rate = self.recent_speeds(now).map(|speed| speed.per_second).fold(0.0, f64::max);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "is bounded at once")]
        let allowed = self.normal_traffic(now).max(best_rate * DELAY_MAX.as_secs_f64()) as usize;
        allowed.clamp(INPUTS_MIN.min(self.initial_limit), INPUTS_MAX)
    }

    /// What normal traffic would have brought since the oldest waiting input arrived. A flood brings more, so it is
    /// rejected at the usual limit, and for a minute after a rejection this is 0.
    fn normal_traffic(&self, now: Duration) -> f64 {
        if self.rejected_at.is_some_and(|at| now.saturating_sub(at) < SPEED_RETENTION) {
            return 0.0;
        }
        let without_waiting = self.recent_speeds(now).filter(|speed| !speed.waited);
        let normal_rate = without_waiting.map(|speed| speed.per_second).fold(0.0, f64::max);
        let delay = self.entries.front().map_or(Duration::ZERO, |oldest| now.saturating_sub(oldest.at));
        normal_rate * NORMAL_RATE_MARGIN * delay.min(NORMAL_DELAY_MAX).as_secs_f64()
    }

    fn recent_speeds(&self, now: Duration) -> impl Iterator<Item = &Speed> {
        self.speeds.iter().filter(move |speed| now.saturating_sub(speed.at) < SPEED_RETENTION)
    }

    /// Inputs that wait and count.
    pub fn inputs(&self) -> usize {
        self.quota.inputs()
    }

    /// How full it is; 1: full.
    pub fn fill(&self, now: Duration) -> f64 {
        self.quota.fill(self.bound(now))
    }

    /// Seconds until half of what waits is processed, at the last measured speed; `None`: it is unknown.
    pub(crate) fn seconds_to_halve(&self) -> Option<f64> {
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let half = self.quota.inputs() as f64 / 2.0;
        self.speeds.back().filter(|speed| speed.per_second > 0.0).map(|speed| half / speed.per_second)
    }

    fn bound(&self, now: Duration) -> Bound {
        // The stages' speed depends on the number of inputs, not their size; and they are in the journal, not in
        // memory.
        Bound { bytes: usize::MAX / 4, inputs: self.max(now) }
    }

    fn has_to_wait(&self, now: Duration) -> bool {
        self.entries.front().is_some_and(|oldest| now.saturating_sub(oldest.at) >= DELAYED_AFTER)
    }

    /// Joins every two items, so that memory is bounded however long there is no progress.
    fn coarsen(&mut self) {
        self.group_size *= 2;
        let pairs = self.entries.make_contiguous().chunks(2);
        self.entries = pairs
            .map(|pair| Stored {
                entries: pair.iter().map(|it| it.entries).sum(),
                seq: pair.iter().map(|it| it.seq).max().unwrap_or_default(),
                inputs: pair.iter().map(|it| it.inputs).sum(),
                at: pair.iter().map(|it| it.at).min().unwrap_or_default(),
            })
            .collect();
    }

    /// If nothing is processed, stops counting what waits. Returns whether that is so.
    fn forget_if_stalled(&mut self, now: Duration) -> bool {
        let still = !self.entries.is_empty() && now.saturating_sub(self.progressed_at) >= STALLED_AFTER;
        if still {
            self.sources.clear();
            self.quota = SourceQuota::default();
            self.window = None;
        }
        still
    }

    fn measure(&mut self, now: Duration, inputs: usize, had_to_wait: bool) {
        let Some(window) = &mut self.window else {
            self.window = Some(Window { began: now, inputs: 0, waited: had_to_wait });
            return;
        };
        window.inputs += inputs;
        window.waited |= had_to_wait;
        let took = now.saturating_sub(window.began);
        if took < WINDOW {
            return;
        }
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let per_second = window.inputs as f64 / took.as_secs_f64();
        self.speeds.push_back(Speed { per_second, at: now, waited: window.waited });
        while self.speeds.front().is_some_and(|speed| now.saturating_sub(speed.at) >= SPEED_RETENTION) {
            self.speeds.pop_front();
        }
        self.window = Some(Window { began: now, inputs: 0, waited: false });
    }
}

#[cfg(test)]
mod tests;
