//! Tracks accepted inputs that have not been processed yet, per alert source, and decides whether to accept more.
//!
//! An intake can be faster than the stages behind it. Its backlog then keeps growing, until every input in it is
//! late. The backlog is therefore limited to what the stages can process within [`DELAY_MAX`], at their best speed
//! in the last minute. While no inputs are delayed, the measured speed only reflects the arrival rate, so a
//! generous default limit applies instead.
//!
//! The limit is only meant to stop floods, so there are two exceptions. First, normal traffic may wait longer, so
//! that it is not rejected just because the store is slow for half a minute. Second, inputs from a quiet source are
//! accepted even beyond the limit.
//!
//! If nothing is being processed at all, then the stage's process or its store is down, and the intake must keep
//! accepting inputs. The limit therefore applies only while the stages are making progress. Inputs that arrive
//! during a stall do not count toward the limit. They will be late regardless, and counting them would only cause
//! later inputs to be rejected.

use std::collections::VecDeque;
use std::time::Duration;

use super::source_quota::{QuotaExceeded, SourceQuota};
use super::{Bound, PipelineProgress, SourceId, StageProgress};

/// Maximum time that an accepted input should wait, assuming that the stages do not slow down.
///
/// A page only counts as late after several minutes, but this value is much lower so that the backlog can drain
/// quickly. If inputs keep arriving at two thirds of the stages' speed, catching up takes a further two times this
/// delay. That should stay under a minute.
const DELAY_MAX: Duration = Duration::from_secs(15);

/// How long inputs may wait if they arrive at the normal rate. The normal rate is the highest recent rate at which
/// no input was delayed.
const NORMAL_DELAY_MAX: Duration = Duration::from_secs(45);
/// Traffic up to this multiple of the normal rate is not considered a flood.
const NORMAL_RATE_MARGIN: f64 = 1.25;

/// A known source with fewer than this many waiting inputs counts as quiet, and may exceed the limit.
const QUIET_INPUTS: usize = 8;
/// The reserve for quiet sources is the initial limit divided by this value. Without a cap, a flood could bypass
/// the limit by spreading over so many routing keys that each one looks quiet.
const QUIET_RESERVE_DIVISOR: usize = 4;

/// An input that waits this long counts as delayed. Shorter waits are normal latency.
const DELAYED_AFTER: Duration = Duration::from_secs(2);

/// Minimum period over which the speed is measured. The stages report their progress in steps, so a shorter
/// measurement would be inaccurate.
const WINDOW: Duration = Duration::from_secs(5);

/// How long a speed measurement remains valid.
const SPEED_RETENTION: Duration = Duration::from_secs(60);

/// How long the stages can go without progress before they are considered stalled. This is less than [`DELAY_MAX`],
/// so that inputs arriving at the measured speed do not fill the backlog before the stall is detected.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// Lower bound on the limit, so that a burst of inputs still fits however slow the stages are.
const INPUTS_MIN: usize = 1024;

/// Upper bound on the limit. A bound is needed because the source of each waiting input is tracked in memory. A
/// stage must read at least this far ahead, or quiet sources cannot overtake the backlog.
const INPUTS_MAX: usize = 64 << 10;

/// Maximum number of tracked entries. When it is reached, adjacent entries are merged into groups of two, then
/// four, and so on.
const ENTRIES_MAX: usize = 32 << 10;

/// Accepted inputs that have not been processed yet, in the order in which they were stored.
#[derive(Clone, Debug)]
pub struct Backlog {
    /// The limit while the speed of the stages is unknown.
    initial_limit: usize,
    /// The entries in the intake journal that have not been processed yet.
    entries: VecDeque<Stored>,
    /// Number of journal entries that each item in `entries` represents.
    group_size: usize,
    progress: PipelineProgress,
    /// The source of each input that counts toward the limit, oldest first.
    sources: VecDeque<Option<SourceId>>,
    quota: SourceQuota,
    progressed_at: Duration,
    rejected_at: Option<Duration>,
    window: Option<Window>,
    /// Recent speed measurements, oldest first.
    speeds: VecDeque<Speed>,
}

