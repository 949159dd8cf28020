//! One round of the loop, which turns the pending inputs that this process is responsible for into an entry.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::system::budget::Budget;
use pd_store::journal::Entry;

use super::batch_size::grown_budget;
use super::crash_marker::last_positions;
use super::overtaking::{BatchThrottle, PAUSE_AFTER_FAILURE};
use super::pending_cursors::PendingCursors;
use super::poison_tracker::panic_text;
use super::run::BatchInputs;
use super::source::Batch;
use super::{Body, Error, FORMAT, Lanes, Loop, Settings, Stage, WorkKind};

/// Delay before retrying due timers that produced no facts.
const NOOP_TIMER_PAUSE: Duration = Duration::from_millis(50);

/// The facts of a batch, and the state after them.
type Decided<S> = (Vec<<S as Stage>::Fact>, <S as Stage>::State);

pub(super) enum BatchResult {
    /// Something was appended or applied.
    Progress,
    /// There was nothing to append.
    Nothing,
    /// The process is shutting down.
    Shutdown,
}

/// Limits and settings for the next batch. The limits shrink after a batch fails, to isolate the input that caused
/// the failure.
pub(super) struct Batching {
    /// Maximum number of inputs in the next entry; shrinks when a batch cannot be decided or is too large.
    pub(super) inputs_max: usize,
    /// [`Budget::facts`](pd_domain::system::budget::Budget::facts) for the next decision; shrinks like `inputs_max`.
    pub(super) facts_max: usize,
    pub(super) inputs: BatchInputs,
    /// Whether the rules fail even on an empty batch. In that case there is no input to quarantine, so the stage
    /// can only wait.
    pub(super) stuck: bool,
    /// No input overtakes the backlog before this monotonic time.
    pub(super) in_order_until: Duration,
    pub(super) throttle: BatchThrottle,
    /// Timers that produced no facts are not retried before this monotonic time.
    pub(super) timers_not_before: Option<Duration>,
}

impl Batching {
    pub(super) fn new(settings: &Settings, in_order_until: Duration) -> Self {
        Self {
            inputs_max: settings.batch_max.min(1024),
            facts_max: settings.budget.facts,
            inputs: BatchInputs::All,
            stuck: false,
            in_order_until,
            throttle: BatchThrottle::default(),
            timers_not_before: None,
        }
    }
}

impl<S: Stage> Loop<S> {
    /// Decides one batch and appends the result.
    pub(super) async fn process_batch(&mut self) -> Result<BatchResult, Error> {
        let limit = self.limit_now();
        let consumes = self.ownership.owns(WorkKind::Consuming);
        if self.local_inputs.is_empty() {
            self.batching.inputs = BatchInputs::All;
        }
        let reads_sources = consumes && self.batching.inputs != BatchInputs::LocalOnly;
        let mut batch = self.take_batch(if reads_sources { limit } else { 0 });
        let now = self.env.clock.now();
        let due = self.next_due().is_some_and(|at| at <= now)
            && self.batching.timers_not_before.is_none_or(|at| at <= self.env.clock.monotonic());
        if batch.inputs.is_empty() && batch.cursors.is_empty() && self.local_inputs.is_empty() && !due {
            self.note_stuck(None);
            return Ok(BatchResult::Nothing);
        }
        self.poison.replace_quarantined(&self.stage, &mut batch);
        // Until this process has confirmed its takeover by appending an entry, batch only inputs from the sources.
        // If other work were included, the entry would not prove that the sources had stalled. The other work goes
        // into a later batch.
        let is_unproven = !batch.inputs.is_empty() && self.ownership.is_unproven(WorkKind::Consuming);
        let local_count = if is_unproven || self.batching.inputs == BatchInputs::JournalsFirst {
            0
        } else {
            self.local_inputs.len().min(limit)
        };
        batch.inputs.extend(self.local_inputs[..local_count].iter().cloned());
        if batch.inputs.is_empty() {
            self.batching.facts_max = self.batching.facts_max.max(1);
        }
        if !is_unproven {
            let lanes =
                if self.ownership.is_alone() { Lanes::All } else { Lanes::of(&self.ownership.owned()) };
            batch.inputs.extend(self.stage.extra_inputs(&self.replica.state, &lanes));
        }
        let (facts, state) = match self.decide(&batch, now) {
            Ok(decided) => decided,
            Err(reason) => {
                self.split_or_quarantine(batch, local_count, &reason);
                return Ok(BatchResult::Progress);
            }
        };
        self.batching.timers_not_before =
            facts.is_empty().then(|| self.env.clock.monotonic() + NOOP_TIMER_PAUSE).filter(|_| due);
        let mut pending_cursors = self.pending_cursors.clone();
        pending_cursors.record(&batch.cursors);
        let (cursors, dropped) = if consumes {
            (pending_cursors.for_entry(!facts.is_empty()), self.sources.dropped(&self.replica.cursors))
        } else {
            ((!facts.is_empty()).then(Vec::new), Vec::new())
        };
        let Some(cursors) = cursors else {
            self.note_decided(0);
            self.confirm(&batch, pending_cursors);
            self.finish_local_inputs(local_count);
            return Ok(BatchResult::Nothing);
        };
        let body = Body { cursors, dropped, facts };
        let bytes = body.encode();
        let bytes_max = self.settings.entry_bytes_max;
        if bytes.len() > bytes_max {
            let reason =
                format!("the entry would be {} bytes, which exceeds the limit of {bytes_max}", bytes.len());
            self.split_or_quarantine(batch, local_count, &Arc::from(reason));
            return Ok(BatchResult::Progress);
        }
        self.note_decided(bytes.len());
        self.confirm(&batch, pending_cursors);
        let entry = self.entry(now, bytes);
        self.stage.before_append(&entry, &body.facts, &state);
        if mutants::is(Mutant::SendBeforeClaim) {
            self.stage.on_appended(&body.facts, &Arc::new(state.clone()));
        }
        if mutants::is(Mutant::CursorsInSeparateEntry) && !body.facts.is_empty() && !body.cursors.is_empty() {
            let Body { cursors, dropped, facts } = body;
            let facts_only = Body { cursors: Vec::new(), dropped: Vec::new(), facts };
            self.append(self.entry(now, facts_only.encode()), facts_only, state.clone(), (0, local_count))
                .await?;
            let body = Body { cursors, dropped, facts: Vec::new() };
            return self
                .append(self.entry(now, body.encode()), body, state, (batch.positions.len(), 0))
                .await;
        }
        self.append(entry, body, state, (batch.positions.len(), local_count)).await
    }

