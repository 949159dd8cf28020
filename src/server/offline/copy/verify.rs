//! Reads back the source and the destination, and compares them. The source is closed only if the two are equal.

use std::collections::BTreeSet;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use pd_domain::event::EventAddress;
use pd_store::journal::{Entry, JournalName, JournalStore, ReadResult, Seq};

use super::archive::referenced_events;
use super::{Meter, Migration};
use crate::offline::Error;

/// Maximum number of entry bytes per read.
const READ_BYTES: usize = 4 << 20;
/// Maximum number of journals that are verified concurrently.
const CONCURRENT_JOURNALS: usize = 4;
/// Number of incidents or events compared per batch.
const BATCH: usize = 64;

fn differs(what: String) -> Error {
    Error::CopyDiffers(what)
}

impl Migration<'_> {
    pub(super) async fn verify(&self, meter: &Meter<'_>) -> Result<(), Error> {
        let source = self.from.journal_names().await?;
        let target = self.to.journal_names().await?;
        let source_names: BTreeSet<_> = source.iter().collect();
        let target_names: BTreeSet<_> = target.iter().collect();
        if let Some(log) = source_names.symmetric_difference(&target_names).next() {
            return Err(differs(format!("journal {log} exists in only one of the stores")));
        }
        let checks = stream::iter(&source).map(|log| async move {
            let source_journal = self.from.store_for(log).journal();
            let target_journal = self.to.store_for(log).journal();
            let extents = (
                self.retry(|| source_journal.extent(log)).await?,
                self.retry(|| target_journal.extent(log)).await?,
            );
            let bounds = |extent: &pd_store::journal::Extent| (extent.first, extent.next, extent.closed);
            if bounds(&extents.0) != bounds(&extents.1) {
                return Err(differs(format!("journal {log} has different extents: {extents:?}")));
            }
            self.verify_entries(log, extents.0.first, meter).await?;
            self.verify_snapshots(log).await
        });
        checks.buffer_unordered(CONCURRENT_JOURNALS).try_collect::<Vec<()>>().await?;
        self.verify_archive(meter).await
    }

    /// Compares all entries starting at slot `at`.
    pub(super) async fn verify_entries(
        &self,
        log: &JournalName,
        mut at: Seq,
        meter: &Meter<'_>,
    ) -> Result<(), Error> {
        let source = self.from.store_for(log).journal();
        let target = self.to.store_for(log).journal();
        let end = self.retry(|| source.extent(log)).await?.next;
        while at < end {
            let source_entries = self.entries(source, log, at).await?;
            let target_entries = self.entries(target, log, at).await?;
            let common_len = source_entries.len().min(target_entries.len());
            if common_len == 0 {
                return Err(differs(format!("entry {at} of {log} exists in only one of the stores")));
            }
            if let Some(n) =
                source_entries.iter().zip(&target_entries).position(|(theirs, ours)| theirs != ours)
            {
                return Err(differs(format!("entry {} of {log}", at.0 + n as u64)));
            }
            at = Seq(at.0 + common_len as u64);
            meter.add(common_len);
        }
        Ok(())
    }

    /// Reads the next batch of entries starting at slot `at`. The batch is empty at the end of the journal.
    pub(super) async fn entries(
        &self,
        journal: &dyn JournalStore,
        log: &JournalName,
        at: Seq,
    ) -> Result<Vec<Entry>, Error> {
        match self.retry(|| journal.read(log, at, READ_BYTES)).await? {
            ReadResult::Run { entries, .. } => Ok(entries),
            ReadResult::Truncated { first } => Err(Error::Truncated { log: log.to_string(), first: first.0 }),
        }
    }

    async fn verify_snapshots(&self, log: &JournalName) -> Result<(), Error> {
        let source = self.from.store_for(log).journal();
        let target = self.to.store_for(log).journal();
        let source_snapshots = self.retry(|| source.snapshots(log)).await?;
        if source_snapshots != self.retry(|| target.snapshots(log)).await? {
            return Err(differs(format!("the snapshots of {log}")));
        }
        for snapshot in source_snapshots {
            for part in 0..snapshot.parts {
                let source_part = self.retry(|| source.snapshot_part(log, snapshot.at, part)).await?;
                if source_part != self.retry(|| target.snapshot_part(log, snapshot.at, part)).await? {
                    return Err(differs(format!("part {part} of snapshot {} of {log}", snapshot.at)));
                }
            }
        }
        Ok(())
    }

    async fn verify_archive(&self, meter: &Meter<'_>) -> Result<(), Error> {
        let (Some(source), Some(target)) = (&self.from.archive, &self.to.archive) else { return Ok(()) };
        let rows = self.rows(source.as_ref()).await?;
        if rows != self.rows(target.as_ref()).await? {
            return Err(differs("the list of archived incidents".to_owned()));
        }
        self.verify_events(referenced_events(&*self.state().await?)).await?;
        for batch in rows.chunks(BATCH) {
            let source_incidents = self.documents(source.as_ref(), batch).await?;
            let target_incidents = self.documents(target.as_ref(), batch).await?;
            if let Some((other, _)) =
                source_incidents.iter().zip(&target_incidents).find(|(theirs, ours)| theirs != ours)
            {
                return Err(differs(format!("archived incident {}", other.incident.number)));
            }
            self.verify_events(source_incidents.iter().flat_map(|closed| closed.incident.events()).collect())
                .await?;
            meter.add(batch.len());
        }
        Ok(())
    }

    async fn verify_events(&self, addresses: BTreeSet<EventAddress>) -> Result<(), Error> {
        let (Some(source), Some(target)) = (&self.from.archive, &self.to.archive) else { return Ok(()) };
        let addresses: Vec<EventAddress> = addresses.into_iter().collect();
        for batch in addresses.chunks(BATCH) {
            let source_events = self.read_events(source.as_ref(), batch).await?;
            let target_events = self.read_events(target.as_ref(), batch).await?;
            if let Some((at, _)) = source_events
                .iter()
                .zip(&target_events)
                .enumerate()
                .find(|(_, (theirs, ours))| theirs != ours)
            {
                return Err(differs(format!("event {}", batch[at])));
            }
        }
        Ok(())
    }
}
