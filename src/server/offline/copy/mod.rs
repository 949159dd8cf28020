//! Moves a stopped installation between stores, files or clusters.
//!
//! It copies what the storage traits expose: every journal with its slots and ids, its start, end and snapshots; the
//! archive's incidents, and the events that they and the state refer to. The destination is first marked as unfinished,
//! so that no server uses it; the source stays unchanged until both sides have been read again and are equal. Then the
//! source is marked as moved and closed for good, and only then the destination's mark is removed. After an
//! interruption, the same command continues.

mod archive;
mod journals;
#[path = "../open_stores.rs"]
mod open_stores;
mod retry;
mod seal;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pd_base::clock::{SharedClock, SystemClock};
use pd_base::config::Stores;
use pd_base::ids::{SharedIds, SystemIds};
use pd_store::cassandra::Presence;
use pd_store::journal::{JournalName, StoreMarker, StoreUnusable, find_unusable};
use serde::Serialize;

use self::open_stores::OpenStores;
use super::Error;

/// A process on a cluster that reported this recently is assumed to run.
const RECENTLY_SEEN: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub struct MoveRequest {
    pub from: Stores,
    pub to: Stores,
    /// Base of relative file paths.
    pub data: PathBuf,
    /// Move even if processes on a cluster reported recently.
    pub force: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    Copying,
    /// Both sides are read and compared.
    Checking,
    /// The source is closed.
    Sealing,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    pub phase: Phase,
    /// Processed entries and incidents; journals while sealing.
    pub done: u64,
    pub total: u64,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct MoveSummary {
    /// URLs of the old stores.
    pub from: Vec<String>,
    /// URLs of the new stores.
    pub to: Vec<String>,
    pub journals: u64,
    pub entries: u64,
    /// Archived incidents.
    pub incidents: u64,
}

pub type ProgressCallback<'a> = &'a (dyn Fn(Progress) + Send + Sync);

/// Moves an installation.
///
/// # Errors
/// Unless the source was already moved, it is unchanged, and the same call continues where this one stopped.
pub fn copy<'a>(of: &'a MoveRequest, report: ProgressCallback<'a>) -> super::Work<'a, MoveSummary> {
    Box::pin(async move {
        let (clock, ids): (SharedClock, SharedIds) = (Arc::new(SystemClock::new()), Arc::new(SystemIds));
        let by = (&clock, &ids);
        let from = OpenStores::open(&of.from, &of.data, false, by).await?;
        let to = OpenStores::open(&of.to, &of.data, true, by).await?;
        let work = Migration { from, to, report, clock, ids };
        if !of.force {
            work.check_no_processes().await?;
        }
        work.run().await
    })
}

/// A running move.
struct Migration<'a> {
    from: OpenStores,
    to: OpenStores,
    report: ProgressCallback<'a>,
    clock: SharedClock,
    ids: SharedIds,
}

impl Migration<'_> {
    async fn run(&self) -> Result<MoveSummary, Error> {
        let sealed = self.check_source().await?;
        let unfinished = self.to.is_unfinished().await?;
        match (sealed, unfinished) {
            // Interrupted after the comparison: only closing is left.
            (Some(_), true) => {}
            (Some(refused), false) => return Err(self.source_unusable(refused)),
            (None, _) => {
                self.mark_target(unfinished).await?;
                let total = self.total().await?;
                self.copy_all(&self.meter(Phase::Copying, total)).await?;
                self.verify(&self.meter(Phase::Checking, total)).await?;
            }
        }
        self.seal().await?;
        let mut moved = MoveSummary {
            from: self.from.names.clone(),
            to: self.to.names.clone(),
            journals: 0,
            entries: 0,
            incidents: self.to.archived_count().await?,
        };
        for log in self.from.journal_names().await? {
            let extent = self.to.of(&log).journal().extent(&log).await?;
            moved.journals += 1;
            moved.entries += extent.next.0 - extent.first.0;
        }
        Ok(moved)
    }

    /// Copies what the destination lacks.
    async fn copy_all(&self, meter: &Meter<'_>) -> Result<(), Error> {
        self.copy_each_journal(meter).await?;
        self.copy_archive(meter).await
    }

    /// Number of entries and archived incidents.
    async fn total(&self) -> Result<u64, Error> {
        let mut total = self.from.archived_count().await?;
        for log in self.from.journal_names().await? {
            let extent = self.from.of(&log).journal().extent(&log).await?;
            total += extent.next.0 - extent.first.0;
        }
        Ok(total)
    }

    fn meter(&self, phase: Phase, total: u64) -> Meter<'_> {
        let meter = Meter { report: self.report, phase, done: AtomicU64::new(0), total };
        meter.add(0);
        meter
    }

    /// The mark of this same move on the source, left by an earlier run: only closing is left. Any other mark is an
    /// error.
    async fn check_source(&self) -> Result<Option<StoreUnusable>, Error> {
        let mut mine = None;
        for held in &self.from.stores {
            match find_unusable(held.journal()).await? {
                Some(StoreUnusable::Moved(note)) if note.stores == self.to.names => {
                    mine = Some(StoreUnusable::Moved(note));
                }
                Some(refused) => return Err(self.source_unusable(refused)),
                None => {}
            }
        }
        Ok(mine)
    }

    fn source_unusable(&self, refused: StoreUnusable) -> Error {
        Error::Unusable { store: self.from.names.join(", "), refused }
    }

    /// Marks the destination as unfinished; refuses stores in use that this move did not mark.
    async fn mark_target(&self, unfinished: bool) -> Result<(), Error> {
        if !unfinished && !self.to.is_empty().await? {
            return Err(Error::NotEmpty(self.to.names.join(", ")));
        }
        let now = self.clock.now();
        let note = StoreMarker { stores: self.from.names.clone(), at: now.to_iso() };
        for held in &self.to.stores {
            note.write(held.journal(), &JournalName::copying(), self.ids.uuid(now), now).await?;
        }
        Ok(())
    }

    /// Refuses clusters on which a process reported recently.
    async fn check_no_processes(&self) -> Result<(), Error> {
        let since = self.clock.now().minus(RECENTLY_SEEN);
        for held in self.from.stores.iter().chain(&self.to.stores) {
            let Some(store) = held.cluster() else { continue };
            let told = Presence::open(Arc::clone(store)).await?.reports().await;
            let told = told.map_err(pd_store::journal::Error::from)?;
            let alive = told.iter().filter(|told| told.at >= since);
            let nodes: Vec<String> = alive.map(|told| node_name(&told.text)).collect();
            if !nodes.is_empty() {
                return Err(Error::ProcessesRunning { store: held.name.clone(), nodes });
            }
        }
        Ok(())
    }
}

/// The node's name in a process's status.
fn node_name(text: &str) -> String {
    let told = serde_json::from_str::<serde_json::Value>(text).ok();
    told.and_then(|told| told["node"].as_str().map(str::to_owned)).unwrap_or_else(|| "a process".to_owned())
}

/// Counts progress and reports it.
struct Meter<'a> {
    report: ProgressCallback<'a>,
    phase: Phase,
    done: AtomicU64,
    total: u64,
}

impl Meter<'_> {
    fn add(&self, count: usize) {
        let done = self.done.fetch_add(count as u64, Ordering::Relaxed) + count as u64;
        (self.report)(Progress { phase: self.phase, done, total: self.total.max(done) });
    }
}