    /// Takes up to `limit` inputs in order, plus a few that overtake the backlog.
    fn take_batch(&mut self, limit: usize) -> Batch<S::Input> {
        let now = self.env.clock.monotonic();
        let may_overtake = S::allows_overtaking(&self.replica.state)
            && now >= self.batching.in_order_until
            && self.sources.has_more_than(self.batching.throttle.limit(limit, now));
        // With a limit of one, nothing overtakes. This guarantees that splitting a failing batch terminates.
        let mut batch = self.sources.take_overtaking(if may_overtake { limit / 2 } else { 0 });
        self.batching.throttle.observe(batch.overtaking_candidates, now);
        self.sources.take_in_order(&mut batch, limit, self.batching.throttle.limit(limit, now));
        batch
    }

    fn confirm(&mut self, batch: &Batch<S::Input>, pending_cursors: PendingCursors) {
        self.sources.confirm(batch);
        self.pending_cursors = pending_cursors;
    }

    fn entry(&self, now: Timestamp, body: Bytes) -> Entry {
        Entry { id: self.env.ids.uuid(now), writer: self.env.process, at: now, format: FORMAT, body }
    }

    /// Runs the rules. If they panic, returns a description of the panic.
    fn decide(&mut self, batch: &Batch<S::Input>, now: Timestamp) -> Result<Decided<S>, Arc<str>> {
        let alone = batch.positions.len() == 1 && self.poison.is_suspected(&batch.positions[0]);
        self.crash_marker.begin(&last_positions(batch.positions_in_order()), alone);
        self.settings.watchdog.begin(self.env.clock.monotonic());
        let state = &self.replica.state;
        let budget = Budget { facts: self.batching.facts_max, ..self.settings.budget };
        let decided = catch_unwind(AssertUnwindSafe(|| S::decide(state, &batch.inputs, now, budget)));
        self.settings.watchdog.end();
        self.crash_marker.end();
        decided.map_err(|panic| {
            let reason: Arc<str> = Arc::from(format!("processing panicked: {}", panic_text(&*panic)));
            tracing::error!(stage = %self.journal, inputs = batch.inputs.len(), %reason, "cannot process a batch");
            self.batching.in_order_until = self.env.clock.monotonic() + PAUSE_AFTER_FAILURE;
            reason
        })
    }

    /// Records that the rules succeeded and produced an entry of `bytes` bytes, which is within the size limit.
    fn note_decided(&mut self, bytes: usize) {
        if self.batching.facts_max > 0 {
            self.note_stuck(None);
        }
        let grown = grown_budget(self.batching.facts_max, bytes, self.settings.entry_bytes_max);
        self.batching.facts_max = grown.min(self.settings.budget.facts);
    }

    /// Removes the first `local_count` local inputs, which have been decided.
    pub(super) fn finish_local_inputs(&mut self, local_count: usize) {
        self.local_inputs.drain(..local_count);
        if self.batching.inputs == BatchInputs::JournalsFirst {
            self.batching.inputs = BatchInputs::LocalOnly;
        }
    }

    /// Returns the maximum number of inputs in the next batch. The limit is one while any input is suspect.
    fn limit_now(&mut self) -> usize {
        self.poison.forget_consumed(&self.replica.cursors);
        if self.poison.has_suspects() { 1 } else { self.batching.inputs_max }
    }
}
