//! Keeps copies of the events that peers have buffered, until they are decided. If a peer stops before that, the others
//! page for them. Only that peer replays them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Clock, within};
use pd_base::mutex::Mutex;
use pd_store::journal::{Entry, Error, JournalStore, Seq};
use uuid::Uuid;

use super::copies::SAVE_TIMEOUT;
use super::{Blobs, Buffer};
use crate::peers::{BufferedEntry, Cursors, PRESENT_FOR};

const NAME: &str = "outage/peer-events";
/// No further copy is accepted beyond this size.
const BYTES_MAX: usize = 512 << 10;
/// How long a copy waits for this server to lose the database too. Otherwise, its peer will soon have relayed it.
const OUTAGE_WAIT: Duration = Duration::from_secs(15);
/// Older copies on the disk are ignored, because their peer has probably returned since.
const VALID_FOR: Duration = Duration::from_mins(15);

pub(super) struct PeerEvents {
    /// By log and position.
    kept: Mutex<BTreeMap<(Uuid, Seq), KeptEntry>>,
    disk: tokio::sync::Mutex<Disk>,
}

struct KeptEntry {
    buffered: BufferedEntry,
    /// The copy itself shows that its server is present until this monotonic time, as a response would.
    present_until: Duration,
    /// In monotonic time. An outage keeps the copy until it ends instead.
    expires_at: Duration,
}

struct Disk {
    blobs: Blobs,
    has_copies: bool,
}

impl PeerEvents {
    pub(super) async fn load(disk: &Arc<dyn JournalStore>, clock: &dyn Clock) -> Result<Self, Error> {
        let blobs = Blobs::new(disk, NAME);
        let saved = blobs.load().await?.pop();
        let events =
            Self { kept: Mutex::default(), disk: Disk { blobs, has_copies: saved.is_some() }.into() };
        if let Some(saved) = saved.filter(|saved| clock.now().since(saved.saved_at) < VALID_FOR) {
            for buffered in serde_json::from_slice::<Vec<_>>(&saved.bytes).unwrap_or_default() {
                let expires_at = clock.monotonic() + OUTAGE_WAIT;
                events.insert(KeptEntry { buffered, present_until: Duration::ZERO, expires_at });
            }
        }
        Ok(events)
    }

    /// Returns whether there was room.
    fn insert(&self, copy: KeptEntry) -> bool {
        let mut kept = self.kept.lock();
        let has_room = kept.values().map(|kept| kept.buffered.entry.body.len()).sum::<usize>() < BYTES_MAX;
        if has_room {
            kept.insert((copy.buffered.log, copy.buffered.seq), copy);
        }
        has_room
    }

    fn all(&self) -> Vec<BufferedEntry> {
        self.kept.lock().values().map(|kept| kept.buffered.clone()).collect()
    }

    pub(super) fn get(&self, log: Uuid, seq: Seq) -> Option<Entry> {
        Some(self.kept.lock().get(&(log, seq))?.buffered.entry.clone())
    }
}

impl Buffer {
    pub(crate) async fn keep_peer_events(&self, buffered: BufferedEntry) {
        let events = &self.0.peer_events;
        let now = self.0.clock.monotonic();
        let copy = KeptEntry { buffered, present_until: now + PRESENT_FOR, expires_at: now + OUTAGE_WAIT };
        if !events.insert(copy) {
            return;
        }
        let save = async {
            let mut disk = events.disk.lock().await;
            disk.has_copies = true;
            let bytes = serde_json::to_vec(&events.all()).expect("entries have string keys");
            disk.blobs.replace(&bytes, self.now()).await
        };
        if let Some(Err(error)) = within(&*self.0.clock, SAVE_TIMEOUT, save).await {
            tracing::debug!(%error, "cannot save another server's events; keeping them in memory");
        }
    }

    /// Drops the copies whose originals have been decided, and all of them once their outage is over.
    pub(crate) async fn prune_peer_events(&self, cursors: &Cursors) {
        let events = &self.0.peer_events;
        let is_outage = self.local().is_some();
        let now = self.0.clock.monotonic();
        events.kept.lock().retain(|(log, seq), kept| {
            if is_outage {
                kept.expires_at = now;
                cursors.get(log) <= Some(seq)
            } else {
                now < kept.expires_at
            }
        });
        let Ok(mut disk) = events.disk.try_lock() else { return };
        if disk.has_copies && !is_outage && events.kept.lock().is_empty() {
            disk.has_copies = false;
            // If this fails, the copies expire instead.
            let _ = disk.blobs.clear().await;
        }
    }

    /// Returns the undecided copies whose servers are gone.
    pub(crate) fn orphaned_peer_events(&self, cursors: &Cursors) -> Vec<BufferedEntry> {
        let present = self.0.peers.present();
        let now = self.0.clock.monotonic();
        let mut orphaned = Vec::new();
        for KeptEntry { buffered, present_until, .. } in self.0.peer_events.kept.lock().values() {
            let is_present = now < *present_until
                || present.iter().any(|peer| buffered.copied_from.as_ref() == Some(&peer.node));
            if !is_present && !buffered.is_decided(cursors) {
                orphaned.push(buffered.clone());
            }
        }
        orphaned
    }
}
