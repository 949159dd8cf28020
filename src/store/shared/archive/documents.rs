//! Stores and looks up the documents of closed incidents and their keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_domain::event::DedupKey;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::ClosedIncident;

use super::catalog::{Catalog, Change};
use super::{DocumentKey, SharedArchive};
use crate::archive::facets::Facets;
use crate::compression::{pack, unpack};
use crate::journal::Error;

/// Maximum size of a document that can be read. The limits on an incident's contents keep actual documents far
/// below this size.
const DOCUMENT_MAX: usize = 64 << 20;
/// Maximum number of incidents per index entry. Each incident takes about 300 bytes, so an entry stays far below
/// the size limit.
const INCIDENTS_PER_ENTRY_MAX: usize = 1024;

impl SharedArchive {
    pub(super) async fn put_incidents(
        &self,
        incidents: Vec<Arc<ClosedIncident>>,
        facets: Vec<Facets>,
    ) -> Result<(), Error> {
        let catalog = self.recent_catalog().await?;
        let mut to_store: BTreeMap<IncidentNumber, (Facets, Arc<ClosedIncident>)> = BTreeMap::new();
        for (facets, closed) in
            facets.into_iter().zip(incidents).filter(|(facets, _)| catalog.is_newer(facets))
        {
            let newer = |(present, _): &(Facets, _)| present.revision < facets.revision;
            if to_store.get(&facets.number).is_none_or(newer) {
                to_store.insert(facets.number, (facets, closed));
            }
        }
        let to_store: Vec<_> = to_store.into_values().collect();
        for batch in to_store.chunks(INCIDENTS_PER_ENTRY_MAX) {
            self.put_batch(batch).await?;
        }
        Ok(())
    }

    async fn put_batch(&self, batch: &[(Facets, Arc<ClosedIncident>)]) -> Result<(), Error> {
        let id = self.id();
        let documents: Vec<_> = batch.iter().map(|(facets, closed)| (facets, closed.as_ref())).collect();
        self.tables.put_documents(id, &documents).await?;
        let changed = self
            .change(id, |catalog| {
                let kept: Vec<Facets> = batch
                    .iter()
                    .map(|(facets, _)| facets)
                    .filter(|facets| catalog.is_newer(facets))
                    .cloned()
                    .collect();
                (!kept.is_empty()).then(|| Change { kept, ..Change::default() })
            })
            .await?;
        // Delete the documents that were replaced. If another process archived an incident first, delete the
        // document that this process just wrote instead.
        let numbers = batch.iter().map(|(facets, _)| facets.number);
        let obsolete: Vec<DocumentKey> = match &changed {
            None => numbers.map(|number| (id, number)).collect(),
            Some((before, after)) => numbers
                .filter_map(|number| match after.document(number) {
                    Some((_, put)) if put == id => before.document(number).map(|(_, old)| (old, number)),
                    _ => Some((id, number)),
                })
                .collect(),
        };
        self.tables.delete_documents(obsolete).await
    }

    pub(super) async fn get_incident(&self, number: IncidentNumber) -> Result<Option<ClosedIncident>, Error> {
        let known = self.recent_catalog().await?.document(number);
        if let Some((_, id)) = known
            && let Some(found) = self.tables.document((id, number)).await?
        {
            return Ok(Some(found));
        }
        // The incident may have been archived, removed or replaced since the index was last refreshed.
        let Some((_, id)) = self.newest_catalog().await?.document(number) else { return Ok(None) };
        match self.tables.document((id, number)).await? {
            Some(found) => Ok(Some(found)),
            None => Err(Error::Damaged(format!("the document for archived incident {number} is missing"))),
        }
    }

    /// Returns up to `max` incidents in `catalog` that have this key, newest first.
    pub(super) async fn keyed(
        &self,
        catalog: &Catalog,
        key: &DedupKey,
        max: usize,
    ) -> Result<Vec<IncidentNumber>, Error> {
        let is_current = |(put, number)| catalog.document(number).is_some_and(|(_, current)| current == put);
        self.tables.keyed(key, max, &is_current).await
    }
}

pub(crate) fn pack_document(closed: &ClosedIncident) -> Result<Vec<u8>, Error> {
    let invalid = |error| Error::Invalid(format!("incident {}: {error}", closed.incident.number));
    Ok(pack(&serde_json::to_vec(closed).map_err(invalid)?))
}

pub(crate) fn unpack_document(number: IncidentNumber, packed: &[u8]) -> Result<ClosedIncident, Error> {
    let body = unpack(packed, DOCUMENT_MAX).map_err(Error::Damaged)?;
    serde_json::from_slice(&body)
        .map_err(|error| Error::Damaged(format!("archived incident {number}: {error}")))
}
