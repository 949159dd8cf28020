//! Copies what a server has just stored to its peers and its disk. If it fails together with the database, nobody could
//! otherwise page for its last events. The copies are never replayed, because the database has them.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join;
use pd_base::clock::within;
use pd_base::mutex::Mutex;
use pd_store::journal::{Entry, JournalName, Seq};
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use super::stored_batches::StoredBatches;
use super::{Buffer, EVENTS_FORMAT, Slot, Throttle};
use crate::peers::{BufferedEntry, Cursors, PendingEvents, Request};

/// How long an unprocessed batch is kept while the database works.
const KEPT_FOR: Duration = Duration::from_secs(30);
/// All clients together wait for the peers for about `1 / PEER_TIME_SHARE` of the time, so a flood is only partly copied.
const PEER_TIME_SHARE: usize = 50;
/// The same for the disk. It gets less, so that the peers' disks leave time for copies in their memory.
const DISK_TIME_SHARE: usize = 100;
/// Buffered events get more, because no database has them.
const OUTAGE_TIME_SHARE: usize = 5;
/// For how long a quiet intake can save up its shares.
const BURST: Duration = Duration::from_secs(25);
/// Shorter than the timeout of a peer's call, so that a slow disk does not make this server seem unreachable.
pub(super) const SAVE_TIMEOUT: Duration = Duration::from_millis(700);
/// Once this many requests are waiting for the disk, as when it hangs, further ones do not wait.
const SAVE_REQUESTS_MAX: usize = 16;

/// Dropped once the server's latest events and incidents are on its disk.
type SaveRequest = oneshot::Sender<()>;

pub(super) struct Copies {
    own: Mutex<StoredBatches>,
    /// The batches of peers and of earlier processes.
    others: Mutex<StoredBatches>,
    peer_throttle: Mutex<Throttle>,
    disk_throttle: Mutex<Throttle>,
    outage_throttle: Mutex<Throttle>,
    request_save: mpsc::Sender<SaveRequest>,
    save_requests: tokio::sync::Mutex<mpsc::Receiver<SaveRequest>>,
}

impl Copies {
    pub(super) fn new() -> Self {
        let (request_save, save_requests) = mpsc::channel(SAVE_REQUESTS_MAX);
        Self {
            own: Mutex::default(),
            others: Mutex::default(),
            peer_throttle: Mutex::new(Throttle::new(BURST)),
            disk_throttle: Mutex::new(Throttle::new(BURST)),
            outage_throttle: Mutex::new(Throttle::new(BURST)),
            request_save,
            save_requests: save_requests.into(),
        }
    }
}

impl Buffer {
    pub(crate) fn pending_events(&self) -> PendingEvents {
        let has_stored = !self.0.copies.own.lock().is_empty();
        let has_buffered = self.with_logs(|logs| logs.iter().any(|log| log.waiting() > 0));
        PendingEvents { has_buffered, has_unshared: has_stored || (has_buffered && self.local().is_none()) }
    }

    /// Copies a stored batch of events, while `clients` wait for its confirmation.
    pub(crate) async fn copy_batch(&self, writer: Uuid, slot: Slot, body: Bytes, clients: usize) {
        let entry = Entry { writer, ..self.entry(EVENTS_FORMAT, body) };
        self.keep(&self.0.copies.own, slot, entry.clone(), KEPT_FOR);
        let request = Request::KeepCopy(slot, entry);
        let weight = PEER_TIME_SHARE * clients;
        let to_peers = self.throttled(&self.0.copies.peer_throttle, weight, self.0.peers.broadcast(&request));
        join(to_peers, self.save_batches(clients)).await;
    }

    /// Copies a buffered batch to the peers, while `clients` wait for its confirmation.
    pub(crate) async fn copy_buffered(&self, buffered: BufferedEntry, clients: usize) {
        let copied_from = Some(self.0.peers.own_node().to_owned());
        let request = Request::KeepBuffered(BufferedEntry { copied_from, ..buffered });
        let weight = OUTAGE_TIME_SHARE * clients;
        self.throttled(&self.0.copies.outage_throttle, weight, self.0.peers.broadcast(&request)).await;
    }

    pub(crate) async fn save_batches(&self, clients: usize) {
        self.throttled(&self.0.copies.disk_throttle, DISK_TIME_SHARE * clients, self.wait_until_saved())
            .await;
    }

