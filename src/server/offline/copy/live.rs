//! Copies a store while servers are writing to it, without relying on snapshot isolation.
//!
//! Journals are append-only, so making a consistent copy comes down to choosing where each one ends: no cursor may
//! point past the end of the journal that it reads. These cut points are chosen first, which takes only a few
//! reads. The copy itself can then take as long as it needs.

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use pd_pipeline::stage::Body;
use pd_store::journal::{self, Entry, Extent, JournalName, Seq, Snapshot};
use serde::de::IgnoredAny;

use super::journals::CONCURRENT_JOURNALS;
use super::{Migration, Phase};
use crate::offline::Error;

/// The part of a journal that is copied.
struct Cut {
    journal: JournalName,
    extent: Extent,
    /// The snapshots and their parts, oldest first. They are read up front, because running servers soon replace
    /// them.
    snapshots: Vec<(Snapshot, Vec<Bytes>)>,
}

impl Migration<'_> {
    /// Copies everything that was stored before the call into an empty destination.
    pub(in crate::offline) async fn duplicate_live(&self) -> Result<(), Error> {
        // Each journal must be cut after the journals that read from it. The two stages read each other's journals,
        // so the notify cut is extended afterward.
        let mut notify = self.cut(JournalName::notify()).await?;
        let incidents = self.cut(JournalName::incidents()).await?;
        let incidents_end = incidents.extent.next;
        let mut cuts = vec![incidents];
        for journal in self.from.journal_names().await? {
            if journal != JournalName::incidents() && journal != JournalName::notify() {
                cuts.push(self.cut(journal).await?);
            }
        }
        notify.extent.next = self.notify_end(notify.extent.next, incidents_end).await?;
        cuts.push(notify);
        // Copy concurrently, because a journal's oldest entries could expire while it waits its turn.
        let copies = stream::iter(&cuts).map(|cut| self.copy_cut(cut));
        copies.buffer_unordered(CONCURRENT_JOURNALS).try_collect::<()>().await?;
        self.copy_archive(&self.meter(Phase::Copying, 0)).await
    }

    async fn cut(&self, journal: JournalName) -> Result<Cut, Error> {
        let source = self.from.store_for(&journal).journal();
        // Reading in this order ensures that the cut starts at or before some snapshot, and ends after every
        // snapshot.
        let first = self.retry(|| source.extent(&journal)).await?.first;
        let mut snapshots = Vec::new();
        for snapshot in self.retry(|| source.snapshots(&journal)).await?.into_iter().rev() {
            let mut parts = Vec::new();
            for part in 0..snapshot.parts {
                let bytes = self.retry(|| source.snapshot_part(&journal, snapshot.at, part)).await?;
                parts.push(bytes.ok_or_else(|| missing("snapshot", &journal, snapshot.at))?);
            }
            snapshots.push((snapshot, parts));
        }
        let extent = Extent { first, ..self.retry(|| source.extent(&journal)).await? };
        Ok(Cut { journal, extent, snapshots })
    }

    /// Returns the first notify slot at or after `slot` that depends on incident entries beyond the cut.
    ///
    /// The incidents stage's cursor cannot point past the returned slot. Any notify entry that the stage read
    /// before the incidents cut was also written before that cut, so the entry cannot depend on later incident
    /// entries.
    async fn notify_end(&self, mut slot: Seq, incidents_end: Seq) -> Result<Seq, Error> {
        let journal = JournalName::notify();
        let source = self.from.store_for(&journal).journal();
        let end = self.retry(|| source.extent(&journal)).await?.next;
        while slot < end {
            for entry in self.entries_until(&journal, slot, end).await? {
                let body = Body::<IgnoredAny>::decode(&journal, slot, &entry)?;
                if body.cursors.iter().any(|(_, cursor)| (cursor.next, cursor.skip) > (incidents_end, 0)) {
                    return Ok(slot);
                }
                slot = slot.next();
            }
        }
        Ok(slot)
    }

    async fn copy_cut(&self, Cut { journal, extent, snapshots }: &Cut) -> Result<(), Error> {
        let target = self.to.store_for(journal);
        target.begin_at(journal, extent.first).await?;
        let mut slot = extent.first;
        while slot < extent.next {
            for batch in
                self.entries_until(journal, slot, extent.next).await?.chunks(target.concurrent_appends())
            {
                self.append(target, journal, slot, batch).await?;
                slot = Seq(slot.0 + batch.len() as u64);
            }
        }
        for (snapshot, parts) in snapshots {
            for (part, bytes) in (0..).zip(parts) {
                target.journal().put_snapshot_part(journal, snapshot.at, part, bytes.clone()).await?;
            }
            target.journal().seal_snapshot(journal, snapshot.clone()).await?;
        }
        if extent.closed {
            target.journal().close(journal).await?;
        }
        Ok(())
    }

    /// Reads source entries from `slot` up to, but not including, `end`. Returns at least one entry, but not
    /// necessarily all of them.
    async fn entries_until(&self, journal: &JournalName, slot: Seq, end: Seq) -> Result<Vec<Entry>, Error> {
        let mut entries = self.entries(self.from.store_for(journal).journal(), journal, slot).await?;
        entries.truncate(usize::try_from(end.0 - slot.0).unwrap_or(usize::MAX));
        if entries.is_empty() { Err(missing("entry", journal, slot)) } else { Ok(entries) }
    }
}

fn missing(what: &str, journal: &JournalName, slot: Seq) -> Error {
    journal::Error::Damaged(format!("{what} {slot} of {journal} is missing")).into()
}
