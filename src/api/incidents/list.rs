//! `GET /incidents`: open and archived incidents in one order.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use pd_domain::incident::ClosedIncident;
use pd_store::archive::{Row, Sort};
use pd_wire::rest::envelope::Page;

use super::LoadedIncident;
use super::filter::{self, sort};
use super::merge::{IncidentSource, is_live, merge};
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;

/// How many archived incidents are read at a time.
const READS: usize = 8;

pub(super) async fn list(cx: RequestContext) -> Reply {
    let (found, page) = page(&cx).await?;
    reply::paged(found.iter().map(|found| cx.show(found)).collect::<Result<_, _>>()?, page)
}

async fn page(cx: &RequestContext) -> Result<(Vec<LoadedIncident>, Page), Error> {
    let (ask, sort) = (cx.query.page()?, sort(&cx.query)?);
    let wanted = filter::with_teams(filter::parse(&cx.query)?, &cx.query, &cx.state)?;
    let live = wanted.rows(&cx.state);
    let mut total = live.len() as u64;
    let archived = match filter::for_archive(&wanted) {
        None => Vec::new(),
        Some(filter) => {
            if ask.count_total {
                // An incident that is being archived counts twice; the page itself shows it once.
                total += cx.deps().archive.count(&filter).await?;
            }
            archived_rows(cx, &filter, sort, &live, ask.end() + 1).await?
        }
    };
    let (picks, more) = merge(live, archived, sort, ask.offset as usize, ask.end());
    Ok((load(cx, picks).await?, ask.page_info(more, total)))
}

/// The first rows of the archive: as many as are wanted without the live ones, or all.
async fn archived_rows(
    cx: &RequestContext,
    filter: &pd_store::archive::Filter,
    sort: Sort,
    live: &[Row],
    wanted: usize,
) -> Result<Vec<Row>, Error> {
    let mut max = wanted;
    loop {
        let rows = cx.deps().archive.rows(filter, sort, max).await?;
        // Few: only incidents that are being archived.
        let live_too = rows.iter().filter(|row| is_live(live, row)).count();
        if rows.len() < max || rows.len() >= wanted + live_too {
            return Ok(rows);
        }
        max = wanted + live_too;
    }
}

/// Reads the incidents of a page. One that expired since its row was read is left out.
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
        .buffered(READS)
        .try_collect()
        .await?;
    Ok(found.into_iter().flatten().collect())
}
