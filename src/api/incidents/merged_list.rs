//! Merges live and archived incidents into one page of a sorted list.

use std::cmp::Ordering;

use pd_domain::id::IncidentNumber;
use pd_domain::query::incidents::listing::{Row, Sort, SortBy, keep_first};

/// Where to load a row's incident from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum IncidentSource {
    Live(IncidentNumber),
    Archived(IncidentNumber),
}

/// Merges both lists, and returns the rows in `offset..end` and whether more rows follow.
///
/// `live` must be sorted by number, and `archived` must be sorted by `sort`. `archived` must hold at least the
/// first `end + 1` rows that are not live, or all rows if there are fewer. An incident is in both lists while it is
/// being archived, and then counts as live.
pub(crate) fn merge(
    mut live: Vec<Row>,
    mut archived: Vec<Row>,
    sort: Sort,
    offset: usize,
    end: usize,
) -> (Vec<IncidentSource>, bool) {
    archived.retain(|row| !is_live(&live, row));
    let needed = end + 1;
    match sort {
        Sort { by: SortBy::Number, descending: false, .. } => {}
        Sort { by: SortBy::Number, descending: true, .. } => live.reverse(),
        sort => keep_first(&mut live, needed, sort),
    }
    let mut live = live.into_iter().peekable();
    let mut archived = archived.into_iter().peekable();
    let mut next = || match (live.peek(), archived.peek()) {
        (Some(a), Some(b)) if sort.compare(a, b) == Ordering::Greater => {
            archived.next().map(|row| IncidentSource::Archived(row.number))
        }
        (Some(_), _) => live.next().map(|row| IncidentSource::Live(row.number)),
        (None, _) => archived.next().map(|row| IncidentSource::Archived(row.number)),
    };
    let mut picks: Vec<IncidentSource> = std::iter::from_fn(&mut next).take(needed).collect();
    let more = picks.len() > end;
    picks.truncate(end);
    (picks.split_off(offset.min(picks.len())), more)
}

/// Whether `row` is in `live`, which must be sorted by number.
pub(crate) fn is_live(live: &[Row], row: &Row) -> bool {
    live.binary_search_by_key(&row.number, |row| row.number).is_ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use pd_base::time::Timestamp;
    use pd_domain::user::Urgency;

    fn row() -> impl Strategy<Value = Row> {
        (1u64..60, any::<bool>(), prop_oneof![0i64..20, Just(i64::MAX)]).prop_map(|(number, high, at)| Row {
            number: IncidentNumber::new(number),
            urgency: if high { Urgency::High } else { Urgency::Low },
            resolved_at: Timestamp::from_millis(at),
        })
    }

    fn sort() -> impl Strategy<Value = Sort> {
        let by = prop_oneof![Just(SortBy::Number), Just(SortBy::ResolvedAt), Just(SortBy::Urgency)];
        (by, any::<bool>()).prop_map(|(by, descending)| Sort { by, descending, then: None })
    }

    fn sorted(mut rows: Vec<Row>, sort: Sort) -> Vec<Row> {
        match sort.by {
            SortBy::Number => rows.sort_by_key(|row| row.number),
            SortBy::ResolvedAt => rows.sort_by_key(|row| (row.resolved_at, row.number)),
            SortBy::Urgency => rows.sort_by_key(|row| (row.urgency, row.number)),
        }
        if sort.descending {
            rows.reverse();
        }
        rows
    }

    proptest! {
        #[test]
        fn paginating_live_and_archived_rows_equals_paginating_one_sorted_list(
            live in prop::collection::vec(row(), 0..40),
            archived in prop::collection::vec(row(), 0..40),
            sort in sort(),
            offset in 0usize..50,
            limit in 1usize..30,
        ) {
            let unique = |rows: Vec<Row>| rows.into_iter().map(|row| (row.number, row)).collect::<BTreeMap<_, _>>();
            let (live, archived) = (unique(live), unique(archived));
            let end = offset + limit;
            // Simulate the archive, which returns only the first rows of its own list.
            let mut fresh = 0;
            let first = sorted(archived.values().copied().collect(), sort);
            let first: Vec<Row> = first
                .into_iter()
                .take_while(|row| {
                    let asked_for = fresh <= end;
                    fresh += usize::from(!live.contains_key(&row.number));
                    asked_for
                })
                .collect();
            let (picks, more) = merge(live.values().copied().collect(), first, sort, offset, end);

            let mut both = archived.clone();
            both.extend(live.clone());
            let all = sorted(both.into_values().collect(), sort);
            let expected: Vec<IncidentSource> = all.iter().skip(offset).take(limit).map(|row| {
                if live.contains_key(&row.number) { IncidentSource::Live(row.number) } else { IncidentSource::Archived(row.number) }
            }).collect();
            prop_assert_eq!(picks, expected);
            prop_assert_eq!(more, all.len() > end);
        }
    }
}
