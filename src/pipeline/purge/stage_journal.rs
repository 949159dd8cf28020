//! Takes snapshots of a stage and truncates its journal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{self, JournalName, JournalStore, Seq, Snapshot};
use tokio::sync::mpsc;

use super::truncation::{self, Retention};
use super::{Settings, snapshot};
use crate::pacer::{Error, Job, Pace};
use crate::stage::{self, Cursor, Handle, Replica, Stage, WorkKind};

const SNAPSHOTS_KEPT: usize = 2;

pub(super) struct StageJournal<S: Stage> {
    name: &'static str,
    log: JournalName,
    journal: Arc<dyn JournalStore>,
    stage: Handle<S>,
    /// The channels used to stop both stages if this process's state diverges from another process's.
    halts: Vec<mpsc::Sender<stage::Error>>,
    /// How far the other stage has read this journal.
    consumer: Box<dyn Fn() -> Option<Cursor> + Send + Sync>,
    clock: SharedClock,
    settings: Settings,
    /// Sealed snapshots that this process has checked, and whether they were intact.
    verified: BTreeMap<Seq, bool>,
    /// Local replicas that are kept so that they can be compared with another process's snapshot of the same
    /// position.
    pinned: BTreeMap<Seq, Arc<Replica<S>>>,
}

const PINNED_MAX: usize = 2;

/// A process that is not running the stage normally leaves snapshots to the active process. It takes a snapshot
/// itself only when the thresholds are exceeded by this factor.
const PASSIVE_FACTOR: u32 = 2;

impl<S: Stage> StageJournal<S> {
    pub(super) fn new(
        name: &'static str,
        (log, journal): (JournalName, Arc<dyn JournalStore>),
        (stage, halts): (Handle<S>, Vec<mpsc::Sender<stage::Error>>),
        consumer: impl Fn() -> Option<Cursor> + Send + Sync + 'static,
        (clock, settings): (SharedClock, Settings),
    ) -> Self {
        let consumer = Box::new(consumer);
        let verified = BTreeMap::new();
        let pinned = BTreeMap::new();
        Self { name, log, journal, stage, halts, consumer, clock, settings, verified, pinned }
    }

    /// Returns the intact snapshots to keep, newest first.
    async fn intact_snapshots(
        &mut self,
        sealed: &[Snapshot],
        pace: &mut Pace,
    ) -> Result<Vec<Snapshot>, Error> {
        self.verified.retain(|at, _| sealed.iter().any(|snapshot| snapshot.at == *at));
        let mut intact = Vec::new();
        for snapshot in sealed {
            if !self.verified.contains_key(&snapshot.at) {
                let is_intact = snapshot::is_intact(&*self.journal, &self.log, snapshot, pace).await?;
                if !is_intact {
                    tracing::error!(log = %self.log, at = %snapshot.at, "ignoring a corrupt snapshot");
                }
                self.verified.insert(snapshot.at, is_intact);
            }
            if self.verified[&snapshot.at] {
                intact.push(snapshot.clone());
            }
            if intact.len() == SNAPSHOTS_KEPT {
                break;
            }
        }
        Ok(intact)
    }

