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

/// Many schedules are rendered here, but only the final one of each, so a higher cost is allowed.
const COST_DIVISOR: u64 = 5;

/// Limits of the cache: ranges, and shifts of each; 6 MB in all.
const CACHED_RANGES_MAX: usize = 4;
const CACHED_SHIFTS_MAX: usize = 50_000;

/// The shifts rendered for the latest requests: without them each page would cost as much as the whole list.
#[derive(Debug, Default)]
struct OnCallCache(Mutex<VecDeque<CacheEntry>>);

#[derive(Debug, Default)]
struct CacheEntry {
    rendered: ShiftCache,
    /// Whether the cost of all schedules together is within the limit.
    affordable: bool,
}

impl OnCallCache {
    fn take(&self, range: Span) -> CacheEntry {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let place = all.iter().position(|kept| kept.rendered.may_serve(range));
        place.and_then(|place| all.remove(place)).unwrap_or_default()
    }

    fn insert(&self, kept: CacheEntry) {
        if (1..=CACHED_SHIFTS_MAX).contains(&kept.rendered.shift_count()) {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            all.push_front(kept);
            all.truncate(CACHED_RANGES_MAX);
        }
    }
}

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_ONCALLS, list)
}

/// By policy, level and start. A user who is a direct target is always on call.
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
    let mut kept = cx.shared::<OnCallCache>().take(query.range);
    if !(kept.affordable && kept.rendered.covers(&cx.state, query.range)) {
        let asked = cx.state.schedules_since(since);
        let asked = asked.filter(|id| query.schedules.is_empty() || query.schedules.contains(id));
        check_cost(asked.map(|id| cx.state.render_cost(id, query.range) / COST_DIVISOR).sum())?;
        kept.affordable = query.schedules.is_empty();
    }
    let zone = cx.query.zone()?;
    // Convert only what is on the page, because that costs more than finding it.
    let ask = cx.query.page()?;
    let skip = Cell::new(ask.offset as usize);
    let rest = iter_on_call(&cx.state, &query, &mut kept.rendered, &skip);
    let (found, page) = ask.take_page_of_rest(rest, || ask.offset as usize - skip.get());
    cx.shared::<OnCallCache>().insert(kept);
    let view = cx.view()?;
    Ok(Paged::new(found.iter().map(|serving| view.oncall(serving, zone.as_ref())).collect(), page))
}
