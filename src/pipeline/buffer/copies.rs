//! Keeps copies of the events that peers have just stored. If a server fails together with the database, nobody else
//! could page for its last events. The copies are only in memory and are never replayed, because the database has them.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use pd_store::journal::{Entry, JournalName, Seq};
use uuid::Uuid;

use super::events::{RECENT_BYTES_MAX, RECENT_FOR};
use super::{Buffer, EVENTS_FORMAT, Slot};
use crate::peers::{BufferedEntry, Cursors, Request};

/// All clients together wait for the peers for at most `1 / TIME_SHARE` of the time, so a flood is only partly copied.
const TIME_SHARE: u32 = 50;
/// How much waiting a quiet intake can save up for a burst.
const BURST: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Copies {
    received: BTreeMap<Slot, ReceivedCopy>,
    /// When the time spent on sending copies will be back within its share, in monotonic time.
    repaid_at: Duration,
}

struct ReceivedCopy {
    entry: Entry,
    received_at: Duration,
    /// Whether the state has had the copy's intake. Once that is gone again, all its events have been processed.
    was_intake_known: bool,
}

impl Buffer {
    pub(crate) async fn copy_to_peers(&self, writer: Uuid, slot: Slot, body: Bytes, clients: usize) {
        let began = self.0.clock.monotonic();
        let repaid_at = self.0.copies.lock().repaid_at.max(began);
        if repaid_at > began + BURST * TIME_SHARE || self.0.peers.reachable().is_empty() {
            return;
        }
        let at = self.now();
        let entry = Entry { id: self.0.ids.uuid(at), writer, at, format: EVENTS_FORMAT, body };
        self.0.peers.broadcast(&Request::KeepCopy(slot, entry)).await;
        let waited = self.0.clock.monotonic().saturating_sub(began).mul_f64(clients as f64);
        // One slow call must not use up the time for the following events.
        self.0.copies.lock().repaid_at = repaid_at + waited.min(BURST / 4) * TIME_SHARE;
    }

    pub(crate) fn keep_copy(&self, slot: Slot, entry: Entry) {
        // Without the database, this server could not tell when the events have been processed.
        if self.local().is_some() {
            return;
        }
        let was_intake_known = self.0.live_state.borrow().intakes.contains_key(&slot.intake);
        let received = &mut self.0.copies.lock().received;
        let bytes: usize = received.values().map(|copy| copy.entry.body.len()).sum();
        if bytes < RECENT_BYTES_MAX {
            received.insert(
                slot,
                ReceivedCopy { entry, received_at: self.0.clock.monotonic(), was_intake_known },
            );
        }
    }

    pub(crate) fn drop_processed_copies(&self, consumed: impl Fn(&JournalName) -> Seq) {
        let state = self.last_known_state();
        let is_outage = self.local().is_some();
        let now = self.0.clock.monotonic();
        self.0.copies.lock().received.retain(|slot, copy| {
            let is_intake_known = state.intakes.contains_key(&slot.intake);
            let is_processed = consumed(&JournalName::intake_events(slot.intake)) > slot.seq
                || (copy.was_intake_known && !is_intake_known);
            copy.was_intake_known = is_intake_known;
            !is_processed && (is_outage || now < copy.received_at + RECENT_FOR)
        });
    }

    /// Returns the undecided copies whose senders are gone. A server that is still present buffers its own events.
    pub(crate) fn orphaned_copies(&self, position: u64, cursors: &Cursors) -> Vec<BufferedEntry> {
        let present = self.0.peers.present();
        let mut orphaned = Vec::new();
        // A peer that has read further knows better which events were processed, and offers its own copies.
        if present.iter().any(|peer| peer.synced.position > position) {
            return orphaned;
        }
        for (&slot, ReceivedCopy { entry, .. }) in &self.0.copies.lock().received {
            let is_decided = cursors.get(&slot.intake) > Some(&slot.seq);
            if !is_decided && !present.iter().any(|peer| peer.process == entry.writer) {
                orphaned.push(BufferedEntry {
                    log: slot.intake,
                    seq: slot.seq,
                    entry: entry.clone(),
                    stored_at: Some(slot),
                });
            }
        }
        orphaned
    }

    pub(crate) fn copy_of(&self, slot: Slot) -> Option<Entry> {
        Some(self.0.copies.lock().received.get(&slot)?.entry.clone())
    }
}
