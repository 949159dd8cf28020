//! The task that owns one of a door's journals, and writes all waiting inputs as one entry.

mod outage;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{AppendResult, Entry, Error, FailureKind, JournalName, Seq};
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use super::{Admission, Deps, FirstIntake, IngestError, registration};
use crate::intake_journal;
use crate::overload::{RetryBudget, SourceId, Ticket};
use crate::stage::WakeReason;

/// Target size of a batch. An input is never split; the largest fills an entry.
const BATCH_BYTES: usize = 256 << 10;

/// Maximum number of inputs in one entry.
const BATCH_INPUTS: usize = 4096;

/// Capacity of the task's queue; admission control is the real limit, and lower in bytes.
const QUEUE: usize = 32 * 1024;

/// How long a failed append is retried before its senders get an error.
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
    /// The input is in the outage buffer, and has no address yet.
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

/// Held by a caller that waits. Dropping it cancels an input whose append has not started.
struct CancelOnDrop(Ticket);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Which of a door's journals a writer owns.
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

/// The handle of the task.
#[derive(Clone, Debug)]
pub struct Writer {
    inputs: mpsc::Sender<Input>,
    clock: SharedClock,
}

impl Writer {
    /// A writer of this door's events, and its task, which ends when all writers are dropped and everything is written.
    /// It reports the duration of appends to `admission`.
    pub fn events(
        deps: Deps,
        intake: FirstIntake,
        admission: Admission,
    ) -> (Self, impl Future<Output = ()> + Send) {
        Self::new(deps, intake, JournalKind::Events, admission)
    }

    /// As [`Self::events`], for commands.
    pub fn commands(
        deps: Deps,
        intake: FirstIntake,
        admission: Admission,
    ) -> (Self, impl Future<Output = ()> + Send) {
        Self::new(deps, intake, JournalKind::Commands, admission)
    }

    fn new(
        deps: Deps,
        intake: FirstIntake,
        kind: JournalKind,
        admission: Admission,
    ) -> (Self, impl Future<Output = ()> + Send) {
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
        (Self { inputs: sender, clock }, task.run())
    }

    /// Stores an input; `Ok` only when it is durable. It is never stored if its append has not started after
    /// `patience`, or when the caller drops this future. The error says whether it may be stored nevertheless.
    pub async fn write(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        patience: Duration,
    ) -> Result<Written, IngestError> {
        self.write_all(source, record, 1, patience).await
    }

    /// As [`Self::write`], for `count` events that are stored together or not at all. Returns the place of the first.
    pub(super) async fn write_all(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        count: u32,
        patience: Duration,
    ) -> Result<Written, IngestError> {
        self.enqueue(source, record, count, true, patience).await
    }

    /// As [`Self::write`], but fails instead of using the outage buffer.
    pub(super) async fn write_unbuffered(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        patience: Duration,
    ) -> Result<Written, IngestError> {
        self.enqueue(source, record, 1, false, patience).await
    }

    async fn enqueue(
        &self,
        source: Option<SourceId>,
        record: Vec<u8>,
        count: u32,
        may_buffer: bool,
        patience: Duration,
    ) -> Result<Written, IngestError> {
        let (reply, receiver) = oneshot::channel();
        let waiting = CancelOnDrop(Ticket::default());
        let (came_at, ticket) = (self.clock.monotonic(), waiting.0.clone());
        let input = Input { source, count, record, may_buffer, arrived_at: came_at, ticket, reply };
        match self.inputs.try_send(input) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return Err(IngestError::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(IngestError::ShuttingDown),
        }
        match within(&*self.clock, patience, receiver).await {
            Some(result) => result.unwrap_or(Err(IngestError::ShuttingDown)),
            None if waiting.0.cancel() => Err(IngestError::QueueTimeout),
            None => Err(IngestError::Unknown),
        }
    }
}

struct Task {
    deps: Deps,
    /// `None`: it was opened.
    first_intake: Option<FirstIntake>,
    /// `None`: a door must be opened first.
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
    /// The journal is closed, and the entry never will be in it.
    Closed,
    /// Not written; the senders have their answers.
    Failed,
    /// The store has failed, and the senders are still waiting.
    Unavailable(Error),
}

