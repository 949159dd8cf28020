//! The archive's document and event tables. Each row takes one statement, and several statements run concurrently.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use scylla::response::PagingState;
use scylla::statement::prepared::PreparedStatement;
use uuid::Uuid;

use super::{OpenError, Store};
use crate::archive::facets::Facets;
use crate::compression::pack;
use crate::journal::Error;
use crate::shared::Namespace;
use crate::shared::archive::{
    ArchiveTables, DocumentKey, EventPosition, day, event_position, pack_document, unpack_document,
    unpack_event,
};

/// Maximum number of concurrent statements.
const CONCURRENCY: usize = 16;
/// Number of rows per page when reading the incidents that have a given key.
const KEYED_PAGE: i32 = 500;

pub(crate) struct CassandraArchiveTables {
    store: Arc<Store>,
    namespace: Namespace,
    put: PreparedStatement,
    get: PreparedStatement,
    delete: PreparedStatement,
    put_key: PreparedStatement,
    keyed: PreparedStatement,
    delete_key: PreparedStatement,
    put_event: PreparedStatement,
    event: PreparedStatement,
    items: PreparedStatement,
    delete_event: PreparedStatement,
    put_day: PreparedStatement,
    day: PreparedStatement,
    delete_day: PreparedStatement,
}

impl CassandraArchiveTables {
    pub(crate) async fn open(store: Arc<Store>, namespace: Namespace) -> Result<Self, OpenError> {
        let prepare = async |cql: &str| store.prepare(cql).await;
        let where_document = "WHERE put = ? AND number = ?";
        let where_entry = "WHERE shelf = ? AND door = ? AND seq = ?";
        Ok(Self {
            put: prepare("INSERT INTO KS.archived (put, number, body) VALUES (?, ?, ?)").await?,
            get: prepare(&format!("SELECT body FROM KS.archived {where_document}")).await?,
            delete: prepare(&format!("DELETE FROM KS.archived {where_document}")).await?,
            put_key: prepare("INSERT INTO KS.archived_keys (key, number, put) VALUES (?, ?, ?)").await?,
            keyed: prepare("SELECT number, put FROM KS.archived_keys WHERE key = ? ORDER BY number DESC").await?,
            delete_key: prepare("DELETE FROM KS.archived_keys WHERE key = ? AND number = ? AND put = ?").await?,
            put_event: prepare(
                "INSERT INTO KS.kept_events (shelf, door, seq, item, accepted_at, body) VALUES (?, ?, ?, ?, ?, ?)",
            )
            .await?,
            event: prepare(&format!("SELECT accepted_at, body FROM KS.kept_events {where_entry} AND item = ?")).await?,
            items: prepare(&format!("SELECT item FROM KS.kept_events {where_entry}")).await?,
            delete_event: prepare(&format!("DELETE FROM KS.kept_events {where_entry} AND item = ?")).await?,
            put_day: prepare(
                "INSERT INTO KS.kept_events_by_day (shelf, day, accepted_at, door, seq, item, kept) \
                 VALUES (?, ?, ?, ?, ?, ?, true)",
            )
            .await?,
            day: prepare(
                "SELECT accepted_at, door, seq, item FROM KS.kept_events_by_day WHERE shelf = ? AND day = ? \
                 AND (accepted_at, door, seq, item) > (?, ?, ?, ?) AND (accepted_at) < (?) LIMIT ?",
            )
            .await?,
            delete_day: prepare(
                "DELETE FROM KS.kept_events_by_day WHERE shelf = ? AND day = ? AND accepted_at = ? AND door = ? \
                 AND seq = ? AND item = ?",
            )
            .await?,
            namespace,
            store,
        })
    }
}

/// Runs `work` for each item, with up to [`CONCURRENCY`] running concurrently.
async fn for_each<T, R, F>(items: Vec<T>, work: impl FnMut(T) -> F) -> Result<Vec<R>, Error>
where
    F: Future<Output = Result<R, Error>>,
{
    stream::iter(items).map(work).buffer_unordered(CONCURRENCY).try_collect().await
}

/// Returns the stored form of a key. A prefix ensures that the stored key is never empty.
fn stored_key(key: &DedupKey) -> String {
    format!("={key}")
}

