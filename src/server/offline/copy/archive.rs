//! Copies the archive: the archived incidents, and the events that those incidents or the state refer to.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use pd_domain::event::EventAddress;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use pd_domain::state::State;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_store::archive::{Archive, Filter, Row, Sort};
use pd_store::journal::{self, JournalName};

use super::{Meter, Migration};
use crate::offline::Error;

/// Number of incidents or events per write.
const BATCH: usize = 64;
/// Maximum number of concurrent reads from an archive.
pub(super) const CONCURRENT_READS: usize = 16;

impl Migration<'_> {
    /// Copies the archived incidents that are missing from the destination, and all referenced events.
    pub(super) async fn copy_archive(&self, meter: &Meter<'_>) -> Result<(), Error> {
        let (Some(source), Some(target)) = (&self.from.archive, &self.to.archive) else { return Ok(()) };
        let rows = self.rows(source.as_ref()).await?;
        let target_rows = self.rows(target.as_ref()).await?;
        if let Some(other) = target_rows.iter().find(|row| !contains_row(&rows, row)) {
            let what = format!("incident {}", other.number);
            let reason = "the destination differs from the source";
            let store = self.to.names.last().cloned().unwrap_or_default();
            return Err(Error::ContentDiffers { store, what, reason: reason.to_owned() });
        }
        let mut addresses = referenced_events(&*self.state().await?);
        for batch in rows.chunks(BATCH) {
            let documents = self.documents(source.as_ref(), batch).await?;
            addresses.extend(documents.iter().flat_map(|closed| closed.incident.events()));
            let missing =
                documents.into_iter().zip(batch).filter(|(_, row)| !contains_row(&target_rows, row));
            let missing: Vec<_> = missing.map(|(closed, _)| Arc::new(closed)).collect();
            if !missing.is_empty() {
                self.retry(|| target.put(missing.clone())).await?;
            }
            self.copy_events(std::mem::take(&mut addresses)).await?;
            meter.add(batch.len());
        }
        self.copy_events(addresses).await
    }

    async fn copy_events(&self, addresses: BTreeSet<EventAddress>) -> Result<(), Error> {
        let (Some(source), Some(target)) = (&self.from.archive, &self.to.archive) else { return Ok(()) };
        let addresses: Vec<EventAddress> = addresses.into_iter().collect();
        for batch in addresses.chunks(BATCH) {
            let events: Vec<StoredEvent> =
                self.read_events(source.as_ref(), batch).await?.into_iter().flatten().collect();
            if !events.is_empty() {
                self.retry(|| target.put_events(events.clone())).await?;
            }
        }
        Ok(())
    }

    /// Returns the rows of all incidents in an archive, sorted by number.
    pub(super) async fn rows(&self, archive: &dyn Archive) -> Result<Vec<Row>, Error> {
        Ok(self
            .retry(|| async { archive.rows(&Filter::default(), Sort::default(), usize::MAX).await })
            .await?)
    }

    /// Loads the full incident for each of `rows`, in the same order.
    pub(super) async fn documents(
        &self,
        archive: &dyn Archive,
        rows: &[Row],
    ) -> Result<Vec<ClosedIncident>, Error> {
        let reads =
            stream::iter(rows.iter().map(|row| row.number)).map(|number| self.document(archive, number));
        reads.buffered(CONCURRENT_READS).try_collect().await
    }

    async fn document(&self, archive: &dyn Archive, number: IncidentNumber) -> Result<ClosedIncident, Error> {
        let found = self.retry(|| archive.get(number)).await?;
        let missing = || journal::Error::Damaged(format!("archived incident {number} is missing"));
        Ok(found.ok_or_else(missing)?)
    }

    /// Reads the events at `addresses`, in the same order. An event that is not stored yields `None`.
    pub(super) async fn read_events(
        &self,
        archive: &dyn Archive,
        addresses: &[EventAddress],
    ) -> Result<Vec<Option<StoredEvent>>, Error> {
        let reads = stream::iter(addresses.to_vec())
            .map(|address| async move { Ok(self.retry(|| archive.event(address)).await?) });
        reads.buffered(CONCURRENT_READS).try_collect().await
    }

    /// Loads the state from the copied journal. The source journal is not used, because a running server may have
    /// appended to it since the copy.
    pub(super) async fn state(&self) -> Result<Arc<State>, Error> {
        let log = JournalName::incidents();
        let replica = Incidents::load(self.to.store_for(&log).journal()).await?;
        Ok(replica.state)
    }
}

/// Whether `rows`, which are sorted by number, contain this row.
fn contains_row(rows: &[Row], row: &Row) -> bool {
    rows.binary_search_by_key(&row.number, |other| other.number).is_ok_and(|at| rows[at] == *row)
}

pub(super) fn referenced_events(state: &State) -> BTreeSet<EventAddress> {
    let quarantined = state.quarantine.iter().filter(|quarantined| !quarantined.command);
    let incidents = state.incidents.values().flat_map(|incident| incident.events());
    quarantined.map(|quarantined| quarantined.address).chain(incidents).collect()
}
