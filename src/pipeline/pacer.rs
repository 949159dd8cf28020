//! Runs background jobs in small steps at a limited pace, so that they never overload a store.
//!
//! Only one step runs at a time across all jobs. Each step is followed by a rest, whose length is a multiple of the
//! step's duration. Jobs therefore get a small, fixed share of the store's capacity.
//!
//! Jobs back off when the store slows down. This is measured by the latency of their own steps and of foreground
//! appends, which are the appends that users wait for. While foreground appends are struggling, jobs are paused.
//!
//! Each job's first round starts after a random delay. A job does not make up for missed rounds: each round starts
//! a fixed time after the previous one ended.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_store::journal;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use crate::overload::pace::{self, Foreground};

/// How often a paused job checks whether it can continue, not counting jitter.
const RECHECK_EVERY: Duration = Duration::from_secs(1);

/// Maximum number of consecutive failures that count toward the backoff. Each failure lengthens the pause after a
/// round by up to one interval.
const FAILURES_COUNTED: u32 = 10;

#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Minimum pause between two steps of a job.
    pub pause: Duration,
    /// Timeout for a step. If it expires, the round fails.
    pub step_max: Duration,
    /// Maximum rest after a step, however long the step took.
    pub rest_max: Duration,
    /// Maximum number of concurrent steps.
    pub concurrency: usize,
    /// If true, each job's first round starts after a random delay. If false, rounds are aligned to wall-clock
    /// multiples of their interval.
    pub spread: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            pause: Duration::from_millis(50),
            step_max: Duration::from_secs(120),
            rest_max: Duration::from_secs(60),
            concurrency: 1,
            spread: true,
        }
    }
}

impl Settings {
    /// Settings that disable pacing, for comparison. Jobs run concurrently and at full speed, and start at the same
    /// wall-clock time in every process.
    pub fn without_controls() -> Self {
        Self {
            pause: Duration::ZERO,
            rest_max: Duration::ZERO,
            concurrency: 64,
            spread: false,
            ..Self::default()
        }
    }
}

/// Why a round ended early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the process is shutting down")]
    Stopped,
    #[error("step timed out after {} s", .0.as_secs())]
    Timeout(Duration),
    #[error(transparent)]
    Store(#[from] journal::Error),
    #[error("{0}")]
    Failed(String),
}

/// Background work that runs in rounds of small steps.
pub trait Job: Send + 'static {
    fn name(&self) -> &'static str;

    /// The pause between two rounds.
    fn every(&self) -> Duration;

    /// Runs one round. All store access must go through [`Pace::step`]. The future can be dropped at any point,
    /// which only causes some work to be repeated.
    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>>;
}

/// Progress of one job.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// The pause between two rounds.
    pub every: Duration,
    /// Number of steps since the process started.
    pub steps: u64,
    /// Number of steps in the current round, or in the last one if none is running.
    pub round_steps: u64,
    /// Number of successful rounds.
    pub rounds: u64,
    /// When the next round starts, or `None` while a round is running.
    pub next_round_at: Option<Timestamp>,
    pub stepped_at: Option<Timestamp>,
    pub step_took: Duration,
    /// Duration of the rest after the last step.
    pub rested: Duration,
    /// Why the current round is paused, if it is.
    pub held: Option<String>,
    /// What the job is waiting for before it can do its remaining work.
    pub waits_for: Option<String>,
    /// Why the last round failed, or `None` if it succeeded.
    pub failure: Option<String>,
}

/// The status of each job, keyed by name.
pub type Statuses = BTreeMap<&'static str, Status>;

/// A callback that returns the state of the foreground work that jobs yield to.
pub type ForegroundSource = Arc<dyn Fn() -> Foreground + Send + Sync>;

pub struct Pacer {
    clock: SharedClock,
    ids: SharedIds,
    shutdown: CancellationToken,
    settings: Settings,
    /// Held during a step and the rest after it.
    permits: Arc<Semaphore>,
    statuses: Arc<watch::Sender<Statuses>>,
    foreground: ForegroundSource,
}

impl Pacer {
    /// Creates a pacer with no jobs, and a receiver for the status of its jobs.
    pub fn new(
        clock: SharedClock,
        ids: SharedIds,
        shutdown: CancellationToken,
        settings: Settings,
    ) -> (Self, watch::Receiver<Statuses>) {
        let (statuses, receiver) = watch::channel(Statuses::new());
        let permits = Arc::new(Semaphore::new(settings.concurrency));
        let statuses = Arc::new(statuses);
        let foreground: ForegroundSource = Arc::new(Foreground::default);
        (Self { clock, ids, shutdown, settings, permits, statuses, foreground }, receiver)
    }

    #[must_use]
    pub fn yielding_to(self, foreground: ForegroundSource) -> Self {
        Self { foreground, ..self }
    }

    /// Returns a status reporter for scheduled work that does not need pacing.
    pub fn reporter(&self, name: &'static str) -> Reporter {
        Reporter { name, statuses: Arc::clone(&self.statuses) }
    }

    /// Runs these jobs until shutdown. A step in progress is finished first.
    pub async fn run(self, jobs: Vec<Box<dyn Job>>) {
        join_all(jobs.into_iter().map(|job| self.drive(job))).await;
    }

    pub fn pace(&self, name: &'static str) -> Pace {
        let report = self.reporter(name);
        report.modify(|_| {});
        Pace {
            report,
            clock: Arc::clone(&self.clock),
            ids: Arc::clone(&self.ids),
            shutdown: self.shutdown.clone(),
            settings: self.settings,
            permits: Arc::clone(&self.permits),
            foreground: Arc::clone(&self.foreground),
        }
    }

