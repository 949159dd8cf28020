//! Keeps the current incidents and unprocessed events on the local disk while the database works. If every server
//! restarts as the database fails, as in a power cut, no other copy is left to page from.
//!
//! The disk has one full copy, followed by incremental updates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_domain::decide::outage::{Change, LocalState, SyncPoint};
use pd_store::journal::{Entry, Error, JournalName, Seq};
use serde::{Deserialize, Serialize};

use super::{Deps, TICK, notify_backlog};
use crate::buffer::{Blobs, Slot, Throttle};
use crate::peers::Cursors;

const NAME: &str = "current";
/// No further incident is added to a copy of this size.
const BYTES_MAX: usize = 512 << 10;
/// Limits the time spent encoding to `1 / TIME_SHARE` of a core.
const TIME_SHARE: u32 = 500;
/// Limits the wear on the disk.
const BYTES_PER_SECOND: f64 = 16.0 * 1024.0;
/// How far saving may run ahead of both limits, so that a quiet server saves each change immediately.
const BURST: Duration = Duration::from_mins(1);
/// How often a full copy is written. Even an unchanged one is, so that its age shows how long the server was down.
const RENEW_AFTER: Duration = Duration::from_mins(1);
/// An older copy is ignored, because people have probably responded through other servers since.
const VALID_FOR: Duration = Duration::from_mins(15);

/// A copy or an update is a sequence of these, in JSON.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum SavedRecord {
    Change(Change),
    Batch(Slot, Entry),
    Cursors(Cursors),
}

#[derive(Default)]
pub(super) struct SavedIncidents {
    pub(super) changes: Vec<Change>,
    /// The events that the changes account for.
    pub(super) cursors: Cursors,
    /// The events that were stored after those.
    pub(super) batches: BTreeMap<Slot, Entry>,
}

pub(super) struct Saver<'deps> {
    deps: &'deps Deps,
    blobs: Blobs,
    throttle: Throttle,
    /// What the next update builds on.
    on_disk: Option<OnDisk>,
    /// When the next full copy is due, in monotonic time.
    renew_at: Duration,
}

struct OnDisk {
    state: LocalState,
    batches: BTreeSet<Slot>,
}

impl<'deps> Saver<'deps> {
    pub(super) fn new(deps: &'deps Deps) -> Self {
        Self {
            deps,
            blobs: deps.buffer.blobs(NAME),
            throttle: Throttle::new(BURST),
            on_disk: None,
            renew_at: Duration::ZERO,
        }
    }

    /// Never returns.
    pub(super) async fn run(mut self) {
        let Deps { buffer, env, incidents, .. } = self.deps;
        let mut retry_at = Duration::ZERO;
        let mut was_failing = false;
        loop {
            let requests = buffer.next_save_requests(TICK).await;
            let now = env.clock.monotonic();
            // The copy matters most once the database is failing.
            let is_failing = incidents.status.borrow().blocked.is_some();
            let is_due = !requests.is_empty() || (is_failing && !was_failing) || self.throttle.allows(now);
            was_failing = is_failing;
            if is_due && now >= retry_at && self.save().await.is_err() {
                retry_at = now + RENEW_AFTER + env.ids.jitter(RENEW_AFTER);
            }
        }
    }

