//! Copies journals: first slot, entries, snapshots and end.

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use pd_store::journal::{AppendResult, Entry, Extent, JournalName, Seq};

use super::{Meter, Migration};
use crate::offline::Error;
use crate::offline::open_stores::OpenStore;

/// Journals copied concurrently.
pub(super) const CONCURRENT_JOURNALS: usize = 8;

impl Migration<'_> {
    /// Copies every journal of the source, each from where the destination ends.
    pub(super) async fn copy_each_journal(&self, meter: &Meter<'_>) -> Result<(), Error> {
        let logs = self.from.journal_names().await?;
        for there in self.to.journal_names().await? {
            if !logs.contains(&there) {
                return Err(self.content_differs(&there, "the journal does not exist in the source"));
            }
        }
        let copying = stream::iter(&logs).map(|log| self.copy_journal(log, meter));
        copying.buffer_unordered(CONCURRENT_JOURNALS).try_collect::<Vec<()>>().await.map(drop)
    }

    async fn copy_journal(&self, log: &JournalName, meter: &Meter<'_>) -> Result<(), Error> {
        let (source, target) = (self.from.store_for(log), self.to.store_for(log));
        let extent = self.retry(|| source.journal().extent(log)).await?;
        self.match_start(log, extent).await?;
        self.copy_entries(log, meter).await?;
        self.copy_snapshots(log).await?;
        if extent.closed {
            let tail = self.retry(|| target.journal().close(log)).await?;
            if tail != extent.next {
                return Err(self.content_differs(log, "the destination has more entries than the source"));
            }
        }
        Ok(())
    }

    /// Starts the journal at the same slot as its source.
    async fn match_start(&self, log: &JournalName, extent: Extent) -> Result<(), Error> {
        let target = self.to.store_for(log);
        let there = self.retry(|| target.journal().extent(log)).await?;
        let empty = there.first == there.next && !there.closed;
        if there.first == extent.first || (empty && there.next <= extent.first) {
            return Ok(self.retry(|| target.begin_at(log, extent.first)).await?);
        }
        Err(self.content_differs(
            log,
            &format!(
                "the destination starts at entry {}, but the source starts at entry {}",
                there.first, extent.first
            ),
        ))
    }

    /// Copies the entries that the destination lacks. Its last entry must equal the source's; the others are compared
    /// when both sides are verified.
    pub(super) async fn copy_entries(&self, log: &JournalName, meter: &Meter<'_>) -> Result<(), Error> {
        let (source, target) = (self.from.store_for(log), self.to.store_for(log));
        let there = self.retry(|| target.journal().extent(log)).await?;
        let mut at = there.next;
        if there.first < at {
            let last = Seq(at.0 - 1);
            let theirs = self.retry(|| source.journal().entry(log, last)).await?;
            let ours = self.retry(|| target.journal().entry(log, last)).await?;
            if theirs.is_none() || theirs != ours {
                return Err(self.content_differs(log, &format!("entry {last} differs from the source")));
            }
            meter.add(usize::try_from(at.0 - there.first.0).unwrap_or(usize::MAX));
        }
        loop {
            let entries = self.entries(source.journal(), log, at).await?;
            if entries.is_empty() {
                return Ok(());
            }
            for some in entries.chunks(target.concurrent_appends()) {
                self.append(target, log, at, some).await?;
                at = Seq(at.0 + some.len() as u64);
                meter.add(some.len());
            }
        }
    }

    pub(super) async fn append(
        &self,
        target: &OpenStore,
        log: &JournalName,
        at: Seq,
        some: &[Entry],
    ) -> Result<(), Error> {
        let slots = (at.0..).map(Seq).zip(some);
        let appending = slots.map(|(slot, entry)| async move {
            Ok::<_, Error>((slot, self.retry(|| target.journal().append(log, slot, entry.clone())).await?))
        });
        for appended in join_all(appending).await {
            let (slot, result) = appended?;
            let reason = match result {
                AppendResult::Appended => continue,
                AppendResult::Taken(_) => format!("entry {slot} differs from the source"),
                AppendResult::Sealed => format!("the destination journal was closed before entry {slot}"),
            };
            return Err(self.content_differs(log, &reason));
        }
        Ok(())
    }

    /// Copies the snapshots that the destination lacks, oldest first.
    async fn copy_snapshots(&self, log: &JournalName) -> Result<(), Error> {
        let (source, target) = (self.from.store_for(log).journal(), self.to.store_for(log).journal());
        let there = self.retry(|| target.snapshots(log)).await?;
        let snapshots = self.retry(|| source.snapshots(log)).await?;
        for snapshot in snapshots.into_iter().rev().filter(|snapshot| !there.contains(snapshot)) {
            for part in 0..snapshot.parts {
                let bytes = self.retry(|| source.snapshot_part(log, snapshot.at, part)).await?;
                let bytes = bytes.ok_or_else(|| {
                    let reason = format!("part {part} of snapshot {} of {log} is missing", snapshot.at);
                    pd_store::journal::Error::Damaged(reason)
                })?;
                self.retry(|| target.put_snapshot_part(log, snapshot.at, part, bytes.clone())).await?;
            }
            self.retry(|| target.seal_snapshot(log, snapshot.clone())).await?;
        }
        Ok(())
    }

    /// The error for a destination that is not a copy of this source.
    pub(super) fn content_differs(&self, log: &JournalName, reason: &str) -> Error {
        let store = self.to.store_for(log).name.clone();
        Error::ContentDiffers { store, what: format!("journal {log}"), reason: reason.to_owned() }
    }
}
