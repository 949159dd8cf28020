//! Stores events, indexed by address and by the day on which they were accepted.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_domain::event::EventAddress;
use pd_domain::incident::StoredEvent;

use super::SharedArchive;
use super::catalog::{Catalog, Change, EventPosition};
use crate::compression::unpack;
use crate::journal::{ENTRY_BYTES_MAX, Error};

pub(crate) const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Converts a timestamp in milliseconds to days since the Unix epoch.
pub(crate) fn day(at_ms: i64) -> i32 {
    i32::try_from(at_ms.div_euclid(DAY_MS)).unwrap_or(if at_ms < 0 { i32::MIN } else { i32::MAX })
}

/// Whether the whole day is before `before_ms`.
pub(super) fn is_past(day: i32, before_ms: i64) -> bool {
    (i64::from(day) + 1).saturating_mul(DAY_MS) <= before_ms
}

pub(crate) fn event_position(event: &StoredEvent) -> EventPosition {
    let EventAddress { intake, seq, index } = event.address;
    EventPosition {
        accepted_at: event.accepted_at.as_millis(),
        intake,
        seq: seq.cast_signed(),
        item: index.cast_signed(),
    }
}

impl SharedArchive {
    pub(super) async fn store_events(&self, events: Vec<StoredEvent>) -> Result<(), Error> {
        let entries = events.iter().map(|event| (event.address.intake, event.address.seq)).collect();
        let mut stored = self.tables.stored_events(entries).await?;
        let new: Vec<StoredEvent> = events.into_iter().filter(|event| stored.insert(event.address)).collect();
        self.register_for_expiry(&new).await?;
        self.tables.put_events(new).await
    }

    /// Updates the index so that expiry will find these events.
    async fn register_for_expiry(&self, events: &[StoredEvent]) -> Result<(), Error> {
        let required_change = |catalog: &Catalog| {
            let days: BTreeSet<i32> = events.iter().map(|event| day(event.accepted_at.as_millis())).collect();
            let days: Vec<i32> = days.into_iter().filter(|day| !catalog.has_day(*day)).collect();
            // If expiry has already passed an event's position by the time the event is stored, move the expiry
            // mark back so that the event is not skipped.
            let late = events.iter().map(event_position).filter(|event| *event <= catalog.mark()).min();
            let mark = late.map(|event| EventPosition::before(event.accepted_at));
            (!days.is_empty() || mark.is_some()).then(|| Change { days, mark, ..Change::default() })
        };
        if required_change(self.recent_catalog().await?.as_ref()).is_some() {
            self.change(self.id(), required_change).await?;
        }
        Ok(())
    }
}

pub(crate) fn unpack_event(
    address: EventAddress,
    accepted_at: i64,
    packed: &[u8],
) -> Result<StoredEvent, Error> {
    let body = unpack(packed, ENTRY_BYTES_MAX).map_err(Error::Damaged)?;
    let body = std::str::from_utf8(&body).map_err(|error| Error::Damaged(error.to_string()))?.into();
    Ok(StoredEvent { address, accepted_at: Timestamp::from_millis(accepted_at), body })
}