    /// Takes a snapshot if a threshold has been reached since the last intact snapshot.
    async fn take_if_due(
        &mut self,
        sealed: &[Snapshot],
        last: Option<&Snapshot>,
        pace: &mut Pace,
    ) -> Result<Option<Snapshot>, Error> {
        let works_on = self.stage.status.borrow().works_on.clone();
        let position = self.stage.replica.borrow().next;
        let since = sealed.iter().map(|snapshot| snapshot.at).max().unwrap_or(Seq::FIRST);
        // Prefer a position that other processes also keep in their history, so that they can compare states.
        let landmark = self.stage.history.borrow().beyond(since).cloned();
        let replica = landmark.unwrap_or_else(|| self.stage.replica.borrow().clone());
        // A corrupt snapshot still occupies its position, so it cannot be replaced until there are new entries.
        let is_new = sealed.iter().all(|snapshot| snapshot.at < replica.next);
        if !is_new || !self.is_due((position, 1), last, pace).await? {
            return Ok(None);
        }
        let is_ours = works_on.is_none_or(|duties| duties.contains(&WorkKind::Consuming));
        if !is_ours && !self.is_due((position, PASSIVE_FACTOR), last, pace).await? {
            self.pin(replica);
            return Ok(None);
        }
        let part_bytes = self.settings.part_bytes;
        let now = self.clock.now();
        match snapshot::take(&*self.journal, &self.log, &replica, (part_bytes, now), pace).await {
            Ok(taken) => {
                self.verified.insert(taken.at, true);
                Ok(Some(taken))
            }
            // Another process won the race. Its snapshot is compared with our replica in the next round.
            Err(Error::Store(journal::Error::Invalid(_))) if self.is_sealed(replica.next, pace).await? => {
                self.pin(replica);
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    async fn is_sealed(&self, at: Seq, pace: &mut Pace) -> Result<bool, Error> {
        let sealed = pace.step(async { Ok(self.journal.snapshots(&self.log).await?) }).await?;
        Ok(sealed.iter().any(|snapshot| snapshot.at == at))
    }

    fn pin(&mut self, replica: Arc<Replica<S>>) {
        self.pinned.insert(replica.next, replica);
        while self.pinned.len() > PINNED_MAX {
            self.pinned.pop_first();
        }
    }

    /// Compares each new snapshot from another process with the local replica at the same position. Stops the
    /// stages if the two differ.
    async fn compare(&mut self, sealed: &[Snapshot], pace: &mut Pace) -> Result<(), Error> {
        for snapshot in sealed.iter().filter(|snapshot| !self.verified.contains_key(&snapshot.at)) {
            let at = snapshot.at;
            let from_history = self.stage.history.borrow().at(at).cloned();
            let Some(ours) = self.pinned.get(&at).cloned().or(from_history) else { continue };
            let digest = snapshot::digest(&ours, self.settings.part_bytes, pace).await?;
            if digest == snapshot.digest && ours.previous == snapshot.previous {
                continue;
            }
            let reason = stage::Error::StateDiffers { log: self.log.clone(), at };
            for halt in &self.halts {
                // If the channel is full or closed, the stage is already stopping.
                let _ = halt.try_send(reason.clone());
            }
            return Err(Error::Failed(reason.to_string()));
        }
        let newest = sealed.iter().map(|snapshot| snapshot.at).max();
        self.pinned.retain(|at, _| newest.is_none_or(|newest| *at > newest));
        Ok(())
    }

    /// Whether any snapshot threshold, multiplied by `factor`, has been reached at `next`.
    async fn is_due(
        &self,
        (next, factor): (Seq, u32),
        last: Option<&Snapshot>,
        pace: &mut Pace,
    ) -> Result<bool, Error> {
        let from = last.map_or(Seq::FIRST, |snapshot| snapshot.at);
        let new_entries = next.0.saturating_sub(from.0);
        if new_entries == 0 {
            return Ok(false);
        }
        if new_entries >= self.settings.snapshot_entries * u64::from(factor) {
            return Ok(true);
        }
        let journal = &*self.journal;
        let log = &self.log;
        pace.step(async {
            let extent = journal.extent(log).await?;
            let entry_count = extent.next.0.saturating_sub(extent.first.0).max(1);
            // Assumes that the entries since the last snapshot have the average size.
            let bytes = extent.bytes / entry_count * new_entries.min(entry_count);
            let began = match last {
                Some(snapshot) => Some(snapshot.taken_at),
                None => journal.entry(log, extent.first).await?.map(|entry| entry.at),
            };
            let aged =
                began.is_some_and(|at| at.plus(self.settings.snapshot_age * factor) <= self.clock.now());
            Ok(bytes >= self.settings.snapshot_bytes * u64::from(factor) || aged)
        })
        .await
    }
}

impl<S: Stage> Job for StageJournal<S> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn every(&self) -> Duration {
        self.settings.every
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let sealed = pace.step(async { Ok(self.journal.snapshots(&self.log).await?) }).await?;
            if self.stage.status.borrow().stopped {
                pace.waits_for("a stopped processing stage to be restarted");
                return Ok(());
            }
            self.compare(&sealed, pace).await?;
            let mut intact = self.intact_snapshots(&sealed, pace).await?;
            let taken = self.take_if_due(&sealed, intact.first(), pace).await?;
            let is_new = taken.is_some();
            intact.splice(0..0, taken);
            let Some(older) = intact.get(SNAPSHOTS_KEPT - 1).map(|snapshot| snapshot.at) else {
                return Ok(());
            };
            // Also clean up after taking a new snapshot. Interrupted attempts can leave parts behind, and the other
            // condition misses them because those attempts never appear in `sealed`.
            if is_new || sealed.iter().any(|snapshot| snapshot.at < older) {
                pace.step(async { Ok(self.journal.drop_snapshots(&self.log, older).await?) }).await?;
            }
            // Keep the entry before a snapshot, so that a process loading the snapshot can verify that it belongs
            // to this journal.
            let read = truncation::removable_below((self.consumer)().as_ref());
            let read = if mutants::is(Mutant::OtherStageForgotten) { older } else { read };
            let floor = read.min(Seq(older.0.saturating_sub(1)));
            let keep = Retention::new(&self.settings, self.clock.now());
            truncation::truncate(&*self.journal, &self.log, floor, keep, pace).await
        })
    }
}
