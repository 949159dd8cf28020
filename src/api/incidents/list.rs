//! `GET /incidents`: lists live and archived incidents in a single sort order.

use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use pd_domain::id::PriorityId;
use pd_domain::incident::ClosedIncident;
use pd_domain::query::incidents::involvement::OwnIncidents;
use pd_store::archive::{Row, Sort, SortBy};
use pd_wire::rest::envelope::{Continuation, Page, Paged};
use pd_wire::rest::incident::Incident;

use super::LoadedIncident;
use super::filter::{self, sort};
use super::merged_list::{IncidentSource, is_live, merge};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

/// How many archived incidents are read at a time.
const CONCURRENT_READS: usize = 8;
/// Maximum number of archived incidents that a priority filter searches. The archive's index has no priorities, so
/// each incident has to be read in full.
const SEARCHED_MAX: usize = 10_000;
const NEWEST_FIRST: Sort = Sort { by: SortBy::Number, descending: true, then: None };

pub(super) async fn list(mut cx: RequestContext) -> ApiResult<Paged<Incident>> {
    let mut incomplete = false;
    if cx.query.flag("wait_for_events")? {
        incomplete = !cx.deps().state_reader.wait_for_events().await;
        cx.state = cx.deps().state_reader.current().state;
    }
    let (found, page) = page(&cx).await?;
    let items = found.iter().map(|found| cx.show(found)).collect::<Result<_, _>>()?;
    Ok(Paged { items, page, continuation: Continuation { next_cursor: None, incomplete } })
}

async fn page(cx: &RequestContext) -> Result<(Vec<LoadedIncident>, Page), Error> {
    let paging = cx.query.page()?;
    let mut incident_filter = filter::with_teams(filter::parse(&cx.query)?, &cx.query, &cx.state)?;
    if cx.query.flag("involved")? {
        let now = cx.deps().clock.now();
        incident_filter.involved =
            incident_filter.users.iter().map(|user| OwnIncidents::new(&cx.state, *user, now)).collect();
    }
    let mut live = filter::live_rows(&incident_filter, &cx.query, &cx.state)?;
    let mut total = live.len() as u64;
    // When ordering by importance, open incidents come first, and the resolved ones follow as a separately sorted
    // list.
    let (open, sort) = match cx.query.get("order") {
        None => (Vec::new(), sort(&cx.query)?),
        Some("importance") => {
            let incident_of =
                |row: &Row| cx.state.incidents.get(&row.number).filter(|incident| incident.is_open());
            let open = cx.state.by_importance(live.iter().filter_map(incident_of).map(Arc::as_ref));
            live.retain(|row| incident_of(row).is_none());
            (open, NEWEST_FIRST)
        }
        Some(other) => return Err(Error::invalid(format!("order: expected `importance`, got `{other}`"))),
    };
    let start = (paging.offset as usize).saturating_sub(open.len());
    let end = paging.end().saturating_sub(open.len());
    let archived = match filter::for_archive(&incident_filter).filter(|_| cx.deps().has_archive()) {
        None => Vec::new(),
        Some(filter) if !incident_filter.priorities.is_empty() => {
            let needed = if paging.count_total || sort != NEWEST_FIRST { usize::MAX } else { end + 1 };
            let mut rows = archived_with_priority(cx, &filter, &incident_filter.priorities, needed).await?;
            total += rows.len() as u64;
            rows.sort_by(|first, second| sort.compare(first, second));
            rows
        }
        Some(filter) => {
            if paging.count_total {
                // An incident that is being archived is counted twice in the total, although it appears only once
                // on the page.
                total += cx.deps().unless_outage(cx.deps().archive.count(&filter)).await?;
            }
            cx.deps().unless_outage(archived_rows(cx, &filter, sort, &live, end + 1)).await?
        }
    };
    let (rest, has_more_rows) = merge(live, archived, sort, start, end);
    let more = has_more_rows || open.len() > paging.end();
    let first = open.iter().take(paging.end()).skip(paging.offset as usize);
    let picks = first.map(|incident| IncidentSource::Live(incident.number)).chain(rest).collect();
    Ok((load(cx, picks).await?, paging.page_info(more, total)))
}

/// Reads rows from the start of the archive until `needed` rows have been found or the archive is exhausted. Rows
/// that are also in `live` do not count toward `needed`.
async fn archived_rows(
    cx: &RequestContext,
    filter: &pd_store::archive::Filter,
    sort: Sort,
    live: &[Row],
    needed: usize,
) -> Result<Vec<Row>, Error> {
    let mut max = needed;
    loop {
        let rows = cx.deps().archive.rows(filter, sort, max).await?;
        // Few rows are also live, because an incident is in both places only while it is being archived.
        let also_live = rows.iter().filter(|row| is_live(live, row)).count();
        if rows.len() < max || rows.len() >= needed + also_live {
            return Ok(rows);
        }
        max = needed + also_live;
    }
}

/// Returns the newest `needed` archived incidents that have one of these priorities.
async fn archived_with_priority(
    cx: &RequestContext,
    filter: &pd_store::archive::Filter,
    priorities: &[Option<PriorityId>],
    needed: usize,
) -> Result<Vec<Row>, Error> {
    let archive = &cx.deps().archive;
    let mut rows = archive.rows(filter, NEWEST_FIRST, SEARCHED_MAX).await?;
    rows.retain(|row| !cx.state.incidents.contains_key(&row.number));
    let checked = stream::iter(rows).map(|row| async move {
        let closed = archive.get(row.number).await?;
        Ok::<_, Error>(closed.filter(|closed| priorities.contains(&closed.incident.priority)).map(|_| row))
    });
    checked
        .buffered(CONCURRENT_READS)
        .try_filter_map(|row| std::future::ready(Ok(row)))
        .take(needed)
        .try_collect()
        .await
}

/// Loads the incidents on a page, omitting any incident that expired after its row was read.
async fn load(cx: &RequestContext, picks: Vec<IncidentSource>) -> Result<Vec<LoadedIncident>, Error> {
    let found: Vec<Option<LoadedIncident>> = stream::iter(picks)
        .map(|pick| async move {
            match pick {
                IncidentSource::Live(number) => {
                    Ok(cx.state.incidents.get(&number).cloned().map(LoadedIncident::Live))
                }
                IncidentSource::Archived(number) => {
                    let closed = cx.deps().archive.get(number).await?;
                    // Lists leave out events, which may be megabytes for each incident.
                    let closed = closed.map(|closed| ClosedIncident { events: Vec::new(), ..closed });
                    Ok::<_, Error>(closed.map(|closed| LoadedIncident::Archived(Box::new(closed))))
                }
            }
        })
        .buffered(CONCURRENT_READS)
        .try_collect()
        .await?;
    Ok(found.into_iter().flatten().collect())
}
