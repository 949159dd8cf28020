//! Moves a stopped installation between stores, of any kind.
//!
//! It copies what the storage traits expose: every journal with its slots and ids, its start, end and snapshots; the
//! archive's incidents, and the events that they and the state refer to. The destination is first marked as unfinished,
//! so that no server uses it; the source stays unchanged until both sides have been read again and are equal. Then the
//! source is marked as moved and closed for good, and only then the destination's mark is removed. After an
//! interruption, the same command continues.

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
        // Replay settles unconfirmed writes against the old store, so it should finish first.
        if !of.force
            && let events @ 1.. = super::buffered_events(&of.data)?
        {
            return Err(Error::UndrainedBuffer { server: "this server".to_owned(), events });
        }
        let from = OpenStores::open(&of.from, &of.data, Missing::Fail, Purpose::Serving).await?;
        let to = OpenStores::open(&of.to, &of.data, Missing::Create, Purpose::Serving).await?;
        if !of.force {
            from.check_no_processes().await?;
            to.check_no_processes().await?;
        }
        Migration::new(&from, &to, report).run().await
    })
}

/// A running move.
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

    /// Marks the copy as a restore, so that a server names the right command after an interruption.
    pub(super) fn restoring(self) -> Self {
        Self { is_restore: true, ..self }
    }

    /// Copies everything, without marks on either side.
    pub(super) async fn duplicate(&self) -> Result<(), Error> {
        self.copy_all(&self.meter(Phase::Copying, 0)).await
    }

    pub(super) async fn run(&self) -> Result<MoveSummary, Error> {
        let sealed = self.check_source().await?;
        let unfinished = self.to.is_unfinished().await?;
        match (sealed, unfinished) {
            // Interrupted after the comparison: only closing is left.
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
        let mut moved = MoveSummary {
            from: self.from.names.clone(),
            to: self.to.names.clone(),
            journals: 0,
            entries: 0,
            incidents: self.to.archived_count().await?,
        };
        for log in self.from.journal_names().await? {
            let extent = self.to.store_for(&log).journal().extent(&log).await?;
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

    /// The mark of this same move on the source, left by an earlier run: only closing is left. Any other mark is an
    /// error.
    async fn check_source(&self) -> Result<Option<StoreUnusable>, Error> {
        let mut mine = None;
        for held in &self.from.stores {
            match find_unusable(held.journal()).await? {
                Some(StoreUnusable::Moved(note)) if note.stores == self.to.names => {
                    mine = Some(StoreUnusable::Moved(note));
                }
                Some(unusable) => return Err(self.source_unusable(unusable)),
                None => {}
            }
        }
        Ok(mine)
    }

    fn source_unusable(&self, unusable: StoreUnusable) -> Error {
        Error::Unusable { store: self.from.names.join(", "), rejected: unusable }
    }

    /// Marks the destination as unfinished; refuses stores in use that this move did not mark.
    async fn mark_target(&self, unfinished: bool) -> Result<(), Error> {
        if !unfinished && !self.to.is_empty().await? {
            return Err(Error::NotEmpty(self.to.names.join(", ")));
        }
        let now = self.clock.now();
        let note =
            StoreMarker { stores: self.from.names.clone(), at: now.to_iso(), is_restore: self.is_restore };
        for held in &self.to.stores {
            note.write(held.journal(), &JournalName::copying(), self.ids.uuid(now), now).await?;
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
