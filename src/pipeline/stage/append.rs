//! Appends entries to the stage's journal, and applies them once they are durable.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_store::journal::{self, AppendResult, Entry, Seq};

use super::batch::BatchResult;
use super::batch_size::grown;
use super::cursor_check::AppendCheck;
use super::pending_cursors::PendingCursors;
use super::run::CUT_OFF_AFTER;
use super::{Body, Error, Loop, Stage, WorkKind};

impl<S: Stage> Loop<S> {
    /// Appends an entry, retrying until the outcome is known. `local_count` is the number of local inputs in the
    /// entry.
    pub(super) async fn append(
        &mut self,
        entry: Entry,
        body: Body<S::Fact>,
        state: S::State,
        (inputs, local_count): (usize, usize),
    ) -> Result<BatchResult, Error> {
        let mut backoff = self.settings.backoff();
        let began = self.env.clock.monotonic();
        let mut has_failed = false;
        loop {
            let at = self.replica.next;
            let (result, took) = self.attempt(at, &entry).await?;
            if result.is_ok() {
                self.note_append_responded();
                // If an outage begins and ends during these retries, the main loop never sees it, so report the
                // recovery here.
                if has_failed && self.env.clock.monotonic() > began + CUT_OFF_AFTER {
                    self.local_inputs.extend(self.stage.store_recovered());
                }
            }
            match result {
                Ok(AppendResult::Appended) => {
                    tracing::trace!(
                        stage = %self.journal,
                        inputs = inputs + local_count,
                        bytes = entry.body.len(),
                        waiting = self.sources.waiting(),
                        append_ms = took.as_millis(),
                        total_ms = self.env.clock.now().since(entry.at).as_millis(),
                        "batch appended"
                    );
                    self.latency.record(took);
                    self.publish(&entry, body, state, (inputs, local_count));
                    return Ok(BatchResult::Progress);
                }
                Ok(AppendResult::Taken(_)) if mutants::is(Mutant::TakenIgnored) => {
                    self.publish(&entry, body, state, (inputs, local_count));
                    return Ok(BatchResult::Progress);
                }
                Ok(AppendResult::Taken(theirs)) => {
                    self.latency.record(took);
                    self.lose_slot_to(&theirs).await?;
                    return Ok(BatchResult::Progress);
                }
                Ok(AppendResult::Sealed) => {
                    // The slot was truncated while this process was suspended. The facts were decided on a stale
                    // state, so discard them and decide their inputs again.
                    self.catch_up().await?;
                    self.start_over();
                    return Ok(BatchResult::Progress);
                }
                Err(error) => {
                    // An invalid slot suggests that the journal ends before this replica's position.
                    if matches!(error, journal::Error::Invalid(_)) {
                        match self.replica.check_position(&*self.store, &self.journal).await {
                            Ok(()) | Err(Error::Store(_)) => {}
                            Err(error) => return Err(error),
                        }
                    }
                    has_failed = true;
                    self.note_append_failure(&error, entry.at);
                    if !self.env.sleep(backoff.next_pause(&*self.env.ids)).await {
                        return Ok(BatchResult::Shutdown);
                    }
                }
            }
        }
    }

    /// Applies the entry that another process appended first, and prepares to decide the remaining inputs again.
    async fn lose_slot_to(&mut self, theirs: &Entry) -> Result<(), Error> {
        let is_abandoned = self.is_abandoned(theirs);
        self.following.abandoned_entry = is_abandoned.then_some(theirs.id);
        if self.is_verified() {
            self.apply(theirs, self.following.known_until)?;
        } else {
            self.catch_up().await?;
        }
        // This process still owns the work, unless the entry consumed inputs. A takeover that met an abandoned entry
        // is still in progress, and the next append completes it.
        if !is_abandoned {
            self.ownership.record_local_work(WorkKind::Consuming, self.env.clock.monotonic());
        }
        self.start_over();
        Ok(())
    }

