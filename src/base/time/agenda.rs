//! Lays out periods by day, as a calendar's agenda view does.

use jiff::ToSpan as _;

use super::Timestamp;
use crate::zone::Zone;

const ALL_DAY: &str = "all day";
/// Maximum number of days to lay out. This is longer than any range that the server renders. It exists only to
/// bound the work if a faulty server sends a huge period.
const DAYS_MAX: usize = 1000;

/// A single day, or a run of consecutive days that have the same all-day items.
#[derive(Debug)]
pub struct AgendaDay<T> {
    /// The date or date range, such as `Mon 5 Jan` or `Tue 6 Jan – Sun 11 Jan`.
    pub label: String,
    pub includes_today: bool,
    /// The items, each paired with its hours on this day: `09:00–17:00`, `from 21:00`, `until 09:00` or `all day`.
    pub items: Vec<(String, T)>,
}

/// Groups periods by day, omitting empty days.
///
/// `periods` holds `(start, end, item)` tuples in display order. The periods have already been clipped at
/// `horizon`, so a period that ends at `horizon` is shown as continuing.
pub fn by_day<T: Clone>(
    zone: &Zone,
    periods: &[(Timestamp, Timestamp, T)],
    horizon: Timestamp,
    now: Timestamp,
) -> Vec<AgendaDay<T>> {
    let Some(first) = periods.iter().map(|(start, ..)| *start).min() else { return Vec::new() };
    let last = periods.iter().map(|(_, end, _)| *end).max().unwrap_or(first);
    let mut runs: Vec<Run> = Vec::new();
    for date in zone.civil(first).date().series(1.day()).take(DAYS_MAX) {
        let start = zone.instant(date.into());
        let end = zone.instant(date.saturating_add(1.day()).into());
        if start >= last {
            break;
        }
        let mut items = Vec::new();
        for (index, (from, until, _)) in periods.iter().enumerate() {
            if *from < end && *until > start {
                let until = if *until == horizon && end == horizon { Timestamp::MAX } else { *until };
                items.push((hours(zone, (*from, until), (start, end)), index));
            }
        }
        match runs.last_mut() {
            Some(run) if run.items == items && items.iter().all(|(hours, _)| hours == ALL_DAY) => {
                run.end = end
            }
            _ => runs.push(Run { start, end, items }),
        }
    }
    let days = runs.into_iter().filter(|run| !run.items.is_empty()).map(|run| AgendaDay {
        label: zone.format_range(run.start, run.end, now),
        includes_today: (run.start..run.end).contains(&now),
        items: run.items.into_iter().map(|(hours, index)| (hours, periods[index].2.clone())).collect(),
    });
    days.collect()
}

struct Run {
    start: Timestamp,
    end: Timestamp,
    /// The formatted hours and the index of each period.
    items: Vec<(String, usize)>,
}

fn hours(zone: &Zone, (from, until): (Timestamp, Timestamp), (start, end): (Timestamp, Timestamp)) -> String {
    if from <= start && until >= end {
        ALL_DAY.to_owned()
    } else if from <= start {
        format!("until {}", zone.format_time(until))
    } else if until > end {
        format!("from {}", zone.format_time(from))
    } else {
        format!("{}–{}", zone.format_time(from), zone.format_end_time(until))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn agenda(zone: &str, periods: &[(&str, &str, &str)]) -> Vec<String> {
        let at = |iso: &str| Timestamp::parse(iso).unwrap();
        let periods = Vec::from_iter(periods.iter().map(|(start, end, name)| (at(start), at(end), *name)));
        let days = by_day(&Zone::named(zone).unwrap(), &periods, at("2027-04-01"), at("2027-03-01"));
        let line = |day: AgendaDay<&str>| {
            let items = Vec::from_iter(day.items.iter().map(|(hours, name)| format!("{hours} {name}")));
            format!("{}: {}", day.label, items.join(", "))
        };
        days.into_iter().map(line).collect()
    }

    #[test]
    fn consecutive_full_days_are_merged_across_dst_change() {
        assert_eq!(
            agenda("Europe/Berlin", &[("2027-03-22T08:00Z", "2027-03-29T07:00Z", "ann")]),
            [
                "Mon 22 Mar: from 09:00 ann",
                "Tue 23 Mar – Sun 28 Mar: all day ann",
                "Mon 29 Mar: until 09:00 ann"
            ]
        );
    }

    #[test]
    fn shift_cut_off_by_end_of_agenda_has_no_end_time() {
        assert_eq!(
            agenda("UTC", &[("2027-03-31T17:00Z", "2027-04-01", "ann")]),
            ["Wed 31 Mar: from 17:00 ann"]
        );
    }

    #[test]
    fn days_are_split_in_viewer_time_zone() {
        let shifts = [
            ("2027-03-01T06:00Z", "2027-03-01T18:00Z", "ann"),
            ("2027-03-04T12:00Z", "2027-03-05T00:00Z", "bob"),
        ];
        assert_eq!(agenda("UTC", &shifts), ["Mon 1 Mar: 06:00–18:00 ann", "Thu 4 Mar: 12:00–24:00 bob"]);
        assert_eq!(
            agenda("America/Los_Angeles", &shifts),
            ["Sun 28 Feb: from 22:00 ann", "Mon 1 Mar: until 10:00 ann", "Thu 4 Mar: 04:00–16:00 bob"]
        );
    }
}
