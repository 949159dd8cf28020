//! Copies journals, including their start position, entries, snapshots and closed state.

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use pd_store::journal::{AppendResult, Entry, Extent, JournalName, Seq};

use super::{Meter, Migration};
use crate::offline::Error;
use crate::offline::open_stores::OpenStore;

/// Maximum number of journals that are copied concurrently.
pub(super) const CONCURRENT_JOURNALS: usize = 8;

impl Migration<'_> {
    /// Copies every journal in the source, resuming each one where the destination's copy ends.
    pub(super) async fn copy_each_journal(&self, meter: &Meter<'_>) -> Result<(), Error> {
        let logs = self.from.journal_names().await?;
        for target_log in self.to.journal_names().await? {
            if !logs.contains(&target_log) {
                return Err(self.content_differs(&target_log, "the journal does not exist in the source"));
            }
        }
        let copies = stream::iter(&logs).map(|log| self.copy_journal(log, meter));
        copies.buffer_unordered(CONCURRENT_JOURNALS).try_collect::<Vec<()>>().await.map(drop)
    }

    async fn copy_journal(&self, log: &JournalName, meter: &Meter<'_>) -> Result<(), Error> {
        let source = self.from.store_for(log);
        let target = self.to.store_for(log);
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

    /// Makes the destination journal start at the same slot as the source journal.
    async fn match_start(&self, log: &JournalName, extent: Extent) -> Result<(), Error> {
        let target = self.to.store_for(log);
        let target_extent = self.retry(|| target.journal().extent(log)).await?;
        let empty = target_extent.first == target_extent.next && !target_extent.closed;
        if target_extent.first == extent.first || (empty && target_extent.next <= extent.first) {
            return Ok(self.retry(|| target.begin_at(log, extent.first)).await?);
        }
        Err(self.content_differs(
            log,
            &format!(
                "the destination starts at entry {}, but the source starts at entry {}",
                target_extent.first, extent.first
            ),
        ))
    }

    /// Copies the entries that are missing from the destination. The destination's last entry must match the
    /// source. Earlier entries are compared later, during verification.
    pub(super) async fn copy_entries(&self, log: &JournalName, meter: &Meter<'_>) -> Result<(), Error> {
        let source = self.from.store_for(log);
        let target = self.to.store_for(log);
        let target_extent = self.retry(|| target.journal().extent(log)).await?;
        let mut at = target_extent.next;
        if target_extent.first < at {
            let last = Seq(at.0 - 1);
            let source_entry = self.retry(|| source.journal().entry(log, last)).await?;
            let target_entry = self.retry(|| target.journal().entry(log, last)).await?;
            if source_entry.is_none() || source_entry != target_entry {
                return Err(self.content_differs(log, &format!("entry {last} differs from the source")));
            }
            meter.add(usize::try_from(at.0 - target_extent.first.0).unwrap_or(usize::MAX));
        }
        loop {
            let entries = self.entries(source.journal(), log, at).await?;
            if entries.is_empty() {
                return Ok(());
            }
            for batch in entries.chunks(target.concurrent_appends()) {
                self.append(target, log, at, batch).await?;
                at = Seq(at.0 + batch.len() as u64);
                meter.add(batch.len());
            }
        }
    }

    pub(super) async fn append(
        &self,
        target: &OpenStore,
        log: &JournalName,
        at: Seq,
        batch: &[Entry],
    ) -> Result<(), Error> {
        let slots = (at.0..).map(Seq).zip(batch);
        let appends = slots.map(|(slot, entry)| async move {
            Ok::<_, Error>((slot, self.retry(|| target.journal().append(log, slot, entry.clone())).await?))
        });
        for appended in join_all(appends).await {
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

    /// Copies the snapshots that are missing from the destination, oldest first.
    async fn copy_snapshots(&self, log: &JournalName) -> Result<(), Error> {
        let source = self.from.store_for(log).journal();
        let target = self.to.store_for(log).journal();
        let existing = self.retry(|| target.snapshots(log)).await?;
        let snapshots = self.retry(|| source.snapshots(log)).await?;
        for snapshot in snapshots.into_iter().rev().filter(|snapshot| !existing.contains(snapshot)) {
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

    /// Builds the error for a destination that is not a copy of this source.
    pub(super) fn content_differs(&self, log: &JournalName, reason: &str) -> Error {
        let store = self.to.store_for(log).name.clone();
        Error::ContentDiffers { store, what: format!("journal {log}"), reason: reason.to_owned() }
    }
}
