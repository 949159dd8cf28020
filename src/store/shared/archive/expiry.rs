//! Removes incidents and events that are older than the retention period.

use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;

use super::SharedArchive;
use super::catalog::{Catalog, Change, EventPosition};
use super::events::{day, is_past};
use crate::archive::query::Query;
use crate::archive::{Filter, Sort, SortBy};
use crate::journal::Error;

/// Maximum number of items that one call removes. The limit applies to incidents and to events separately.
const MAX: usize = 1024;

#[derive(Default)]
struct Expired {
    events: Vec<EventPosition>,
    past_days: Vec<i32>,
}

impl SharedArchive {
    pub(super) async fn expire_both(&self, before: Timestamp, max: usize) -> Result<u64, Error> {
        let max = max.min(MAX);
        let catalog = self.newest_catalog().await?;
        let expired = self.expired(&catalog, before, max).await?;
        // Delete the rows before advancing the expiry mark. If the process crashes in between, the same rows are
        // simply deleted and counted again.
        self.tables.delete_events(&expired.events).await?;
        let mut mark = expired.events.last().copied();
        let past_days = expired.past_days;
        if incidents(&catalog, before, max).is_empty() && mark.is_none() && past_days.is_empty() {
            return Ok(0);
        }
        mark = mark.filter(|mark| *mark > catalog.mark());
        let change = |newest: &Catalog| {
            let dropped = incidents(newest, before, max);
            let past_days = past_days.iter().copied().filter(|day| newest.has_day(*day)).collect();
            let change = Change { dropped, past_days, mark, ..Change::default() };
            (change != Change::default()).then_some(change)
        };
        let mut removed = expired.events.len();
        if let Some((previous, after)) = self.change(self.id(), change).await? {
            let dropped = incidents(&previous, before, max);
            removed += dropped.len();
            let documents =
                dropped.into_iter().filter_map(|number| Some((previous.document(number)?.1, number)));
            self.tables.delete_documents(documents.collect()).await?;
            self.journal.truncate(&Self::log(), after.oldest()).await?;
        }
        Ok(removed as u64)
    }

    /// Returns the oldest `max` events that were accepted before `before`.
    async fn expired(&self, catalog: &Catalog, before: Timestamp, max: usize) -> Result<Expired, Error> {
        let before = before.as_millis();
        let mut expired = Expired::default();
        for day in catalog.days().take_while(|stored_day| *stored_day <= day(before)) {
            let left = max - expired.events.len();
            if left == 0 {
                break;
            }
            let limit = i32::try_from(left).expect("a call removes a bounded number");
            let rows = self.tables.events_of_day(day, catalog.mark(), before, limit).await?;
            if rows.len() < left && is_past(day, before) {
                expired.past_days.push(day);
            }
            expired.events.extend(rows);
        }
        Ok(expired)
    }
}

/// Returns the oldest `max` incidents that were resolved before `before`.
fn incidents(catalog: &Catalog, before: Timestamp, max: usize) -> Vec<IncidentNumber> {
    let oldest_first = Sort { by: SortBy::ResolvedAt, descending: false, then: None };
    let filter = Filter::default();
    let rows = Query::new(&catalog.index, &filter, None).rows(oldest_first, max);
    rows.into_iter().take_while(|row| row.resolved_at < before).map(|row| row.number).collect()
}