    /// Waits until the peers and the disk have what the database has decided, so that an incident that was just
    /// acknowledged does not page after a crash.
    pub(crate) async fn copy_command_result(&self) {
        join(self.0.peers.broadcast(&Request::CatchUp), self.wait_until_saved()).await;
    }

    /// Runs `copy` if the throttle allows it, at a cost of `weight` times its duration.
    async fn throttled(&self, throttle: &Mutex<Throttle>, weight: usize, copy: impl Future<Output = ()>) {
        let began = self.0.clock.monotonic();
        if !throttle.lock().allows(began) {
            return;
        }
        copy.await;
        let cost = self.0.clock.monotonic().saturating_sub(began).mul_f64(weight as f64);
        // One slow call must not use up the time for the following events.
        throttle.lock().charge(began, cost.min(BURST / 4));
    }

    pub(crate) async fn wait_until_saved(&self) {
        let (request, saved) = oneshot::channel();
        if self.0.copies.request_save.try_send(request).is_ok() {
            within(&*self.0.clock, SAVE_TIMEOUT, saved).await;
        }
    }

    /// Returns the requests that wait for the disk, or none after `timeout`.
    pub(crate) async fn next_save_requests(&self, timeout: Duration) -> Vec<SaveRequest> {
        let mut incoming = self.0.copies.save_requests.lock().await;
        let mut requests = Vec::new();
        within(&*self.0.clock, timeout, incoming.recv_many(&mut requests, SAVE_REQUESTS_MAX)).await;
        requests
    }

    /// Keeps a peer's batch until it has been processed.
    pub(crate) fn keep_copy(&self, slot: Slot, entry: Entry) {
        // Without the database, this server could not tell when the events have been processed.
        if self.local().is_none() {
            self.keep(&self.0.copies.others, slot, entry, KEPT_FOR);
        }
    }

    /// Keeps an earlier process's batch until the current outage ends.
    pub(crate) fn restore_copy(&self, slot: Slot, entry: Entry) {
        self.keep(&self.0.copies.others, slot, entry, Duration::ZERO);
    }

    fn keep(&self, batches: &Mutex<StoredBatches>, slot: Slot, entry: Entry, kept_for: Duration) {
        let state = self.last_known_state();
        batches.lock().insert(slot, entry, &state, self.0.clock.monotonic() + kept_for);
    }

    /// Returns the batches that this server or a peer has stored, and the incidents stage has yet to process.
    pub(crate) fn unprocessed(&self, consumed: impl Fn(&JournalName) -> Seq) -> Vec<(Slot, Entry)> {
        self.drop_processed_copies(consumed);
        [&self.0.copies.own, &self.0.copies.others].map(|batches| batches.lock().to_vec()).concat()
    }

    pub(super) fn take_own_unprocessed(&self, consumed: impl Fn(&JournalName) -> Seq) -> Vec<(Slot, Entry)> {
        self.drop_processed_copies(consumed);
        std::mem::take(&mut *self.0.copies.own.lock()).to_vec()
    }

    pub(crate) fn drop_processed_copies(&self, consumed: impl Fn(&JournalName) -> Seq) {
        for batches in [&self.0.copies.own, &self.0.copies.others] {
            // Lock first. With an older state than a batch has seen, its new intake would seem to be closed.
            let mut batches = batches.lock();
            batches.drop_processed(&self.last_known_state(), &consumed);
            if self.local().is_none() {
                batches.drop_expired(self.0.clock.monotonic());
            }
        }
    }

    /// Returns the undecided copies whose senders are gone. A server that is still present buffers its own events.
    pub(super) fn orphaned_copies(&self, position: u64, cursors: &Cursors) -> Vec<BufferedEntry> {
        let present = self.0.peers.present();
        let mut orphaned = Vec::new();
        // A peer that has read further knows better which events were processed, and offers its own copies.
        if present.iter().any(|peer| peer.synced.position > position) {
            return orphaned;
        }
        for (slot, entry) in self.0.copies.others.lock().to_vec() {
            let is_decided = cursors.get(&slot.intake) > Some(&slot.seq);
            if !is_decided && !present.iter().any(|peer| peer.process == entry.writer) {
                orphaned.push(BufferedEntry {
                    log: slot.intake,
                    seq: slot.seq,
                    entry,
                    stored_at: Some(slot),
                    copied_from: None,
                });
            }
        }
        orphaned
    }

    pub(crate) fn copy_of(&self, slot: Slot) -> Option<Entry> {
        self.0.copies.others.lock().get(slot)
    }
}