    /// Makes one append attempt, after checking that the journal still matches this replica.
    async fn attempt(
        &mut self,
        at: Seq,
        entry: &Entry,
    ) -> Result<(Result<AppendResult, journal::Error>, Duration), Error> {
        match self.check_append().await {
            Ok(AppendCheck::Current) => {}
            // The entry before the slot was truncated, so treat the slot as sealed.
            Ok(AppendCheck::Behind) => return Ok((Ok(AppendResult::Sealed), Duration::ZERO)),
            Err(Error::Store(error)) => return Ok((Err(error), Duration::ZERO)),
            Err(error) => return Err(error),
        }
        let began = self.env.clock.monotonic();
        let outcome = self.append_and_read(at, entry).await?;
        if matches!(outcome.0, Ok(AppendResult::Appended)) {
            // Our entry is the last one in the journal, so the replica is up to date.
            self.following.verified_at = began;
            self.following.known_until = began;
        }
        Ok(outcome)
    }

    /// Makes one append attempt, and reads the sources concurrently.
    async fn append_and_read(
        &mut self,
        at: Seq,
        entry: &Entry,
    ) -> Result<(Result<AppendResult, journal::Error>, Duration), Error> {
        let clock = Arc::clone(&self.env.clock);
        let began = clock.monotonic();
        let appending = async {
            let result = self.store.append(&self.journal, at, entry.clone()).await;
            (result, clock.monotonic().saturating_sub(began))
        };
        if !self.ownership.owns(WorkKind::Consuming) {
            return Ok(appending.await);
        }
        let env = self.env.clone();
        let (result, read) = tokio::join!(appending, self.sources.refill(&self.stage, |log| env.store(log)));
        match read {
            Ok(failure) => self.note_read(failure),
            // The mismatch may only mean that other processes have already consumed and truncated the source. It is
            // checked again before the next batch.
            Err(Error::CursorMismatch { .. }) if !self.ownership.is_alone() => {}
            Err(error) => return Err(error),
        }
        Ok(result)
    }

    /// Applies and publishes an entry that this process has durably appended.
    fn publish(
        &mut self,
        entry: &Entry,
        body: Body<S::Fact>,
        state: S::State,
        (inputs, local_count): (usize, usize),
    ) {
        self.record_local_work(&body, &state);
        self.publishers.recent_entries.lock().insert(self.replica.next, entry);
        self.replica.state = Arc::new(state);
        self.replica.advance(entry.id, &body.cursors, &body.dropped);
        self.record_history();
        self.pending_cursors = PendingCursors::default();
        self.finish_local_inputs(local_count);
        self.poison.forget_consumed(&self.replica.cursors);
        self.batching.inputs_max = grown(self.batching.inputs_max, inputs + local_count, entry.body.len())
            .min(self.settings.batch_max);
        let now = self.env.clock.monotonic();
        self.appended_at = Some(now);
        self.following.followed_at = now;
        self.publish_replica();
        self.publishers.synced_at.send_replace(self.following.known_until);
        let followed_at = (!self.ownership.is_alone()).then_some(entry.at);
        self.publishers.status.send_modify(|status| {
            status.followed_at = followed_at;
            status.appended_at = Some(entry.at);
            status.appends += 1;
            status.inputs += inputs as u64;
            status.blocked = None;
        });
        if !mutants::is(Mutant::SendBeforeClaim) {
            self.stage.on_appended(&body.facts, &self.replica.state);
        }
    }

    /// Rewinds to the recorded cursors, so that inputs without a recorded result are decided again.
    pub(super) fn start_over(&mut self) {
        self.pending_cursors = PendingCursors::default();
        self.sources.rewind(&self.replica.cursors);
        self.publish_replica();
    }

    pub(super) fn publish_replica(&self) {
        self.publishers.replica.send_replace(Arc::new(self.replica.clone()));
        self.publishers.publish_state(Arc::clone(&self.replica.state));
    }
}
