//! The task that owns one of an intake's journals, and writes all queued inputs as one entry.

mod outage;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{AppendResult, Entry, Error, FailureKind, JournalName, Seq};
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use super::{Admission, Deps, FirstIntake, IngestError, registration};
use crate::buffer::Slot;
use crate::intake_journal;
use crate::overload::{RetryBudget, SourceId, Ticket};
use crate::stage::WakeReason;

/// Target size of a batch. Inputs are never split, so an oversized input gets its own batch.
const BATCH_BYTES: usize = 256 << 10;

/// Maximum number of inputs in one entry.
const BATCH_INPUTS: usize = 4096;

/// Capacity of the task's queue, in inputs. In practice, admission control rejects inputs before the queue is full,
/// in part because it also limits bytes.
const QUEUE: usize = 32 * 1024;

/// How long a failed append is retried before its callers get an error.
const RETRY_TIMEOUT: Duration = Duration::from_secs(5);

const RETRY_FIRST: Duration = Duration::from_millis(20);
const RETRY_CAP: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Written {
    pub intake: Uuid,
    /// The slot of the entry.
    pub seq: Seq,
    /// The position of the input in the entry.
    pub index: u32,
}

impl Written {
    /// The placeholder position of an input that is in the outage buffer and is not in a journal yet.
    const BUFFERED: Self = Self { intake: Uuid::nil(), seq: Seq::FIRST, index: 0 };

    pub fn is_buffered(&self) -> bool {
        self.intake.is_nil()
    }
}

struct Input {
    source: Option<SourceId>,
    /// Number of events in `record`.
    count: u32,
    record: Vec<u8>,
    may_buffer: bool,
    arrived_at: Duration,
    ticket: Ticket,
    reply: oneshot::Sender<Result<Written, IngestError>>,
}

/// A guard held by a waiting caller. Dropping it cancels the input, unless the input's append has already started.
struct CancelOnDrop(Ticket);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Which of an intake's journals a writer owns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JournalKind {
    Events,
    Commands,
}

impl JournalKind {
    pub(super) fn journal(self, intake: Uuid) -> JournalName {
        match self {
            Self::Events => JournalName::intake_events(intake),
            Self::Commands => JournalName::intake_commands(intake),
        }
    }
}

/// A handle to the writer task.
#[derive(Clone, Debug)]
pub struct Writer {
    inputs: mpsc::Sender<Input>,
    clock: SharedClock,
}

impl Writer {
    /// Creates a writer for this intake's events, along with its task. The task reports append latency to
    /// `admission`, and exits once all writers are dropped and all inputs are written.
    pub fn events(deps: Deps, intake: FirstIntake, admission: Admission) -> (Self, BoxFuture<'static, ()>) {
        Self::new(deps, intake, JournalKind::Events, admission)
    }

    /// Like [`Self::events`], but for commands.
    pub fn commands(deps: Deps, intake: FirstIntake, admission: Admission) -> (Self, BoxFuture<'static, ()>) {
        Self::new(deps, intake, JournalKind::Commands, admission)
    }

    /// The task is boxed so that it is compiled in this crate, which is optimized for speed.
    #[inline(never)]
    fn new(
        deps: Deps,
        intake: FirstIntake,
        kind: JournalKind,
        admission: Admission,
    ) -> (Self, BoxFuture<'static, ()>) {
        let (sender, inputs) = mpsc::channel(QUEUE);
        let clock = Arc::clone(&deps.clock);
        let budget = RetryBudget::default();
        let task = Task {
            deps,
            first_intake: Some(intake),
            intake: None,
            kind,
            next: Seq::FIRST,
            inputs,
            left_over: None,
            admission,
            budget,
        };
        (Self { inputs: sender, clock }, Box::pin(task.run()))
    }

    /// Stores an input, and returns `Ok` only once it is durable.
    ///
    /// The input is discarded if its append has not started by the time the timeout expires or the caller drops
    /// this future. The error indicates whether the input may have been stored anyway.
    pub async fn write(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        timeout: Duration,
    ) -> Result<Written, IngestError> {
        self.write_all(source, record, 1, timeout).await
    }

    /// Like [`Self::write`], but stores `count` events atomically. Returns the position of the first one.
    pub(super) async fn write_all(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        count: u32,
        timeout: Duration,
    ) -> Result<Written, IngestError> {
        self.enqueue(source, record, count, true, timeout).await
    }

    /// Like [`Self::write`], but fails instead of using the outage buffer.
    pub(super) async fn write_unbuffered(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        timeout: Duration,
    ) -> Result<Written, IngestError> {
        self.enqueue(source, record, 1, false, timeout).await
    }

