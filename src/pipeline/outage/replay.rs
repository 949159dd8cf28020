//! Copies buffered events to the shared store, exactly once and one batch at a time.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{AppendResult, Entry, Error, JournalName, Seq};
use uuid::Uuid;

use super::{TICK, report};
use crate::buffer::{Attempt, Buffer, EVENTS_FORMAT, Note, Slot, count_events};
use crate::ingest::{CommandIntake, Deps, register_for_replay};
use crate::intake_journal;
use crate::stage::WakeReason;

/// Size limits for a batch, so that live events are not stuck behind a large one. A batch ends as soon as it
/// reaches either limit, but buffer entries are never split.
const BATCH_EVENTS: u64 = 1024;
const BATCH_BYTES: usize = 256 << 10;

const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(5));
const PROGRESS_POLL: Duration = Duration::from_millis(50);
const REST_MAX: Duration = Duration::from_secs(2);

/// Maximum time to wait for a batch to be processed. If a batch has no effect, the stage does not record its
/// cursor, so without a timeout the wait might never end.
const PROCESSING_TIMEOUT: Duration = Duration::from_secs(30);

/// The next events to replay.
struct Batch {
    body: Vec<u8>,
    events: u64,
    until: Seq,
    /// The slot to which the intake writer tried to append these events before it gave up. That append may have
    /// succeeded.
    unconfirmed: Option<Slot>,
}

pub(super) struct Replay<'task> {
    buffer: &'task Buffer,
    deps: &'task Deps,
    commands: &'task CommandIntake,
    /// The slot for the next batch, or `None` if an intake must be registered first.
    slot: Option<Slot>,
}

impl<'task> Replay<'task> {
    pub(super) fn new(buffer: &'task Buffer, deps: &'task Deps, commands: &'task CommandIntake) -> Self {
        Self { buffer, deps, commands, slot: None }
    }

    pub(super) async fn run(mut self) {
        let mut backoff = RETRY_BACKOFF;
        loop {
            let began = self.deps.clock.monotonic();
            let pause = match self.step().await {
                // Pause for as long as the step took, to leave half of a recovering store's capacity for other
                // work.
                Ok(true) => {
                    backoff.reset();
                    self.deps.clock.monotonic().saturating_sub(began).min(REST_MAX)
                }
                Ok(false) => TICK,
                Err(error) => {
                    tracing::debug!(%error, "cannot replay the outage buffer yet; will retry");
                    backoff.next_pause(&*self.deps.ids)
                }
            };
            self.deps.clock.sleep(pause).await;
        }
    }

    /// Replays one batch or finalizes one log, and returns whether there was any work to do.
    async fn step(&mut self) -> Result<bool, Error> {
        // The merge comes first, because it tells the rules which events have already paged.
        if self.buffer.outage().is_some()
            || self.buffer.local().is_some()
            || self.deps.state.borrow().account.is_none()
        {
            return Ok(false);
        }
        let Some((log, waiting)) = self.buffer.with_current_log(|log| (log.id, log.waiting())) else {
            return report::report_oldest(self.buffer, self.commands, self.deps).await;
        };
        if waiting == 0 {
            self.finish(log).await?;
        } else {
            self.replay_batch(log).await?;
        }
        Ok(true)
    }

    async fn replay_batch(&mut self, log: Uuid) -> Result<(), Error> {
        let earlier = self.buffer.with_log(log, |log| log.attempt).flatten();
        if let Some(attempt) = earlier {
            // `was_stored` closes the attempt's intake, so the next batch needs a new intake.
            self.slot = None;
            if mutants::is(Mutant::ReplayAssumedStored) || self.was_stored(attempt.slot).await? {
                return self.complete(log, attempt).await;
            }
        }
        let Batch { body, events, until, unconfirmed } = self.read_batch(log).await?;
        if let Some(slot) = unconfirmed.filter(|_| !mutants::is(Mutant::UnconfirmedAppendReplayed))
            && self.was_stored(slot).await?
        {
            return self.complete(log, Attempt { slot, until, events }).await;
        }
        let slot = match self.slot.take() {
            Some(slot) => slot,
            None => self.open_intake().await?,
        };
        let attempt = Attempt { slot, until, events };
        self.buffer.write_note(log, &Note::Replaying(attempt)).await?;
        let journal = JournalName::intake_events(slot.intake);
        // If the result is not `Appended`, the next step checks whether the batch was stored.
        if self.deps.store.append(&journal, slot.seq, self.entry(body)).await? == AppendResult::Appended {
            self.slot = Some(Slot { seq: slot.seq.next(), ..slot });
            self.complete(log, attempt).await?;
        }
        Ok(())
    }

