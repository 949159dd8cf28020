//! `/oncalls`: who is on call, by policy, level and schedule.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use pd_domain::query::on_call::{OnCallQuery, ShiftCache, iter_on_call};
use pd_domain::span::Span;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::oncall::Oncall;

use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::rest::ranges::{check_cost, check_length};
use crate::routes::Routes;

/// The factor by which this endpoint's cost limit exceeds the usual limit. The endpoint renders many schedules, but
/// it only needs each one's final schedule and not its individual layers.
const COST_DIVISOR: u64 = 5;

/// Maximum number of time ranges in the cache. Each range holds at most `CACHED_SHIFTS_MAX` shifts, so the cache
/// uses up to about 6 MB.
const CACHED_RANGES_MAX: usize = 4;
const CACHED_SHIFTS_MAX: usize = 50_000;

/// Caches the shifts rendered for recent requests. Without it, each page of results would cost as much as the whole
/// list.
#[derive(Debug, Default)]
struct OnCallCache(Mutex<VecDeque<CacheEntry>>);

#[derive(Debug, Default)]
struct CacheEntry {
    rendered: ShiftCache,
    /// Whether the combined cost of all schedules is within the limit.
    affordable: bool,
}

impl OnCallCache {
    fn take(&self, range: Span) -> CacheEntry {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let index = entries.iter().position(|cached| cached.rendered.may_serve(range));
        index.and_then(|index| entries.remove(index)).unwrap_or_default()
    }

    fn insert(&self, cached: CacheEntry) {
        if (1..=CACHED_SHIFTS_MAX).contains(&cached.rendered.shift_count()) {
            let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            entries.push_front(cached);
            entries.truncate(CACHED_RANGES_MAX);
        }
    }
}

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_ONCALLS, list)
}

/// Lists on-call entries, sorted by policy, level and start time. A user whom a policy targets directly is always
/// on call.
async fn list(cx: RequestContext) -> ApiResult<Paged<Oncall>> {
    let now = cx.deps().clock.now();
    let since = cx.query.time("since")?.unwrap_or(now);
    let until = cx.query.time("until")?.unwrap_or(since.max(now));
    let range = Span { start: since, end: until };
    check_length(range)?;
    let query = OnCallQuery {
        users: cx.query.parse_all("user_ids", "a user ID")?,
        policies: cx.query.parse_all("escalation_policy_ids", "an escalation policy ID")?,
        schedules: cx.query.parse_all("schedule_ids", "a schedule ID")?,
        range,
        first_only: cx.query.flag("earliest")?,
    };
    let mut cached = cx.shared::<OnCallCache>().take(query.range);
    if !(cached.affordable && cached.rendered.covers(&cx.state, query.range)) {
        let requested = cx.state.schedules_since(since);
        let requested = requested.filter(|id| query.schedules.is_empty() || query.schedules.contains(id));
        check_cost(requested.map(|id| cx.state.render_cost(id, query.range) / COST_DIVISOR).sum())?;
        cached.affordable = query.schedules.is_empty();
    }
    let zone = cx.query.zone()?;
    // Convert only the entries on the requested page, because converting an entry costs more than finding it.
    let page_request = cx.query.page()?;
    let skip = Cell::new(page_request.offset as usize);
    let rest = iter_on_call(&cx.state, &query, &mut cached.rendered, &skip);
    let (found, page) = page_request.take_page_of_rest(rest, || page_request.offset as usize - skip.get());
    cx.shared::<OnCallCache>().insert(cached);
    let view = cx.view()?;
    Ok(Paged::new(found.iter().map(|entry| view.oncall(entry, zone.as_ref())).collect(), page))
}