    async fn enqueue(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        count: u32,
        may_buffer: bool,
        timeout: Duration,
    ) -> Result<Written, IngestError> {
        let (reply, receiver) = oneshot::channel();
        let waiting = CancelOnDrop(Ticket::default());
        let arrived_at = self.clock.monotonic();
        let ticket = waiting.0.clone();
        let input = Input { source, count, record, may_buffer, arrived_at, ticket, reply };
        match self.inputs.try_send(input) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return Err(IngestError::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(IngestError::ShuttingDown),
        }
        match within(&*self.clock, timeout, receiver).await {
            Some(result) => result.unwrap_or(Err(IngestError::ShuttingDown)),
            None if waiting.0.cancel() => Err(IngestError::QueueTimeout),
            None => Err(IngestError::Unknown),
        }
    }
}

struct Task {
    deps: Deps,
    /// The intake to start with, or `None` once it has been opened.
    first_intake: Option<FirstIntake>,
    /// The current intake, or `None` if one must be opened before writing.
    intake: Option<Uuid>,
    kind: JournalKind,
    next: Seq,
    inputs: mpsc::Receiver<Input>,
    /// The input that did not fit into the previous batch.
    left_over: Option<Input>,
    admission: Admission,
    /// Limits the retries of appends.
    budget: RetryBudget,
}

/// The result of writing an entry.
enum WriteResult {
    Written(Seq),
    /// The journal is closed, so the entry was not written and never will be.
    Closed,
    /// The entry was not written, and the callers have been notified.
    Failed,
    /// The store failed, and the callers are still waiting for a result.
    Unavailable(Error),
}

/// What to do when the store fails.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnFailure {
    Reject,
    /// Stop trying, and leave the inputs for the outage buffer.
    GiveUp,
}

impl Task {
    async fn run(mut self) {
        while let Some(mut waiting) = self.next_batch().await {
            match self.deps.usable_buffer().filter(|_| self.kind == JournalKind::Events).cloned() {
                Some(buffer) => self.write_or_buffer(waiting, &buffer).await,
                None => {
                    if let Ok(Some((slot, _))) = self.write(&mut waiting, OnFailure::Reject).await {
                        confirm(waiting, slot);
                    }
                }
            }
        }
    }

    /// Waits for the next batch of inputs. Returns `None` once all writers are dropped. This is cancel-safe.
    async fn next_batch(&mut self) -> Option<Vec<Input>> {
        let mut waiting = Vec::new();
        while waiting.is_empty() {
            let first = match self.left_over.take() {
                Some(input) => input,
                None => self.inputs.recv().await?,
            };
            let mut bytes = first.record.len();
            waiting.push(first);
            while waiting.len() < BATCH_INPUTS && bytes < BATCH_BYTES {
                let Ok(input) = self.inputs.try_recv() else { break };
                if bytes + input.record.len() > BATCH_BYTES {
                    self.left_over = Some(input);
                    break;
                }
                bytes += input.record.len();
                waiting.push(input);
            }
            self.drop_cancelled(&mut waiting);
        }
        Some(waiting)
    }

    /// Drops inputs whose clients have disconnected or were already told to retry. Storing them would waste effort
    /// just when the system is most loaded.
    fn drop_cancelled(&self, waiting: &mut Vec<Input>) {
        waiting.retain(|input| {
            let begun = input.ticket.begin();
            if !begun {
                self.admission.dropped();
            }
            begun
        });
    }

    /// Writes one entry, and returns its slot and body. Returns `None` if the callers have been sent an error.
    ///
    /// # Errors
    /// Returns an error only with [`OnFailure::GiveUp`], in which case the callers have not been sent a result.
    async fn write(
        &mut self,
        waiting: &mut Vec<Input>,
        on_failure: OnFailure,
    ) -> Result<Option<(Slot, Bytes)>, Error> {
        let mut body = Vec::with_capacity(waiting.iter().map(|input| input.record.len()).sum());
        for input in waiting.iter() {
            body.extend_from_slice(&input.record);
        }
        let body = Bytes::from(body);
        loop {
            let intake = match self.intake {
                Some(intake) => intake,
                None => match self.open().await {
                    Ok(intake) => intake,
                    Err(error) => {
                        self.failed();
                        if on_failure == OnFailure::GiveUp {
                            return Err(error);
                        }
                        reject(waiting, &IngestError::Store(error.to_string()));
                        return Ok(None);
                    }
                },
            };
            if mutants::is(Mutant::RespondBeforeAppend) {
                for (index, input) in (0..).zip(waiting.drain(..)) {
                    let _ = input.reply.send(Ok(Written { intake, seq: self.next, index }));
                }
            }
            match self.append(intake, body.clone(), waiting, on_failure).await {
                WriteResult::Written(seq) => {
                    let sources = waiting.iter().flat_map(|input| (0..input.count).map(|_| input.source));
                    self.admission.stored(intake, seq, sources);
                    self.deps.wake(WakeReason::Intakes);
                    return Ok(Some((Slot { intake, seq }, body)));
                }
                // The intake was closed because it was idle for too long. Continue with a new one.
                WriteResult::Closed => self.intake = None,
                WriteResult::Failed => return Ok(None),
                WriteResult::Unavailable(error) => return Err(error),
            }
        }
    }

