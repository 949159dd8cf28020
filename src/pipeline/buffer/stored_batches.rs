//! Holds batches of events that the database has stored, until the incidents stage has processed them.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_domain::state::State;
use pd_store::journal::{Entry, JournalName, Seq};

use super::Slot;

/// The oldest batches are dropped beyond this size.
const BYTES_MAX: usize = 2 << 20;

#[derive(Default)]
pub(super) struct StoredBatches {
    batches: BTreeMap<Slot, Batch>,
    bytes: usize,
}

struct Batch {
    entry: Entry,
    /// In monotonic time.
    expires_at: Duration,
    /// Whether the state has had the batch's intake. Once that is gone again, all its events have been processed.
    was_intake_known: bool,
}

impl StoredBatches {
    pub(super) fn insert(&mut self, slot: Slot, entry: Entry, state: &State, expires_at: Duration) {
        self.bytes += entry.body.len();
        let was_intake_known = state.intakes.contains_key(&slot.intake);
        if let Some(replaced) = self.batches.insert(slot, Batch { entry, expires_at, was_intake_known }) {
            self.bytes -= replaced.entry.body.len();
        }
        while self.bytes > BYTES_MAX
            && let Some((_, oldest)) = self.batches.pop_first()
        {
            self.bytes -= oldest.entry.body.len();
        }
    }

    pub(super) fn drop_processed(&mut self, state: &State, consumed: impl Fn(&JournalName) -> Seq) {
        self.retain(|slot, batch| {
            let is_intake_known = state.intakes.contains_key(&slot.intake);
            let is_intake_closed = batch.was_intake_known && !is_intake_known;
            batch.was_intake_known = is_intake_known;
            !is_intake_closed && consumed(&JournalName::intake_events(slot.intake)) <= slot.seq
        });
    }

    pub(super) fn drop_expired(&mut self, now: Duration) {
        self.retain(|_, batch| now < batch.expires_at);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    pub(super) fn get(&self, slot: Slot) -> Option<Entry> {
        Some(self.batches.get(&slot)?.entry.clone())
    }

    pub(super) fn to_vec(&self) -> Vec<(Slot, Entry)> {
        self.batches.iter().map(|(slot, batch)| (*slot, batch.entry.clone())).collect()
    }

    fn retain(&mut self, keeps: impl FnMut(&Slot, &mut Batch) -> bool) {
        self.batches.retain(keeps);
        self.bytes = self.batches.values().map(|batch| batch.entry.body.len()).sum();
    }
}