/// One journal entry, or a group of adjacent ones.
#[derive(Clone, Copy, Debug)]
struct Stored {
    entries: usize,
    /// Position of the last entry in the group.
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

/// A period over which the processing speed is measured.
#[derive(Clone, Copy, Debug)]
struct Window {
    began: Duration,
    inputs: usize,
    /// Whether any inputs were delayed.
    waited: bool,
}

#[derive(Clone, Copy, Debug)]
struct Speed {
    per_second: f64,
    at: Duration,
    waited: bool,
}

impl Backlog {
    /// Creates an empty backlog. The given limit applies for as long as no inputs are delayed.
    pub fn new(initial_limit: usize) -> Self {
        Self {
            initial_limit,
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

    /// Adds an intake journal entry whose inputs came from `sources`. `seq` must be greater than that of every
    /// earlier entry.
    pub fn stored(&mut self, now: Duration, seq: u64, sources: impl Iterator<Item = Option<SourceId>>) {
        if self.entries.is_empty() {
            self.progressed_at = now;
            self.group_size = 1;
        }
        let is_counted = !self.forget_if_stalled(now);
        let mut inputs = 0;
        for source in sources {
            inputs += 1;
            if is_counted {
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

    /// Removes the entries that the stages have processed.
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

    /// Checks whether another input from this source may be accepted.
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

    /// Returns the current limit.
    pub fn max(&self, now: Duration) -> usize {
        if !self.recent_speeds(now).any(|speed| speed.waited) {
            return self.initial_limit;
        }
        let best_rate = self.recent_speeds(now).map(|speed| speed.per_second).fold(0.0, f64::max);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "is bounded at once")]
        let allowed = self.normal_traffic(now).max(best_rate * DELAY_MAX.as_secs_f64()) as usize;
        allowed.clamp(INPUTS_MIN.min(self.initial_limit), INPUTS_MAX)
    }

    /// Returns how many inputs would have arrived at the normal rate since the oldest waiting input arrived.
    /// Returns 0 for a minute after a rejection. A flood exceeds this allowance, so it is still rejected at the
    /// usual limit.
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

    /// Returns the number of waiting inputs that count toward the limit.
    pub fn inputs(&self) -> usize {
        self.quota.inputs()
    }

    /// Returns the fraction of the limit that is in use.
    pub fn fill(&self, now: Duration) -> f64 {
        self.quota.fill(self.bound(now))
    }

    /// Returns the number of seconds needed to process half of the backlog at the last measured speed, or `None` if
    /// the speed is unknown.
    pub(crate) fn seconds_to_halve(&self) -> Option<f64> {
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let half = self.quota.inputs() as f64 / 2.0;
        self.speeds.back().filter(|speed| speed.per_second > 0.0).map(|speed| half / speed.per_second)
    }

    fn bound(&self, now: Duration) -> Bound {
        // Bytes are not limited, because the stages' speed depends on the number of inputs rather than their size,
        // and the inputs are held in the journal rather than in memory.
        Bound { bytes: usize::MAX / 4, inputs: self.max(now) }
    }

    fn has_to_wait(&self, now: Duration) -> bool {
        self.entries.front().is_some_and(|oldest| now.saturating_sub(oldest.at) >= DELAYED_AFTER)
    }

    /// Merges adjacent pairs of items, so that memory stays bounded however long a stall lasts.
    fn coarsen(&mut self) {
        self.group_size *= 2;
        let pairs = self.entries.make_contiguous().chunks(2);
        self.entries = pairs
            .map(|pair| Stored {
                entries: pair.iter().map(|stored| stored.entries).sum(),
                seq: pair.iter().map(|stored| stored.seq).max().unwrap_or_default(),
                inputs: pair.iter().map(|stored| stored.inputs).sum(),
                at: pair.iter().map(|stored| stored.at).min().unwrap_or_default(),
            })
            .collect();
    }

    /// Stops counting the waiting inputs if the stages are stalled, and returns whether they are.
    fn forget_if_stalled(&mut self, now: Duration) -> bool {
        let is_stalled = !self.entries.is_empty() && now.saturating_sub(self.progressed_at) >= STALLED_AFTER;
        if is_stalled {
            self.sources.clear();
            self.quota = SourceQuota::default();
            self.window = None;
        }
        is_stalled
    }

    fn measure(&mut self, now: Duration, inputs: usize, had_to_wait: bool) {
        let Some(window) = &mut self.window else {
            self.window = Some(Window { began: now, inputs: 0, waited: had_to_wait });
            return;
        };
        window.inputs += inputs;
        window.waited |= had_to_wait;
        let elapsed = now.saturating_sub(window.began);
        if elapsed < WINDOW {
            return;
        }
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let per_second = window.inputs as f64 / elapsed.as_secs_f64();
        self.speeds.push_back(Speed { per_second, at: now, waited: window.waited });
        while self.speeds.front().is_some_and(|speed| now.saturating_sub(speed.at) >= SPEED_RETENTION) {
            self.speeds.pop_front();
        }
        self.window = Some(Window { began: now, inputs: 0, waited: false });
    }
}

#[cfg(test)]
mod tests;