    /// Appends an entry, retrying until the outcome is known.
    async fn append(
        &mut self,
        intake: Uuid,
        body: Bytes,
        waiting: &mut Vec<Input>,
        on_failure: OnFailure,
    ) -> WriteResult {
        let clock = Arc::clone(&self.deps.clock);
        let log = self.kind.journal(intake);
        let now = clock.now();
        let mut entry = Entry {
            id: self.deps.ids.uuid(now),
            writer: self.deps.process,
            at: now,
            format: intake_journal::FORMAT,
            body,
        };
        let began = clock.monotonic();
        let first = waiting.iter().map(|input| input.arrived_at).min().unwrap_or(began);
        let inputs = waiting.len();
        let mut backoff = Backoff::new(RETRY_FIRST, RETRY_CAP);
        let mut is_outcome_unknown = false;
        loop {
            let result = match self.deps.store.append(&log, self.next, entry.clone()).await {
                Ok(AppendResult::Sealed) if is_outcome_unknown => self.resolve_unknown(&log).await,
                result => result,
            };
            match result {
                Ok(AppendResult::Appended) => {
                    self.admission.appended(first, began, inputs);
                    self.budget.succeeded(clock.monotonic());
                    return self.written();
                }
                // This task is the journal's only writer, but one of its earlier appends with an unknown outcome
                // may have taken the slot.
                Ok(AppendResult::Taken(_)) => self.next = self.next.next(),
                Ok(AppendResult::Sealed) => return WriteResult::Closed,
                Err(error) => {
                    self.failed();
                    let now = clock.monotonic();
                    let should_retry = now.saturating_sub(began) < RETRY_TIMEOUT && self.budget.allows(now);
                    is_outcome_unknown |= error.failure_kind() == FailureKind::Unknown;
                    if mutants::is(Mutant::RepeatedWithNewId) {
                        entry.id = self.deps.ids.uuid(clock.now());
                    }
                    if !should_retry
                        || matches!(error, Error::NoSpace { .. } | Error::Invalid(_) | Error::Damaged(_))
                    {
                        if on_failure == OnFailure::GiveUp {
                            return WriteResult::Unavailable(error);
                        }
                        tracing::warn!(%log, %error, "failed to store incoming requests");
                        let rejection = if is_outcome_unknown {
                            IngestError::Unknown
                        } else {
                            IngestError::Store(error.to_string())
                        };
                        reject(waiting, &rejection);
                        if !is_outcome_unknown {
                            return WriteResult::Failed;
                        }
                    }
                    clock.sleep(backoff.next_pause(&*self.deps.ids)).await;
                }
            }
        }
    }

    fn failed(&mut self) {
        self.admission.failed();
        self.budget.failed(self.deps.clock.monotonic());
    }

    /// Determines whether an earlier append succeeded, when its outcome is unknown and its slot is now sealed.
    async fn resolve_unknown(&self, log: &JournalName) -> Result<AppendResult, Error> {
        // This task is the journal's only writer, so if the journal ends after the slot, the entry in the slot must
        // be ours. The end is known even if the journal has already been closed, consumed and deleted.
        let landed =
            self.deps.latest.consumed(log) > self.next || self.deps.store.extent(log).await?.next > self.next;
        Ok(if landed { AppendResult::Appended } else { AppendResult::Sealed })
    }

    fn written(&mut self) -> WriteResult {
        let seq = self.next;
        self.next = seq.next();
        WriteResult::Written(seq)
    }

    async fn open(&mut self) -> Result<Uuid, Error> {
        let intake = match &self.first_intake {
            Some(first) => first.open(&self.deps).await?,
            None => registration::register(&self.deps).await?,
        };
        self.first_intake = None;
        self.intake = Some(intake);
        self.next = Seq::FIRST;
        Ok(intake)
    }
}

fn reject(waiting: &mut Vec<Input>, error: &IngestError) {
    for input in waiting.drain(..) {
        let _ = input.reply.send(Err(error.clone()));
    }
}

fn confirm(waiting: Vec<Input>, Slot { intake, seq }: Slot) {
    let mut index = 0;
    for input in waiting {
        // Ignore a send error. It means that the client has stopped waiting, and will retry with the same key.
        let _ = input.reply.send(Ok(Written { intake, seq, index }));
        index += input.count;
    }
}
