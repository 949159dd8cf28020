//! Isolates the cause when a batch makes the rules panic or produces an entry that is too large.
//!
//! The batch and the budget shrink until the decision succeeds. An input is considered at fault only if it fails
//! when decided alone, with no budget for other work.

use std::sync::Arc;

use super::pending_cursors::PendingCursors;
use super::run::BatchInputs;
use super::source::Batch;
use super::{Loop, Stage, WorkKind};

/// The budget is divided by this value once the batch cannot be split any further. The budget then doubles after
/// each small entry.
const BUDGET_DIVISOR: usize = 8;

impl<S: Stage> Loop<S> {
    /// Prepares a smaller retry of a failed batch. `local_count` is the number of local inputs in the batch.
    pub(super) fn split_or_quarantine(
        &mut self,
        batch: Batch<S::Input>,
        local_count: usize,
        reason: &Arc<str>,
    ) {
        tracing::debug!(stage = %self.journal, inputs = batch.inputs.len(), %reason, "batch discarded");
        if !batch.positions.is_empty() {
            // The batch proves that there is work, even though it produced no entry.
            self.ownership.record_local_work(WorkKind::Consuming, self.env.clock.monotonic());
        }
        match (batch.positions.len(), local_count) {
            (0, 0) if self.batching.facts_max > 1 => {
                self.batching.facts_max = self.batching.facts_max.div_ceil(BUDGET_DIVISOR)
            }
            (0, 0) => self.wait_as_stuck(reason),
            (1, 0) | (0, 1) if self.batching.facts_max > 0 => self.batching.facts_max /= BUDGET_DIVISOR,
            (1, 0) | (0, 1) => self.quarantine(&batch, local_count, reason),
            (1.., 1..) => self.batching.inputs = BatchInputs::JournalsFirst,
            (size, 0) | (0, size) => {
                self.batching.inputs_max = ((size - batch.overtaking) / 2).max(1);
                self.batching.facts_max = self.batching.facts_max.div_ceil(2);
            }
        }
        if self.poison.has_suspects() {
            // The batch may hold a substitute for a quarantined input, so read the original again.
            self.pending_cursors = PendingCursors::default();
            self.sources.rewind(&self.replica.cursors);
        } else {
            self.sources.put_back(batch);
        }
    }

    /// Handles a failure on a batch with no inputs and a single step of due work. No input is to blame, so there is
    /// nothing to quarantine.
    fn wait_as_stuck(&mut self, reason: &Arc<str>) {
        tracing::error!(stage = %self.journal, %reason, "processing failed on an empty batch; retrying");
        self.note_stuck(Some(reason.to_string()));
        self.batching.stuck = true;
    }

    /// Quarantines the batch's only input. A local input is not stored in any journal, so it is dropped instead.
    fn quarantine(&mut self, batch: &Batch<S::Input>, local_count: usize, reason: &Arc<str>) {
        self.publishers.status.send_modify(|status| status.poisoned += 1);
        if let Some(position) = batch.positions.first() {
            self.poison.quarantine(position, reason);
        } else {
            tracing::error!(%reason, "dropped an internal input that could not be processed");
            self.local_inputs.drain(..local_count);
        }
    }
}
