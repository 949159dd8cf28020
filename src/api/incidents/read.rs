//! `GET /incidents/{id}`, and the events of its alerts.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use pd_domain::event::EventAddress;
use pd_domain::incident::{Alert, StoredEvent};
use pd_sources::events_v2::EventSizeLimit;
use pd_wire::rest::envelope::{One, Paged};
use pd_wire::rest::event::{self as wire, Which};
use pd_wire::rest::incident::Incident;

use super::LoadedIncident;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

/// How many events are read at a time.
const CONCURRENT_READS: usize = 8;
/// Maximum total size of the events in one response, in bytes. Once it is reached, further events are truncated to
/// a few lines.
pub(crate) const EVENTS_BYTES_MAX: usize = 2 << 20;

pub(super) async fn get(cx: RequestContext, id: String) -> ApiResult<One<Incident>> {
    let found = cx.find(&id).await?;
    Ok(One(cx.show(&found)?))
}

/// A `pd` extension that lists each alert's first and latest event in full. If they are the same event, it is
/// listed once.
pub(super) async fn events(cx: RequestContext, id: String) -> ApiResult<Paged<wire::StoredEvent>> {
    let found = cx.find(&id).await?;
    let alerts = (0u32..).zip(&found.incident().alerts);
    let selected: Vec<(u32, &Alert, Which, EventAddress)> = alerts
        .flat_map(|(index, alert)| {
            let first = (index, alert, Which::First, alert.first);
            let latest = (index, alert, Which::Latest, alert.latest);
            [Some(first), (alert.latest != alert.first).then_some(latest)]
        })
        .flatten()
        .collect();
    let (selected, page) = cx.query.page()?.take_page(selected);
    let stored = cx.events(&found, selected.iter().map(|(_, _, _, address)| *address).collect()).await?;
    let view = cx.view_of(found.closed())?;
    let events = selected
        .iter()
        .zip(&stored)
        .map(|((index, alert, which, _), event)| {
            view.stored_event(found.incident(), (*index, alert), *which, event.as_ref())
        })
        .collect();
    Ok(Paged::new(events, page))
}

impl RequestContext {
    /// Returns the events at these addresses, in order. The events are truncated to fit in one response, and an
    /// expired event is returned as `None`.
    pub(super) async fn events(
        &self,
        found: &LoadedIncident,
        addresses: Vec<EventAddress>,
    ) -> Result<Vec<Option<StoredEvent>>, Error> {
        let mut size_limit = EventSizeLimit::new(EVENTS_BYTES_MAX);
        stream::iter(addresses)
            .map(|address| async move {
                let archived =
                    found.closed().and_then(|closed| closed.events.iter().find(|e| e.address == address));
                match archived {
                    Some(event) => Ok(Some(event.clone())),
                    None => Ok::<_, Error>(self.deps().events.event(address).await?),
                }
            })
            .buffered(CONCURRENT_READS)
            .map_ok(|event| event.map(|event| size_limit.fit(event)))
            .try_collect()
            .await
    }
}
