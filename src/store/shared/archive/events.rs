//! Stored events: by address, and by the day of their acceptance.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt, TryStreamExt};
use pd_base::time::Timestamp;
use pd_domain::event::EventAddress;
use pd_domain::incident::StoredEvent;
use uuid::Uuid;

use super::catalog::{Catalog, Change, EventPosition};
use super::{AT_ONCE, CassandraArchive};
use crate::cassandra::{Failure, pack, unpack};
use crate::journal::{ENTRY_BYTES_MAX, Error};

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Days since 1970.
pub(super) fn day(at_ms: i64) -> i32 {
    i32::try_from(at_ms.div_euclid(DAY_MS)).unwrap_or(if at_ms < 0 { i32::MIN } else { i32::MAX })
}

/// Whether the whole day is before that time.
pub(super) fn is_past(day: i32, before_ms: i64) -> bool {
    (i64::from(day) + 1).saturating_mul(DAY_MS) <= before_ms
}

pub(super) fn event_position(event: &StoredEvent) -> EventPosition {
    let EventAddress { door, seq, index } = event.address;
    EventPosition {
        accepted_at: event.accepted_at.as_millis(),
        door,
        seq: seq.cast_signed(),
        item: index.cast_signed(),
    }
}

impl CassandraArchive {
    pub(super) async fn store_events(&self, events: Vec<StoredEvent>) -> Result<(), Error> {
        let mut entries: BTreeMap<(Uuid, u64), BTreeMap<u32, StoredEvent>> = BTreeMap::new();
        for event in events {
            let EventAddress { door, seq, index } = event.address;
            entries.entry((door, seq)).or_default().entry(index).or_insert(event);
        }
        let looking = stream::iter(entries).map(|((door, seq), events)| async move {
            let there = self.items(door, seq).await?;
            Ok::<_, Error>(events.into_values().filter(move |event| !there.contains(&event.address.index)))
        });
        let new: Vec<StoredEvent> =
            looking.buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await?.into_iter().flatten().collect();
        self.announce(&new).await?;
        let writing = stream::iter(new).map(|event| self.store_event(event));
        writing.buffer_unordered(AT_ONCE).try_collect::<Vec<()>>().await.map(drop)
    }

    /// Which events of an entry are stored.
    async fn items(&self, door: Uuid, seq: u64) -> Result<BTreeSet<u32>, Error> {
        let asked = (self.namespace.0, door, seq.cast_signed());
        let rows: Vec<(i32,)> = self.store.read(&self.statements.items, asked).await?.rows()?;
        Ok(rows.into_iter().map(|(item,)| item.cast_unsigned()).collect())
    }

    /// Makes sure that expiry will find these events.
    async fn announce(&self, events: &[StoredEvent]) -> Result<(), Error> {
        let news = |catalog: &Catalog| {
            let days: BTreeSet<i32> = events.iter().map(|event| day(event.accepted_at.as_millis())).collect();
            let days: Vec<i32> = days.into_iter().filter(|day| !catalog.has_day(*day)).collect();
            // An event that arrives after others of its time have expired: expiry starts there again.
            let late = events.iter().map(event_position).filter(|event| *event <= catalog.mark()).min();
            let mark = late.map(|event| EventPosition::before(event.accepted_at));
            (!days.is_empty() || mark.is_some()).then(|| Change { days, mark, ..Change::default() })
        };
        if news(self.recent_catalog().await?.as_ref()).is_some() {
            self.change(self.id(), news).await?;
        }
        Ok(())
    }

    async fn store_event(&self, event: StoredEvent) -> Result<(), Error> {
        let EventPosition { accepted_at, door, seq, item } = event_position(&event);
        let shelf = self.namespace.0;
        // The day first: an event that its day does not list would never expire.
        let listed = (shelf, day(accepted_at), accepted_at, door, seq, item);
        self.store.write(&self.statements.put_day, listed).await?;
        let row = (shelf, door, seq, item, accepted_at, pack(event.body.as_bytes()));
        self.store.write(&self.statements.put_event, row).await?;
        Ok(())
    }

    pub(super) async fn read_event(&self, address: EventAddress) -> Result<Option<StoredEvent>, Error> {
        let EventAddress { door, seq, index } = address;
        let asked = (self.namespace.0, door, seq.cast_signed(), index.cast_signed());
        let row: Option<(i64, Vec<u8>)> = self.store.read(&self.statements.event, asked).await?.first()?;
        let Some((accepted_at, body)) = row else { return Ok(None) };
        let body = unpack(&body, ENTRY_BYTES_MAX).map_err(Failure::unreadable)?;
        let body = std::str::from_utf8(&body).map_err(Failure::unreadable)?.into();
        Ok(Some(StoredEvent { address, accepted_at: Timestamp::from_millis(accepted_at), body }))
    }
}
