//! Reads both sides again and compares them; the source is closed only if they are equal.

use std::collections::BTreeSet;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use pd_domain::event::EventAddress;
use pd_store::journal::{Entry, JournalName, JournalStore, ReadResult, Seq};

use super::archive::referenced_events;
use super::{Meter, Migration};
use crate::offline::Error;

/// Bytes of entries read at once.
const READ_BYTES: usize = 4 << 20;
/// Journals read concurrently.
const CONCURRENT_JOURNALS: usize = 4;
/// Incidents or events compared at once.
const BATCH: usize = 64;

fn differs(what: String) -> Error {
    Error::CopyDiffers(what)
}

impl Migration<'_> {
    pub(super) async fn verify(&self, meter: &Meter<'_>) -> Result<(), Error> {
        let (source, target) = (self.from.journal_names().await?, self.to.journal_names().await?);
        let (theirs, ours): (BTreeSet<_>, BTreeSet<_>) = (source.iter().collect(), target.iter().collect());
        if let Some(log) = theirs.symmetric_difference(&ours).next() {
            return Err(differs(format!("journal {log} exists in only one of the stores")));
        }
        let verifying = stream::iter(&source).map(|log| async move {
            let (theirs, ours) = (self.from.store_for(log).journal(), self.to.store_for(log).journal());
            let extents = (self.retry(|| theirs.extent(log)).await?, self.retry(|| ours.extent(log)).await?);
            let of = |extent: &pd_store::journal::Extent| (extent.first, extent.next, extent.closed);
            if of(&extents.0) != of(&extents.1) {
                return Err(differs(format!("journal {log} has different extents: {extents:?}")));
            }
            self.verify_entries(log, extents.0.first, meter).await?;
            self.verify_snapshots(log).await
        });
        verifying.buffer_unordered(CONCURRENT_JOURNALS).try_collect::<Vec<()>>().await?;
        self.verify_archive(meter).await
    }

    /// Compares all entries from `at` on.
    pub(super) async fn verify_entries(
        &self,
        log: &JournalName,
        mut at: Seq,
        meter: &Meter<'_>,
    ) -> Result<(), Error> {
        let (source, target) = (self.from.store_for(log).journal(), self.to.store_for(log).journal());
        let end = self.retry(|| source.extent(log)).await?.next;
        while at < end {
            let (theirs, ours) = (self.entries(source, log, at).await?, self.entries(target, log, at).await?);
            let both = theirs.len().min(ours.len());
            if both == 0 {
                return Err(differs(format!("entry {at} of {log} exists in only one of the stores")));
            }
            if let Some(n) = theirs.iter().zip(&ours).position(|(theirs, ours)| theirs != ours) {
                return Err(differs(format!("entry {} of {log}", at.0 + n as u64)));
            }
            at = Seq(at.0 + both as u64);
            meter.add(both);
        }
        Ok(())
    }

    /// Some entries from `at` on; empty at the end.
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
        let (source, target) = (self.from.store_for(log).journal(), self.to.store_for(log).journal());
        let theirs = self.retry(|| source.snapshots(log)).await?;
        if theirs != self.retry(|| target.snapshots(log)).await? {
            return Err(differs(format!("the snapshots of {log}")));
        }
        for snapshot in theirs {
            for part in 0..snapshot.parts {
                let theirs = self.retry(|| source.snapshot_part(log, snapshot.at, part)).await?;
                if theirs != self.retry(|| target.snapshot_part(log, snapshot.at, part)).await? {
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
        for some in rows.chunks(BATCH) {
            let theirs = self.documents(source.as_ref(), some).await?;
            let ours = self.documents(target.as_ref(), some).await?;
            if let Some((other, _)) = theirs.iter().zip(&ours).find(|(theirs, ours)| theirs != ours) {
                return Err(differs(format!("archived incident {}", other.incident.number)));
            }
            self.verify_events(theirs.iter().flat_map(|closed| closed.incident.events()).collect()).await?;
            meter.add(some.len());
        }
        Ok(())
    }

    async fn verify_events(&self, addresses: BTreeSet<EventAddress>) -> Result<(), Error> {
        let (Some(source), Some(target)) = (&self.from.archive, &self.to.archive) else { return Ok(()) };
        let addresses: Vec<EventAddress> = addresses.into_iter().collect();
        for some in addresses.chunks(BATCH) {
            let theirs = self.read_events(source.as_ref(), some).await?;
            let ours = self.read_events(target.as_ref(), some).await?;
            if let Some((at, _)) =
                theirs.iter().zip(&ours).enumerate().find(|(_, (theirs, ours))| theirs != ours)
            {
                return Err(differs(format!("event {}", some[at])));
            }
        }
        Ok(())
    }
}
