//! The archive's document and event tables. Each statement handles many rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, StoredEvent};
use uuid::Uuid;

use super::statement::{Statement, Value, column, unsigned};
use super::store::Store;
use crate::archive::facets::Facets;
use crate::compression::pack;
use crate::journal::Error;
use crate::shared::archive::{
    ArchiveTables, DAY_MS, DocumentKey, EventPosition, event_position, pack_document, unpack_document,
    unpack_event,
};

/// Maximum number of documents or events written per transaction.
const BATCH: usize = 32;
/// Page size for reading the incidents that have a given key.
const KEYED_PAGE: usize = 1024;

pub(crate) struct PostgresArchiveTables(pub(crate) Arc<Store>);

impl Statement {
    /// Binds an array parameter that holds the result of calling `value` on each item.
    fn with_each<T, V>(self, items: &[T], value: impl Fn(&T) -> V) -> Self
    where
        Vec<V>: Value,
    {
        self.with(items.iter().map(value).collect::<Vec<V>>())
    }

    /// Binds the events' addresses as three array parameters: intake IDs, slots and item indexes.
    fn with_addresses(self, events: &[EventPosition]) -> Self {
        self.with_each(events, |event| event.intake)
            .with_each(events, |event| event.seq)
            .with_each(events, |event| event.item)
    }
}

fn stored(number: IncidentNumber) -> i64 {
    number.get().cast_signed()
}

