//! Ends a move: marks and closes the source for good, then releases the destination.

use pd_store::journal::{JournalName, StoreMarker};

use super::{Migration, Phase};
use crate::offline::Error;

impl Migration<'_> {
    /// May be repeated from any point. Entries that a process appended between the comparison and the close are copied,
    /// too; after the close there can be no others.
    pub(super) async fn seal(&self) -> Result<(), Error> {
        let now = self.clock.now();
        let (moved, copying) = (JournalName::moved(), JournalName::copying());
        let note =
            StoreMarker { stores: self.to.names.clone(), at: now.to_iso(), is_restore: self.is_restore };
        for held in &self.from.stores {
            let marking = || note.write(held.journal(), &moved, self.ids.uuid(now), now);
            self.retry(marking).await?;
        }
        let logs = self.from.journal_names().await?;
        let meter = self.meter(Phase::Sealing, logs.len() as u64);
        for log in &logs {
            let (source, target) = (self.from.store_for(log).journal(), self.to.store_for(log).journal());
            let tail = self.retry(|| source.close(log)).await?;
            let copied = self.retry(|| target.extent(log)).await?.next;
            if copied < tail {
                let late = self.meter(Phase::Copying, tail.0 - copied.0);
                self.copy_entries(log, &late).await?;
                self.verify_entries(log, copied, &self.meter(Phase::Checking, tail.0 - copied.0)).await?;
            }
            meter.add(1);
        }
        for held in &self.from.stores {
            self.retry(|| held.journal().close(&moved)).await?;
        }
        for held in &self.to.stores {
            let journal = held.journal();
            self.retry(|| journal.close(&copying)).await?;
            self.retry(|| journal.drop_closed(&copying)).await?;
        }
        Ok(())
    }
}
