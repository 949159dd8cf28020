//! Moves a stopped installation from one store to another. The stores can be of any kind.
//!
//! The move copies everything that the storage traits expose: every journal (its slots, entry IDs, start, end and
//! snapshots), the archived incidents, and the events that those incidents and the state refer to.
//!
//! The destination is first marked as unfinished, so that no server uses it. The source stays unchanged until both
//! sides have been read back and found equal. The source is then marked as moved and permanently closed, and only
//! after that is the destination's marker removed. If the move is interrupted, running the same command again
//! resumes it.

mod archive;
mod journals;
mod live;
mod retry;
mod seal;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pd_base::clock::{SharedClock, SystemClock};
use pd_base::config::Stores;
use pd_base::ids::{SharedIds, SystemIds};
use pd_store::journal::{JournalName, StoreMarker, StoreUnusable, find_unusable};
use pd_store::postgres::Purpose;
use serde::Serialize;

use super::Error;
use super::open_stores::{Missing, OpenStores};

#[derive(Clone, Debug)]
pub struct MoveRequest {
    pub from: Stores,
    pub to: Stores,
    /// The directory that relative file paths are resolved against.
    pub data: PathBuf,
    /// Whether to move even if a process on a cluster has recently reported its status.
    pub force: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    Copying,
    /// Reading both sides back and comparing them.
    Checking,
    /// Closing the source.
    Sealing,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    pub phase: Phase,
    /// Number of entries and incidents processed so far. During sealing, it counts journals instead.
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
    /// Number of archived incidents.
    pub incidents: u64,
}

pub type ProgressCallback<'a> = &'a (dyn Fn(Progress) + Send + Sync);

/// Moves an installation.
///
/// # Errors
/// Returns an error if the move cannot be completed. The source is left unchanged unless it was already marked as
/// moved. Calling this function again resumes the move.
pub fn copy<'a>(request: &'a MoveRequest, report: ProgressCallback<'a>) -> super::Work<'a, MoveSummary> {
    Box::pin(async move {
        // The outage buffer should be replayed before the move, because the replay checks unconfirmed writes
        // against the old store.
        if !request.force
            && let events @ 1.. = super::buffered_events(&request.data)?
        {
            return Err(Error::UndrainedBuffer { server: "this server".to_owned(), events });
        }
        let from = OpenStores::open(&request.from, &request.data, Missing::Fail, Purpose::Serving).await?;
        // Check before opening the destination, which creates its files.
        if !request.force {
            from.check_no_processes().await?;
        }
        let to = OpenStores::open(&request.to, &request.data, Missing::Create, Purpose::Serving).await?;
        if !request.force {
            to.check_no_processes().await?;
        }
        Migration::new(&from, &to, report).run().await
    })
}

/// A move in progress.
pub(super) struct Migration<'a> {
    from: &'a OpenStores,
    to: &'a OpenStores,
    report: ProgressCallback<'a>,
    clock: SharedClock,
    ids: SharedIds,
    is_restore: bool,
}

impl<'a> Migration<'a> {
    pub(super) fn new(from: &'a OpenStores, to: &'a OpenStores, report: ProgressCallback<'a>) -> Self {
        Self {
            from,
            to,
            report,
            clock: Arc::new(SystemClock::new()),
            ids: Arc::new(SystemIds),
            is_restore: false,
        }
    }

    /// Marks the copy as a restore. If the copy is interrupted, the server uses this to suggest the right command
    /// to rerun.
    pub(super) fn restoring(self) -> Self {
        Self { is_restore: true, ..self }
    }

    /// Copies everything without writing a marker to either side.
    pub(super) async fn duplicate(&self) -> Result<(), Error> {
        self.copy_all(&self.meter(Phase::Copying, 0)).await
    }

    pub(super) async fn run(&self) -> Result<MoveSummary, Error> {
        let sealed = self.check_source().await?;
        let unfinished = self.to.is_unfinished().await?;
        match (sealed, unfinished) {
            // An earlier run was interrupted after verification, so only sealing remains.
            (Some(_), true) => {}
            (Some(unusable), false) => return Err(self.source_unusable(unusable)),
            (None, _) => {
                self.mark_target(unfinished).await?;
                let total = self.total().await?;
                self.copy_all(&self.meter(Phase::Copying, total)).await?;
                self.verify(&self.meter(Phase::Checking, total)).await?;
            }
        }
        self.seal().await?;
        let mut summary = MoveSummary {
            from: self.from.names.clone(),
            to: self.to.names.clone(),
            journals: 0,
            entries: 0,
            incidents: self.to.archived_count().await?,
        };
        for log in self.from.journal_names().await? {
            let extent = self.to.store_for(&log).journal().extent(&log).await?;
            summary.journals += 1;
            summary.entries += extent.next.0 - extent.first.0;
        }
        Ok(summary)
    }

    /// Copies everything that is missing from the destination.
    async fn copy_all(&self, meter: &Meter<'_>) -> Result<(), Error> {
        self.copy_each_journal(meter).await?;
        self.copy_archive(meter).await
    }

    /// Returns the total number of entries and archived incidents in the source.
    async fn total(&self) -> Result<u64, Error> {
        let mut total = self.from.archived_count().await?;
        for log in self.from.journal_names().await? {
            let extent = self.from.store_for(&log).journal().extent(&log).await?;
            total += extent.next.0 - extent.first.0;
        }
        Ok(total)
    }

    fn meter(&self, phase: Phase, total: u64) -> Meter<'_> {
        let meter = Meter { report: self.report, phase, done: AtomicU64::new(0), total };
        meter.add(0);
        meter
    }

    /// Returns the marker that an earlier run of this same move left on the source, if any. If there is such a
    /// marker, only sealing remains to be done. Any other marker is an error.
    async fn check_source(&self) -> Result<Option<StoreUnusable>, Error> {
        let mut own_marker = None;
        for store in &self.from.stores {
            match find_unusable(store.journal()).await? {
                Some(StoreUnusable::Moved(marker)) if marker.stores == self.to.names => {
                    own_marker = Some(StoreUnusable::Moved(marker));
                }
                Some(unusable) => return Err(self.source_unusable(unusable)),
                None => {}
            }
        }
        Ok(own_marker)
    }

    fn source_unusable(&self, unusable: StoreUnusable) -> Error {
        Error::Unusable { store: self.from.names.join(", "), rejected: unusable }
    }

    /// Marks the destination as unfinished. Rejects a non-empty destination unless it already has that marker.
    async fn mark_target(&self, unfinished: bool) -> Result<(), Error> {
        if !unfinished && !self.to.is_empty().await? {
            return Err(Error::NotEmpty(self.to.names.join(", ")));
        }
        let now = self.clock.now();
        let marker =
            StoreMarker { stores: self.from.names.clone(), at: now.to_iso(), is_restore: self.is_restore };
        for store in &self.to.stores {
            marker.write(store.journal(), &JournalName::copying(), self.ids.uuid(now), now).await?;
        }
        Ok(())
    }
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