impl ArchiveTables for PostgresArchiveTables {
    fn put_documents<'a>(
        &'a self,
        put: Uuid,
        documents: &'a [(&'a Facets, &'a ClosedIncident)],
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            for batch in documents.chunks(BATCH) {
                let bodies =
                    batch.iter().map(|(_, closed)| pack_document(closed)).collect::<Result<Vec<_>, _>>()?;
                let documents = Statement::new(
                    "INSERT INTO archived SELECT number, $1, body FROM unnest($2, $3) new (number, body) ON CONFLICT DO NOTHING",
                );
                let documents =
                    documents.with(put).with_each(batch, |(facets, _)| stored(facets.number)).with(bodies);
                let mut numbers = Vec::new();
                let mut keys = Vec::new();
                for (facets, _) in batch {
                    numbers.extend(facets.keys.iter().map(|_| stored(facets.number)));
                    keys.extend(facets.keys.iter().map(|key| key.as_str().as_bytes().to_vec()));
                }
                let put_keys = Statement::new(
                    "INSERT INTO archived_key SELECT sha256(key), number, $1 FROM unnest($2, $3) new (number, key) \
                     ON CONFLICT DO NOTHING",
                );
                self.0.fenced(vec![documents, put_keys.with(put).with(numbers).with(keys)]).await?;
            }
            Ok(())
        })
    }

    fn document(&self, (put, number): DocumentKey) -> BoxFuture<'_, Result<Option<ClosedIncident>, Error>> {
        Box::pin(async move {
            let get = Statement::new("SELECT body FROM archived WHERE number = $1 AND put = $2");
            let rows = self.0.query(get.with(stored(number)).with(put)).await?;
            rows.first().map(|row| unpack_document(number, column(row, "body")?)).transpose()
        })
    }

    fn delete_documents(&self, keys: Vec<DocumentKey>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if keys.is_empty() {
                return Ok(());
            }
            let delete = |sql| {
                Statement::new(sql)
                    .with_each(&keys, |(_, number)| stored(*number))
                    .with_each(&keys, |(put, _)| *put)
            };
            let statements = vec![
                delete("DELETE FROM archived_key WHERE (number, put) IN (SELECT * FROM unnest($1, $2))"),
                delete("DELETE FROM archived WHERE (number, put) IN (SELECT * FROM unnest($1, $2))"),
            ];
            self.0.fenced(statements).await.map(drop)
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
            let mut before = (i64::MAX, Uuid::max());
            loop {
                let page = Statement::new(
                    "SELECT number, put FROM archived_key WHERE key = sha256($1) AND (number, put) < ($2, $3) \
                     ORDER BY number DESC, put DESC LIMIT $4",
                );
                let page = page
                    .with(key.as_str().as_bytes().to_vec())
                    .with(before.0)
                    .with(before.1)
                    .with(KEYED_PAGE as i64);
                let rows = self.0.query(page).await?;
                for row in &rows {
                    before = (column(row, "number")?, column(row, "put")?);
                    let number = IncidentNumber::new(before.0.cast_unsigned());
                    if is_current((before.1, number)) {
                        found.push(number);
                    }
                }
                if rows.len() < KEYED_PAGE || found.len() >= max {
                    found.truncate(max);
                    return Ok(found);
                }
            }
        })
    }

    /// Returns the addresses of the events that are already stored. The read is fenced because the caller relies on
    /// the result: it skips writing those events and then truncates the intake journal that holds them.
    fn stored_events(
        &self,
        entries: BTreeSet<(Uuid, u64)>,
    ) -> BoxFuture<'_, Result<BTreeSet<EventAddress>, Error>> {
        Box::pin(async move {
            let entries: Vec<_> = entries.into_iter().collect();
            let stored = Statement::new(
                "SELECT door, seq, item FROM archived_event WHERE (door, seq) IN (SELECT * FROM unnest($1, $2))",
            );
            let stored = stored
                .with_each(&entries, |(intake, _)| *intake)
                .with_each(&entries, |(_, seq)| seq.cast_signed());
            let address = |row| {
                let index = column::<i32>(row, "item")?.cast_unsigned();
                Ok(EventAddress { intake: column(row, "door")?, seq: unsigned(row, "seq")?, index })
            };
            self.0.fenced(vec![stored]).await?[0].iter().map(address).collect()
        })
    }

    fn put_events(&self, events: Vec<StoredEvent>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            for batch in events.chunks(BATCH) {
                let positions: Vec<_> = batch.iter().map(event_position).collect();
                let put = Statement::new(
                    "INSERT INTO archived_event SELECT * FROM unnest($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING",
                );
                let put = put.with_addresses(&positions).with_each(&positions, |event| event.accepted_at);
                self.0.fenced(vec![put.with_each(batch, |event| pack(event.body.as_bytes()))]).await?;
            }
            Ok(())
        })
    }

    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, Error>> {
        Box::pin(async move {
            let get = Statement::new(
                "SELECT accepted_at, body FROM archived_event WHERE (door, seq, item) = ($1, $2, $3)",
            );
            let rows = self
                .0
                .query(
                    get.with(address.intake)
                        .with(address.seq.cast_signed())
                        .with(address.index.cast_signed()),
                )
                .await?;
            rows.first()
                .map(|row| unpack_event(address, column(row, "accepted_at")?, column(row, "body")?))
                .transpose()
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
            let start = i64::from(day) * DAY_MS;
            let list = Statement::new(
                "SELECT accepted_at, door, seq, item FROM archived_event \
                 WHERE (accepted_at, door, seq, item) > ($1, $2, $3, $4) AND accepted_at >= $5 AND accepted_at < $6 \
                 ORDER BY accepted_at, door, seq, item LIMIT $7",
            );
            let list = list.with(after.accepted_at).with(after.intake).with(after.seq).with(after.item);
            let rows = self.0.query(list.with(start).with(before_ms.min(start + DAY_MS)).with(limit)).await?;
            let position = |row| {
                let accepted_at = column(row, "accepted_at")?;
                let intake = column(row, "door")?;
                Ok(EventPosition {
                    accepted_at,
                    intake,
                    seq: column(row, "seq")?,
                    item: column(row, "item")?,
                })
            };
            rows.iter().map(position).collect()
        })
    }

    fn delete_events<'a>(&'a self, events: &'a [EventPosition]) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            if events.is_empty() {
                return Ok(());
            }
            let delete = Statement::new(
                "DELETE FROM archived_event WHERE (door, seq, item) IN (SELECT * FROM unnest($1, $2, $3))",
            );
            self.0.fenced(vec![delete.with_addresses(events)]).await.map(drop)
        })
    }
}