impl ArchiveTables for CassandraArchiveTables {
    fn put_documents<'a>(
        &'a self,
        put: Uuid,
        documents: &'a [(&'a Facets, &'a ClosedIncident)],
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let writing = for_each((0..documents.len()).collect(), |at| async move {
                let (facets, closed) = documents[at];
                let number = facets.number.get().cast_signed();
                let body = pack_document(closed)?;
                for key in &facets.keys {
                    self.store.write(&self.put_key, (stored_key(key), number, put)).await?;
                }
                Ok(self.store.write(&self.put, (put, number, body)).await.map(drop)?)
            });
            writing.await.map(drop)
        })
    }

    fn document(&self, (put, number): DocumentKey) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(async move {
            let response = self.store.read(&self.get, (put, number.get().cast_signed())).await?;
            response.first::<(Vec<u8>,)>()?.map(|(body,)| unpack_document(number, &body)).transpose()
        })
    }

    fn delete_documents(&self, keys: Vec<DocumentKey>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let deleting = for_each(keys, |(put, number)| async move {
                let Some(closed) = self.document((put, number)).await? else { return Ok(()) };
                let number = number.get().cast_signed();
                for key in Facets::of(&closed)?.keys {
                    self.store.write(&self.delete_key, (stored_key(&key), number, put)).await?;
                }
                Ok(self.store.write(&self.delete, (put, number)).await.map(drop)?)
            });
            deleting.await.map(drop)
        })
    }

    fn keyed<'a>(
        &'a self,
        key: &'a DedupKey,
        max: usize,
        is_current: &'a (dyn Fn(DocumentKey) -> bool + Sync),
    ) -> BoxFuture<'a, Result<Vec<IncidentNumber>, Error>> {
        Box::pin(async move {
            let mut found = Vec::new();
            let mut page = PagingState::start();
            loop {
                let (response, state) =
                    self.store.page(&self.keyed, (stored_key(key),), KEYED_PAGE, page).await?;
                for (number, put) in response.rows::<(i64, Uuid)>()? {
                    if found.len() >= max {
                        return Ok(found);
                    }
                    let number = IncidentNumber::new(number.cast_unsigned());
                    if is_current((put, number)) {
                        found.push(number);
                    }
                }
                match state.into_paging_control_flow() {
                    ControlFlow::Break(()) => return Ok(found),
                    ControlFlow::Continue(next) => page = next,
                }
            }
        })
    }

    fn stored_events(
        &self,
        entries: BTreeSet<(Uuid, u64)>,
    ) -> BoxFuture<'_, Result<BTreeSet<EventAddress>, Error>> {
        Box::pin(async move {
            let lookups = for_each(entries.into_iter().collect(), |(intake, seq)| async move {
                let values = (self.namespace.0, intake, seq.cast_signed());
                let rows: Vec<(i32,)> = self.store.read(&self.items, values).await?.rows()?;
                Ok(rows.into_iter().map(move |(item,)| EventAddress {
                    intake,
                    seq,
                    index: item.cast_unsigned(),
                }))
            });
            Ok(lookups.await?.into_iter().flatten().collect())
        })
    }

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let writing = for_each(events, |event| async move {
                let EventPosition { accepted_at, intake, seq, item } = event_position(&event);
                // Write the by-day row first. Expiry finds events through that row, so an event without one would
                // never expire.
                let day_row = (self.namespace.0, day(accepted_at), accepted_at, intake, seq, item);
                self.store.write(&self.put_day, day_row).await?;
                let row = (self.namespace.0, intake, seq, item, accepted_at, pack(event.body.as_bytes()));
                Ok(self.store.write(&self.put_event, row).await.map(drop)?)
            });
            writing.await.map(drop)
        })
    }

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>> {
        Box::pin(async move {
            let values =
                (self.namespace.0, address.intake, address.seq.cast_signed(), address.index.cast_signed());
            let row: Option<(i64, Vec<u8>)> = self.store.read(&self.event, values).await?.first()?;
            row.map(|(accepted_at, body)| unpack_event(address, accepted_at, &body)).transpose()
        })
    }

    fn events_of_day(
        &self,
        day: i32,
        after: EventPosition,
        before_ms: i64,
        limit: i32,
    ) -> BoxFuture<'_, Result<Vec<EventPosition>, Error>> {
        Box::pin(async move {
            let values = (
                self.namespace.0,
                day,
                after.accepted_at,
                after.intake,
                after.seq,
                after.item,
                before_ms,
                limit,
            );
            let rows: Vec<(i64, Uuid, i64, i32)> = self.store.read(&self.day, values).await?.rows()?;
            let position =
                |(accepted_at, intake, seq, item)| EventPosition { accepted_at, intake, seq, item };
            Ok(rows.into_iter().map(position).collect())
        })
    }

    fn delete_events<'a>(&'a self, events: &'a [EventPosition]) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let deleting =
                for_each(events.to_vec(), |EventPosition { accepted_at, intake, seq, item }| async move {
                    self.store.write(&self.delete_event, (self.namespace.0, intake, seq, item)).await?;
                    let day_row = (self.namespace.0, day(accepted_at), accepted_at, intake, seq, item);
                    Ok(self.store.write(&self.delete_day, day_row).await.map(drop)?)
                });
            deleting.await.map(drop)
        })
    }
}