    /// Brings the disk up to date, if the server is working on the database's state. Logs a failure.
    pub(super) async fn save(&mut self) -> Result<(), Error> {
        let Deps { buffer, env, incidents, .. } = self.deps;
        let began = env.clock.monotonic();
        // In this order, a batch that is processed meanwhile is in at least one of the two.
        let batches = buffer.unprocessed(|journal| incidents.consumed(journal));
        let replica = Arc::clone(&incidents.replica.borrow());
        if replica.next == Seq::FIRST || !buffer.is_usable() || buffer.local().is_some() {
            return Ok(());
        }
        let notify = notify_backlog::state_at(self.deps, replica.next, BYTES_MAX);
        let state = LocalState::new(Arc::clone(&replica.state), notify, SyncPoint::default());
        let slots = batches.iter().map(|(slot, _)| *slot).collect();

        let on_disk = self.on_disk.take().filter(|_| began < self.renew_at);
        let update = on_disk.and_then(|on_disk| {
            let bytes = encode_changes(state.progress_since(&on_disk.state));
            (bytes.len() < BYTES_MAX).then_some((bytes, on_disk.batches))
        });
        let is_full_copy = update.is_none();
        let (mut bytes, saved_slots) = update.unwrap_or_else(|| {
            (encode_changes(state.work_in_progress(env.clock.now().minus(VALID_FOR))), BTreeSet::new())
        });
        for (slot, entry) in batches.into_iter().filter(|(slot, _)| !saved_slots.contains(slot)) {
            SavedRecord::Batch(slot, entry).append_to(&mut bytes);
        }
        let has_changed = !bytes.is_empty() || saved_slots != slots;
        let intakes = replica.state.intakes.keys();
        let cursors = intakes.map(|&intake| (intake, replica.consumed(&JournalName::intake_events(intake))));
        SavedRecord::Cursors(cursors.collect()).append_to(&mut bytes);

        self.charge(began, bytes.len());
        if is_full_copy || has_changed {
            self.write(&bytes, is_full_copy).await.inspect_err(|error| {
                tracing::warn!(%error, "cannot save the open incidents for database outages");
            })?;
        }
        self.on_disk = Some(OnDisk { state, batches: slots });
        Ok(())
    }

    fn charge(&mut self, began: Duration, bytes: usize) {
        let cpu_cost = self.deps.env.clock.monotonic().saturating_sub(began) * TIME_SHARE;
        let disk_cost = Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND);
        // Requests bypass the throttle, and must not postpone the other updates without limit.
        if self.throttle.allows(began) {
            self.throttle.charge(began, cpu_cost.max(disk_cost).min(BURST / 2));
        }
    }

    async fn write(&mut self, bytes: &[u8], is_full_copy: bool) -> Result<(), Error> {
        let clock = &self.deps.env.clock;
        if is_full_copy {
            self.renew_at = clock.monotonic() + RENEW_AFTER;
            self.blobs.replace(bytes, clock.now()).await
        } else {
            self.blobs.push(bytes, clock.now()).await.map(drop)
        }
    }
}

impl SavedRecord {
    fn append_to(&self, bytes: &mut Vec<u8>) {
        serde_json::to_writer(bytes, self).expect("records have string keys");
    }
}

/// Stops once the result has reached [`BYTES_MAX`].
fn encode_changes(changes: impl Iterator<Item = Change>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for change in changes {
        SavedRecord::Change(change).append_to(&mut bytes);
        if bytes.len() >= BYTES_MAX {
            break;
        }
    }
    bytes
}

pub(super) async fn load(deps: &Deps) -> Result<SavedIncidents, Error> {
    let blobs = deps.buffer.blobs(NAME).load().await?;
    let mut saved = SavedIncidents::default();
    if blobs.last().is_none_or(|last| deps.env.clock.now().since(last.saved_at) >= VALID_FOR) {
        return Ok(saved);
    }
    let mut latest = BTreeMap::new();
    for record in blobs.iter().flat_map(|blob| serde_json::Deserializer::from_slice(&blob.bytes).into_iter())
    {
        match record.map_err(|error| Error::Damaged(error.to_string()))? {
            SavedRecord::Change(change) => _ = latest.insert(change.key(), change),
            SavedRecord::Batch(slot, entry) => _ = saved.batches.insert(slot, entry),
            SavedRecord::Cursors(cursors) => saved.cursors.extend(cursors),
        }
    }
    saved.changes = latest.into_values().collect();
    saved.batches.retain(|slot, _| saved.cursors.get(&slot.intake) <= Some(&slot.seq));
    Ok(saved)
}