    /// Reads the next batch. An entry that may already be in the shared store gets a batch of its own, so that it
    /// can be skipped without skipping other events.
    async fn read_batch(&self, id: Uuid) -> Result<Batch, Error> {
        let (from, end) = self.buffer.with_log(id, |log| (log.replayed_until, log.next)).unwrap_or_default();
        let mut batch = Batch { body: Vec::new(), events: 0, until: from, unconfirmed: None };
        while batch.until < end {
            let entries = self.buffer.read(id, batch.until).await?;
            if entries.is_empty() {
                return Err(Error::Damaged(format!("entry {} of the outage buffer is missing", batch.until)));
            }
            for entry in entries.iter().take(usize::try_from(end.0 - batch.until.0).unwrap_or(usize::MAX)) {
                if entry.format == EVENTS_FORMAT {
                    let unconfirmed =
                        self.buffer.with_log(id, |log| log.unconfirmed.get(&entry.id).copied()).flatten();
                    let is_full =
                        batch.events >= BATCH_EVENTS || batch.body.len() + entry.body.len() > BATCH_BYTES;
                    if batch.events > 0 && (is_full || unconfirmed.is_some() || batch.unconfirmed.is_some()) {
                        return Ok(batch);
                    }
                    batch.body.extend_from_slice(&entry.body);
                    batch.events += count_events(entry);
                    batch.unconfirmed = unconfirmed;
                }
                batch.until = batch.until.next();
            }
        }
        Ok(batch)
    }

    /// Closes the slot's journal, and returns whether the slot was written. Closing is final, so the result cannot
    /// change even if a delayed write arrives later.
    async fn was_stored(&self, slot: Slot) -> Result<bool, Error> {
        let tail = self.deps.store.close(&JournalName::intake_events(slot.intake)).await?;
        Ok(tail > slot.seq)
    }

    async fn open_intake(&self) -> Result<Slot, Error> {
        let intake = register_for_replay(self.deps).await?;
        // A replay intake accepts no commands, so close its command journal now. The intake is then removed as soon
        // as its event journal is closed too.
        self.deps.store.close(&JournalName::intake_commands(intake)).await?;
        Ok(Slot { intake, seq: Seq::FIRST })
    }

    fn entry(&self, mut body: Vec<u8>) -> Entry {
        let at = self.deps.clock.now();
        if mutants::is(Mutant::ReplayRestamps) {
            for record in intake_journal::records(&std::mem::take(&mut body)).flatten() {
                intake_journal::encode(&intake_journal::Head { at, ..record.head }, record.body, &mut body);
            }
        }
        Entry {
            id: self.deps.ids.uuid(at),
            writer: self.deps.process,
            at,
            format: intake_journal::FORMAT,
            body: body.into(),
        }
    }

    /// Waits for the pipeline to process a batch, and then marks the batch as replayed. Until then, another outage
    /// would decide its events locally.
    async fn complete(&self, log: Uuid, attempt: Attempt) -> Result<(), Error> {
        self.buffer.note_replay_progress();
        self.deps.wake(WakeReason::Intakes);
        self.wait_until_processed(attempt.slot).await?;
        self.buffer.note_replay_progress();
        self.buffer.write_note(log, &Note::Replayed(attempt)).await
    }

    async fn wait_until_processed(&self, slot: Slot) -> Result<(), Error> {
        let Deps { store, latest, clock, state, .. } = self.deps;
        let index = JournalName::intake_index();
        let registered_before = store.extent(&index).await?.next;
        let deadline = clock.monotonic() + PROCESSING_TIMEOUT;
        loop {
            // An intake's cursor is removed once the intake is closed and drained.
            let is_removed = latest.consumed(&index) >= registered_before
                && !state.borrow().intakes.contains_key(&slot.intake);
            if is_removed || latest.consumed(&JournalName::intake_events(slot.intake)) > slot.seq {
                return Ok(());
            }
            if clock.monotonic() >= deadline && latest.latest().await.is_some() {
                return Ok(());
            }
            clock.sleep(PROGRESS_POLL).await;
        }
    }

    async fn finish(&mut self, log: Uuid) -> Result<(), Error> {
        if let Some(slot) = self.slot.take() {
            self.deps.store.close(&JournalName::intake_events(slot.intake)).await?;
        }
        if let Some(events) = self.buffer.mark_drained(log).await? {
            tracing::info!(events, "replayed the outage buffer");
        }
        Ok(())
    }
}
