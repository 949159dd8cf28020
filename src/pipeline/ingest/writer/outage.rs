//! Switches the event writer to the outage buffer while the store is unavailable.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_base::mutants::{self, Mutant};
use pd_store::journal::Seq;
use uuid::Uuid;

use super::{Input, OnFailure, Task, Written, confirm, reject};
use crate::buffer::{APPEND_TIMEOUT, Appended, Buffer, Incoming, Slot};
use crate::ingest::{Deps, IngestError, registration};

const RECONNECT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(2));

impl Task {
    pub(super) async fn write_or_buffer(&mut self, mut waiting: Vec<Input>, buffer: &Buffer) {
        // Even if the intake's store works, the stages would not see these events until the outage is over.
        if buffer.mode().is_cut_off() {
            return self.buffer(waiting, None, buffer).await;
        }
        if let Some(reason) = self.deps.store_problem() {
            return self.buffer_until_reconnected(waiting, None, reason, buffer).await;
        }
        let clock = Arc::clone(&self.deps.clock);
        let reason = match within(&*clock, APPEND_TIMEOUT, self.write(&mut waiting, OnFailure::GiveUp)).await
        {
            Some(Ok(Some((slot, body)))) => {
                if waiting.iter().any(|input| input.may_buffer) {
                    buffer.copy_batch(self.deps.process, slot, body, waiting.len()).await;
                }
                return confirm(waiting, slot);
            }
            Some(Ok(None)) => return,
            Some(Err(error)) => error.to_string(),
            None => "the database is not responding".to_owned(),
        };
        let unconfirmed = self.intake.map(|intake| Slot { intake, seq: self.next });
        self.buffer_until_reconnected(waiting, unconfirmed, reason, buffer).await;
    }

    async fn buffer_until_reconnected(
        &mut self,
        waiting: Vec<Input>,
        unconfirmed: Option<Slot>,
        reason: String,
        buffer: &Buffer,
    ) {
        // Abandon the intake, so that nothing else is appended to its journal. The replay will close that journal
        // to find out whether the unconfirmed slot was written.
        self.intake = None;
        self.first_intake = None;
        self.admission.intake_abandoned();
        tracing::warn!(reason, "cannot store events; buffering them on the local disk");
        buffer.set_outage(Some(reason));
        self.buffer(waiting, unconfirmed, buffer).await;

        let mut reconnected = pin!(reconnect(self.deps.clone()));
        loop {
            tokio::select! {
                biased;
                intake = &mut reconnected => {
                    (self.intake, self.next) = (Some(intake), Seq::FIRST);
                    tracing::info!("the database is storing events again");
                    return buffer.set_outage(None);
                }
                batch = self.next_batch() => match batch {
                    Some(waiting) => self.buffer(waiting, None, buffer).await,
                    None => return,
                },
            }
        }
    }

    /// Writes inputs to the outage buffer. `unconfirmed` is the slot in the shared store that may already contain
    /// these inputs.
    async fn buffer(&self, waiting: Vec<Input>, unconfirmed: Option<Slot>, buffer: &Buffer) {
        buffer.buffer_unprocessed(|journal| self.deps.latest.consumed(journal)).await;
        let rejection = |error: IngestError| if unconfirmed.is_some() { IngestError::Unknown } else { error };
        let (mut waiting, mut others): (Vec<_>, Vec<_>) =
            waiting.into_iter().partition(|input| input.may_buffer);
        reject(&mut others, &rejection(IngestError::Store("the database is unavailable".to_owned())));
        let began = self.deps.clock.monotonic();
        let Some(first) = waiting.iter().map(|input| input.arrived_at).min() else { return };
        if mutants::is(Mutant::BufferAnswersEarly) {
            for input in &mut waiting {
                let reply = std::mem::replace(&mut input.reply, tokio::sync::oneshot::channel().0);
                let _ = reply.send(Ok(Written::BUFFERED));
            }
        }
        let incoming: Vec<_> =
            waiting.iter().map(|input| Incoming { source: input.source, records: &input.record }).collect();
        match buffer.append(&incoming, unconfirmed).await {
            Ok(Appended { stored, entry }) => {
                self.admission.appended(first, began, waiting.len());
                if let Some(entry) = entry {
                    buffer.copy_buffered(entry, waiting.len()).await;
                }
                for (input, is_stored) in waiting.into_iter().zip(stored) {
                    let result = if is_stored {
                        Ok(Written::BUFFERED)
                    } else {
                        Err(rejection(IngestError::BufferFull))
                    };
                    let _ = input.reply.send(result);
                }
            }
            Err(error) => {
                self.admission.failed();
                let reason = format!("the database is unavailable, and so is the outage buffer: {error}");
                reject(&mut waiting, &rejection(IngestError::Store(reason)));
            }
        }
    }
}

/// Retries until a new intake can be registered. Registration is a write, so it is better evidence of recovery than
/// a successful read.
async fn reconnect(deps: Deps) -> Uuid {
    let mut backoff = RECONNECT_BACKOFF;
    loop {
        deps.clock.sleep(backoff.next_pause(&*deps.ids)).await;
        if deps.store_problem().is_none()
            && let Ok(intake) = registration::register(&deps).await
        {
            return intake;
        }
    }
}