/// What to do when the store fails.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnFailure {
    Reject,
    /// Leave the inputs to the outage buffer.
    GiveUp,
}

impl Task {
    async fn run(mut self) {
        while let Some(mut waiting) = self.next_batch().await {
            match self.deps.usable_buffer().filter(|_| self.kind == JournalKind::Events).cloned() {
                Some(buffer) => self.write_or_buffer(waiting, &buffer).await,
                None => drop(self.write(&mut waiting, OnFailure::Reject).await),
            }
        }
    }

    /// Waits for inputs. `None` when all writers are dropped. Cancelling it loses nothing.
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

    /// Drops inputs that nobody waits for: their senders were told to retry, or have disconnected. Storing them would
    /// be useless work at the worst time.
    fn drop_cancelled(&self, waiting: &mut Vec<Input>) {
        waiting.retain(|input| {
            let begun = input.ticket.begin();
            if !begun {
                self.admission.dropped();
            }
            begun
        });
    }

    /// Writes one entry, and answers all its senders.
    ///
    /// # Errors
    /// Only with [`OnFailure::GiveUp`]. The senders have no answers then.
    async fn write(&mut self, waiting: &mut Vec<Input>, on_failure: OnFailure) -> Result<(), Error> {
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
                        return Ok(());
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
                    let mut index = 0;
                    for input in waiting.drain(..) {
                        // A sender that has given up retries with the same key.
                        let _ = input.reply.send(Ok(Written { intake, seq, index }));
                        index += input.count;
                    }
                    return Ok(());
                }
                // The door was silent for so long that it was closed: continue with a new one.
                WriteResult::Closed => self.intake = None,
                WriteResult::Failed => return Ok(()),
                WriteResult::Unavailable(error) => return Err(error),
            }
        }
    }

    /// Appends an entry until the result is known.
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
        let mut unknown = false;
        loop {
            let result = match self.deps.store.append(&log, self.next, entry.clone()).await {
                Ok(AppendResult::Sealed) if unknown => self.resolve_unknown(&log).await,
                result => result,
            };
            match result {
                Ok(AppendResult::Appended) => {
                    self.admission.appended(first, began, inputs);
                    self.budget.succeeded(clock.monotonic());
                    return self.written();
                }
                // Nobody else writes here, but an entry of ours with an unknown outcome may have taken the slot.
                Ok(AppendResult::Taken(_)) => self.next = self.next.next(),
                Ok(AppendResult::Sealed) => return WriteResult::Closed,
                Err(error) => {
                    self.failed();
                    let now = clock.monotonic();
                    let patient = now.saturating_sub(began) < RETRY_TIMEOUT && self.budget.allows(now);
                    unknown |= error.failure_kind() == FailureKind::Unknown;
                    if mutants::is(Mutant::RepeatedWithNewId) {
                        entry.id = self.deps.ids.uuid(clock.now());
                    }
                    if !patient
                        || matches!(error, Error::NoSpace { .. } | Error::Invalid(_) | Error::Damaged(_))
                    {
                        if on_failure == OnFailure::GiveUp {
                            return WriteResult::Unavailable(error);
                        }
                        tracing::warn!(%log, %error, "failed to store incoming requests");
                        let told = if unknown {
                            IngestError::Unknown
                        } else {
                            IngestError::Store(error.to_string())
                        };
                        reject(waiting, &told);
                        if !unknown {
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

    /// Whether an entry of unknown outcome was written, now that its slot is sealed.
    async fn resolve_unknown(&self, log: &JournalName) -> Result<AppendResult, Error> {
        // Nobody else writes here, so an entry below the end is ours. The end is known even of a journal that was
        // closed, read and deleted.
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
        (self.first_intake, self.intake) = (None, Some(intake));
        self.next = Seq::FIRST;
        Ok(intake)
    }
}

fn reject(waiting: &mut Vec<Input>, why: &IngestError) {
    for input in waiting.drain(..) {
        let _ = input.reply.send(Err(why.clone()));
    }
}
