//! Snapshots and truncation of one stage's own journal.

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
    /// Stops both stages, when this process's state differs from another's.
    halts: Vec<mpsc::Sender<stage::Error>>,
    /// How far the other stage has read this journal.
    consumer: Box<dyn Fn() -> Option<Cursor> + Send + Sync>,
    clock: SharedClock,
    settings: Settings,
    /// Sealed snapshots that this process has checked, and whether they were intact.
    verified: BTreeMap<Seq, bool>,
    /// This process's replicas where another process may be taking a snapshot, for a comparison.
    pinned: BTreeMap<Seq, Arc<Replica<S>>>,
}

const PINNED_MAX: usize = 2;

/// A process that does not work on the stage leaves snapshots to the one that does, and takes one only when this
/// multiple of the limits is reached.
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
        let (read, pinned) = (BTreeMap::new(), BTreeMap::new());
        Self { name, log, journal, stage, halts, consumer, clock, settings, verified: read, pinned }
    }

    /// The newest intact snapshots, newest first; at most as many as are kept.
    async fn intact_snapshots(
        &mut self,
        sealed: &[Snapshot],
        pace: &mut Pace,
    ) -> Result<Vec<Snapshot>, Error> {
        self.verified.retain(|at, _| sealed.iter().any(|snapshot| snapshot.at == *at));
        let mut whole = Vec::new();
        for snapshot in sealed {
            if !self.verified.contains_key(&snapshot.at) {
                let is_whole = snapshot::is_intact(&*self.journal, &self.log, snapshot, pace).await?;
                if !is_whole {
                    tracing::error!(log = %self.log, at = %snapshot.at, "ignoring a corrupt snapshot");
                }
                self.verified.insert(snapshot.at, is_whole);
            }
            if self.verified[&snapshot.at] {
                whole.push(snapshot.clone());
            }
            if whole.len() == SNAPSHOTS_KEPT {
                break;
            }
        }
        Ok(whole)
    }

    /// Takes a snapshot if the limits are reached since the last intact one.
    async fn take_if_due(
        &mut self,
        sealed: &[Snapshot],
        last: Option<&Snapshot>,
        pace: &mut Pace,
    ) -> Result<Option<Snapshot>, Error> {
        let works_on = self.stage.status.borrow().works_on.clone();
        let now_at = self.stage.replica.borrow().next;
        let since = sealed.iter().map(|snapshot| snapshot.at).max().unwrap_or(Seq::FIRST);
        // At a position that other processes remember, too, so that they can compare.
        let landmark = self.stage.history.borrow().beyond(since).cloned();
        let replica = landmark.unwrap_or_else(|| self.stage.replica.borrow().clone());
        // A damaged one keeps its place until there are new entries.
        let is_new = sealed.iter().all(|snapshot| snapshot.at < replica.next);
        if !is_new || !self.is_due((now_at, 1), last, pace).await? {
            return Ok(None);
        }
        let is_ours = works_on.is_none_or(|duties| duties.contains(&WorkKind::Consuming));
        if !is_ours && !self.is_due((now_at, PASSIVE_FACTOR), last, pace).await? {
            self.pin(replica);
            return Ok(None);
        }
        let (part_bytes, now) = (self.settings.part_bytes, self.clock.now());
        match snapshot::take(&*self.journal, &self.log, &replica, (part_bytes, now), pace).await {
            Ok(taken) => {
                self.verified.insert(taken.at, true);
                Ok(Some(taken))
            }
            // Another process was faster: its snapshot is compared in the next round.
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

    /// Compares each snapshot of another process once with the own replica there. Stops the stages if they differ.
    async fn compare(&mut self, sealed: &[Snapshot], pace: &mut Pace) -> Result<(), Error> {
        for snapshot in sealed.iter().filter(|snapshot| !self.verified.contains_key(&snapshot.at)) {
            let at = snapshot.at;
            let passed = self.stage.history.borrow().at(at).cloned();
            let Some(ours) = self.pinned.get(&at).cloned().or(passed) else { continue };
            let digest = snapshot::digest(&ours, self.settings.part_bytes, pace).await?;
            if digest == snapshot.digest && ours.previous == snapshot.previous {
                continue;
            }
            let reason = stage::Error::StateDiffers { log: self.log.clone(), at };
            for halt in &self.halts {
                // Full or closed: it is stopping already.
                let _ = halt.try_send(reason.clone());
            }
            return Err(Error::Failed(reason.to_string()));
        }
        let newest = sealed.iter().map(|snapshot| snapshot.at).max();
        self.pinned.retain(|at, _| newest.is_none_or(|newest| *at > newest));
        Ok(())
    }

    /// Whether the limits for a snapshot, multiplied by `times`, are reached at `next`.
    async fn is_due(
        &self,
        (next, times): (Seq, u32),
        last: Option<&Snapshot>,
        pace: &mut Pace,
    ) -> Result<bool, Error> {
        let from = last.map_or(Seq::FIRST, |snapshot| snapshot.at);
        let since = next.0.saturating_sub(from.0);
        if since == 0 {
            return Ok(false);
        }
        if since >= self.settings.snapshot_entries * u64::from(times) {
            return Ok(true);
        }
        let (journal, log) = (&*self.journal, &self.log);
        pace.step(async {
            let extent = journal.extent(log).await?;
            let held = extent.next.0.saturating_sub(extent.first.0).max(1);
            // Assumes that the entries since the last snapshot have the average size.
            let bytes = extent.bytes / held * since.min(held);
            let began = match last {
                Some(snapshot) => Some(snapshot.taken_at),
                None => journal.entry(log, extent.first).await?.map(|entry| entry.at),
            };
            let aged =
                began.is_some_and(|at| at.plus(self.settings.snapshot_age * times) <= self.clock.now());
            Ok(bytes >= self.settings.snapshot_bytes * u64::from(times) || aged)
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
            let mut whole = self.intact_snapshots(&sealed, pace).await?;
            let taken = self.take_if_due(&sealed, whole.first(), pace).await?;
            let is_new = taken.is_some();
            whole.splice(0..0, taken);
            let Some(older) = whole.get(SNAPSHOTS_KEPT - 1).map(|snapshot| snapshot.at) else {
                return Ok(());
            };
            // After a new one, parts of interrupted attempts are dropped, too: no list shows them.
            if is_new || sealed.iter().any(|snapshot| snapshot.at < older) {
                pace.step(async { Ok(self.journal.drop_snapshots(&self.log, older).await?) }).await?;
            }
            // The entry before a snapshot stays: it proves to whoever loads the snapshot that the journal is the same.
            let read = truncation::removable_below((self.consumer)().as_ref());
            let read = if mutants::is(Mutant::OtherStageForgotten) { older } else { read };
            let floor = read.min(Seq(older.0.saturating_sub(1)));
            let keep = Retention::new(&self.settings, self.clock.now());
            truncation::truncate(&*self.journal, &self.log, floor, keep, pace).await
        })
    }
}
