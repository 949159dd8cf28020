//! List and count queries over the index.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use pd_base::time::Timestamp;
use pd_domain::id::{IncidentNumber, ServiceId};
use pd_domain::user::Urgency;

use super::index::{Entry, Index, service_code};
use crate::archive::{Filter, Row, Sort, SortBy};

/// A filter that is preprocessed for fast matching against millions of entries.
pub(crate) struct Query<'a> {
    index: &'a Index,
    /// The incidents that have the filter's key, in ascending order, or `None` if the filter has no key.
    keyed: Option<Vec<IncidentNumber>>,
    /// Sorted service codes. An empty list matches any service.
    services: Vec<u32>,
    high: bool,
    low: bool,
    /// Whether each user set matches, indexed by set number, or `None` to match any user.
    user_sets: Option<Vec<bool>>,
    since: Option<i64>,
    until: Option<i64>,
}

impl<'a> Query<'a> {
    /// Prepares a query for `filter`. `keyed` lists the incidents that have the filter's key, newest first.
    pub(crate) fn new(index: &'a Index, filter: &Filter, mut keyed: Option<Vec<IncidentNumber>>) -> Self {
        if let Some(keyed) = &mut keyed {
            keyed.reverse();
        }
        let mut services: Vec<u32> = filter.services.iter().copied().map(service_code).collect();
        services.sort_unstable();
        let wants = |urgency| filter.urgencies.is_empty() || filter.urgencies.contains(&urgency);
        Self {
            index,
            keyed,
            services,
            high: wants(Urgency::High),
            low: wants(Urgency::Low),
            user_sets: (!filter.users.is_empty()).then(|| index.user_sets().with_any(&filter.users)),
            since: filter.since.map(Timestamp::as_millis),
            until: filter.until.map(Timestamp::as_millis),
        }
    }

    pub(crate) fn count(&self) -> u64 {
        if self.keyed.is_none() && self.matches_all() {
            return self.index.len() as u64;
        }
        let mut count = 0;
        self.visit(false, &mut |_, _| {
            count += 1;
            ControlFlow::Continue(())
        });
        count
    }

    /// Returns the creation time of each service's latest matching incident, using a single scan.
    pub(crate) fn latest(&self, services: &[ServiceId]) -> BTreeMap<ServiceId, Timestamp> {
        let mut missing: BTreeMap<u32, ServiceId> =
            services.iter().map(|service| (service_code(*service), *service)).collect();
        let mut found = BTreeMap::new();
        if missing.is_empty() {
            return found;
        }
        self.visit(true, &mut |_, entry| {
            if let Some(service) = missing.remove(&entry.service) {
                found.insert(service, Timestamp::from_millis(entry.created_at));
            }
            if missing.is_empty() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        found
    }

    /// Returns the first `max` matching rows, ordered by `sort`.
    pub(crate) fn rows(&self, sort: Sort, max: usize) -> Vec<Row> {
        if max == 0 {
            return Vec::new();
        }
        match sort.by {
            SortBy::Number => self.by_number(None, sort.descending, max),
            SortBy::Urgency if sort.then.is_none() => {
                let order = if sort.descending {
                    [Urgency::Low, Urgency::High]
                } else {
                    [Urgency::High, Urgency::Low]
                };
                let mut rows = self.by_number(Some(order[0]), sort.descending, max);
                if rows.len() < max {
                    rows.extend(self.by_number(Some(order[1]), sort.descending, max - rows.len()));
                }
                rows
            }
            SortBy::Urgency | SortBy::ResolvedAt => {
                let mut first = FirstRows::new(sort, max);
                self.visit(sort.descending, &mut |number, entry| {
                    first.offer(row(number, entry));
                    ControlFlow::Continue(())
                });
                first.finish()
            }
        }
    }

    fn by_number(&self, urgency: Option<Urgency>, descending: bool, max: usize) -> Vec<Row> {
        let mut rows = Vec::new();
        self.visit(descending, &mut |number, entry| {
            if urgency.is_none_or(|urgency| urgency == entry.urgency) {
                rows.push(row(number, entry));
            }
            if rows.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        rows
    }

    /// Calls `each` for every match, in order of incident number, until it returns `Break`.
    fn visit<'s>(
        &'s self,
        descending: bool,
        each: &mut impl FnMut(IncidentNumber, &'s Entry) -> ControlFlow<()>,
    ) {
        let offer = |(number, entry): (IncidentNumber, &'s Entry)| {
            if self.matches(entry) { each(number, entry) } else { ControlFlow::Continue(()) }
        };
        let _flow = match (&self.keyed, descending) {
            (None, false) => self.index.iter().try_for_each(offer),
            (None, true) => self.index.iter().rev().try_for_each(offer),
            (Some(keyed), false) => self.index.select(keyed).try_for_each(offer),
            (Some(keyed), true) => self.index.select(keyed).rev().try_for_each(offer),
        };
    }

    fn matches_all(&self) -> bool {
        self.services.is_empty()
            && self.high
            && self.low
            && self.user_sets.is_none()
            && self.since.is_none()
            && self.until.is_none()
    }

    fn matches(&self, entry: &Entry) -> bool {
        let urgency = match entry.urgency {
            Urgency::High => self.high,
            Urgency::Low => self.low,
        };
        urgency
            && self.since.is_none_or(|since| since <= entry.created_at)
            && self.until.is_none_or(|until| entry.created_at < until)
            && (self.services.is_empty() || self.services.binary_search(&entry.service).is_ok())
            && self.user_sets.as_ref().is_none_or(|user_sets| user_sets[entry.user_set as usize])
    }
}

fn row(number: IncidentNumber, entry: &Entry) -> Row {
    Row { number, urgency: entry.urgency, resolved_at: Timestamp::from_millis(entry.resolved_at) }
}

/// Collects rows, keeping only the first `max` in sort order.
struct FirstRows {
    rows: Vec<Row>,
    max: usize,
    sort: Sort,
    /// The cutoff, set once `max` rows have been selected. Rows that sort after it are skipped.
    last: Option<Row>,
}

impl FirstRows {
    fn new(sort: Sort, max: usize) -> Self {
        Self { rows: Vec::new(), max, sort, last: None }
    }

    fn offer(&mut self, row: Row) {
        let sort = self.sort;
        if self.last.is_some_and(|last| sort.compare(&last, &row).is_lt()) {
            return;
        }
        self.rows.push(row);
        if self.rows.len() >= self.max.saturating_mul(2) {
            let (_, last, _) = self.rows.select_nth_unstable_by(self.max - 1, |a, b| sort.compare(a, b));
            self.last = Some(*last);
            self.rows.truncate(self.max);
        }
    }

    fn finish(mut self) -> Vec<Row> {
        let sort = self.sort;
        self.rows.sort_unstable_by(|a, b| sort.compare(a, b));
        self.rows.truncate(self.max);
        self.rows
    }
}
