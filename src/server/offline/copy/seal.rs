//! Finishes a move: marks the source as moved, closes it permanently, and then releases the destination.

use pd_store::journal::{JournalName, StoreMarker};

use super::{Migration, Phase};
use crate::offline::Error;

impl Migration<'_> {
    /// Seals the source and releases the destination. It is safe to rerun after an interruption at any point.
    ///
    /// If a process appended entries after verification but before the journal was closed, those entries are also
    /// copied. Once a journal is closed, nothing more can be appended.
    pub(super) async fn seal(&self) -> Result<(), Error> {
        let now = self.clock.now();
        let moved = JournalName::moved();
        let copying = JournalName::copying();
        let marker =
            StoreMarker { stores: self.to.names.clone(), at: now.to_iso(), is_restore: self.is_restore };
        for store in &self.from.stores {
            let write_marker = || marker.write(store.journal(), &moved, self.ids.uuid(now), now);
            self.retry(write_marker).await?;
        }
        let logs = self.from.journal_names().await?;
        let meter = self.meter(Phase::Sealing, logs.len() as u64);
        for log in &logs {
            let source = self.from.store_for(log).journal();
            let target = self.to.store_for(log).journal();
            let tail = self.retry(|| source.close(log)).await?;
            let copied = self.retry(|| target.extent(log)).await?.next;
            if copied < tail {
                let late_meter = self.meter(Phase::Copying, tail.0 - copied.0);
                self.copy_entries(log, &late_meter).await?;
                self.verify_entries(log, copied, &self.meter(Phase::Checking, tail.0 - copied.0)).await?;
            }
            meter.add(1);
        }
        for store in &self.from.stores {
            self.retry(|| store.journal().close(&moved)).await?;
        }
        for store in &self.to.stores {
            let journal = store.journal();
            self.retry(|| journal.close(&copying)).await?;
            self.retry(|| journal.drop_closed(&copying)).await?;
        }
        Ok(())
    }
}