    async fn until_next(&self, pace: &Pace, every: Duration, wait: Duration) -> Result<(), Error> {
        let at = self.clock.now().plus(wait);
        pace.modify(|status| (status.every, status.next_round_at) = (every, Some(at)));
        pace.sleep(wait).await
    }

    /// Returns the delay before a job's first round.
    fn initial_delay(&self, every: Duration) -> Duration {
        if self.settings.spread {
            return self.ids.jitter(every);
        }
        let millis = i64::try_from(every.as_millis()).unwrap_or(i64::MAX).max(1);
        let passed = self.clock.now().as_millis().rem_euclid(millis);
        Duration::from_millis(u64::try_from(millis - passed).unwrap_or(0))
    }

    async fn drive(&self, mut job: Box<dyn Job>) {
        let mut pace = self.pace(job.name());
        let mut wait = self.initial_delay(job.every());
        let mut due = self.clock.monotonic() + wait;
        let mut failures = 0;
        while self.until_next(&pace, job.every(), wait).await.is_ok() {
            pace.modify(|status| {
                status.waits_for = None;
                status.next_round_at = None;
                status.round_steps = 0;
            });
            let result = AssertUnwindSafe(job.round(&mut pace)).catch_unwind().await;
            let failure = match result {
                Ok(Ok(())) => None,
                Ok(Err(Error::Stopped)) => return,
                Ok(Err(error)) => Some(error.to_string()),
                Err(_) => Some("the job panicked".to_owned()),
            };
            failures = failure.as_ref().map_or(0, |_| (failures + 1).min(FAILURES_COUNTED));
            wait = if self.settings.spread {
                job.every() + self.ids.jitter(job.every() * failures)
            } else {
                self.initial_delay(job.every())
            };
            if mutants::is(Mutant::MissedRoundsCaughtUp) {
                due += job.every();
                wait = due.saturating_sub(self.clock.monotonic());
            }
            if let Some(failure) = &failure {
                tracing::warn!(job = job.name(), failure, "background job failed; will retry");
            }
            pace.modify(|status| {
                status.rounds += u64::from(failure.is_none());
                status.failure = failure;
            });
        }
    }
}

/// Updates the status of one job.
#[derive(Clone, Debug)]
pub struct Reporter {
    name: &'static str,
    statuses: Arc<watch::Sender<Statuses>>,
}

impl Reporter {
    pub(crate) fn modify(&self, change: impl FnOnce(&mut Status)) {
        self.statuses.send_modify(|all| change(all.entry(self.name).or_default()));
    }
}

/// Paces the steps of one job.
#[derive(Clone)]
pub struct Pace {
    report: Reporter,
    clock: SharedClock,
    ids: SharedIds,
    shutdown: CancellationToken,
    settings: Settings,
    permits: Arc<Semaphore>,
    foreground: ForegroundSource,
}

impl Pace {
    /// Returns the maximum number of concurrent steps, which is 1 unless pacing is disabled.
    pub(crate) fn concurrency(&self) -> usize {
        self.settings.concurrency
    }

    /// Waits for this job's turn, runs `work`, and returns after the rest period that follows. Fails if `work`
    /// fails or times out, or on shutdown.
    pub async fn step<T>(&mut self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        self.sleep(self.settings.pause).await?;
        self.yield_to_foreground().await?;
        let permits = Arc::clone(&self.permits);
        let _permit = tokio::select! {
            biased;
            () = self.shutdown.cancelled() => return Err(Error::Stopped),
            permit = permits.acquire() => permit.map_err(|_| Error::Stopped)?,
        };
        let began = self.clock.monotonic();
        let limit = self.settings.step_max;
        let done = within(&*self.clock, limit, work).await.unwrap_or(Err(Error::Timeout(limit)));
        let took = self.clock.monotonic().saturating_sub(began);
        let rest = pace::rest(&(self.foreground)(), took, self.settings.rest_max);
        let now = self.clock.now();
        self.modify(|status| {
            status.steps += 1;
            status.round_steps += 1;
            status.stepped_at = Some(now);
            status.step_took = took;
            status.rested = rest;
        });
        // Return the step's result even if a shutdown interrupts the rest period.
        let _ended = self.sleep(rest).await;
        done
    }

    /// Waits while foreground work is struggling. The job does not speed up afterward to make up for the delay.
    async fn yield_to_foreground(&self) -> Result<(), Error> {
        let began = self.clock.monotonic();
        let mut held = false;
        while let Some(reason) =
            pace::delay_reason(&(self.foreground)(), self.clock.monotonic().saturating_sub(began))
        {
            held = true;
            self.modify(|status| status.held = Some(reason));
            self.sleep(RECHECK_EVERY + self.ids.jitter(RECHECK_EVERY)).await?;
        }
        if held {
            self.modify(|status| status.held = None);
        }
        Ok(())
    }

    /// Reports what the job is waiting for before it can do its remaining work.
    pub fn waits_for(&mut self, what: impl Into<String>) {
        let what = what.into();
        self.modify(|status| status.waits_for = Some(what));
    }

    async fn sleep(&self, pause: Duration) -> Result<(), Error> {
        self.shutdown.run_until_cancelled(self.clock.sleep(pause)).await.ok_or(Error::Stopped)
    }

    fn modify(&self, change: impl FnOnce(&mut Status)) {
        self.report.modify(change);
    }
}
