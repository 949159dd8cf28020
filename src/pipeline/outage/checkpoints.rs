//! Saves an outage on the local disk, so that a restarted server continues it: first the state from before the
//! outage, and then the changes to it.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::decide::outage::{Change, LocalState, SyncPoint};
use pd_domain::evolve::snapshot::{self, Record};
use pd_domain::notify;
use pd_store::journal::Error;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::change_log::ChangeLog;
use crate::buffer::{Blob, Blobs, Buffer, OUTAGE_BASE, drop_old_tokens, restore_saved};
use crate::peers::Cursors;

/// The checkpoints are replaced with a single one when they have grown by this much, and have at least doubled.
const COMPACT_AFTER_BYTES: usize = 2 << 20;
/// How often an empty checkpoint is written. After a restart, the last one shows how long the server was down.
const RENEW_AFTER: Duration = Duration::from_mins(1);

#[derive(Serialize, Deserialize)]
struct StoredBase {
    synced: SyncPoint,
    incidents: Vec<Record>,
    notify: Vec<notify::snapshot::Record>,
}

#[derive(Serialize, Deserialize)]
struct Checkpoint {
    changes: Vec<Change>,
    cursors: Cursors,
    pages_sent: u64,
}

/// An outage that an earlier process did not finish.
pub(super) struct Saved {
    pub(super) base: LocalState,
    pub(super) changes: ChangeLog,
    pub(super) saved_at: Timestamp,
}

pub(super) struct Checkpoints {
    base: Blobs,
    changes: Blobs,
    /// The base, until it has been saved.
    unsaved_base: Option<LocalState>,
    /// The version of the change log that is on the disk, and when it was written.
    saved: Option<(u64, Timestamp)>,
    bytes_until_compaction: usize,
}

impl Checkpoints {
    pub(super) fn new(buffer: &Buffer, unsaved_base: Option<LocalState>) -> Self {
        let (base, changes) = (buffer.blobs(OUTAGE_BASE), buffer.blobs("outage/changes"));
        Self { base, changes, unsaved_base, saved: None, bytes_until_compaction: 0 }
    }

    pub(super) async fn load(&self, now: Timestamp) -> Result<Option<Saved>, Error> {
        let Some(blob) = self.base.load().await?.pop() else { return Ok(None) };
        let StoredBase { synced, incidents, notify } = parse(&blob)?;
        let checkpoints = self.changes.load().await?;
        let saved_at = checkpoints.last().unwrap_or(&blob).saved_at;
        let mut changes = ChangeLog::default();
        for blob in checkpoints {
            let mut checkpoint: Checkpoint = parse(&blob)?;
            for change in &mut checkpoint.changes {
                if let Change::Configuration(configuration) = change {
                    drop_old_tokens(&mut Arc::make_mut(configuration).records, now.since(saved_at));
                }
            }
            changes.extend(checkpoint.changes);
            changes.advance(checkpoint.cursors);
            changes.pages_sent = checkpoint.pages_sent;
        }
        let incidents = restore_saved(incidents, now.since(saved_at));
        let notify = Arc::new(notify::snapshot::restore(notify));
        let base = LocalState::new(incidents, notify, synced);
        Ok(Some(Saved { base, changes, saved_at }))
    }

    /// Makes the changes durable.
    pub(super) async fn save(&mut self, log: &Mutex<ChangeLog>, now: Timestamp) -> Result<(), Error> {
        if mutants::is(Mutant::OutageChangesNotSaved) {
            return Ok(());
        }
        if let Some(state) = &self.unsaved_base {
            let incidents = snapshot::records(&state.incidents).collect();
            let notify = notify::snapshot::records(&state.notify).collect();
            let bytes = encode(&StoredBase { synced: state.synced, incidents, notify });
            self.base.replace(&bytes, now).await?;
            self.unsaved_base = None;
        }
        if self
            .saved
            .is_some_and(|(version, at)| version == log.lock().version() && now.since(at) < RENEW_AFTER)
        {
            return Ok(());
        }
        let from = self.saved.filter(|_| self.bytes_until_compaction > 0).map(|(version, _)| version);
        let (changes, version) = log.lock().since(from.unwrap_or(0), usize::MAX);
        let cursors = log.lock().cursors.clone();
        let pages_sent = log.lock().pages_sent;
        let bytes = encode(&Checkpoint { changes, cursors, pages_sent });
        if from.is_some() {
            self.changes.push(&bytes, now).await?;
            self.bytes_until_compaction = self.bytes_until_compaction.saturating_sub(bytes.len());
        } else {
            self.changes.replace(&bytes, now).await?;
            self.bytes_until_compaction = bytes.len().max(COMPACT_AFTER_BYTES);
        }
        self.saved = Some((version, now));
        Ok(())
    }

    pub(super) async fn remove(&self) -> Result<(), Error> {
        // The base goes first. Without its changes, it would repeat the outage's pages.
        self.base.clear().await?;
        self.changes.clear().await
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("records have string keys")
}

fn parse<T: DeserializeOwned>(blob: &Blob) -> Result<T, Error> {
    serde_json::from_slice(&blob.bytes).map_err(|error| Error::Damaged(error.to_string()))
}
