//! Streams all incidents in a time range from the state and the archive, reading a few at a time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use pd_domain::id::ServiceId;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_store::archive::{Archive, Filter, Sort};

use super::LoadedIncident;
use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::listing::TeamFilter;
use crate::rest::ranges::check_length;

const DEFAULT_RANGE: Duration = Duration::from_secs(30 * 24 * 60 * 60);
const INCIDENTS_MAX: usize = 100_000;
const CONCURRENT_READS: usize = 8;

/// Parses the time range from `since` and `until`. The range never extends into the future.
pub(crate) fn range(cx: &RequestContext) -> Result<Span, Error> {
    let now = cx.deps().clock.now();
    let end = cx.query.time("until")?.map_or(now, |until| until.min(now));
    let range = Span { start: cx.query.time("since")?.unwrap_or(end.minus(DEFAULT_RANGE)), end };
    if range.is_empty() {
        return Err(Error::invalid("since: must be in the past and before `until`"));
    }
    check_length(range)?;
    Ok(range)
}

pub(crate) fn services(cx: &RequestContext) -> Result<Vec<ServiceId>, Error> {
    cx.query.parse_all("service_ids", "a service ID")
}

/// Returns the incidents that were opened in `range`, oldest first. Only the services that the query selects are
/// included.
pub(crate) async fn incidents(
    cx: &RequestContext,
    range: Span,
) -> Result<BoxStream<'_, Result<LoadedIncident, Error>>, Error> {
    incidents_for_services(&cx.state, &*cx.deps().archive, services(cx)?, range).await
}

/// Like [`incidents`], but also applies the `team_ids[]` filter.
pub(crate) async fn team_incidents(
    cx: &RequestContext,
    range: Span,
) -> Result<BoxStream<'_, Result<LoadedIncident, Error>>, Error> {
    let teams = TeamFilter::parse(&cx.query, &cx.state)?;
    if !teams.is_set() {
        return incidents(cx, range).await;
    }
    let requested = services(cx)?;
    let owned = cx.state.services.values().filter(|service| teams.matches(service.escalation_policy));
    let selected: Vec<ServiceId> =
        owned.map(|service| service.id).filter(|id| requested.is_empty() || requested.contains(id)).collect();
    // An empty list would select every service.
    if selected.is_empty() {
        return Ok(stream::empty().boxed());
    }
    incidents_for_services(&cx.state, &*cx.deps().archive, selected, range).await
}

/// Returns the incidents that were opened in `range` on these services, or on all services if `services` is empty.
pub async fn incidents_for_services<'a>(
    state: &'a State,
    archive: &'a dyn Archive,
    services: Vec<ServiceId>,
    range: Span,
) -> Result<BoxStream<'a, Result<LoadedIncident, Error>>, Error> {
    let filter = Filter { services, since: Some(range.start), until: Some(range.end), ..Filter::default() };
    let archived = archive.rows(&filter, Sort::default(), INCIDENTS_MAX + 1).await?;
    let live = state.incidents.values().filter(|incident| {
        range.contains(incident.created_at)
            && (filter.services.is_empty() || filter.services.contains(&incident.service))
    });
    let numbers: BTreeSet<_> =
        archived.iter().map(|row| row.number).chain(live.map(|incident| incident.number)).collect();
    if numbers.len() > INCIDENTS_MAX {
        return Err(Error::invalid(format!(
            "more than {INCIDENTS_MAX} incidents match; use a shorter time range or fewer services"
        )));
    }
    let read = stream::iter(numbers)
        .map(move |number| LoadedIncident::find(state, archive, number))
        .buffered(CONCURRENT_READS);
    let found = read.try_filter_map(|found| async move {
        // Live incidents are available without waiting, so this stream would otherwise never yield. Yield
        // explicitly to avoid starving other requests.
        tokio::task::yield_now().await;
        Ok(found)
    });
    Ok(found.boxed())
}

pub(crate) fn service_name(state: &State, found: &LoadedIncident) -> Arc<str> {
    let id = found.incident().service;
    let name = state
        .services
        .get(&id)
        .map(|service| &service.name)
        .or(found.closed().map(|closed| &closed.service_name));
    name.cloned().unwrap_or_else(|| id.to_string().into())
}
